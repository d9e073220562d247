// The real client against the real state machine, in virtual time. model-world.ts has the events and the promises.

import { readFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { occurrences } from "../../simulation/mutants/plant.ts";
import { runPlanted } from "../../simulation/mutants/unit-test.ts";
import { clientBugs } from "./model-bugs.ts";
import { violationsOf } from "./model-world.ts";

async function failures(first: number, last: number): Promise<readonly string[]> {
  vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const found: string[] = [];
  for (let seed = first; seed <= last; seed += 1)
    found.push(...(await violationsOf(seed)).map((violation) => `seed ${seed}: ${violation}`));
  return found;
}

test("after any faults the list has what the program asked for, and at most one process leads", async () => {
  expect(await failures(1, 40)).toEqual([]);
});

test("the same holds for many more seeds (long)", async () => {
  expect(await failures(41, 200)).toEqual([]);
});

test.for(clientBugs)("the text of the bug occurs once: $name", (bug) => {
  expect(occurrences(readFileSync(new URL(`../../../src/${bug.file}`, import.meta.url), "utf8"), bug)).toBe(
    1,
  );
});

test.for(clientBugs)("the quick seeds find the planted bug: $name (long)", async ({ name, error }) => {
  const { failures, output } = await runPlanted(name, error, [
    "provider/model.test",
    "-t",
    "^after any faults",
  ]);
  expect(failures, output).toMatch(error);
});
