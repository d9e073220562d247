/**
 * Leases end in time.
 *
 * - No lease ends before its TTL has passed since its client sent the last acknowledged renewal, by the
 *   fastest clock.
 * - A lease that has run out is removed soon, by cluster time, unless a hold keeps it. `fleet/` checks the holds.
 * - Cluster time is held for a new leader at most once in each interval.
 */

import type { Index } from "../../../src/cluster/raft/types.ts";
import type { RegistryEvent } from "../../../src/state/machine/commands.ts";
import type { KeyChange } from "../../../src/state/keyspace/model.ts";
import { isAnythingExpiring } from "../../support/values/expiry.ts";
import type { Violate } from "../violation.ts";
import type { AgreedState } from "./agreed-state.ts";
import type { CommittedBy } from "./committed-log.ts";

/** The last acknowledged renewal of one registration. */
interface Sign {
  readonly sentAtMs: number;
  readonly jumpsMs: number;
  readonly ttlMs: number;
}

export interface LeaseClocks {
  /** Milliseconds of the fastest clock in one millisecond of virtual time. */
  readonly fastestRate: number;
  /** The sum of all clock jumps so far. Of each jump only the part counts that cluster time can follow. */
  readonly jumpsMs: () => number;
  /**
   * How much cluster time may pass until a lease that has run out is removed, once a leader can know of it.
   */
  readonly lateMaxMs: number;
  /** The shortest cluster time between two election graces. */
  readonly graceIntervalMs: number;
}

export class Leases {
  readonly #violate: Violate;
  readonly #clocks: LeaseClocks;
  /** By incarnation. */
  readonly #signs = new Map<number, Sign>();
  /** The present incarnation of each instance. */
  readonly #incarnations = new Map<string, number>();
  /** The present incarnation of each lease of keys. */
  readonly #keyLeases = new Map<string, number>();
  /** By incarnation: the index of the last committed renewal. */
  readonly #renewedAt = new Map<number, Index>();

  /** The cluster time of the last grace. */
  #heldAt: number | null = null;
  /**
   * By committed entry: its cluster time, and the cluster time of the last entry that a leader had appended
   * before it applied this one.
   */
  readonly #stamps: number[] = [];
  readonly #stampedUpTo: number[] = [];
  /** The last entry that any leader has applied. */
  #appliedByLeader: Index = 0;
  /** Entries up to this cluster time were appended before a leader could know what is due now. */
  #stampedUnknowing = 0;
  /** The last cluster time at which everything that was late was held. */
  #allHeldAt = 0;

  constructor(violate: Violate, clocks: LeaseClocks) {
    this.#violate = violate;
    this.#clocks = clocks;
  }

  /** A client was told that its registration or renewal succeeded. */
  acknowledged(incarnation: number, sentAtMs: number, jumpsMs: number, ttlMs: number): void {
    const before = this.#signs.get(incarnation);
    if (before === undefined || before.sentAtMs < sentAtMs)
      this.#signs.set(incarnation, { sentAtMs, jumpsMs, ttlMs });
  }

  /**
   * A renewal was acknowledged, so it must be in the log, after the entries that were there when it was sent.
   */
  checkRenewed(who: string, incarnation: number, after: Index): void {
    const at = this.#renewedAt.get(incarnation) ?? 0;
    if (at <= after)
      this.#violate(
        "renewals",
        `${who} was told that incarnation ${incarnation} is renewed, but there is no renewal in the log after index ${after}`,
      );
  }

  /** A client was told that a lease of keys was granted. */
  acknowledgedGrant(id: string, sentAtMs: number, jumpsMs: number, ttlMs: number): void {
    const incarnation = this.#keyLeases.get(id);
    if (incarnation !== undefined) this.acknowledged(incarnation, sentAtMs, jumpsMs, ttlMs);
  }

  granted(id: string, incarnation: number): void {
    this.#keyLeases.set(id, incarnation);
  }

  /** Keys that an `expire` entry has removed. */
  keysExpired(changes: readonly KeyChange[], index: Index, nowMs: number): void {
    for (const { before, after } of changes)
      if (before !== null && after === null && before.lease !== "")
        this.#expired(before.name, this.#keyLeases.get(before.lease) ?? 0, index, nowMs);
  }

  renewed(incarnation: number, index: Index): void {
    this.#renewedAt.set(incarnation, index);
  }

  changed(events: readonly RegistryEvent[], index: Index, nowMs: number): void {
    for (const event of events) {
      if (event.type === "put") this.#incarnations.set(nameOf(event.instance), event.instance.incarnation);
      if (event.type === "delete" && event.reason === "expired")
        this.#expired(event.id, this.#incarnations.get(nameOf(event)) ?? 0, index, nowMs);
    }
  }

  /** An election entry with a grace was committed. */
  held(clusterTime: number): void {
    if (this.#heldAt !== null && clusterTime - this.#heldAt < this.#clocks.graceIntervalMs)
      this.#violate(
        "election grace",
        `cluster time was held at ${this.#heldAt}, and too soon again at ${clusterTime}`,
      );
    this.#heldAt = clusterTime;
  }

  /**
   * A leader has applied the entries up to `index`, so from now on it knows their leases. A leader whose disk
   * is slow may apply an entry long after the others have committed it.
   */
  appliedByLeader(index: Index, stampedUpTo: number): void {
    for (let i = this.#appliedByLeader; i < index; i += 1) this.#stampedUpTo[i] = stampedUpTo;
    this.#appliedByLeader = Math.max(this.#appliedByLeader, index);
  }

  /**
   * Call this for each committed entry. `stamp`: its cluster time. `isNewTurn`: whether it is the first entry
   * of a leader, or one that removed expired leases.
   *
   * A leader removes expired leases with one entry at a time, after it has applied the registrations, and
   * after its first entry is committed (paper §5.4.2). Until then cluster time goes on.
   */
  checkOverdue({ registry }: AgreedState, stamp: number, isNewTurn: boolean, by: CommittedBy): void {
    this.#stamps.push(stamp);
    this.#stampedUpTo.push(by.stampedUpTo);
    if (isNewTurn) this.#stampedUnknowing = by.stampedUpTo;
    const latest = stamp - this.#clocks.lateMaxMs - 1;
    const first = registry.nextDeadline();
    if (first === null || first > latest) return;
    // The leader writes lasting trouble to the log only once a second.
    const mayKnowMore = registry.expiry.troubles.some(({ lastAt }) => stamp - lastAt <= 1_000);
    if (mayKnowMore || !isAnythingExpiring(registry, stamp, latest)) {
      this.#allHeldAt = stamp;
      return;
    }
    // A hold may have ended since `latest`, with no entry in between.
    if (!isAnythingExpiring(registry, latest)) return;
    // If a hold has kept the first deadline, all that is known is that something had to go by `latest`.
    const dueAt = isAnythingExpiring(registry, first) ? first : latest;
    const deadline = Math.max(dueAt, this.#allHeldAt);
    const knownAt = Math.max(deadline, this.#stampedUnknowing, this.#knownAt(deadline, by.appliedIndex));
    if (knownAt + this.#clocks.lateMaxMs < stamp)
      this.#violate(
        "late expiry",
        `a lease ran out at ${deadline}, a leader knew of it at ${knownAt}, and it is still there at cluster time ${stamp}`,
      );
  }

  /**
   * The cluster time at which a leader knew this deadline. An entry only sets deadlines after its own cluster
   * time. Infinity if no leader knows it yet.
   */
  #knownAt(deadline: number, appliedIndex: Index): number {
    const last = this.#stamps.findLastIndex((stamp) => stamp <= deadline);
    return last < appliedIndex ? (this.#stampedUpTo[last] ?? 0) : Infinity;
  }

  #expired(name: string, incarnation: number, index: Index, nowMs: number): void {
    const sign = this.#signs.get(incarnation);
    if (sign === undefined) return;
    const { fastestRate, jumpsMs } = this.#clocks;
    const mayHavePassedMs = (nowMs - sign.sentAtMs) * fastestRate + jumpsMs() - sign.jumpsMs + 1;
    if (mayHavePassedMs >= sign.ttlMs) return;
    this.#violate(
      "early expiry",
      `${name} expired at index ${index}, at most ${mayHavePassedMs.toFixed(1)} ms after a renewal that was acknowledged, with a TTL of ${sign.ttlMs} ms`,
    );
  }
}

function nameOf({
  namespace,
  service,
  id,
}: {
  readonly namespace: string;
  readonly service: string;
  readonly id: string;
}): string {
  return `${namespace}/${service}/${id}`;
}
