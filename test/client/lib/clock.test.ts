import { expect, onTestFinished, test, vi } from "vitest";
import { machineClock } from "../../../src/client/lib/clock.ts";

/** A machine whose time a test moves, and which it can suspend. */
function start() {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  let [now, uptime] = [0, 5_000];
  const clock = machineClock(true, { now: () => now, uptime: () => uptime, setTimeout, clearTimeout });
  const pass = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += 100) {
      [now, uptime] = [now + 100, uptime + 100];
      vi.advanceTimersByTime(100);
    }
  };
  const suspend = (ms: number): void => void (uptime += ms);
  return { clock, pass, suspend };
}

test("a timer runs when its time has come, and not before", () => {
  const { clock, pass } = start();
  const ran: number[] = [];
  clock.after(2_500, () => ran.push(clock.now()));
  clock.after(2_500, () => ran.push(-1))();
  pass(2_400);
  expect(ran).toEqual([]);
  pass(100);
  expect(ran).toEqual([2_500]);
});

test("time that the machine was suspended counts, and what is due runs within a second", () => {
  const { clock, pass, suspend } = start();
  let hasRun = false;
  clock.after(60_000, () => (hasRun = true));
  pass(10_000);
  suspend(75_000);
  pass(1_000);
  expect([hasRun, clock.now()]).toEqual([true, 86_000]);
});

test("a small difference between the two counts is no suspension", () => {
  const { clock, pass, suspend } = start();
  clock.after(60_000, () => {});
  suspend(1_500);
  pass(5_000);
  expect(clock.now()).toBe(5_000);
});
