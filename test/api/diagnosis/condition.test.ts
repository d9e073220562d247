import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import {
  conditionOf,
  conditionTable,
  hasEffect,
  states,
  thresholdOf,
  type State,
} from "../../../src/api/diagnosis/condition.ts";
import { options } from "../../../src/base/config/options.ts";

function rowInManual(state: State): string {
  const { figure, threshold, when, effect } = conditionTable[state];
  const time = threshold < 1_000 ? `${threshold} ms` : `${threshold / 1_000} s`;
  const value = figure.endsWith("Percent") ? `${threshold} %` : time;
  const counts = [
    ...(hasEffect([state], "losesRenewals") ? ["failed"] : []),
    ...(hasEffect([state], "delaysReturns") ? ["overloaded"] : []),
  ];
  return `| \`${state}\` | ${when.replace("#", value)} | ${effect} | ${counts.join(", ") || "healthy"} |`;
}

test("the manual has the same table of states as the source", () => {
  const page = readFileSync(new URL("../../../src/manual/slow-member.md", import.meta.url), "utf8");
  expect(page.split("\n").filter((line) => line.startsWith("| `"))).toEqual(states.map(rowInManual));
});

test("the options for disks default to the thresholds of the table", () => {
  expect(options.diskSlowMs.fallback).toBe(thresholdOf("slow_disk"));
  expect(options.diskStallMs.fallback).toBe(thresholdOf("hanging_disk"));
});

test("a figure gives its states from their thresholds on", () => {
  expect([249, 250, 500].map((lagMs) => conditionOf({ lagMs }))).toEqual([
    [],
    ["slow_to_lead"],
    ["slow_to_lead", "lagging"],
  ]);
});

test("a figure that is not known gives no state, whatever the threshold", () => {
  expect(conditionOf({ lagMs: null }, { slow_to_lead: 0, busy: 0 })).toEqual([]);
});

test("an option replaces the threshold of its state", () => {
  expect(conditionOf({ writeMs: 200 }, { hanging_disk: 200 })).toEqual(["hanging_disk"]);
});
