/**
 * A snapshot that is installed after the entries behind it have arrived (etcd #1763: an old snapshot deleted
 * the matching end of the log).
 *
 * One member is isolated until its leader has compacted the entries that it lacks, so it has to fetch a
 * snapshot. Only this leader knows that the last entry of the snapshot is committed. Before the snapshot is
 * installed, a new leader with a longer log sends the member that entry and more. The new leader cannot
 * commit anything without the member's acknowledgement, and that is delayed. In some runs the member itself
 * becomes leader.
 */

import type { Index } from "../../../../src/cluster/raft/types.ts";
import type { RaftLog } from "../../../../src/cluster/raft/log.ts";
import { retainedMax } from "../../options.ts";
import { idsOf, type SimMember } from "../../world/member.ts";
import type { Scenario, Setup } from "../scenario.ts";

export function* lateSnapshot({ world, random, leader, followers }: Setup): Scenario {
  const { network } = world;
  const { links } = network;
  const [behind, ...others] = followers;
  // Together with the leader a bare majority. If the member takes the leader's place, all of them are needed.
  const witnesses = others.slice(0, Math.floor((followers.length + 1) / 2));
  if (behind === undefined || witnesses.length === 0) return;
  const [ahead, rest] = [idsOf(witnesses), idsOf(others.slice(witnesses.length))];
  const joinOnly = (...cuts: readonly Parameters<typeof links.split>[]): void => {
    links.heal();
    links.split(rest, [leader.id, behind.id, ...ahead], "both");
    for (const cut of cuts) links.split(...cut);
  };
  try {
    joinOnly([[behind.id], [leader.id, ...ahead], "both"]);
    // Otherwise they would compact the entries that the isolated member lacks, too.
    for (const { snapshotQueue } of witnesses) snapshotQueue.isHung = true;
    world.faulted("late snapshot", behind.id);
    const had = logOf(behind)?.lastIndex ?? 0;
    const isLeaderAhead = (): boolean => {
      const applied = logOf(leader)?.appliedIndex ?? 0;
      return (
        applied > had + retainedMax + 1 &&
        !isHeardOf(behind, leader) &&
        witnesses.every((each) => commitOf(each) < applied)
      );
    };
    if (!(yield { until: isLeaderAhead, timeouts: 10 })) return;
    links.split([leader.id], ahead, "out");
    leader.process?.run(() => leader.replica?.snapshotWriter.sync(() => {}));
    if (!(yield { until: () => (logOf(leader)?.firstIndex ?? 0) > had + 1, timeouts: 1 })) return;
    joinOnly([[behind.id], ahead, "both"], [[leader.id], ahead, "out"]);
    const snapshot = (): Index => network.receivedSnapshot(behind.id);
    if (!(yield { until: () => snapshot() > had, timeouts: 6 })) return;
    behind.snapshotQueue.isHung = true;
    joinOnly([[leader.id], [behind.id, ...ahead], "both"]);
    const isElected = ({ replica }: SimMember): boolean => replica?.isLeader === true;
    if (!(yield { until: () => witnesses.some(isElected), timeouts: 8 })) return;
    const successor = witnesses.find(isElected)!;
    // An acknowledgement for an entry of the new term would commit all entries (paper §5.4.2).
    network.holdUp(
      (message) =>
        message.type === "appendReply" &&
        message.from === behind.id &&
        successor.core?.termAt(message.index) === message.term,
    );
    const isSlow = random.chance(0.5);
    const isOvertaken = (): boolean =>
      (logOf(behind)?.lastIndex ?? 0) >= snapshot() + (isSlow ? 0 : 1) && commitOf(behind) < snapshot();
    if (!(yield { until: isOvertaken, timeouts: 6 })) return;
    // In some runs the log is so slow that even the entries of the snapshot are not durable in it.
    if (isSlow) behind.diskQueue.isHung = true;
    world.faulted("snapshot older than the log", behind.id);
    if (!isSlow && random.chance(0.5)) {
      // Nobody gets what the member appends as a leader, so it cannot commit anything yet.
      const electors = [leader, ...witnesses].filter((each) => each !== successor);
      joinOnly([[successor.id], idsOf([behind, ...electors]), "both"]);
      network.holdUp(({ type, from }) => type === "append" && from === behind.id);
      if (!(yield { until: () => isElected(behind), timeouts: 6 })) return;
      world.faulted("snapshot of a leader", behind.id);
    }
    behind.snapshotQueue.release();
    yield { until: () => behind.appliedIndex >= snapshot(), timeouts: 3 };
  } finally {
    network.letGo();
    behind.diskQueue.release();
    for (const { snapshotQueue } of [behind, ...witnesses]) snapshotQueue.release();
    links.heal();
  }
}

function logOf({ core }: SimMember): RaftLog | undefined {
  return core?.view.node.log;
}

/** A leader keeps its log for members that it has heard of recently. */
function isHeardOf({ id }: SimMember, { core }: SimMember): boolean {
  const role = core?.view.role;
  return role?.role === "leader" && role.replication.isActive(id);
}

function commitOf(member: SimMember): Index {
  return logOf(member)?.commitIndex ?? 0;
}
