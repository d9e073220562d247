/**
 * Entries that are overwritten at the leader that created them, and committed all the same (the reverse of
 * Figure 8, paper §5.4.2).
 *
 * They reach one follower, the witness, before the others elect a new leader. That one overwrites them at the
 * old leader and transfers the leadership back. The old leader now proposes another entry at the same index,
 * which reaches nobody. Then the witness is elected and commits the old entries. Everything that the old
 * leader has answered about them must be true.
 */

import type { Message } from "../../../../src/cluster/raft/messages.ts";
import type { Index } from "../../../../src/cluster/raft/types.ts";
import { idsOf, type SimMember } from "../../world/member.ts";
import { askForTransfer } from "../transfer-leadership.ts";
import type { Scenario, Setup } from "../scenario.ts";
import { writeAt } from "./write-at.ts";

/** One more than two elections append, and some that the new leader may have already. */
const oldWrites = 4;

/** The write must still wait for its answer when the witness leads. In shortest election timeouts. */
const patienceTimeouts = 40;

export function* overwrittenEntries({ world, leader, followers }: Setup): Scenario {
  const { network } = world;
  const [witness, ...rest] = followers;
  // The other members must be a majority without the first leader and the witness.
  if (witness === undefined || rest.length <= 2) return;
  const write = (what: string): void => {
    const name = `${what}.${leader.id}.${Math.round(world.time.nowMs * 1000)}/0`;
    writeAt(world, leader, name, patienceTimeouts * world.unitMs);
  };
  try {
    // Only the witness gets the first leader's messages, and only the first leader gets the entries of the
    // next one.
    network.holdUp((message) => {
      const { from, to } = message;
      if (from === leader.id) return to !== witness.id;
      return (bringsEntries(message) && to !== leader.id) || asksFor(witness, message);
    });
    world.faulted("overwritten entries", witness.id);
    for (let n = 0; n < oldWrites; n += 1) {
      const last = lastOf(leader);
      write(`old${n}`);
      if (!(yield { until: () => lastOf(leader) > last, timeouts: 1 })) return;
    }
    if (!(yield { until: () => rest.some(isElected), timeouts: 6 })) return;
    const successor = rest.find(isElected)!;
    const term = successor.core?.term ?? 0;
    network.holdUp(
      (message) => (bringsEntries(message) && message.to !== leader.id) || asksFor(witness, message),
    );
    askForTransfer(successor, leader.id);
    const leadsAgain = (): boolean => isElected(leader) && (leader.core?.term ?? 0) > term;
    if (!(yield { until: leadsAgain, timeouts: 4 })) return;
    // The next proposal must have the index of an old entry that the witness has.
    const last = lastOf(leader);
    if (lastOf(witness) <= last) return;
    write("new");
    if (!(yield { until: () => lastOf(leader) > last, timeouts: 1 })) return;
    world.faulted("another entry at the same index", leader.id);
    const others = [witness, ...rest.filter((each) => each !== successor)];
    network.links.split([leader.id, successor.id], idsOf(others), "both");
    network.holdUp((message) => rest.some((each) => asksFor(each, message)));
    if (!(yield { until: () => isElected(witness), timeouts: 8 })) return;
    const hasCommitted = (): boolean => witness.core?.view.node.knowsCommits === true;
    if (yield { until: hasCommitted, timeouts: 3 })
      world.faulted("commit of overwritten entries", witness.id);
  } finally {
    network.letGo();
    network.links.heal();
  }
}

function isElected({ replica }: SimMember): boolean {
  return replica?.isLeader === true;
}

function bringsEntries({ type }: Message): boolean {
  return type === "append" || type === "snapshotOffer";
}

/** Whether the member asks for votes with this message. */
function asksFor({ id }: SimMember, { type, from }: Message): boolean {
  return from === id && (type === "preVote" || type === "vote");
}

function lastOf({ core }: SimMember): Index {
  return core?.view.node.log.lastIndex ?? 0;
}
