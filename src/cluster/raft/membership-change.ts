/**
 * When a leader may change the membership (paper §6, thesis §4).
 *
 * One change at a time, and only after an entry of the leader's own term has committed: before that, a change
 * of an earlier leader may be committed without the leader knowing, and two changes that each overlap the
 * membership between them need not overlap each other (Ongaro's correction of 2015 to thesis §4.1).
 *
 * A change of voters also needs a majority of the new voters that responds now. Otherwise the change could
 * never be committed, and there would be no leader to take it back.
 */

import type { MembershipChange, RejectReason } from "./io.ts";
import { changed, isJoint } from "./membership.ts";
import { hasQuorum } from "./quorum.ts";
import type { RaftNode } from "./node.ts";
import type { Replication } from "./replication.ts";
import type { Membership, NodeId } from "./types.ts";

/** The membership to append, or why there is none. */
export type ChangeOutcome = { readonly membership: Membership } | { readonly refused: RejectReason };

export function planChange(
  node: RaftNode,
  replication: Replication,
  change: MembershipChange,
): ChangeOutcome {
  const { membership, membershipIndex, commitIndex } = node.log;
  if (!node.knowsCommits) return { refused: "notReady" };
  if (membershipIndex > commitIndex || isJoint(membership)) return { refused: "changeInProgress" };
  const next = changed(membership, change);
  if (next === null) return { refused: "invalidChange" };
  if (change.kind === "promote" && !isCaughtUp(node, replication, change.id))
    return { refused: "notCaughtUp" };
  if (isJoint(next) && !hasQuorum(next, (id) => replication.isResponsive(id)))
    return { refused: "noQuorumAnswers" };
  return { membership: next };
}

/**
 * A voter that lacks many entries would only slow down commits and make the cluster more fragile (thesis
 * §4.2.1). It must also have the membership that names it, because a member that knows no membership, or only
 * an earlier incarnation of its id, may not vote (`RaftNode.mayVote`). If its vote were needed for the next
 * election, there would be no leader to send it that membership. The membership is committed when a change is
 * planned, so the learner's copy of it is never cut off again.
 */
function isCaughtUp(node: RaftNode, replication: Replication, id: NodeId): boolean {
  const peer = replication.peer(id);
  if (peer === undefined || peer.isRecovering || !peer.isRecentlyActive) return false;
  const { lastIndex, membershipIndex } = node.log;
  return peer.matchIndex >= membershipIndex && lastIndex - peer.matchIndex <= node.config.promotionLagMax;
}
