import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { LagMeter } from "../../../src/cluster/replica/condition/lag.ts";
import { EventLoopMonitor } from "../../../src/cluster/runtime/event-loop.ts";

// Every test begins on the grid of wake-ups.
vi.mock("../../../src/cluster/runtime/wake-ups.ts", () => ({ sharedDelayMs: (ms: number) => ms }));

let now = 0;
beforeEach(() => {
  vi.useFakeTimers();
  now = 0;
  vi.spyOn(performance, "now").mockImplementation(() => now);
});
afterEach(() => void vi.useRealTimers());

/** The timer fires `lateMs` after it was due. */
function fire(lateMs: number, intervalMs = 10): void {
  now += intervalMs + lateMs;
  vi.advanceTimersByTime(intervalMs);
}

test("each user is told of the lags from its own threshold on, until it stops", () => {
  const monitor = new EventLoopMonitor();
  const told = { every: [] as number[], long: [] as number[] };
  const stopEvery = monitor.onLag(0, ({ lagMs }) => told.every.push(lagMs));
  const stopLong = monitor.onLag(500, ({ lagMs }) => told.long.push(lagMs));
  for (const lateMs of [0, 499, 500]) {
    monitor.check();
    fire(lateMs);
  }
  stopEvery();
  monitor.check();
  fire(700);
  // A check that ends the idle state probes too.
  expect(told).toEqual({ every: [0, 0, 499, 0, 500], long: [500, 700] });
  stopLong();
  expect(vi.getTimerCount()).toBe(0);
});

test("a check sees a lag even before the timer runs", () => {
  const monitor = new EventLoopMonitor();
  const told: number[] = [];
  const stop = monitor.onLag(500, ({ lagMs }) => told.push(lagMs));
  monitor.check();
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
  fire(400, 100);
  expect(told).toEqual([30]);
  stop();
});

test("an idle member probes ten times a second, and a hundred times while it gets requests", () => {
  const monitor = new EventLoopMonitor();
  let probes = 0;
  const stop = monitor.onLag(0, () => (probes += 1));
  const probesInASecond = (each: () => void): number => {
    probes = 0;
    for (let i = 0; i < 100; i += 1) {
      each();
      fire(0);
    }
    return probes;
  };
  expect(probesInASecond(() => {})).toBe(10);
  expect(probesInASecond(() => monitor.check())).toBe(101);
  probesInASecond(() => {});
  expect(probesInASecond(() => {})).toBe(10);
  stop();
});

test("an idle member does not underestimate a pause that began right after a probe", () => {
  const monitor = new EventLoopMonitor();
  const told: number[] = [];
  const stop = monitor.onLag(0, ({ lagMs }) => told.push(lagMs));
  fire(3, 100);
  now += 510;
  monitor.check();
  expect(told).toEqual([3, 500]);
  stop();
});

test("a long turn counts as a whole, although the requests in it probe the event loop often", () => {
  const monitor = new EventLoopMonitor();
  const meter = new LagMeter({ monotonicMs: () => now });
  const stop = monitor.onLag(0, (lag) => meter.probed(lag));
  for (monitor.check(); now < 1_000; monitor.check()) now += 50;
  expect([meter.turnLagMs, meter.pauseMs]).toEqual([990, 0]);
  fire(0);
  expect([meter.takeTurnLagMs(), meter.takeTurnLagMs()]).toEqual([1_000, 0]);
  stop();
});
