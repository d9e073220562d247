/** Runs all periodic tasks of a process from one timer. Waking up costs an idle member more than their work does. */

/** The default length of Raft's tick, which wakes the member anyway. */
const gridMs = 50;

/** Node's timers count the whole milliseconds of `hrtime`. */
const fractionMs = (Number(process.hrtime.bigint()) / 1e6 - performance.now()) % 1;

/** Timers count whole milliseconds, and may fire this much too early. */
const earlyMs = 1;

/** The delay for the next run of a timer with this interval. It differs from the interval by at most 25 ms. */
export function sharedDelayMs(intervalMs: number): number {
  const nowMs = timerNowMs();
  return nextTime(nowMs, intervalMs) - nowMs;
}

/** From the start of the process: members that ticked at the same moments would split their votes more often. */
function timerNowMs(): number {
  return Math.floor(performance.now() + fractionMs);
}

function nextTime(nowMs: number, intervalMs: number): number {
  return intervalMs % gridMs === 0 ? Math.round((nowMs + intervalMs) / gridMs) * gridMs : nowMs + intervalMs;
}

interface Periodic {
  readonly ms: number;
  readonly task: () => void;
  dueMs: number;
}

const periodic = new Set<Periodic>();
let timer: NodeJS.Timeout | undefined;

/**
 * Calls `task` every `ms`, after pending socket reads. After a pause it is called once, not once for each
 * missed time. Returns how to stop.
 */
export function every(ms: number, task: () => void): () => void {
  const nowMs = timerNowMs();
  const one = { ms, task, dueMs: nextTime(nowMs, ms) };
  periodic.add(one);
  setTimer(nowMs);
  return () => {
    periodic.delete(one);
    if (periodic.size === 0) clearTimeout(timer);
  };
}

function setTimer(nowMs: number): void {
  let dueMs = Infinity;
  for (const one of periodic) dueMs = Math.min(dueMs, one.dueMs);
  clearTimeout(timer);
  if (dueMs < Infinity) timer = setTimeout(onTimer, Math.max(0, dueMs - nowMs));
}

function onTimer(): void {
  setImmediate(runDue, timerNowMs());
}

/** A task that has become due since `firedMs` waits for the next turn. After a pause, the sockets are read first. */
function runDue(firedMs: number): void {
  const nowMs = timerNowMs();
  const due = [...periodic].filter(({ dueMs }) => dueMs <= firedMs + earlyMs);
  for (const one of due) one.dueMs = nextTime(nowMs, one.ms);
  setTimer(nowMs);
  // A task may stop another one.
  for (const one of due) if (periodic.has(one)) one.task();
}
