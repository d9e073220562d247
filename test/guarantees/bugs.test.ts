import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { occurrences } from "../simulation/mutants/plant.ts";
import { bugs } from "./bugs.ts";
import { sessionsGoOn } from "../real-clusters/restores/worst-day/bugs.ts";

test.each(Object.entries({ ...bugs, sessionsGoOn }))(
  "the text of the bug for %s in bugs.ts occurs once in its file",
  (_row, bug) => {
    const source = readFileSync(new URL(`../../src/${bug.file}`, import.meta.url), "utf8");
    expect(occurrences(source, bug), `src/${bug.file}: ${bug.find}`).toBe(1);
  },
);
