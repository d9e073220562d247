/**
 * After the faults have ended, the cluster must recover in a bounded time. A bare majority of undamaged
 * members runs, and all others are stopped. This must be enough to elect a leader, to agree on the log, to
 * take new writes, and to answer every open request.
 */

import type { Membership, NodeId } from "../../src/cluster/raft/types.ts";
import type { WriteResponse } from "../../src/cluster/replica/writes/write-queue.ts";
import type { VirtualTime } from "../support/time/virtual-time.ts";
import { isAnythingExpiring } from "../support/values/expiry.ts";
import type { Checkers } from "./checkers/checkers.ts";
import type { Watcher } from "./clients/watcher.ts";
import type { History } from "./clients/history.ts";
import { checkHistory } from "./linearizability/check.ts";
import type { DamagedDisks } from "./nemesis/damaged-disks.ts";
import { settleUnder } from "./partial-partition.ts";
import type { Random } from "./random.ts";
import { strandCandidate } from "./stranded-candidate.ts";
import type { Violate } from "./violation.ts";
import type { Links, PartitionShape } from "./world/links.ts";
import { areEqual } from "./world/addresses.ts";
import type { SimMember } from "./world/member.ts";

const checker = "liveness";

/** In longest election timeouts. */
const limits = {
  start: 50,
  /** A healed network settles on one leader within ten election timeouts. */
  leader: 10,
  write: 10,
  /** The timeout of a write in this phase: long enough to get a definite answer. */
  patience: 200,
  agreement: 50,
  /** Address changes happen one after the other, and each may have to be tried again. */
  addresses: 50,
} as const;

/** This takes long, so only some runs do it. */
const expiryShare = 0.25;

/**
 * The longest sequence of a lease, the hold of expiry protection, and the linger time of a presence
 * connection.
 */
export const longestShortLeaseMs = 20_000;

/** More events than this in one step mean that messages go in circles. */
const stormEvents = 200_000;

export interface LivenessWorld {
  readonly time: VirtualTime;
  readonly random: Random;
  readonly damagedDisks: DamagedDisks;
  readonly checkers: Checkers;
  readonly violate: Violate;
  /** The longest election timeout, by the slowest clock. */
  readonly timeoutMs: number;
  /** How long a membership change may still be under way after it was requested. */
  readonly operatorMs: number;
  /** The time that it takes until all short leases have run out, under one leader. */
  readonly expiryMs: number;
  /**
   * Cluster time that may be lost with each new leader: its grace, and the time since the last entry of the
   * one before.
   */
  readonly leaderChangeMs: number;
  /** The time to replicate one entry and get the reply, with a margin. */
  readonly entryMs: number;
  /** How long any client may still wait for an answer. */
  readonly responseTimeoutMs: number;
  readonly watchers: readonly Watcher[];
  readonly history: History;
  readonly links: Links;
  /** A partition that remains for a while. Null if the network is healed at once. */
  readonly partial: { readonly shape: PartitionShape; readonly random: Random } | null;
  /** Whether to leave one candidate behind in a later term first. */
  readonly strandsCandidate: boolean;
  /** A member was paused for this long. */
  readonly paused: (ms: number) => void;
  /** Stops a member so that it can start with other addresses. Null if this run has no address changes. */
  readonly move: ((member: SimMember) => void) | null;
  members(): readonly SimMember[];
  memberships(): readonly Membership[];
  crash(member: SimMember): void;
  start(member: SimMember): void;
  /** Members whose disks were damaged and that have not recovered. */
  rotten(): readonly SimMember[];
  events(): number;
  /** Whether a client or a scenario still waits for an answer. */
  isAnswerAwaited(): boolean;
  step(): void;
  /** Whether there was a violation. */
  isOver(): boolean;
  note(what: string): void;
}

/** Returns whether there was a majority to check. */
export function checkLiveness(world: LivenessWorld): boolean {
  const undamaged = startUndamaged(world);
  if (undamaged === null) return false;
  checkStrandedCandidate(world, undamaged);
  checkPartialPartition(world);
  const running = chooseMajority(world, undamaged);
  if (running === null) return false;
  world.note(`running ${running.map(({ id }) => id).join(" ")}`);
  awaitLeader(world, running);
  awaitAnswers(world);
  awaitAgreement(world, running);
  awaitWrites(world, running);
  const moved = moveOne(world, running);
  awaitAddresses(world, running);
  if (moved !== null) {
    repeatFormerAddresses(world, moved);
    awaitAddresses(world, running);
  }
  awaitAgreement(world, running);
  checkWatchers(world, running);
  if (world.random.chance(expiryShare)) awaitExpiries(world, running);
  awaitRecovery(world, running);
  checkHistories(world);
  return true;
}

/** Starts all undamaged members. Returns null if they are no majority. */
function startUndamaged(world: LivenessWorld): readonly SimMember[] | null {
  const undamaged = world.members().filter(({ id }) => !world.damagedDisks.isDamaged(id));
  for (const member of undamaged) world.start(member);
  awaitThat(world, limits.start, "all members are up", () => undamaged.every(({ core }) => core !== null));
  // The last request of the operator may still take effect.
  const quietMs = world.time.nowMs + world.operatorMs;
  awaitThat(
    world,
    limits.start + world.operatorMs / world.timeoutMs,
    "the operator's last request has ended",
    () => world.time.nowMs > quietMs,
  );
  if (world.isOver()) return null;
  return world.memberships().every((membership) => isQuorum(membership, undamaged)) ? undamaged : null;
}

function checkStrandedCandidate(world: LivenessWorld, undamaged: readonly SimMember[]): void {
  // A damaged member may lead, or follow nobody. With two members, neither can work without the other.
  const areAllUndamaged = undamaged.length === world.members().length;
  if (!world.strandsCandidate || !areAllUndamaged || undamaged.length < 3 || world.isOver()) return;
  const isFollowed = (): boolean => leaderOf(undamaged) !== null;
  if (!comes(world, limits.leader, isFollowed)) return;
  const { links, time, paused } = world;
  const isStranded = strandCandidate({
    links,
    members: undamaged,
    leaderOf,
    comes: (timeouts, isTrue) => comes(world, timeouts, isTrue),
    nowMs: () => time.nowMs,
    paused,
  });
  if (!isStranded) return;
  world.note("stranded candidate");
  awaitThat(
    world,
    limits.leader,
    "all members follow one leader, although a candidate was in a later term",
    isFollowed,
  );
}

function checkPartialPartition(world: LivenessWorld): void {
  if (world.partial === null) return;
  const { shape } = world.partial;
  const isTried = settleUnder({
    ...world.partial,
    links: world.links,
    members: world.members().filter(({ core }) => core !== null),
    counts: ({ id }) => !world.damagedDisks.isDamaged(id),
    memberships: () => world.memberships(),
    isQuorum,
    await: (timeouts, what, isTrue) => awaitThat(world, timeouts, what, isTrue),
    wait: (timeouts) => letPass(world, timeouts),
  });
  if (isTried) world.note(`leader under ${shape}`);
}

/** Chooses a bare majority of every membership that may be in force, and stops all other members. */
function chooseMajority(world: LivenessWorld, undamaged: readonly SimMember[]): readonly SimMember[] | null {
  const memberships = world.memberships();
  if (world.isOver() || !memberships.every((membership) => isQuorum(membership, undamaged))) return null;
  let running: readonly SimMember[] = undamaged;
  for (const member of world.random.shuffled(undamaged)) {
    const smaller = running.filter((other) => other !== member);
    if (memberships.every((membership) => isQuorum(membership, smaller))) running = smaller;
  }
  for (const member of world.members()) if (!running.includes(member)) world.crash(member);
  return running;
}

function isQuorum({ voters, outgoing }: Membership, members: readonly SimMember[]): boolean {
  const ids = new Set<NodeId>(members.map(({ id }) => id));
  return [voters, outgoing].every(
    (half) => half.length === 0 || half.filter((id) => ids.has(id)).length * 2 > half.length,
  );
}

function awaitLeader(world: LivenessWorld, running: readonly SimMember[]): void {
  awaitThat(world, limits.leader, "all running voters follow one leader", () => leaderOf(running) !== null);
}

function leaderOf(running: readonly SimMember[]): SimMember | null {
  const leader = running.find(({ replica }) => replica?.isLeader === true);
  if (leader === undefined) return null;
  const term = leader.core!.term;
  // A member that is no longer a voter need not follow the leader.
  const { membership } = leader.core!.view.node.log;
  const voters = running.filter(
    ({ id }) => membership.voters.includes(id) || membership.outgoing.includes(id),
  );
  return voters.every((member) => member.core?.leader === leader.id && member.core.term === term)
    ? leader
    : null;
}

/** Every voter takes a write. */
function awaitWrites(world: LivenessWorld, running: readonly SimMember[]): void {
  for (const member of votersOf(world, running)) {
    let end: WriteResponse | null = null;
    const name = `liveness.${member.id}/0`;
    world.checkers.outcomes.begun(name, true);
    const command = {
      kind: "deregister",
      namespace: "default",
      service: "liveness",
      id: member.id,
      incarnation: null,
    } as const;
    const limit = withElections(world, limits.write, limits.leader);
    const timeoutMs = limits.patience * world.timeoutMs;
    member.process!.run(() =>
      member.replica!.writes.submit(
        command,
        { timeoutMs, idempotencyKey: name, by: name },
        (answer) => (end = answer),
      ),
    );
    awaitThat(world, limit, `a write at ${member.id} is answered`, () => end !== null);
    if (world.isOver()) return;
    const answer = end as WriteResponse | null;
    if (answer?.kind === "error")
      world.violate(checker, `a write at ${member.id} failed: ${answer.error.message}`);
  }
}

/**
 * The voters by the committed membership. The members' own logs are no help: one that was removed while it
 * was down never gets the entry that removed it, and a new one may not have its membership yet.
 */
function votersOf(world: LivenessWorld, running: readonly SimMember[]): readonly SimMember[] {
  const membership = world.checkers.committed.membership();
  return running.filter(
    ({ id, incarnation }) =>
      membership?.voters.includes(id) === true &&
      membership.members.some((member) => member.id === id && member.incarnation === incarnation),
  );
}

/** It must be possible to change the membership again. Returns the member that has other addresses now. */
function moveOne(world: LivenessWorld, running: readonly SimMember[]): SimMember | null {
  if (world.move === null || world.isOver()) return null;
  const member = world.random.pick(running);
  world.move(member);
  world.start(member);
  awaitThat(world, limits.start, `${member.id} runs with other addresses`, () => member.core !== null);
  awaitLeader(world, running);
  return member;
}

/** An old announcement arrives late and brings the former addresses back. The member must correct them. */
function repeatFormerAddresses(world: LivenessWorld, member: SimMember): void {
  if (world.isOver()) return;
  const { id, incarnation, formerAddresses } = member;
  const announcement = { kind: "readdress", id, incarnation, ...formerAddresses } as const;
  const timeoutMs = limits.patience * world.timeoutMs;
  let isAnswered = false;
  member.process!.run(() =>
    member.replica!.admin.changeMembership(announcement, timeoutMs, () => (isAnswered = true)),
  );
  const limit = withElections(world, limits.write, limits.leader);
  awaitThat(world, limit, `a late announcement of ${id} is answered`, () => isAnswered);
}

/** The membership has the right addresses of every member. */
function awaitAddresses(world: LivenessWorld, running: readonly SimMember[]): void {
  awaitThat(world, limits.addresses, "the membership has the right addresses of all members", () =>
    running.every(({ id, incarnation, addresses }) => {
      const listed = world.checkers.committed.membership()?.members.find((member) => member.id === id);
      return listed?.incarnation !== incarnation || areEqual(listed, addresses);
    }),
  );
}

function awaitAgreement(world: LivenessWorld, running: readonly SimMember[]): void {
  const { committed } = world.checkers;
  const isSettled = (member: SimMember): boolean => {
    // A process whose disk has failed may still be restarting.
    if (member.core === null) return false;
    const { log } = member.core.view.node;
    return log.appliedIndex === log.lastIndex && log.lastIndex === committed.lastIndex;
  };
  const logs = votersOf(world, running).map((member) => member.core?.view.node.log);
  const last = Math.max(committed.lastIndex, ...logs.map((log) => log?.lastIndex ?? 0));
  // Some runs allow only one small append at a time, so a member that is far behind needs longer.
  const behind = last - Math.min(...logs.map((log) => log?.durableIndex ?? 0));
  const limit = limits.agreement + (behind * world.entryMs) / world.timeoutMs;
  awaitThat(world, limit, "all running voters have applied every entry", () =>
    votersOf(world, running).every(isSettled),
  );
  if (world.isOver()) return;
  for (const member of votersOf(world, running)) world.checkers.state.compareAll(member, member.appliedIndex);
}

/** No client has sent anything since the faults ended, so every request must be answered or time out. */
function awaitAnswers(world: LivenessWorld): void {
  const limit = world.responseTimeoutMs / world.timeoutMs;
  awaitThat(world, limit, "every request was answered or has timed out", () => !world.isAnswerAwaited());
}

function checkWatchers(world: LivenessWorld, running: readonly SimMember[]): void {
  awaitLeader(world, running);
  const leader = leaderOf(running);
  if (leader === null) return;
  const reached = (): boolean =>
    world.watchers.every(({ cursor }) => cursor >= leader.replica!.registry.revision);
  for (const watcher of world.watchers) watcher.attachTo(leader);
  awaitThat(world, limits.write, "every watch has all changes", reached);
}

/**
 * Nobody renews any more, so all short leases must run out, although nobody writes, or be held. Cluster time stops
 * while there is no leader.
 */
function awaitExpiries(world: LivenessWorld, running: readonly SimMember[]): void {
  const { expiryMs, leaderChangeMs, timeoutMs } = world;
  const isExpired = (): boolean => {
    const registry = leaderOf(running)?.replica?.registry;
    return registry !== undefined && !isAnythingExpiring(registry, soonMs);
  };
  const soonMs = world.checkers.state.registry.clusterTime + longestShortLeaseMs;
  const limit = withElections(world, expiryMs / timeoutMs, leaderChangeMs / timeoutMs + limits.leader);
  awaitThat(world, limit, "all short leases have run out", isExpired);
}

/** Members with damaged disks start again, and the cluster restores what they have lost. */
function awaitRecovery(world: LivenessWorld, running: readonly SimMember[]): void {
  awaitLeader(world, running);
  const membership = leaderOf(running)?.core?.view.node.log.membership;
  const isMember = (member: SimMember): boolean =>
    membership?.members.some(
      ({ id, incarnation }) => id === member.id && incarnation === member.incarnation,
    ) === true;
  const rotten = world.rotten().filter(isMember);
  for (const member of rotten) world.start(member);
  const limit = limits.agreement + (world.checkers.committed.lastIndex * world.entryMs) / world.timeoutMs;
  awaitThat(world, limit, "damaged members have recovered", () =>
    rotten.every(({ id }) => !world.rotten().some((member) => member.id === id)),
  );
}

function checkHistories(world: LivenessWorld): void {
  for (const [key, operations] of world.history.histories()) {
    const result = checkHistory(operations);
    if (result.kind === "undecided") world.note("undecided history");
    if (result.kind !== "notLinearizable") continue;
    const { operation } = result;
    world.violate(
      "linearizability",
      `${key}: ${JSON.stringify(operation)} is not linearizable with the other ${operations.length - 1} calls`,
    );
  }
}

/**
 * A limit in longest election timeouts: `limit`, and `each` more for every election from now on. In some runs
 * the timeouts are so short for the network that leaders lose their quorum from time to time.
 */
function withElections({ checkers }: LivenessWorld, limit: number, each: number): () => number {
  const before = checkers.elections.count;
  return () => limit + (checkers.elections.count - before) * each;
}

function letPass(world: LivenessWorld, timeouts: number): void {
  const endMs = world.time.nowMs + timeouts * world.timeoutMs;
  while (!world.isOver() && world.time.nowMs < endMs) world.step();
}

/** Returns whether it became true within this many longest election timeouts. */
function comes(world: LivenessWorld, timeouts: number, isTrue: () => boolean): boolean {
  const endMs = world.time.nowMs + timeouts * world.timeoutMs;
  while (!world.isOver() && !isTrue() && world.time.nowMs <= endMs) world.step();
  return isTrue();
}

/** `limit` is in longest election timeouts. It may grow. */
function awaitThat(
  world: LivenessWorld,
  limit: number | (() => number),
  what: string,
  isTrue: () => boolean,
): void {
  const startMs = world.time.nowMs;
  const timeouts = typeof limit === "number" ? () => limit : limit;
  const eventsMax = world.events() + stormEvents;
  while (!world.isOver() && !isTrue()) {
    if (world.time.nowMs > startMs + timeouts() * world.timeoutMs)
      return world.violate(
        checker,
        `did not happen within ${timeouts().toFixed(1)} election timeouts: ${what}`,
      );
    if (world.events() > eventsMax)
      return world.violate(checker, `did not happen within ${stormEvents} events: ${what}`);
    world.step();
  }
}
