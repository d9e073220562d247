/**
 * An acknowledgement that arrives when its leader leads again, in a later term (openraft cecb5de8, etcd's
 * TestLeaderMsgAppSelfAckAfterTermChange).
 *
 * A leader is isolated together with one follower, whose acknowledgements are delayed. The others elect a new
 * leader. It overwrites the entries that the first one had appended alone, and then transfers the leadership
 * back. Only now the acknowledgements arrive. They name indexes at which the leader has other entries than
 * the follower.
 */

import type { Message } from "../../../../src/cluster/raft/messages.ts";
import type { EntryId, Index } from "../../../../src/cluster/raft/types.ts";
import type { SimMember } from "../../world/member.ts";
import { askForTransfer } from "../transfer-leadership.ts";
import type { Scenario, Setup } from "../scenario.ts";

export function* lateAcknowledgement({ world, leader, followers }: Setup): Scenario {
  const { network } = world;
  const [follower, ...others] = followers;
  // The members that elect the new leader must be a majority without the first leader and its follower.
  if (follower === undefined || others.length <= followers.length + 1 - others.length) return;
  const cutOff = [leader, follower].map(({ id }) => id);
  const rest = others.map(({ id }) => id);
  const isHeldUp = ({ type, from, to }: Message): boolean =>
    type === "appendReply" && from === follower.id && to === leader.id;
  try {
    network.links.split(cutOff, rest, "both");
    network.holdUp(isHeldUp);
    world.faulted("late acknowledgement", follower.id);
    const isAcknowledged = (message: Message): boolean =>
      message.type === "appendReply" && message.accepted && message.index > commitOf(leader);
    if (!(yield { until: () => network.heldUp.some(isAcknowledged), timeouts: 2 })) return;
    const isElected = ({ replica }: SimMember): boolean => replica?.isLeader === true;
    if (!(yield { until: () => others.some(isElected), timeouts: 8 })) return;
    const successor = others.find(isElected)!;
    network.links.heal();
    network.links.split([follower.id], [leader.id, ...rest], "both");
    const isHarmful = (): boolean => network.heldUp.some((message) => isWrongNow(message, leader, follower));
    if (!(yield { until: () => leader.core?.leader === successor.id && isHarmful(), timeouts: 6 })) return;
    askForTransfer(successor, leader.id);
    if (!(yield { until: () => isElected(leader), timeouts: 4 })) return;
    network.links.heal();
    network.links.split([leader.id], [follower.id], "out");
    world.faulted("acknowledgement of an earlier term", leader.id);
    network.letGo();
    yield { until: () => false, timeouts: 1 };
  } finally {
    network.letGo();
    network.links.heal();
  }
}

/** Whether the message claims that the follower has an entry that it does not have. */
function isWrongNow(message: Message, leader: SimMember, follower: SimMember): boolean {
  if (message.type !== "appendReply" || !message.accepted) return false;
  const term = leader.core?.termAt(message.index) ?? null;
  return term !== null && !holds(follower, { index: message.index, term });
}

function commitOf({ core }: SimMember): Index {
  return core?.view.node.log.commitIndex ?? 0;
}

function holds({ core }: SimMember, entry: EntryId): boolean {
  return core?.view.node.log.has(entry) === true;
}
