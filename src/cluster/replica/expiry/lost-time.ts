/**
 * What Rollcall's own trouble is worth to a silent provider. All times are cluster times.
 *
 * A `slow` span with a member is that member's overload. It counts only while providers may have to connect or register
 * again, because the leader cannot see at which member they wait.
 */

import { withSpan, type Silence, type TroubleSpan, type Wait } from "../../../state/registry/data/holds.ts";
import type { Hold } from "../../../state/registry/model.ts";

/** After this long, clients have given up their connections and pause between attempts. */
export const longTroubleMs = 10_000;

/** The least time to return after long trouble. */
const returnMsMin = 30_000;

/** The time of a connection to move from a failed member to another. */
const moveMs = 30_000;

/** How long a balancer may still send heartbeats to a failed member. */
const balancerMs = 60_000;

/** How long the clients of a failed member take to move, and to return when it has restarted. */
const stormMs = 60_000;

/** Trouble that was seen this recently has probably not ended. */
const goesOnMs = 2_000;

export interface Delay extends Pick<Hold, "cause" | "member" | "until"> {
  /** Its reason goes on, so the next evaluation will find a later end. */
  readonly isGrowing?: boolean;
}

export class LostTime {
  readonly #now: number;
  readonly #ofCluster: readonly TroubleSpan[];
  readonly #ofMembers: readonly TroubleSpan[];
  readonly #overloads: readonly TroubleSpan[];
  /** The same as `#ofCluster`, as if the cluster had been slow whenever one member was overloaded. */
  readonly #withOverloads: readonly TroubleSpan[];

  constructor(troubles: readonly TroubleSpan[], now: number) {
    this.#now = now;
    this.#ofCluster = troubles.filter(
      ({ cause, member }) => (cause === "slow" && member === null) || cause === "outage",
    );
    this.#ofMembers = troubles.filter(({ cause }) => cause === "member");
    this.#overloads = troubles.filter(({ cause, member }) => cause === "slow" && member !== null);
    this.#withOverloads = this.#overloads.reduce(
      (spans, span) => withSpan(spans, { ...span, member: null }),
      this.#ofCluster,
    );
  }

  /** For how long the cluster could not take renewals between these times. */
  between(from: number, to: number): number {
    return slowBetween(this.#ofCluster, from, to);
  }

  /** The failure of the member that heard the provider last, if that may be the reason for its silence. */
  failureBehind({ member, heardAt, missedAt }: Silence): TroubleSpan | undefined {
    return this.#ofMembers.find(
      (one) => one.member === member && one.lastAt >= heardAt && one.since <= missedAt + goesOnMs,
    );
  }

  /** The last failure of the member that heard the provider last, if it came during this wait. */
  failureDuring(wait: Wait): TroubleSpan | undefined {
    return this.#ofMembers.findLast((span) => span.member === wait.member && isDuring(span, wait));
  }

  /** The latest deadline that any trouble gives. It is that of the wait if there was none. */
  delayOf(wait: Wait, isConnection: boolean): Delay {
    const { heardAt, dueAt, ttlMs } = wait;
    const failures = this.#ofMembers.filter((span) => isDuring(span, wait) && mayHaveUsed(span, wait));
    const isHit =
      failures.length > 0 ||
      this.#isCrowded(wait) ||
      this.#ofCluster.some((span) => mayHaveGivenUp(span, wait));
    const spans = isHit ? this.#withOverloads : this.#ofCluster;
    const lostMs = slowBetween(spans, heardAt, Infinity);
    let latest: Delay = { cause: "slow", member: null, until: dueAt + lostMs };
    const allow = ({ cause, member }: TroubleSpan, until: number): void => {
      if (until >= latest.until) latest = { cause, member, until };
    };
    for (const span of spans)
      if (span.lastAt >= heardAt && (span.cause === "outage" || span.lastAt - span.since >= longTroubleMs))
        allow(span, span.lastAt + Math.max(ttlMs, returnMsMin));
    for (const span of failures) allow(span, this.#afterFailure(span, wait, isConnection) + lostMs);
    const isSlow = spans.some(({ cause, lastAt }) => cause === "slow" && this.#now - lastAt < goesOnMs);
    return { ...latest, isGrowing: isSlow };
  }

  /**
   * Whether the provider's member was overloaded while the clients of a failed member were moving. Its responses may then
   * have come after the provider gave up.
   */
  #isCrowded(wait: Wait): boolean {
    const own = this.#overloads.filter((span) => span.member === wait.member && isDuring(span, wait));
    return own.some((overload) => {
      const [from, to] = [Math.max(overload.since, wait.heardAt), Math.min(overload.lastAt, wait.dueAt)];
      return this.#ofMembers.some(({ since }) => since <= to && from < since + stormMs);
    });
  }

  #afterFailure(
    { since, lastAt }: TroubleSpan,
    { kind, heardAt, ttlMs }: Wait,
    isConnection: boolean,
  ): number {
    if (isConnection) return Math.max(heardAt, since) + moveMs;
    const twiceItsTtl = heardAt + 2 * ttlMs;
    if (kind !== "heartbeat") return twiceItsTtl;
    // A heartbeat that hung at the member fails when that recovers, and the next one comes an interval later.
    const hasRecovered = lastAt < Math.min(twiceItsTtl, this.#now - goesOnMs);
    return Math.max(twiceItsTtl + goesOnMs, hasRecovered ? lastAt + ttlMs : 0);
  }
}

/**
 * An outage stops the cluster time, so it adds nothing. Its span may still be long, because 1.1.0 joins the outages of a
 * minute.
 */
function slowBetween(spans: readonly TroubleSpan[], from: number, to: number): number {
  let lostMs = 0;
  for (const { cause, since, lastAt } of spans)
    if (cause === "slow") lostMs += Math.max(0, Math.min(lastAt, to) - Math.max(since, from));
  return lostMs;
}

/** A TTL check has no time for a second attempt, and a balancer sends each heartbeat to another member. */
function mayHaveUsed({ member, since }: TroubleSpan, wait: Wait): boolean {
  return member === wait.member || (wait.kind === "heartbeat" && wait.heardAt < since + balancerMs);
}

/** A client waits through a short spell of slowness. etcd's gives up when two thirds of its TTL pass without a response. */
function mayHaveGivenUp({ cause, since, lastAt }: TroubleSpan, { heardAt, ttlMs }: Wait): boolean {
  const patienceMs = ttlMs === 0 ? longTroubleMs : Math.min(ttlMs / 2, longTroubleMs);
  return lastAt >= heardAt && (cause === "outage" || lastAt - since >= patienceMs);
}

function isDuring({ since, lastAt }: TroubleSpan, { heardAt, dueAt }: Wait): boolean {
  return lastAt >= heardAt && since <= dueAt;
}
