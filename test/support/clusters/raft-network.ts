/**
 * Raft cores with a network and disks, without the rest of the replica.
 *
 * Nothing happens by itself. The test decides which message arrives, which write completes and which member
 * crashes.
 */

import { emptyBase } from "../../../src/cluster/storage/log-base.ts";
import type { Effect, Input } from "../../../src/cluster/raft/io.ts";
import { defaultRaftConfig } from "../../../src/cluster/raft/config.ts";
import type { RaftConfig } from "../../../src/cluster/raft/config.ts";
import type { Message } from "../../../src/cluster/raft/messages.ts";
import { RaftCore } from "../../../src/cluster/raft/raft-core.ts";
import type {
  Entry,
  HardState,
  LogBase,
  Membership,
  NodeId,
  SnapshotMeta,
} from "../../../src/cluster/raft/types.ts";

type EffectOf<K extends Effect["kind"]> = Extract<Effect, { kind: K }>;
type Write = EffectOf<"persist"> | EffectOf<"compactLog"> | EffectOf<"recovered">;

/** The state machine: all applied entries as text, and the base of the log after them. */
export interface Snapshot {
  readonly base: LogBase;
  /** `state[i]` is the entry with index i + 1. */
  readonly state: readonly string[];
}

export interface Disk {
  hardState: HardState;
  base: LogBase;
  entries: Entry[];
  snapshot: Snapshot;
  recovering: boolean;
}

/** Short timeouts: 10 ticks to an election, 2 to a heartbeat. */
export const testConfig: RaftConfig = { ...defaultRaftConfig, electionTicks: 10, heartbeatTicks: 2 };

export class TestMember {
  readonly id: NodeId;
  readonly disk: Disk;
  core: RaftCore;
  /** Writes that are not durable yet, oldest first. */
  writes: Write[] = [];
  /** Messages that wait until a write is durable. */
  held: { readonly message: Message; readonly afterSeq: number }[] = [];
  storedSeq = 0;
  snapshot: Snapshot;
  fetching: { readonly from: NodeId; readonly meta: SnapshotMeta } | null = null;
  isUp = true;

  constructor(id: NodeId, disk: Disk, core: RaftCore) {
    this.id = id;
    this.disk = disk;
    this.core = core;
    this.snapshot = disk.snapshot;
  }
}

export interface RaftNetworkOptions {
  readonly config?: Partial<RaftConfig>;
  /** The random numbers of each member. All are 0 by default. */
  readonly random?: (id: NodeId) => () => number;
  /** Called with every effect before it is carried out. */
  readonly onEffect?: (member: TestMember, effect: Effect) => void;
  /** Called after every step, before its effects are carried out. */
  readonly afterStep?: (member: TestMember, input: Input) => void;
}

export function incarnationOf(id: NodeId): string {
  return `${id}#1`;
}

/** A membership with these voters and learners. */
export function membershipOf(voters: readonly NodeId[], learners: readonly NodeId[] = []): Membership {
  const ids = [...voters, ...learners].toSorted();
  const members = ids.map((id) => ({
    id,
    incarnation: incarnationOf(id),
    peerUrl: `peer://${id}`,
    clientUrl: `client://${id}`,
  }));
  return { voters: voters.toSorted(), outgoing: [], learners: learners.toSorted(), members };
}

export class RaftNetwork {
  readonly members = new Map<NodeId, TestMember>();
  /** Messages on their way, oldest first. */
  inFlight: Message[] = [];
  nowMs = 0;
  leasesExist = false;
  readonly #config: RaftConfig;
  readonly #options: RaftNetworkOptions;
  /** Snapshots that were offered, by the id of their transfer. */
  readonly #snapshots = new Map<string, Snapshot>();
  /** The newest offer of each leader to each follower. */
  readonly #offers = new Map<string, { readonly id: string; readonly snapshot: Snapshot }>();
  #transfers = 0;

  constructor(options: RaftNetworkOptions = {}) {
    this.#options = options;
    this.#config = { ...testConfig, ...options.config };
  }

  get tickMs(): number {
    return this.#config.tickMs;
  }

  /** Founding members. Their log begins with their membership. */
  bootstrap(voters: readonly NodeId[], learners: readonly NodeId[] = []): void {
    const membership = membershipOf(voters, learners);
    const first: Entry = { kind: "membership", term: 1, index: 1, clusterTime: 0, membership };
    for (const { id } of membership.members) this.add(id, [first]);
  }

  /** Adds a member with this log. With an empty log it waits to be added to the cluster. */
  add(id: NodeId, entries: readonly Entry[] = [], hardState?: HardState): TestMember {
    const disk: Disk = {
      hardState: hardState ?? { term: entries.at(-1)?.term ?? 0, vote: null },
      base: emptyBase,
      entries: [...entries],
      snapshot: { base: emptyBase, state: [] },
      recovering: false,
    };
    const member = new TestMember(id, disk, this.#boot(id, disk));
    this.members.set(id, member);
    return member;
  }

  member(id: NodeId): TestMember {
    const member = this.members.get(id);
    if (member === undefined) throw new Error(`no member ${id}`);
    return member;
  }

  core(id: NodeId): RaftCore {
    return this.member(id).core;
  }

  get leader(): TestMember | undefined {
    const leaders = [...this.members.values()].filter(
      (member) => member.isUp && member.core.status.role === "leader",
    );
    return leaders.toSorted((a, b) => b.core.status.term - a.core.status.term)[0];
  }

  #boot(id: NodeId, disk: Disk): RaftCore {
    const { hardState, base, entries, snapshot, recovering } = disk;
    return new RaftCore({
      id,
      incarnation: incarnationOf(id),
      config: this.#config,
      boot: { hardState, base, entries: [...entries], appliedIndex: snapshot.base.last.index, recovering },
      random: this.#options.random?.(id) ?? (() => 0),
    });
  }

  step(id: NodeId, input: Input): void {
    const member = this.member(id);
    if (!member.isUp) return;
    member.core.step(input);
    this.#options.afterStep?.(member, input);
    this.#carryOut(member);
  }

  #carryOut(member: TestMember): void {
    for (let effects = member.core.takeEffects(); effects.length > 0; effects = member.core.takeEffects()) {
      for (const effect of effects) this.#effect(member, effect);
    }
  }

  #effect(member: TestMember, effect: Effect): void {
    this.#options.onEffect?.(member, effect);
    switch (effect.kind) {
      case "persist":
      case "compactLog":
      case "recovered":
        member.writes.push(effect);
        return;
      case "send":
        return this.#send(member, effect);
      case "apply":
        return this.#apply(member, effect.entries);
      case "sendSnapshot":
        return this.#offerSnapshot(member, effect);
      case "fetchSnapshot":
        member.fetching = effect;
        return;
      case "proposalAppended":
      case "proposalRejected":
      case "readReady":
      case "readFailed":
      case "event":
        return;
    }
  }

  /** Ticks one member at the present time. */
  tick(id: NodeId): void {
    this.step(id, { kind: "tick", nowMs: this.nowMs, leasesExist: this.leasesExist });
  }

  /** Moves time by one tick and ticks all members. */
  tickAll(): void {
    this.nowMs += this.tickMs;
    for (const id of this.members.keys()) this.tick(id);
  }

  #send(member: TestMember, { message, afterSeq }: EffectOf<"send">): void {
    if (afterSeq > member.storedSeq) member.held.push({ message, afterSeq });
    else this.inFlight.push(message);
  }

  /** Delivers a message. It may be a copy, or one that was taken out of the network. */
  deliver(message: Message): void {
    if (this.members.has(message.to)) this.step(message.to, { kind: "message", nowMs: this.nowMs, message });
  }

  /** Takes the matching messages out of the network. */
  takeInFlight(matches: (message: Message) => boolean = () => true): Message[] {
    const taken = this.inFlight.filter(matches);
    this.inFlight = this.inFlight.filter((message) => !matches(message));
    return taken;
  }

  /** Completes all writes and delivers all messages until nothing is left to do. No time passes. */
  settle(): void {
    for (let i = 0; i < 1000 && this.#isMoving(); i += 1) {
      for (const id of this.members.keys()) this.store(id);
      for (const message of this.takeInFlight()) this.deliver(message);
    }
  }

  #isMoving(): boolean {
    return this.inFlight.length > 0 || [...this.members.values()].some((member) => member.writes.length > 0);
  }

  /** Makes this member campaign and win, and then settles. */
  elect(id: NodeId): void {
    const { core } = this.member(id);
    while (core.status.role === "follower") this.tick(id);
    this.settle();
    if (core.status.role !== "leader") throw new Error(`${id} was not elected`);
  }

  /** Completes the oldest `count` writes. */
  store(id: NodeId, count = Number.POSITIVE_INFINITY): void {
    const member = this.member(id);
    const done = member.writes.splice(0, count);
    for (const write of done) writeTo(member.disk, write);
    const seq = done.findLast((write) => write.kind !== "compactLog")?.seq;
    if (seq === undefined) return;
    member.storedSeq = seq;
    const released = member.held.filter((held) => held.afterSeq <= seq);
    member.held = member.held.filter((held) => held.afterSeq > seq);
    this.inFlight.push(...released.map(({ message }) => message));
    this.step(id, { kind: "stored", nowMs: this.nowMs, seq });
  }

  /** Ends the process. The first `survivingWrites` of the open writes are durable nevertheless. */
  crash(id: NodeId, survivingWrites = 0): void {
    const member = this.member(id);
    for (const write of member.writes.slice(0, survivingWrites)) writeTo(member.disk, write);
    member.writes = [];
    member.held = [];
    member.fetching = null;
    member.isUp = false;
  }

  restart(id: NodeId): void {
    const member = this.member(id);
    member.storedSeq = 0;
    member.snapshot = member.disk.snapshot;
    member.core = this.#boot(id, member.disk);
    member.isUp = true;
    this.#carryOut(member);
  }

  /** The disk lost the end of the log and the vote. The member has noticed this and starts in recovery. */
  loseMemory(id: NodeId, lostEntries: number): void {
    const member = this.member(id);
    const { disk } = member;
    const snapshotEntries = disk.snapshot.base.last.index - disk.base.last.index;
    disk.entries.length = Math.min(
      disk.entries.length,
      Math.max(disk.entries.length - lostEntries, snapshotEntries),
    );
    disk.hardState = { term: disk.entries.at(-1)?.term ?? disk.base.last.term, vote: null };
    disk.recovering = true;
  }

  #apply(member: TestMember, entries: readonly Entry[]): void {
    member.snapshot = applyTo(member.snapshot, entries);
    this.step(member.id, { kind: "applied", index: member.snapshot.base.last.index });
  }

  /** Makes the state snapshot durable, and allows the core to compact the log. */
  checkpoint(id: NodeId, retainEntries = 0, retainBytes = Infinity): void {
    const member = this.member(id);
    member.disk.snapshot = member.snapshot;
    this.step(id, { kind: "compact", index: member.snapshot.base.last.index, retainEntries, retainBytes });
  }

  /** Repeats the newest offer while the log still continues after it. */
  #offerSnapshot(member: TestMember, { to, term }: EffectOf<"sendSnapshot">): void {
    const offered = this.#offers.get(`${member.id} ${to}`);
    const isUseful =
      offered !== undefined && offered.snapshot.base.last.index + 1 >= member.core.status.firstIndex;
    const { id, snapshot } = isUseful ? offered : this.#newOffer(member, to);
    this.inFlight.push({ type: "snapshotOffer", from: member.id, to, term, meta: { id, ...snapshot.base } });
  }

  #newOffer(member: TestMember, to: NodeId): { readonly id: string; readonly snapshot: Snapshot } {
    this.#transfers += 1;
    const offer = { id: `snapshot-${this.#transfers}`, snapshot: member.snapshot };
    this.#offers.set(`${member.id} ${to}`, offer);
    this.#snapshots.set(offer.id, offer.snapshot);
    return offer;
  }

  /** Installs the snapshot that the member is fetching. The core learns of it when it is durable. */
  install(id: NodeId): void {
    const member = this.member(id);
    const { fetching } = member;
    member.fetching = null;
    if (fetching === null) return;
    this.store(id);
    // Applied entries may have overtaken the snapshot.
    if (fetching.meta.last.index <= member.snapshot.base.last.index) return;
    const snapshot = this.#snapshots.get(fetching.meta.id);
    if (snapshot === undefined) throw new Error(`no snapshot ${fetching.meta.id}`);
    this.#offers.delete(`${fetching.from} ${id}`);
    installOn(member.disk, snapshot);
    member.snapshot = snapshot;
    this.step(id, { kind: "snapshotInstalled", nowMs: this.nowMs, meta: fetching.meta });
    this.step(fetching.from, { kind: "snapshotSent", to: id, id: fetching.meta.id, ok: true });
  }
}

/** Does what the storage would do. Throws if the core breaks the rules of that interface. */
function writeTo(disk: Disk, write: Write): void {
  if (write.kind === "recovered") {
    disk.recovering = false;
    return;
  }
  if (write.kind === "compactLog") return compactOn(disk, write.base);
  if (write.hardState !== null) disk.hardState = write.hardState;
  const { truncateAfter } = write;
  if (truncateAfter !== null) disk.entries = disk.entries.filter((entry) => entry.index <= truncateAfter);
  for (const entry of write.entries) {
    const last = disk.entries.at(-1)?.index ?? disk.base.last.index;
    if (entry.index !== last + 1)
      throw new Error(`the disk ends at ${last}, so entry ${entry.index} cannot be appended`);
    disk.entries.push(entry);
  }
}

function compactOn(disk: Disk, base: LogBase): void {
  if (base.last.index > disk.snapshot.base.last.index)
    throw new Error("the log was compacted beyond the durable snapshot");
  disk.base = base;
  disk.entries = disk.entries.filter((entry) => entry.index > base.last.index);
}

function installOn(disk: Disk, snapshot: Snapshot): void {
  disk.snapshot = snapshot;
  const { last } = snapshot.base;
  if (disk.entries.some((entry) => entry.index === last.index && entry.term === last.term)) return;
  disk.base = snapshot.base;
  disk.entries = [];
}

function applyTo(snapshot: Snapshot, entries: readonly Entry[]): Snapshot {
  let { base } = snapshot;
  const state = [...snapshot.state];
  for (const entry of entries) {
    if (entry.index !== state.length + 1)
      throw new Error(`entry ${entry.index} was applied after ${state.length}`);
    state.push(describeEntry(entry));
    base = advanceBase(base, entry);
  }
  return { base, state };
}

function advanceBase(base: LogBase, entry: Entry): LogBase {
  const { term, index, clusterTime } = entry;
  const isGrace = entry.kind === "election" && entry.graceMs > 0;
  return {
    last: { term, index },
    clusterTime,
    membership: entry.kind === "membership" ? entry.membership : base.membership,
    membershipIndex: entry.kind === "membership" ? index : base.membershipIndex,
    lastGraceAt: isGrace ? clusterTime : base.lastGraceAt,
  };
}

/** An entry as text, index first: `2@5 put a`. */
export function describeEntry(entry: Entry): string {
  return `${entry.index}@${entry.term} ${describeContent(entry)}`;
}

function describeContent(entry: Entry): string {
  switch (entry.kind) {
    case "command":
      return new TextDecoder().decode(entry.payload);
    case "election":
      return entry.graceMs > 0 ? `election grace=${entry.graceMs}` : "election";
    case "membership":
      return `membership ${describeMembership(entry.membership)}`;
    case "clock":
      return `clock ${entry.clusterTime}`;
  }
}

/** `n1 n2 n3`, and if there are any, `joint(n1 n2)` for the outgoing voters and `learners(n4)`. */
export function describeMembership({ voters, outgoing, learners }: Membership): string {
  const parts = [voters.join(" ")];
  if (outgoing.length > 0) parts.push(`joint(${outgoing.join(" ")})`);
  if (learners.length > 0) parts.push(`learners(${learners.join(" ")})`);
  return parts.join(" ");
}

export function text(payload: string): Uint8Array {
  return new TextEncoder().encode(payload);
}
