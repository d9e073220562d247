import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { occurrences } from "./plant.ts";
import { planted } from "./planted.ts";
import { mutants } from "./mutants.ts";
import { unitTestFinds } from "./unit-test.ts";

const source = (file: string): string =>
  readFileSync(new URL(`../../../src/${file}`, import.meta.url), "utf8");

test("every mutant has a name of its own, and its text occurs exactly once in its file", () => {
  expect(new Set(mutants.map(({ name }) => name)).size).toBe(mutants.length);
  const broken = mutants.filter((mutant) => occurrences(source(mutant.file), mutant) !== 1);
  expect(broken.map(({ name, file }) => `${name} (src/${file})`)).toEqual([]);
  expect(mutants.filter(({ find, replace }) => find === replace)).toEqual([]);
});

// A simulator that finds nothing looks exactly like correct code.
test.each([
  "a vote is not written",
  "an append is acknowledged before it is durable",
  "a leader counts entries that it has not written",
])("the mutant that %s is found (long)", (name) => {
  const hunter = fileURLToPath(new URL("hunt.ts", import.meta.url));
  const { stdout, stderr } = spawnSync(process.execPath, [hunter, "1", "20", "5000"], {
    encoding: "utf8",
    env: { ...process.env, ...planted(name) },
  });
  expect(stdout, stderr).toMatch(/"checker"/);
});

test.each(mutants.filter(({ unitTest }) => unitTest !== undefined))(
  "the mutant that $name is found by $unitTest.file (long)",
  async (mutant) => {
    expect(await unitTestFinds(mutant)).toBe(true);
  },
);
