import { expect, test } from "vitest";
import { Activity } from "../../../src/serving/metrics/activity.ts";

test("counts belong to the step in which they came, and idle steps are 0", () => {
  let nowMs = 0;
  const activity = new Activity(() => nowMs);
  activity.count("renewals", 3);
  nowMs = 4_999;
  activity.count("renewals");
  expect(activity.recent().steps).toEqual([]);
  nowMs = 15_001;
  activity.count("expiries");
  expect(activity.recent().steps.map(({ renewals, expiries }) => [renewals, expiries])).toEqual([
    [4, 0],
    [0, 0],
    [0, 0],
  ]);
});

test("only the last 15 minutes are kept", () => {
  let nowMs = 0;
  const activity = new Activity(() => nowMs);
  activity.count("requests");
  nowMs = 86_400_000;
  const { steps, stepMs } = activity.recent();
  expect(steps.length * stepMs).toBe(900_000);
  expect(steps.every(({ requests }) => requests === 0)).toBe(true);
});

test("the slowest time of a step leaves out one in a hundred, and is at most a hundredth too high", () => {
  let nowMs = 0;
  const activity = new Activity(() => nowMs);
  for (let i = 0; i < 199; i += 1) activity.took("commitMs", i === 0 ? 9_000 : 10);
  nowMs = 5_000;
  const [step] = activity.recent().steps;
  expect(step?.commitMs).toBeGreaterThanOrEqual(10);
  expect(step?.commitMs).toBeLessThan(10.1);
  expect(step?.requestMs).toBeNull();
});
