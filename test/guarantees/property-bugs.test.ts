import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { occurrences } from "../simulation/mutants/plant.ts";
import { unitTestFinds } from "../simulation/mutants/unit-test.ts";
import { propertyBugs } from "./property-bugs.ts";

test.for(propertyBugs)("the text of the bug occurs once: $name", (bug) => {
  expect(occurrences(readFileSync(new URL(`../../src/${bug.file}`, import.meta.url), "utf8"), bug)).toBe(1);
});

test.for(propertyBugs)("its property finds the planted bug: $name (long)", async (bug) => {
  expect(await unitTestFinds(bug)).toBe(true);
});
