// How ./scripts/torture bad-days --against compares a day with the same day of an earlier release.

import { expect, test } from "vitest";
import { noCalls } from "../../scripts/lib/torture/bad-days/calls.ts";
import { Losses } from "../../scripts/lib/torture/bad-days/losses.ts";
import { isWorse, type Report } from "../../scripts/lib/torture/bad-days/report.ts";

/** The failed calls of each protocol, which makes 5,000. */
function failing(calls: readonly number[]): Report {
  const rows = calls.map((failed, i) => ({
    protocol: String(i),
    calls: { ...noCalls(), "dead address": failed, ok: 5_000 - failed },
    losses: new Losses().outcome(0),
    stays: null,
  }));
  return { rows, isCalm: true, holdReasons: [], log: "" };
}

test.each([
  { before: [0, 0], now: [80, 80], verdict: "worse" },
  { before: [2_000, 25], now: [2_000, 200], verdict: "worse" },
  { before: [500, 500], now: [600, 600], verdict: "not worse" },
  { before: [0, 0], now: [20, 0], verdict: "not worse" },
  { before: [1_000, 1_000], now: [500, 500], verdict: "not worse" },
])("a day with $now failed calls, after $before, is $verdict", ({ before, now, verdict }) => {
  expect(isWorse({ title: "", reports: [failing(now), failing(before)] })).toBe(verdict === "worse");
});
