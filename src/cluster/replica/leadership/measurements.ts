/** Measures the health of this member: how long its disk takes for a write, and how late it is with its own work. */

import type { RaftDriver } from "../driver/raft-driver.ts";
import type { ReplicaOptions } from "../settings.ts";

/** Late on this many checks in a row, so that one long garbage collection does not count. */
const lagChecks = 5;

/** A write waits for about this many turns besides the disk, so late turns make a fast disk look slow. */
const turnsPerWrite = 4;

/** How long after a late turn a slow write is not held against the disk, milliseconds. */
const lateTurnCountsMs = 1_000;

export class Measurements {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  /** From the start of each write until its end was seen: an upper bound. */
  readonly #writeTimes = new WriteTimes();
  /** How long turns have seen each write unfinished: a lower bound, which a busy event loop cannot raise. */
  readonly #provenWriteTimes = new WriteTimes();
  #lastTurnMs: number | null = null;
  #lateTurnAtMs = -Infinity;
  /** When this member last had nothing more to apply. */
  #caughtUpAtMs = -Infinity;
  /** Since the last check. */
  #maxLagMs = 0;
  readonly #checkedLags: number[] = [];

  constructor(options: ReplicaOptions, driver: RaftDriver) {
    this.#options = options;
    this.#driver = driver;
  }

  // ------------------------------------------------------------------ lag

  /** To be called in every turn. An event loop that is free has a turn in every tick. */
  turn(nowMs: number): void {
    const { raft, diskSlowMs } = this.#options.settings;
    const isFirst = this.#lastTurnMs === null;
    const lagMs = Math.max(0, nowMs - (this.#lastTurnMs ?? nowMs) - raft.tickMs);
    if (isFirst || !this.#driver.core.hasMoreToApply) this.#caughtUpAtMs = nowMs;
    this.#lastTurnMs = nowMs;
    this.#maxLagMs = Math.max(this.#maxLagMs, lagMs);
    if (lagMs >= diskSlowMs / turnsPerWrite) this.#lateTurnAtMs = nowMs;
  }

  /** To be called once for each report to the other members, after `turn`. */
  check(nowMs: number): void {
    this.#checkedLags.push(Math.max(this.#maxLagMs, nowMs - this.#caughtUpAtMs));
    if (this.#checkedLags.length > lagChecks) this.#checkedLags.shift();
    this.#maxLagMs = 0;
  }

  /**
   * How late this member is with its work, milliseconds: with its turns, or with applying committed entries.
   * Raft notices neither, because the heartbeats of a slow event loop still come in time. Null until it is
   * known.
   */
  get lagMs(): number | null {
    return this.#checkedLags.length < lagChecks ? null : Math.min(...this.#checkedLags);
  }

  /** The longest lag of the last seconds, including that of the turn that is due now. */
  get recentLagMs(): number {
    const nowMs = this.#options.ports.clock.monotonicMs();
    const dueMs = nowMs - (this.#lastTurnMs ?? nowMs) - this.#options.settings.raft.tickMs;
    return Math.max(dueMs, this.#maxLagMs, ...this.#checkedLags);
  }

  // ------------------------------------------------------------------ disk

  /** A write with entries became durable, which was given to the disk at this time. */
  written(startedAtMs: number): void {
    this.#writeTimes.add(this.#options.ports.clock.monotonicMs() - startedAtMs);
    if (!this.#wasTurnLate(startedAtMs))
      this.#provenWriteTimes.add(Math.max(0, this.#driver.unreadSinceMs - startedAtMs));
  }

  /** How long the oldest unfinished write has been waiting for the disk, milliseconds; 0 for none. */
  get pendingWriteMs(): number {
    return Math.max(0, this.#options.ports.log.oldestPendingMs(this.#driver.unreadSinceMs));
  }

  /** Whether the disk hangs. Such a member neither leads nor tries to. */
  get isDiskHanging(): boolean {
    return this.pendingWriteMs >= this.#options.settings.diskStallMs;
  }

  /** How long a write takes at least, milliseconds, to judge the own disk. 0 while unknown. */
  provenWriteMs(nowMs: number): number {
    if (this.isDiskHanging) return this.pendingWriteMs;
    if (this.#wasTurnLate(nowMs)) return 0;
    return Math.max(this.#provenWriteTimes.medianMs ?? 0, this.pendingWriteMs);
  }

  /** How long a write takes at most, milliseconds: the figure in reports to other members. Null until it is known. */
  get writeMs(): number | null {
    const { pendingWriteMs } = this;
    const { medianMs } = this.#writeTimes;
    return pendingWriteMs > (medianMs ?? this.#options.settings.diskSlowMs) ? pendingWriteMs : medianMs;
  }

  /** At that time, shortly before it or since. */
  #wasTurnLate(atMs: number): boolean {
    return atMs - this.#lateTurnAtMs < lateTurnCountsMs;
  }
}

const writesRemembered = 9;

class WriteTimes {
  readonly #last: number[] = [];
  /** Computed when it is asked for. An idle member is asked more often than it writes. */
  #medianMs: number | null = null;

  add(durationMs: number): void {
    this.#last.push(durationMs);
    if (this.#last.length > writesRemembered) this.#last.shift();
    this.#medianMs = null;
  }

  /** The median of the last writes; null until there are enough. */
  get medianMs(): number | null {
    if (this.#last.length < writesRemembered) return null;
    return (this.#medianMs ??=
      this.#last.toSorted((a, b) => a - b)[Math.floor(writesRemembered / 2)] ?? null);
  }
}
