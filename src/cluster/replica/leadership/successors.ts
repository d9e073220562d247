/** Which voters a leader should transfer leadership to. A follower that cannot dial the leader cannot forward writes. */

import type { PeerStatus, RaftStatus } from "../../raft/io.ts";
import type { NodeId } from "../../raft/types.ts";
import type { MemberReport } from "../ports.ts";

export interface Successor {
  readonly id: NodeId;
  /** How many members cannot dial it. */
  readonly unreachedBy: number;
}

/**
 * The best comes first: the one that most members reach, then one that is ready, then the one with the longest log.
 * `isConnected`: whether the leader itself has dialled that member. `reports`: those of the other members.
 */
export function successors(
  { peers, membership }: RaftStatus,
  isConnected: (id: NodeId) => boolean,
  reports: ReadonlyMap<NodeId, { readonly report: MemberReport }>,
): readonly Successor[] {
  const unreached = [...reports.values()].flatMap(({ report }) => report.unreached ?? []);
  return peers
    .filter(({ id, recovering }) => membership.voters.includes(id) && !recovering)
    .filter(isReachable)
    .map(({ id, matchIndex }) => ({
      id,
      matchIndex,
      unreachedBy: unreached.filter((other) => other === id).length + Number(!isConnected(id)),
      unready: Number(reports.get(id)?.report.serving?.isReady === false),
    }))
    .toSorted(
      (a, b) => a.unreachedBy - b.unreachedBy || a.unready - b.unready || b.matchIndex - a.matchIndex,
    );
}

/** The leader clears `recentlyActive` of all peers now and then, to see who responds after that. */
export function isReachable({ recentlyActive, isResponsive }: PeerStatus): boolean {
  return recentlyActive || isResponsive;
}
