/**
 * One run: members that run the production code in a simulated world, clients, a nemesis that injects faults,
 * and checkers. First there are faults (safety), then they end and the cluster has to recover (liveness).
 */

import type { Message } from "../../src/cluster/raft/messages.ts";
import type { Membership, NodeId } from "../../src/cluster/raft/types.ts";
import type { Disk } from "../../src/cluster/storage/disk/disk.ts";
import { readWatermark } from "../../src/cluster/storage/watermark.ts";
import { membershipOf } from "../support/clusters/replica-options.ts";
import { VirtualTime } from "../support/time/virtual-time.ts";
import { Checkers } from "./checkers/checkers.ts";
import { Client, patienceMs } from "./clients/client.ts";
import { Gateway } from "./clients/gateway.ts";
import { History } from "./clients/history.ts";
import { Watcher } from "./clients/watcher.ts";
import { Workload } from "./clients/workload.ts";
import { checkLiveness, longestShortLeaseMs, type LivenessWorld } from "./liveness.ts";
import { TargetedFaults } from "./nemesis/targeted-faults.ts";
import { brokenLink } from "./nemesis/scenarios/broken-link.ts";
import { lateAcknowledgement } from "./nemesis/scenarios/late-acknowledgement.ts";
import { overwrittenEntries } from "./nemesis/scenarios/overwritten-entries.ts";
import { DamagedDisks } from "./nemesis/damaged-disks.ts";
import { Nemesis, type NemesisWorld } from "./nemesis/nemesis.ts";
import { Operator } from "./nemesis/operator.ts";
import { lateSnapshot } from "./nemesis/scenarios/late-snapshot.ts";
import { AddressChanges } from "./nemesis/address-changes.ts";
import { returningMember } from "./nemesis/scenarios/returning-member.ts";
import { hungDisk } from "./nemesis/scenarios/hung-disk.ts";
import { slowEventLoop } from "./nemesis/scenarios/slow-event-loop.ts";
import { Scenarios, type Scenario, type Setup } from "./nemesis/scenario.ts";
import { electionMs, type SimulationOptions, type ScenarioName } from "./options.ts";
import { Random } from "./random.ts";
import type { Marks } from "./rare-marks.ts";
import { Trace, type TraceSink } from "./trace.ts";
import type { Violate, Violation } from "./violation.ts";
import { addressesAsFounded } from "./world/addresses.ts";
import { Installations } from "./world/installations.ts";
import { SimMember, type MemberHooks } from "./world/member.ts";
import { SimNetwork } from "./world/network.ts";
import type { SimProcess } from "./world/process.ts";
import { commandVersion } from "../../src/state/common/versions.ts";

export interface RunResult {
  readonly seed: number;
  readonly violation: Violation | null;
  readonly events: number;
  readonly faults: number;
  readonly elections: number;
  /** Whether there was a majority of undamaged members at the end. */
  readonly hadMajority: boolean;
  readonly entries: number;
  readonly virtualMs: number;
  readonly traceHash: string;
  /** How often each rare situation was reached. */
  readonly marks: Marks;
}

/** Faults end after this many shortest election timeouts, even if little has happened. */
const safetyTimeoutsMax = 5000;

/** After this many steps without any time passing, the run is stuck. */
const spinMax = 100_000;

const scenarios: Record<ScenarioName, (setup: Setup) => Scenario> = {
  lateAcknowledgement,
  lateSnapshot,
  slowEventLoop,
  hungDisk,
  returningMember,
  brokenLink,
  overwrittenEntries,
};

export class Simulation implements NemesisWorld {
  readonly options: SimulationOptions;
  readonly time = new VirtualTime();
  readonly network: SimNetwork;
  readonly checkers: Checkers;
  readonly damagedDisks = new DamagedDisks();
  readonly operator: Operator;
  readonly addressChanges: AddressChanges;
  readonly trace: Trace;
  readonly unitMs: number;
  readonly #random: Random;
  readonly #members: SimMember[] = [];
  readonly #byId = new Map<NodeId, SimMember>();
  readonly gateway: Gateway;
  readonly #history = new History();
  readonly #clients: Client[] = [];
  readonly #watchers: Watcher[] = [];
  readonly #nemesis: Nemesis;
  readonly #targeted: TargetedFaults;
  readonly #installations = new Installations();
  readonly #scenarios: Scenarios;
  readonly #partial: LivenessWorld["partial"];
  /** A member began with the first release, and the cluster has not gone on to newer commands yet. */
  #isOfPreviousRelease = false;
  #violation: Violation | null = null;
  readonly #marks = new Map<string, number>();
  #faults = 0;
  #clockJumpsMs = 0;
  #delayMaxMs = 0;
  #pauseMaxMs = 0;
  #askedUntilMs = 0;
  #incarnations = 0;
  #stepsWithoutTime = 0;
  #hadMajority = false;

  constructor(options: SimulationOptions, sink: TraceSink | null = null) {
    this.options = options;
    this.unitMs = electionMs(options.settings);
    this.trace = new Trace(sink);
    const random = new Random(options.seed ^ 0x5eed);
    const rare = new Random(options.seed ^ 0xa3b50);
    this.#random = random.fork();
    this.network = new SimNetwork({
      time: this.time,
      random: random.fork(),
      stragglers: rare.fork(),
      network: options.network,
      hooks: {
        sending: (from, message) => this.checkers.sending(this.#byId.get(from.id)!, message),
        arrived: (what, from, to, message, delayMs) => this.#arrived(what, from, to, message, delayMs),
        refused: (judge, other) => this.checkers.refused(judge, other),
        snapshotReceived: (to, from) => {
          this.#installations.received(this.#byId.get(to)!);
          this.#targeted.snapshotReceived(this.#byId.get(to)!, this.#byId.get(from)!);
        },
      },
    });
    this.checkers = this.#makeCheckers();
    this.gateway = new Gateway({
      time: this.time,
      random: random.fork(),
      latencyMs: options.network.latencyMs,
      hooks: { called: (who, what, member) => this.trace.event(this.time.nowMs, what, member, who) },
    });
    this.operator = new Operator({
      time: this.time,
      random: random.fork(),
      gateway: this.gateway,
      members: () => this.#members,
      membership: () => this.checkers.committed.membership(),
      pauseMs: this.unitMs,
    });
    this.addressChanges = new AddressChanges({
      world: this,
      random: new Random(options.seed ^ 0xadd7e55),
      unitMs: this.unitMs,
    });
    const membersRandom = random.fork();
    const releases = new Random(options.seed ^ 0x9e1ea5e);
    for (let n = 1; n <= options.members; n += 1) {
      this.#addMember(`n${n}`, membersRandom, releases.integer(1, options.upgradedWithinStarts));
    }
    const clientsRandom = random.fork();
    const workload = new Workload(options);
    for (let n = 1; n <= options.clients; n += 1) this.#addClient(`c${n}`, clientsRandom.fork(), workload);
    for (let n = 1; n <= options.watchers; n += 1) this.#addWatcher(`w${n}`, clientsRandom.fork());
    this.#nemesis = new Nemesis({
      world: this,
      random: random.fork(),
      weights: options.faults,
      everyMs: options.faultEveryMs,
      unitMs: this.unitMs,
    });
    this.#targeted = new TargetedFaults({
      world: this,
      random: rare.fork(),
      options: options.targeted,
      unitMs: this.unitMs,
    });
    const shape = options.settlesUnder;
    this.#partial = shape === null ? null : { shape, random: rare.fork() };
    this.#scenarios = new Scenarios({
      world: this,
      random: rare.fork(),
      scenarios: options.targeted.scenarios.map((name) => scenarios[name]),
      unitMs: this.unitMs,
    });
  }

  get violation(): Violation | null {
    return this.#violation;
  }

  /** `fleet/` begins with only this, and brings its own clients and faults. */
  startMembers(): void {
    this.#found();
    for (const member of this.#members) member.start();
  }

  run(): RunResult {
    this.startMembers();
    this.#isOfPreviousRelease = this.#members.some(({ isUpgraded }) => !isUpgraded);
    for (const client of this.#clients) client.start();
    for (const watcher of this.#watchers) watcher.start();
    this.#nemesis.start();
    this.#scenarios.start();
    this.#breakThings();
    if (this.#violation === null) this.#recover();
    return this.#result();
  }

  /**
   * The loop of the safety phase. In a function of its own, because V8 would otherwise recompile it for each
   * seed.
   */
  #breakThings(): void {
    const endMs = this.time.nowMs + safetyTimeoutsMax * this.unitMs;
    while (this.#violation === null && this.trace.events < this.options.eventsMax && this.time.nowMs < endMs)
      this.#step();
  }

  /** A run in which no time passes never ends. */
  #step(): void {
    const beforeMs = this.time.nowMs;
    this.time.step();
    this.#stepsWithoutTime = this.time.nowMs === beforeMs ? this.#stepsWithoutTime + 1 : 0;
    if (this.#stepsWithoutTime > spinMax) this.#violate("spin", `${spinMax} steps without any time passing`);
  }

  #recover(): void {
    this.#nemesis.stop();
    this.#targeted.stop();
    this.#scenarios.stop();
    this.addressChanges.stop();
    this.operator.stop();
    for (const client of this.#clients) client.stop();
    for (const watcher of this.#watchers) watcher.stop();
    this.trace.note(this.time.nowMs, "! calm", null);
    this.network.calm();
    for (const { diskQueue, snapshotQueue, process } of this.#members) {
      diskQueue.heal();
      snapshotQueue.heal();
      process?.resume();
    }
    for (const member of this.#members) if (member.isStopping) this.crash(member, false);
    const { raft } = this.options.settings;
    this.#hadMajority = checkLiveness({
      time: this.time,
      random: this.#random,
      damagedDisks: this.damagedDisks,
      checkers: this.checkers,
      violate: (checker, message) => this.#violate(checker, message),
      timeoutMs: (2 * this.unitMs) / (1 - this.options.clockDrift),
      operatorMs: (6 * this.unitMs) / (1 - this.options.clockDrift),
      // A hold may end at any time within the longest short lease.
      expiryMs: (longestShortLeaseMs + 2_000) / (1 - this.options.clockDrift),
      leaderChangeMs: (raft.electionGraceMs + raft.clockEntryIntervalMs) / (1 - this.options.clockDrift),
      entryMs:
        6 * (this.options.network.latencyMs + this.options.network.jitterMs) + 12 * this.options.disk.syncMs,
      responseTimeoutMs: Math.max(
        patienceMs(this.options.callTimeoutMs),
        this.#askedUntilMs - this.time.nowMs,
      ),
      watchers: this.#watchers,
      history: this.#history,
      links: this.network.links,
      partial: this.#partial,
      strandsCandidate: this.options.targeted.strandsCandidate,
      paused: (ms) => this.paused(ms),
      move: this.options.faults.readdress > 0 ? (member) => this.addressChanges.move(member) : null,
      members: () => this.#members,
      memberships: () => this.memberships(),
      crash: (member) => this.crash(member, true),
      start: (member) => this.start(member),
      rotten: () => this.#members.filter(({ id }) => this.damagedDisks.isRotten(id)),
      events: () => this.trace.events,
      isAnswerAwaited: () => this.#isAnswerAwaited(),
      step: () => this.#step(),
      isOver: () => this.#violation !== null,
      note: (what) => {
        this.#mark(what);
        this.trace.note(this.time.nowMs, `! ${what}`, null);
      },
    });
  }

  /**
   * Whether a client or a scenario still waits for an answer. A scenario waits until its timeout, even if its
   * member has stopped: its write may take the only place for forwarded writes at another member.
   */
  #isAnswerAwaited(): boolean {
    return this.time.nowMs < this.#askedUntilMs || this.#clients.some(({ isIdle }) => !isIdle);
  }

  #result(): RunResult {
    return {
      seed: this.options.seed,
      violation: this.#violation,
      events: this.trace.events,
      faults: this.#faults,
      elections: this.checkers.elections.count,
      hadMajority: this.#hadMajority,
      entries: this.checkers.committed.lastIndex,
      virtualMs: this.time.nowMs,
      traceHash: this.trace.hash,
      marks: this.#marks,
    };
  }

  // ------------------------------------------------------------------ what the nemesis can do

  members(): readonly SimMember[] {
    return this.#members;
  }

  membership(): Membership {
    // The founding entry is committed by definition, before any member says so.
    return this.checkers.committed.membership() ?? this.#founders();
  }

  memberships(): readonly Membership[] {
    const memberships = [this.membership()];
    for (const { core } of this.#members)
      if (core !== null) memberships.push(...core.view.node.log.memberships());
    return memberships.filter(({ voters }) => voters.length > 0);
  }

  crash(member: SimMember, withPower: boolean): void {
    this.checkers.damage.ending(member);
    if (this.#installations.crashing(member)) this.#mark("crashedWhileInstalling");
    member.crash(withPower);
    this.gateway.breakAll(member);
  }

  start(member: SimMember): void {
    member.start();
  }

  replaceDisk(member: SimMember): string {
    this.#incarnations += 1;
    this.checkers.damaged(member);
    this.checkers.damage.healed(member.id);
    member.wipe(`${member.id}-${1 + this.#incarnations}`);
    this.gateway.breakAll(member);
    this.checkers.newDisk(member);
    member.start();
    return member.incarnation;
  }

  rotSnapshot(member: SimMember): void {
    this.checkers.damaged(member);
    this.checkers.damage.rotted(member.id, "snapshot");
    member.stores.rot(this.#random);
  }

  /** A damaged last group looks like an unfinished write, unless the watermark names it. */
  rotLog(member: SimMember): boolean {
    this.checkers.damaged(member);
    const last = this.checkers.logOf(member).lastGroup;
    if (last === null) return false;
    const { files } = member.disk;
    const watermark = readWatermark({
      read: (path) => files.findDurable(path)?.durable ?? null,
    } as Disk).watermark;
    const end = watermark !== null && watermark.group >= last.number ? last.end : last.start;
    const candidates = files
      .listDurable("wal")
      .map((name) => `wal/${name}`)
      .filter((path) => path < last.path || (path === last.path && end > 0));
    if (candidates.length === 0) return false;
    const path = this.#random.pick(candidates);
    const inode = files.findDurable(path)!;
    this.checkers.damage.rotted(member.id, "log");
    // Half of the time in the last group, where damage is easiest to miss.
    const from = path === last.path && end === last.end && this.#random.chance(0.5) ? last.start : 0;
    const to = path === last.path ? end : inode.durable.length;
    inode.flipBit(this.#random.integer(from, to - 1), this.#random.below(8));
    return true;
  }

  jumpClock(member: SimMember, ms: number): void {
    this.#clockJumpsMs += Math.min(ms, this.options.settings.raft.clockStepMaxMs);
    member.process?.jump(ms);
  }

  readonly violate: Violate = (checker, message) => this.#violate(checker, message);

  get isInScenario(): boolean {
    return this.#scenarios.isUnderWay;
  }

  paused(ms: number): void {
    this.#pauseMaxMs = Math.max(this.#pauseMaxMs, ms);
  }

  asked(timeoutMs: number): void {
    const endMs = this.time.nowMs + timeoutMs / (1 - this.options.clockDrift);
    this.#askedUntilMs = Math.max(this.#askedUntilMs, endMs);
  }

  replacing(member: SimMember): void {
    this.#targeted.replacing(member);
  }

  replaced(member: SimMember): void {
    this.#targeted.replaced(member);
  }

  faulted(kind: string, id: NodeId | null): void {
    this.#faults += 1;
    this.#mark(kind);
    this.trace.note(this.time.nowMs, `! ${kind}`, id === null ? null : this.#byId.get(id)!);
  }

  // ------------------------------------------------------------------ building

  #makeCheckers(): Checkers {
    const { clockDrift, settings } = this.options;
    return new Checkers({
      violate: (checker, message) => this.#violate(checker, message),
      nowMs: () => this.time.nowMs,
      slowestRate: 1 - clockDrift,
      delayMaxMs: () => this.#delayMaxMs + this.#pauseMaxMs,
      clocks: {
        fastestRate: 1 + clockDrift,
        jumpsMs: () => this.#clockJumpsMs,
        lateMaxMs: settings.raft.clockStepMaxMs + 10 * settings.raft.tickMs,
        graceIntervalMs: settings.raft.electionGraceIntervalMs,
      },
    });
  }

  #addMember(id: NodeId, random: Random, upgradedAtStart: number): void {
    const { settings, wal, disk, tearsWrites, clockDrift, targeted } = this.options;
    const member = new SimMember({
      id,
      number: this.#members.length + 1,
      incarnation: `${id}-1`,
      addresses: addressesAsFounded(id),
      time: this.time,
      network: this.network,
      random: random.fork(),
      settings: {
        settings,
        wal,
        disk,
        tearsWrites,
        upgradedAtStart,
        clockRate: 1 + clockDrift * random.between(-1, 1),
        separateSnapshot: targeted.slowInstall > 0 || targeted.scenarios.includes("lateSnapshot"),
      },
      hooks: this.#hooks,
    });
    this.#members.push(member);
    this.#byId.set(id, member);
    this.checkers.newDisk(member);
  }

  #addClient(name: string, random: Random, workload: Workload): void {
    const { thinkMs, callTimeoutMs } = this.options;
    const client = new Client({
      name,
      time: this.time,
      random,
      gateway: this.gateway,
      checkers: this.checkers,
      history: this.#history,
      workload,
      members: () => this.#members,
      thinkMs,
      callTimeoutMs,
      hasLabels: this.options.hasLabels,
      clockJumpsMs: () => this.#clockJumpsMs,
      violate: (checker, message) => this.#violate(checker, message),
    });
    this.#clients.push(client);
  }

  #addWatcher(name: string, random: Random): void {
    const watcher = new Watcher({
      name,
      time: this.time,
      random,
      members: () => this.#members,
      state: this.checkers.state,
      violate: (checker, message) => this.#violate(checker, message),
      stayMs: this.unitMs * 5,
    });
    this.#watchers.push(watcher);
  }

  /** All founding members write the same first entry, as bootstrap does. */
  #found(): void {
    const membership = this.#founders();
    let founded = 0;
    for (const member of this.#members) member.found(membership, () => (founded += 1));
    this.time.runUntil(() => founded === this.#members.length, 600_000, "all members are founded");
  }

  #founders(): Membership {
    return membershipOf(this.#members.map(({ id }) => id));
  }

  readonly #hooks: MemberHooks = {
    started: (member, report) => {
      if (this.checkers.damage.started(member, report.recovering)) this.#isWhole(member);
      this.checkers.started(member);
      this.trace.note(this.time.nowMs, "start", member, report.recovering ?? report.damage.join("; "));
    },
    stepped: (member) => {
      this.checkers.stepped(member);
      this.#scenarios.look();
    },
    raftEvent: (member, event) => {
      this.checkers.raftEvent(member, event);
      if (event.kind === "membershipChanged") this.#targeted.membershipChanged(member, event.at);
      this.#mark(event.kind === "steppedDown" ? event.reason : event.kind);
      if (event.kind === "recovered") {
        this.checkers.damage.healed(member.id);
        this.#isWhole(member);
      }
      this.trace.note(this.time.nowMs, `* ${event.kind}`, member, "reason" in event ? event.reason : "");
    },
    registryEvents: (member, events) => this.checkers.registryEvents(member, events),
    applied: (member, index) => {
      this.checkers.applied(member, index);
      if (this.#isOfPreviousRelease && member.replica?.registry.commandVersion === commandVersion) {
        this.#isOfPreviousRelease = false;
        this.#mark("upgraded");
        this.trace.note(this.time.nowMs, "* upgraded", member);
      }
    },
    snapshotInstalled: (member, index) => {
      this.#mark("snapshotInstalled");
      if (this.#installations.installed(member)) this.#mark("installedInALaterTerm");
      this.trace.note(this.time.nowMs, "* installed", member, String(index));
    },
    announced: (member) => {
      this.#mark("announced");
      this.trace.note(this.time.nowMs, "* announced", member, member.addresses.peerUrl);
    },
    unfitToLead: (member, reason) => {
      this.#mark(reason);
      this.trace.note(this.time.nowMs, `* ${reason}`, member);
    },
    fatal: (member, error) => {
      const stack = error instanceof Error ? (error.stack ?? error.message) : JSON.stringify(error);
      this.#violate("fatal", `${member.id}: ${stack}`);
    },
    storageFailed: (member, process) => this.#superviseFailed(member, process),
    disk: (member) => ({
      completed: (name, fault) => this.trace.event(this.time.nowMs, name, member, fault?.kind ?? ""),
    }),
    durable: (member, withNames) => this.checkers.durable(member, withNames),
  };

  /** A process whose disk has failed ends, and a supervisor starts it again. */
  #superviseFailed(member: SimMember, process: SimProcess): void {
    this.#mark("diskFailed");
    this.trace.note(this.time.nowMs, "* disk failed", member);
    this.time.plan(this.#random.exponential(this.unitMs), () => {
      if (member.process !== process) return;
      this.crash(member, this.#random.chance(0.5));
      this.time.plan(this.#random.exponential(this.unitMs), () => this.start(member));
    });
  }

  /** A member has recovered from a damaged disk. */
  #isWhole(member: SimMember): void {
    if (!this.damagedDisks.isRotten(member.id)) return;
    this.damagedDisks.repair(member.id);
    this.trace.note(this.time.nowMs, "* whole", member);
  }

  #arrived(what: string, from: NodeId, to: NodeId, message: Message | null, delayMs: number): void {
    this.#delayMaxMs = Math.max(this.#delayMaxMs, delayMs);
    const member = this.#byId.get(to)!;
    this.trace.event(this.time.nowMs, what, member, message ?? from);
    if (message !== null) this.checkers.arriving(member, message);
  }

  #mark(what: string): void {
    this.#marks.set(what, (this.#marks.get(what) ?? 0) + 1);
  }

  #violate(checker: string, message: string): void {
    if (this.#violation !== null) return;
    this.#violation = { checker, message };
    this.trace.note(this.time.nowMs, "VIOLATION", null, `${checker}: ${message}`);
  }
}
