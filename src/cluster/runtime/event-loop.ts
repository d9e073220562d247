/**
 * Probes how late the event loop of this process is, with one timer for all users. `replica/condition/lag.ts` makes the
 * figures from these probes.
 */

import type { Lag } from "../replica/condition/lag.ts";
import { sharedDelayMs } from "./wake-ups.ts";

const probeMs = 10;
/** A member without requests probes less often, because the probes would be half of its work. */
const idleProbeMs = 100;
/** It counts as idle this long after the last `check`. */
const idleAfterMs = 250;
/** `check` probes when the last probe is older than this. */
const overdueMs = 5 * probeMs;

interface Listener {
  readonly fromMs: number;
  readonly report: (lag: Lag) => void;
}

export class EventLoopMonitor {
  readonly #listeners = new Set<Listener>();
  #timer: NodeJS.Timeout | null = null;
  #intervalMs = idleProbeMs;
  /** The delay of the timer, which is near the interval. */
  #delayMs = idleProbeMs;
  #checkedAtMs = -Infinity;
  #probedAtMs = 0;
  #dueAtMs = 0;
  #cpuMs = 0;

  /**
   * Calls `report` after each probe with a lag of `fromMs` or more; 0 for every probe, up to a hundred times a
   * second. Returns how to stop.
   */
  onLag(fromMs: number, report: (lag: Lag) => void): () => void {
    const listener = { fromMs, report };
    if (this.#timer === null) this.#start();
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size === 0) this.#stop();
    };
  }

  /**
   * Probes now if that is overdue. While very many requests arrive, the event loop keeps reading and runs no timer,
   * so callers that need a fresh measurement call this first. It also ends the idle state.
   */
  check(): void {
    if (this.#timer === null) return;
    this.#checkedAtMs = performance.now();
    if (this.#intervalMs === idleProbeMs || this.#checkedAtMs - this.#probedAtMs >= overdueMs) this.#probe();
  }

  #start(): void {
    this.#probedAtMs = performance.now();
    this.#cpuMs = threadCpuMs();
    this.#probeEvery(idleProbeMs);
  }

  #probeEvery(intervalMs: number): void {
    this.#stop();
    this.#intervalMs = intervalMs;
    this.#delayMs = sharedDelayMs(intervalMs);
    this.#dueAtMs = performance.now() + this.#delayMs;
    this.#timer = setInterval(() => this.#onTimer(), this.#delayMs).unref();
  }

  #onTimer(): void {
    this.#dueAtMs = performance.now() + this.#delayMs;
    this.#probe();
  }

  #stop(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
  }

  #probe(): void {
    const nowMs = performance.now();
    const cpuMs = threadCpuMs();
    const elapsedMs = nowMs - this.#probedAtMs;
    const lateMs = Math.max(0, elapsedMs - this.#delayMs);
    // A pause may have begun right after the last probe. An idle member must not take it for a shorter one.
    const lagMs = lateMs < overdueMs ? lateMs : elapsedMs - probeMs;
    const workMs = Math.min(lateMs, cpuMs - this.#cpuMs);
    this.#probedAtMs = nowMs;
    this.#cpuMs = cpuMs;
    const intervalMs = nowMs - this.#checkedAtMs < idleAfterMs ? probeMs : idleProbeMs;
    if (intervalMs === idleProbeMs || intervalMs !== this.#intervalMs) this.#probeEvery(intervalMs);
    const lag = { lagMs, workMs, elapsedMs, dueAtMs: this.#dueAtMs };
    for (const { fromMs, report } of this.#listeners) if (lagMs >= fromMs) report(lag);
  }
}

/** The monitor of this process. */
export const eventLoop = new EventLoopMonitor();

function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}
