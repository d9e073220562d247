import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { every } from "../../../src/cluster/runtime/wake-ups.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test("a repeated task runs until it is stopped", () => {
  let calls = 0;
  const stop = every(50, () => {
    calls += 1;
  });
  vi.advanceTimersByTime(1_000);
  expect(calls).toBeGreaterThanOrEqual(19);
  expect(calls).toBeLessThanOrEqual(20);
  const before = calls;
  stop();
  vi.advanceTimersByTime(1_000);
  expect(calls).toBe(before);
});

test("periodic jobs that began at different times keep their rates, and wake the process together with one timer", () => {
  let runs: number[] = [];
  for (const ms of [50, 50, 250, 500, 1_000]) {
    onTestFinished(every(ms, () => runs.push(Date.now())));
    vi.advanceTimersByTime(7);
  }
  vi.advanceTimersByTime(2_000);
  runs = [];
  vi.advanceTimersByTime(1_000);
  expect([runs.length, new Set(runs).size, vi.getTimerCount()]).toEqual([20 + 20 + 4 + 2 + 1, 20, 1]);
});

test("a task that another one stops in the same wake-up does not run", () => {
  const ran: string[] = [];
  onTestFinished(every(50, () => stop()));
  const stop = every(50, () => ran.push("stopped task"));
  vi.advanceTimersByTime(200);
  expect(ran).toEqual([]);
});

test("a task that became due during a pause waits until the sockets have been read", async () => {
  vi.useRealTimers();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  const ran: string[] = [];
  onTestFinished(every(50, () => ran.push("tick")));
  onTestFinished(every(1_000, () => ran.push("link heartbeat")));
  vi.advanceTimersToNextTimer();
  // The pause begins after the timer has fired, and after the sockets of this turn have been read.
  vi.advanceTimersByTime(5_000);
  await new Promise(setImmediate);
  expect(ran).toEqual(["tick"]);
  vi.advanceTimersByTime(1);
  await new Promise(setImmediate);
  expect(ran).toEqual(["tick", "link heartbeat"]);
});
