/** The health of the members, for every protocol that shows it. The leader judges it, also for a follower that is asked. */

import type { MemberHealth } from "../api/diagnosis/member.ts";
import type { ClusterPicture, MemberFacts } from "./member.ts";

export type MemberWithHealth = ClusterPicture["members"][number] & {
  readonly health: MemberHealth;
  readonly isLeader: boolean;
  readonly isVoter: boolean;
  /** It is up, and needs neither a snapshot nor entries that its disk has lost. */
  readonly isSynced: boolean;
};

export async function membersWithHealth(member: MemberFacts): Promise<MemberWithHealth[]> {
  const { members, peers, raft } = await member.cluster();
  const leader = member.leader();
  return members.map((one) => {
    const peer = peers.find(({ id }) => id === one.id);
    const [isSelf, isLeader] = [one.id === member.id, one.id === leader];
    const isReachable = peer?.reachable === true;
    // Only a leader knows the time of its last contact with another member.
    const isConfirmed =
      (isSelf && isLeader) || (leader !== null && isReachable && peer.lastContactMs !== null);
    const health = isConfirmed ? "up" : isSelf || isReachable ? "unknown" : "down";
    return {
      ...one,
      health,
      isLeader,
      isVoter: raft.membership.voters.includes(one.id),
      isSynced: isConfirmed && peer?.recovering === false && peer.matchIndex >= raft.firstIndex - 1,
    };
  });
}
