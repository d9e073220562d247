import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { EventLoopMonitor } from "../../src/cluster/runtime/event-loop.ts";

let now = 0;
beforeEach(() => {
  vi.useFakeTimers();
  now = 0;
  vi.spyOn(performance, "now").mockImplementation(() => now);
});
afterEach(() => void vi.useRealTimers());

/** The timer fires `lateMs` after it was due. */
function fire(lateMs: number): void {
  now += 10 + lateMs;
  vi.advanceTimersByTime(10);
}

test("each user is told of the lags from its own threshold on, until it stops", () => {
  const monitor = new EventLoopMonitor();
  const told = { every: [] as number[], long: [] as number[] };
  const stopEvery = monitor.onLag(0, ({ lagMs }) => told.every.push(lagMs));
  const stopLong = monitor.onLag(500, ({ lagMs }) => told.long.push(lagMs));
  for (const lateMs of [0, 499, 500]) fire(lateMs);
  stopEvery();
  fire(700);
  expect(told).toEqual({ every: [0, 499, 500], long: [500, 700] });
  stopLong();
  expect(vi.getTimerCount()).toBe(0);
});

test("a check sees a lag even before the timer runs", () => {
  const monitor = new EventLoopMonitor();
  const told: number[] = [];
  const stop = monitor.onLag(500, ({ lagMs }) => told.push(lagMs));
  now = 40;
  monitor.check();
  now = 1_010;
  monitor.check();
  monitor.check();
  expect(told).toEqual([1_000]);
  stop();
});

test("waiting for a processor is not counted as work", () => {
  const monitor = new EventLoopMonitor();
  const cpu = vi.spyOn(process, "threadCpuUsage").mockReturnValue({ user: 0, system: 0 });
  const told: number[] = [];
  const stop = monitor.onLag(0, ({ workMs }) => told.push(workMs));
  cpu.mockReturnValue({ user: 20_000, system: 10_000 });
  fire(400);
  expect(told).toEqual([30]);
  stop();
});
