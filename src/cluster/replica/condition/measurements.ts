/** Collects the figures from which `api/diagnosis/condition.ts` makes the states of this member. */

import { isIn, type Figures, type Thresholds } from "../../../api/diagnosis/condition.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import { thresholdsOf, type ReplicaOptions } from "../settings.ts";

/** Late on this many checks in a row, so that one long garbage collection does not count. */
const lagChecks = 5;

/** A write waits for about this many turns besides the disk, so late turns make a fast disk look slow. */
const turnsPerWrite = 4;

/** How long after a late turn a slow write is not held against the disk, milliseconds. */
const lateTurnCountsMs = 1_000;

export class Measurements {
  readonly thresholds: Thresholds;
  /** Set once the writes exist, which need this object themselves. */
  writes = { waitMs: 0 };
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  /** From the start of each write until its end was seen: an upper bound. */
  readonly #writeTimes = new WriteTimes();
  /** How long turns have seen each write unfinished: a lower bound, which a busy event loop cannot raise. */
  readonly #provenWriteTimes = new WriteTimes();
  #lateTurnAtMs = -Infinity;
  /** When this member last had nothing more to apply. Null before the first turn. */
  #caughtUpAtMs: number | null = null;
  /** Since the last check. */
  #maxLagMs = 0;
  readonly #checkedLags: number[] = [];

  constructor(options: ReplicaOptions, driver: RaftDriver) {
    this.#options = options;
    this.#driver = driver;
    this.thresholds = thresholdsOf(options.settings);
  }

  /** Without the figures of `serving/`, and without `symptomMs`, which is made from states. */
  get figures(): Figures {
    const { clock, lag } = this.#options.ports;
    const { workLagMs, pauseMs, latePercent } = lag;
    const { lagMs, commitMs, behindMs, writeMs } = this;
    const provenWriteMs = this.provenWriteMs(clock.monotonicMs());
    return { workLagMs, pauseMs, latePercent, lagMs, commitMs, behindMs, provenWriteMs, writeMs };
  }

  // ------------------------------------------------------------------ lag

  /** To be called in every turn of the replica. */
  turn(nowMs: number): void {
    const { diskSlowMs } = this.#options.settings;
    const takenMs = this.#options.ports.lag.takeTurnLagMs();
    // Loading the state before the first turn delays no client.
    const lagMs = this.#caughtUpAtMs === null ? 0 : takenMs;
    if (this.#caughtUpAtMs === null || !this.#driver.core.hasMoreToApply) this.#caughtUpAtMs = nowMs;
    this.#maxLagMs = Math.max(this.#maxLagMs, lagMs);
    if (lagMs >= diskSlowMs / turnsPerWrite) this.#lateTurnAtMs = nowMs;
  }

  /** To be called once for each report to the other members, after `turn`. */
  check(nowMs: number): void {
    this.#checkedLags.push(Math.max(this.#maxLagMs, nowMs - (this.#caughtUpAtMs ?? nowMs)));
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
    return Math.max(this.#options.ports.lag.turnLagMs, this.#maxLagMs, ...this.#checkedLags);
  }

  // ------------------------------------------------------------------ replication

  /** On the leader: how long the oldest write has waited, in the log or before it. 0 on other members. */
  get commitMs(): number {
    const { core, isLeader } = this.#driver;
    if (!isLeader) return 0;
    const oldest = core.entryAt(core.status.appliedIndex + 1);
    const now = core.clusterTime(this.#options.ports.clock.monotonicMs());
    return Math.max(oldest ? now - oldest.clusterTime : 0, this.writes.waitMs);
  }

  /** How old the data was in the last turn, beyond the two heartbeats that confirm it. */
  get behindMs(): number {
    const { heartbeatTicks, tickMs } = this.#options.settings.raft;
    return this.#driver.core.staleness(this.#driver.nowMs) - 2 * heartbeatTicks * tickMs;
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
    return isIn("hanging_disk", { writeMs: this.pendingWriteMs }, this.thresholds);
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
