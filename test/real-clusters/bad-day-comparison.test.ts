// How ./scripts/torture bad-days --against compares a day with the same day of an earlier release.

import { expect, test } from "vitest";
import { noCalls } from "../../scripts/lib/torture/bad-days/calls.ts";
import { Losses } from "../../scripts/lib/torture/bad-days/losses.ts";
import { isWorse, type Report } from "../../scripts/lib/torture/bad-days/report.ts";

/** Of 10,000 calls. */
function failing(calls: number): Report {
  const counts = { ...noCalls(), "dead address": calls, ok: 10_000 - calls };
  const row = { protocol: "etcd", calls: counts, losses: new Losses().outcome(0), stays: null };
  return { rows: [row], isCalm: true, holdReasons: [], log: "" };
}

test.each([
  { before: 1_000, now: 2_000, verdict: "worse" },
  { before: 0, now: 200, verdict: "worse" },
  { before: 1_000, now: 1_200, verdict: "not worse" },
  { before: 0, now: 20, verdict: "not worse" },
  { before: 2_000, now: 1_000, verdict: "not worse" },
])("a day with $now failed calls, after $before, is $verdict", ({ before, now, verdict }) => {
  expect(isWorse({ title: "", reports: [failing(now), failing(before)] })).toBe(verdict === "worse");
});
