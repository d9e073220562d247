/** A fake clock for tests with real sockets. Timers and `performance.now()` stand still, however slow the machine is. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, vi } from "vitest";

/** Call it before the test starts a server. The file also needs `afterEach(restoreClock)`. */
export function stopClock(): void {
  vi.useFakeTimers({
    toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "performance"],
    // `node:timers/promises` too.
    fakeNodeBuiltins: true,
  });
  // Node's own runs on an internal timer, which cannot be faked.
  vi.spyOn(AbortSignal, "timeout").mockImplementation((ms) => {
    const timeout = new AbortController();
    const reason = new DOMException("The operation was aborted due to timeout", "TimeoutError");
    setTimeout(() => timeout.abort(reason), ms).unref();
    return timeout.signal;
  });
}

/** `afterEach` runs before `onTestFinished`, so servers stop with real timers. */
export function restoreClock(): void {
  vi.useRealTimers();
}

/** Sockets get many turns of the event loop in each fake second. */
const msPerTurn = 2;

/** Moves the clock until the condition holds. */
export async function advanceUntil(holds: () => boolean): Promise<void> {
  while (!holds()) {
    vi.advanceTimersByTime(msPerTurn);
    await nextTurn();
  }
}

/** Moves the clock until the work has ended. */
export async function advanceDuring<Result>(work: Promise<Result>): Promise<Result> {
  let hasEnded = false;
  const end = (): boolean => (hasEnded = true);
  work.then(end, end);
  await advanceUntil(() => hasEnded);
  return work;
}

/** `expect.poll` with a deadline on the fake clock: it moves between the attempts, and stops after `ms`. */
export function pollWithin<Value>(ms: number, read: () => Value) {
  const deadlineMs = performance.now() + ms;
  const attempt = async (): Promise<Awaited<Value>> => {
    const untilMs = Math.min(deadlineMs, performance.now() + 10 * msPerTurn);
    await advanceUntil(() => performance.now() >= untilMs);
    return await read();
  };
  // `expect.poll` itself moves a fake clock by its interval.
  return expect.poll(attempt, { interval: 0 });
}
