// How ./scripts/torture bad-days --against compares a day with the same day of an earlier release.

import { expect, test } from "vitest";
import { noCalls, type failures } from "../../../scripts/lib/torture/bad-days/calls.ts";
import { Losses } from "../../../scripts/lib/torture/bad-days/losses.ts";
import { isWorse, type Report } from "../../../scripts/lib/torture/bad-days/report.ts";

/** The failed calls of each protocol, which makes 5,000. */
function failing(calls: readonly number[], kind: (typeof failures)[number] = "dead address"): Report {
  const rows = calls.map((failed, i) => ({
    protocol: String(i),
    calls: { ...noCalls(), [kind]: failed, ok: 5_000 - failed },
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

test("calls to a wrong service in place of empty lists make a day worse, but not the other way round", () => {
  const [wrong, empty] = [failing([300, 300], "wrong service"), failing([300, 300], "empty list")];
  expect(isWorse({ title: "", reports: [wrong, empty] })).toBe(true);
  expect(isWorse({ title: "", reports: [empty, wrong] })).toBe(false);
});
