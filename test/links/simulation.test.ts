import { expect, test } from "vitest";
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
