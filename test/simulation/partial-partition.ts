/**
 * A network in which some links do not work: a ring, a bridge, a link that only works in one direction, or a
 * member that hears nobody. Without pre-vote, the quorum check and sticky votes together, members that do not
 * hear the leader would depose it again and again (Howard and Abraham, "Raft does not guarantee liveness in
 * the face of network faults", 2020). Here the cluster must elect a leader that a majority follows, and must
 * have one again later.
 */

import type { Membership } from "../../src/cluster/raft/types.ts";
import { isAtLeast } from "../../src/cluster/raft/entry.ts";
import type { Random } from "./random.ts";
import type { Links, PartitionShape } from "./world/links.ts";
import type { SimMember } from "./world/member.ts";

/** In longest election timeouts: the time to elect a leader, and the pause until the next check. */
const settleMax = 10;
const laterTimeouts = 10;

export interface PartialPartition {
  readonly shape: PartitionShape;
  readonly links: Links;
  readonly random: Random;
  /** All members that run. */
  readonly members: readonly SimMember[];
  /** Whether the member's vote counts: it is not damaged, and it is the incarnation that the others know. */
  readonly counts: (member: SimMember) => boolean;
  readonly memberships: () => readonly Membership[];
  readonly isQuorum: (membership: Membership, members: readonly SimMember[]) => boolean;
  readonly await: (timeouts: number, what: string, isTrue: () => boolean) => void;
  readonly wait: (timeouts: number) => void;
}

/**
 * Heals the network at the end. Returns false if no leader could be expected, because no candidate can talk
 * to a majority.
 */
export function settleUnder(partition: PartialPartition): boolean {
  const { shape, links, random, members } = partition;
  links.partition(shape, random.shuffled(members.map(({ id }) => id)), random);
  const isHopeful = couldLead(partition).length > 0;
  if (isHopeful) {
    const what = `a majority follows one leader under the partition "${shape}"`;
    partition.await(settleMax, what, () => settledLeader(partition) !== null);
    partition.wait(laterTimeouts);
    partition.await(settleMax, `${what}, and still does later`, () => settledLeader(partition) !== null);
  }
  links.heal();
  return isHopeful;
}

/**
 * Members that could lead: each can talk to a quorum, and no other log is ahead of its own. Another present
 * leader does not count for that quorum: its newest entries may reach nobody, and with them it would vote for
 * nobody else.
 */
function couldLead(partition: PartialPartition): readonly SimMember[] {
  const { members, memberships, isQuorum } = partition;
  return members.filter((member) => {
    const node = member.core?.view.node;
    if (node?.isPromotable !== true) return false;
    const isAhead = members.every(
      ({ core }) => core === null || isAtLeast(node.log.last, core.view.node.log.last),
    );
    const near = neighbours(partition, member).filter(
      (other) => partition.counts(other) && (other === member || other.replica?.isLeader !== true),
    );
    return isAhead && memberships().every((each) => isQuorum(each, near));
  });
}

/** The members that may vote and that can talk to this one, including itself. */
function neighbours({ members, links }: PartialPartition, one: SimMember): readonly SimMember[] {
  return members.filter(
    ({ id, core }) =>
      core?.view.node.mayVote === true && !links.isCut(one.id, id) && !links.isCut(id, one.id),
  );
}

/** A leader that is followed by a quorum that it also hears. One that hears nobody has to step down first. */
function settledLeader(partition: PartialPartition): SimMember | null {
  const { members, isQuorum } = partition;
  const follows = (leader: SimMember): readonly SimMember[] =>
    neighbours(partition, leader).filter(
      ({ core }) => core?.leader === leader.id && core.term === leader.core!.term,
    );
  const leaders = members.filter(({ replica }) => replica?.isLeader === true);
  return leaders.find((leader) => isQuorum(leader.core!.view.node.log.membership, follows(leader))) ?? null;
}
