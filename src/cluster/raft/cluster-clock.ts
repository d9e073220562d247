/**
 * The leader's clock, from which it stamps every entry: the only clock that the state machine sees
 * (LogCabin's ClusterClock).
 *
 * It starts at the last stamp in the leader's log and follows the leader's monotonic clock, but advances at
 * most `stepMaxMs` at a time. A process that was paused, or a machine that slept, loses that time, or it
 * would jump over everybody's leases. So cluster time never advances more than real time, and no lease
 * expires early. After an election it stops for a grace, in which clients find the new leader.
 */

import type { RaftConfig } from "./config.ts";

export class ClusterClock {
  readonly #stepMaxMs: number;
  #stampMs: number;
  /** The driver's time up to which this clock has counted; in the future during the grace. */
  #countedToMs: number;

  constructor(options: {
    readonly stampMs: number;
    readonly nowMs: number;
    readonly graceMs: number;
    readonly stepMaxMs: number;
  }) {
    this.#stampMs = options.stampMs;
    this.#countedToMs = options.nowMs + options.graceMs;
    this.#stepMaxMs = options.stepMaxMs;
  }

  /** The stamp that an entry would get now. */
  read(nowMs: number): number {
    return this.#stampMs + Math.min(this.#wholeMsSince(nowMs), this.#stepMaxMs);
  }

  /** Advances the clock and returns the stamp for the next entry. */
  advance(nowMs: number): number {
    const elapsedMs = this.#wholeMsSince(nowMs);
    this.#stampMs = this.read(nowMs);
    // Time beyond the step is dropped. Fractions of a millisecond are kept for the next advance.
    this.#countedToMs = elapsedMs > this.#stepMaxMs ? nowMs : this.#countedToMs + elapsedMs;
    return this.#stampMs;
  }

  /** Milliseconds that an entry stamped now would be ahead of the last stamp. */
  ageMs(nowMs: number): number {
    return this.read(nowMs) - this.#stampMs;
  }

  #wholeMsSince(nowMs: number): number {
    return Math.max(Math.floor(nowMs - this.#countedToMs), 0);
  }
}

/**
 * How long a new leader stops the clock. There is at most one grace in each interval of cluster time, or
 * frequent elections would keep dead leases forever. The log records each grace, so that every leader knows
 * of it.
 */
export function electionGraceMs(
  config: Pick<RaftConfig, "electionGraceMs" | "electionGraceIntervalMs">,
  situation: { readonly leasesExist: boolean; readonly lastStampMs: number; readonly lastGraceAt: number },
): number {
  const { leasesExist, lastStampMs, lastGraceAt } = situation;
  if (!leasesExist) return 0;
  const isDue = lastGraceAt < 0 || lastStampMs - lastGraceAt >= config.electionGraceIntervalMs;
  return isDue ? config.electionGraceMs : 0;
}

/**
 * Whether an entry is needed only to record the time. It is written a tick early: one tick later the clock
 * might have more to advance than a single step allows, and the clock of an idle cluster would fall behind a
 * little each time.
 */
export function isClockEntryDue(
  config: Pick<RaftConfig, "clockEntryIntervalMs" | "tickMs">,
  ageMs: number,
): boolean {
  return ageMs > 0 && ageMs + config.tickMs > config.clockEntryIntervalMs;
}
