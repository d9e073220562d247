/** Lets the periodic timers of a process fire together. Waking up costs an idle member more than their work does. */

/** The default length of Raft's tick, which wakes the member anyway. */
const gridMs = 50;

/** Node's timers count the whole milliseconds of `hrtime`. */
const fractionMs = (Number(process.hrtime.bigint()) / 1e6 - performance.now()) % 1;

/** The delay for the next run of a timer with this interval. It differs from the interval by at most 25 ms. */
export function sharedDelayMs(intervalMs: number): number {
  if (intervalMs % gridMs !== 0) return intervalMs;
  // From the start of the process: members that ticked at the same moments would split their votes more often.
  const nowMs = Math.floor(performance.now() + fractionMs);
  return Math.round((nowMs + intervalMs) / gridMs) * gridMs - nowMs;
}
