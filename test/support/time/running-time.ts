/** Time without the stalls of the machine, for tests that cannot use a fake clock. */

import { expect, onTestFinished } from "vitest";

const tickMs = 50;

/** A stall counts only this long. */
const stallMsMax = 250;

/** Returns how to read the milliseconds that this process has run since. After the test, stalls count again. */
export function startStopwatch(): () => number {
  let [elapsedMs, readAtMs, stepMsMax] = [0, performance.now(), stallMsMax];
  const read = (): number => {
    const nowMs = performance.now();
    elapsedMs += Math.min(nowMs - readAtMs, stepMsMax);
    readAtMs = nowMs;
    return elapsedMs;
  };
  const ticking = setInterval(read, tickMs);
  onTestFinished(() => {
    clearInterval(ticking);
    stepMsMax = Infinity;
  });
  return read;
}

/** `expect.poll` for a result that is wrong if it takes longer than `ms`. After that, the last result stands. */
export function pollFor<Value>(ms: number, read: () => Promise<Value>) {
  const elapsedMs = startStopwatch();
  let last: Promise<Value> | undefined;
  return expect.poll(() => (last = last !== undefined && elapsedMs() > ms ? last : read()));
}
