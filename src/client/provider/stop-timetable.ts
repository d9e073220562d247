/** How a stop divides its time among its phases. `stopping.ts` runs the phases. */

import type { Clock } from "../lib/clock.ts";
import { Deadline } from "../lib/waiting.ts";

export interface ShutdownTimes {
  readonly drainMs?: number | undefined;
  readonly shutdownMs?: number | undefined;
}

/** A stop waits this long for a cluster that does not respond: once to drain, and once to deregister. */
export const clusterWaitMs = 3_000;
/** For the last look at the consumers that poll. */
const lastLookMs = 250;
/** Requests of callers that picked this instance just before it left may still arrive. */
const lastCallsMsMax = 500;
/** The time that is kept for deregistering. */
const deregisterMsMax = 1_000;
/** Open requests leave this share of the time to the program's own step. An event stream would take all of it. */
const shareOfStep = 0.2;

/** Fills in the defaults. */
export function shutdownTimes({ drainMs, shutdownMs }: ShutdownTimes): {
  drainMs: number;
  shutdownMs: number;
} {
  shutdownMs ??= (drainMs ?? 5_000) + 20_000;
  return { drainMs: Math.min(drainMs ?? shutdownMs / 5, shutdownMs), shutdownMs };
}

/**
 * The deadlines of one stop. Each is the latest time: a phase that is done earlier lets the next one begin. The times in
 * the comments are those of the defaults, `drainMs` 5 s and `shutdownMs` 25 s.
 */
export class Timetable {
  /** 5 s: consumers that poll are awaited until this time of the clock. */
  pollsUntilMs = 0;
  /** 5.25 s: the drain ends, whatever the cluster does. */
  readonly drainEnds: Deadline;
  /** For 0.5 s after the drain, the servers still accept calls. */
  lastCallsMs = 0;
  /** 20 s: if the program has a step of its own, open requests are cut off so that the step can begin. */
  readonly stepBegins: Deadline;
  /** 24 s: the instances deregister, even if requests are still open or the step still runs. */
  readonly deregisteringBegins: Deadline;
  /** 25 s: nothing is awaited any more. */
  readonly stopEnds: Deadline;
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.drainEnds = new Deadline(clock);
    this.stepBegins = new Deadline(clock);
    this.deregisteringBegins = new Deadline(clock);
    this.stopEnds = new Deadline(clock);
  }

  /** The times count from now. A later call moves the deadlines that have not passed yet. */
  set(times: ShutdownTimes): void {
    const { drainMs, shutdownMs } = shutdownTimes(times);
    // The fixed times shrink in a short stop, so that none of them takes all of it.
    const drainRequestMs = Math.min(clusterWaitMs, shutdownMs / 2);
    const deregisterMs = Math.min(deregisterMsMax, shutdownMs / 5);
    this.lastCallsMs = Math.min(lastCallsMsMax, shutdownMs / 10);

    // Even with a `drainMs` of 0, the cluster gets the time to take the drain.
    const wholeDrainMs = Math.max(drainMs + lastLookMs, drainRequestMs);
    this.pollsUntilMs = this.#clock.now() + drainMs;
    this.drainEnds.set(Math.min(wholeDrainMs, shutdownMs - deregisterMs));
    this.stepBegins.set(shutdownMs * (1 - shareOfStep));
    this.deregisteringBegins.set(shutdownMs - deregisterMs);
    this.stopEnds.set(shutdownMs);
  }

  /** The stop is over, so no timer may keep the process alive. */
  cancel(): void {
    for (const deadline of [this.drainEnds, this.stepBegins, this.deregisteringBegins, this.stopEnds])
      deadline.cancel();
  }
}
