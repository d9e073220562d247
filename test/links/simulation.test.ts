import { expect, test } from "vitest";
import { simulateKeys } from "./key-simulation.ts";
import { simulate } from "./simulation.ts";

const seeds = Array.from({ length: Number(process.env["RUNS"] ?? 60) }, (_, i) => i + 1);

test("through outages, empty restarts and lost writes, a link harms nothing and ends with both sides equal", () => {
  const outcomes = seeds.map((seed) => simulate(seed));
  expect(outcomes.filter(({ writes }) => writes > 20).length).toBeGreaterThan(seeds.length / 2);
  expect(outcomes.filter(({ keptMax }) => keptMax > 0).length).toBeGreaterThan(seeds.length / 2);
});

test("the simulation finds a link that trusts every list", () => {
  expect(() => seeds.map((seed) => simulate(seed, { keepMs: 0 }))).toThrow(
    /was removed from \w+ while its provider runs/,
  );
});

test("the simulation finds a link that doubts a registry which has lost nothing", () => {
  expect(() => seeds.map((seed) => simulate(seed, { doubtsAll: true }))).toThrow("has lost nothing");
});

test("a seed always gives the same run", () => {
  expect(simulate(7)).toEqual(simulate(7));
});

test("a value vanishes only by a user, in sync means equal, and keys without a conflict become equal", async () => {
  const outcomes = await Promise.all(seeds.map((seed) => simulateKeys(seed)));
  for (const event of ["replaced", "deleted", "reversed", "rolledBack", "inSync", "converged"] as const)
    expect(outcomes.filter((outcome) => outcome[event] > 0).length, event).toBeGreaterThan(seeds.length / 3);
});

test.each([
  ["trusts a filtered list", "but no user deleted or replaced it"],
  ["takes a refused value for a copy", "but no user deleted or replaced it"],
  ["compares one way", "the link is in sync, but"],
  ["stores a value only after writing it", "stays different without a conflict"],
] as const)("the simulation of keys finds a link that %s", async (bug, rule) => {
  const tryAll = async (): Promise<void> => {
    for (const seed of seeds) await simulateKeys(seed, bug);
  };
  await expect(tryAll()).rejects.toThrow(rule);
});
