import { expect, onTestFinished, test, vi } from "vitest";
import { every } from "../../../src/cluster/runtime/node-runtime.ts";

test("periodic jobs that began at different times keep their rates, and wake the process together", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let runs: number[] = [];
  for (const ms of [50, 50, 250, 500, 1_000]) {
    every(ms, () => runs.push(Date.now()));
    vi.advanceTimersByTime(7);
  }
  vi.advanceTimersByTime(2_000);
  runs = [];
  vi.advanceTimersByTime(1_000);
  expect([runs.length, new Set(runs).size]).toEqual([20 + 20 + 4 + 2 + 1, 20]);
});
