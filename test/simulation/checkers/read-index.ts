/**
 * A linearizable read is answered only after a majority has answered a heartbeat that was sent after the read
 * began (thesis §6.4). A missing confirmation shows here at once, even if the read happens to return the
 * newest value.
 */

import { isSoleVoter } from "../../../src/cluster/raft/membership.ts";
import type { Message } from "../../../src/cluster/raft/messages.ts";
import type { Membership, NodeId, Term } from "../../../src/cluster/raft/types.ts";
import type { Violate } from "../violation.ts";
import type { SimMember } from "../world/member.ts";

interface Leadership {
  readonly leader: SimMember;
  readonly term: Term;
  /** By heartbeat broadcast: when it was first sent. */
  readonly sentMs: Map<number, number>;
  /** By member: when the newest broadcast that it has answered was sent. */
  readonly answeredMs: Map<NodeId, number>;
}

export class ReadIndexBroadcasts {
  readonly #violate: Violate;
  /** The newest leadership of each member. */
  readonly #leaderships = new Map<NodeId, Leadership>();
  /** At this time some leader was certainly still the leader. */
  #confirmedMs = -Infinity;

  constructor(violate: Violate) {
    this.#violate = violate;
  }

  sending(leader: SimMember, message: Message, nowMs: number): void {
    if (message.type !== "heartbeat") return;
    const leadership = this.#leadershipOf(leader, message.term);
    if (leadership.sentMs.has(message.broadcast)) return;
    leadership.sentMs.set(message.broadcast, nowMs);
    this.#confirm(leadership, nowMs);
  }

  arriving(at: SimMember, message: Message, nowMs: number): void {
    if (message.type !== "heartbeatReply") return;
    const leadership = this.#leaderships.get(at.id);
    const sentMs = leadership?.sentMs.get(message.broadcast);
    if (leadership?.term !== message.term || sentMs === undefined) return;
    const { answeredMs } = leadership;
    answeredMs.set(message.from, Math.max(sentMs, answeredMs.get(message.from) ?? sentMs));
    if (sentMs > this.#confirmedMs) this.#confirm(leadership, nowMs);
  }

  /** Call this when a member allows a linearizable read. */
  check(member: SimMember, askedAtMs: number, nowMs: number): void {
    // A member that is the only voter sends no heartbeats. It may have started to change that in the same
    // turn.
    const memberships = member.core?.view.node.log.memberships() ?? [];
    if (memberships.some((membership) => isSoleVoter(membership, member.id))) return;
    if (this.#confirmedMs < askedAtMs)
      for (const leadership of this.#leaderships.values()) this.#confirm(leadership, nowMs);
    if (this.#confirmedMs < askedAtMs)
      this.#violate(
        "read index",
        `${member.id} allows a read that began at ${askedAtMs}, but a majority has only answered heartbeats sent until ${this.#confirmedMs}`,
      );
  }

  #leadershipOf(leader: SimMember, term: Term): Leadership {
    const present = this.#leaderships.get(leader.id);
    if (present?.term === term) return present;
    const leadership = { leader, term, sentMs: new Map(), answeredMs: new Map() };
    this.#leaderships.set(leader.id, leadership);
    return leadership;
  }

  /**
   * Updates `#confirmedMs`, by every membership that the leader may have used in this turn. The leader needs
   * no answer from itself.
   */
  #confirm({ leader, term, answeredMs }: Leadership, nowMs: number): void {
    const { core } = leader;
    if (core?.term !== term) return;
    const valueOf = (id: NodeId): number => (id === leader.id ? nowMs : (answeredMs.get(id) ?? -Infinity));
    for (const membership of core.view.node.log.memberships()) {
      if (membership.voters.length === 0) continue;
      this.#confirmedMs = Math.max(this.#confirmedMs, majorityValue(membership, valueOf));
    }
  }
}

/** The highest value that a majority has reached; in a joint membership, a majority of both halves. */
function majorityValue({ voters, outgoing }: Membership, valueOf: (id: NodeId) => number): number {
  return Math.min(valueOfHalf(voters, valueOf), valueOfHalf(outgoing, valueOf));
}

/** Called for every heartbeat and reply. For a handful of values, counting is faster than sorting. */
function valueOfHalf(half: readonly NodeId[], valueOf: (id: NodeId) => number): number {
  if (half.length === 0) return Infinity;
  const values = half.map(valueOf);
  let highest = -Infinity;
  for (const value of values)
    if (value > highest && countAtLeast(values, value) * 2 > values.length) highest = value;
  return highest;
}

function countAtLeast(values: readonly number[], least: number): number {
  let count = 0;
  for (const value of values) if (value >= least) count += 1;
  return count;
}
