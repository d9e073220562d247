/**
 * How a member responds to requests for votes and pre-votes. The same in every role.
 */

import { memberOf } from "./membership.ts";
import type { PreVote, Vote } from "./messages.ts";
import type { RaftNode } from "./node.ts";

/**
 * Whether the request must be refused because a leader is alive (thesis §4.2.3). Not if it comes from that
 * leader, which then no longer leads, and not if the leader asked for the election itself.
 */
export function isDisturbance(node: RaftNode, message: PreVote | Vote): boolean {
  if (message.type === "vote" && message.transfer) return false;
  return node.hearsLeader && message.from !== node.leader;
}

/**
 * "Could I win an election in this term?" (thesis §9.6) A reply promises nothing: no term, vote or timer
 * changes. A refusal carries our own term, so that an asker whose term is behind can catch up.
 */
export function respondToPreVote(node: RaftNode, message: PreVote): void {
  const granted =
    message.term > node.term &&
    node.mayVote &&
    node.log.isUpToDate(message.last) &&
    !isDisturbance(node, message);
  const term = granted ? message.term : node.term;
  node.send({ ...node.to(message.from), type: "preVoteReply", term, granted });
  if (!granted) notifyIfRemoved(node, message);
}

/**
 * A request for our vote in the current term (paper §5.2, §5.4.1). At most one candidate per term gets it,
 * and it again if it asks again, since the first reply may be lost. Returns whether it was granted.
 */
export function respondToVote(node: RaftNode, message: Vote): boolean {
  const isFree = node.vote === null ? node.leader === null : node.vote === message.from;
  const granted = isFree && node.mayVote && node.log.isUpToDate(message.last);
  if (granted) grantVote(node, message);
  node.send({ ...node.to(message.from), type: "voteReply", granted }, granted ? node.hardStateSeq : 0);
  if (!granted) notifyIfRemoved(node, message);
  return granted;
}

/** Only a granted vote postpones our own election. A refused candidate must not hold up better ones. */
function grantVote(node: RaftNode, message: Vote): void {
  if (node.vote === null) {
    node.setHardState({ term: node.term, vote: message.from });
    const { from: candidate, transfer: isTransfer } = message;
    node.event({ kind: "votedFor", candidate, term: node.term, last: node.log.last, isTransfer });
  }
  node.timer.slowDown();
  node.restartTimer();
}

/**
 * A removed member cannot know of its removal, because nobody sends it entries any more. Only reports
 * committed memberships.
 */
export function notifyIfRemoved(node: RaftNode, message: PreVote | Vote): void {
  const { membership, membershipIndex, commitIndex } = node.log;
  if (
    membershipIndex === 0 ||
    membershipIndex > commitIndex ||
    memberOf(membership, message.from) !== undefined
  )
    return;
  node.send({ ...node.to(message.from), type: "removed", membershipIndex });
}
