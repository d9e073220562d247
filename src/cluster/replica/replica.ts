/**
 * One running member: builds its parts, runs their turns, and serves HTTP and the other members.
 *
 * Nothing in here starts by itself. `tick`, requests, messages and the callbacks of the ports drive everything, and
 * the parts use callbacks instead of promises. So the simulator controls the order of all events, and runs this code
 * unchanged. Only the methods of `RegistryMember`, which HTTP calls, return promises; each of them wraps one method
 * of a part.
 */

import type { ReadinessCheck } from "../../api/types.ts";
import type { Condition } from "../../api/diagnosis/condition.ts";
import { readinessChecks, type DownReason } from "../../api/diagnosis/member.ts";
import { failuresTolerated, type Weakness } from "../../api/diagnosis/tolerance.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import type { Effect, MembershipChange, RaftEvent, RaftStatus } from "../raft/io.ts";
import type { Message } from "../raft/messages.ts";
import { quorumSize } from "../raft/quorum.ts";
import type { RaftCore } from "../raft/raft-core.ts";
import { stalenessUnknownMs } from "../raft/staleness.ts";
import type { BootState, EntryId, LogBase, Membership, NodeId, Term } from "../raft/types.ts";
import type { Command, CommandResult } from "../../state/machine/commands.ts";
import { hasPriority } from "../../state/machine/command-facts.ts";
import type { Machine } from "../../state/machine/machine.ts";
import { originOf } from "../../state/machine/origin.ts";
import { Admin } from "./members/admin.ts";
import {
  ClusterClients,
  type ClientsByMember,
  type ListenersByMember,
  type LocalClients,
  type LocalListeners,
} from "./members/clients.ts";
import { askForFindings, type FindingsByMember, type LocalFindings } from "./members/findings.ts";
import { CheckMigration } from "./migration/check-migration.ts";
import { appliedEverywhere, mayGiveRights } from "./members/new-rights.ts";
import { OwnAddresses } from "./members/own-addresses.ts";
import { Upgrades } from "./members/upgrades.ts";
import { ClusterWatchProgress, type WatchProgress } from "./members/watch-progress.ts";
import { Applier, type EventListener } from "./driver/applier.ts";
import { PersistQueue } from "./driver/persist-queue.ts";
import { RaftDriver } from "./driver/raft-driver.ts";
import { Measurements } from "./condition/measurements.ts";
import { Capacity } from "./leadership/capacity.ts";
import { DiskSpace } from "./leadership/disk-space.ts";
import { Health } from "./leadership/health.ts";
import { isHashCheap, StateHashes } from "./leadership/state-hashes.ts";
import { Weaknesses } from "./leadership/weaknesses.ts";
import type {
  ClusterPicture,
  MembershipRequest,
  ReadOptions,
  RegistryMember,
  Renewal,
  RenewalResult,
  WriteOptions,
} from "./registry-member.ts";
import type {
  ClientsQuery,
  ListenersQuery,
  CommandVersions,
  PeerHandler,
  PeerResponse,
  PeerRequest,
  MemberReport,
  ServingReport,
} from "./ports.ts";
import { Reads } from "./reads.ts";
import type { ReplicaOptions } from "./settings.ts";
import { backupBytes, backupFormat, backupTimes } from "./snapshots/backup.ts";
import { SnapshotInstallation } from "./snapshots/snapshot-installation.ts";
import { SnapshotOffers } from "./snapshots/snapshot-offers.ts";
import { SnapshotWriter } from "./snapshots/snapshot-writer.ts";
import { Expiry } from "./expiry/expiry.ts";
import { OwnTrouble } from "./expiry/own-trouble.ts";
import { Proposals } from "./writes/proposals.ts";
import { ReceivedBatches } from "./writes/received-batches.ts";
import { Renewals } from "./writes/renewals.ts";
import { SentBatches } from "./writes/sent-batches.ts";
import { Writes } from "./writes/writes.ts";

/** The state that a member continues from when it starts. */
export interface ReplicaState {
  readonly boot: BootState;
  readonly registry: Machine;
  /** The position in the log that `registry` stands for. */
  readonly base: LogBase;
}

export class Replica implements RegistryMember, PeerHandler {
  // The simulator and the tests use these parts directly, with callbacks.
  readonly writes: Writes;
  readonly renewals: Renewals;
  readonly reads: Reads;
  readonly admin: Admin;
  readonly snapshotWriter: SnapshotWriter;
  readonly capacity: Capacity;
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #persistQueue: PersistQueue;
  readonly #proposals: Proposals;
  readonly #receivedBatches: ReceivedBatches;
  readonly #sentBatches: SentBatches;
  readonly #applier: Applier;
  readonly #expiry: Expiry;
  readonly #snapshotOffers: SnapshotOffers;
  readonly #snapshotInstallation: SnapshotInstallation;
  readonly #measurements: Measurements;
  readonly #stateHashes: StateHashes;
  readonly #health: Health;
  readonly #weaknesses: Weaknesses;
  readonly #ownAddresses: OwnAddresses;
  readonly #upgrades: Upgrades;
  readonly #migration: CheckMigration;
  readonly #watches: ClusterWatchProgress;
  readonly #clients: ClusterClients;
  /** Set when the member begins to serve. */
  #localFindings: LocalFindings | null = null;
  #hasFailed = false;

  constructor(options: ReplicaOptions, { boot, registry, base }: ReplicaState) {
    const driver = new RaftDriver(options, boot, this.#turn);
    const measurements = new Measurements(options, driver);
    const persistQueue = new PersistQueue(options, driver, measurements);
    const stateHashes = new StateHashes(options, driver);
    const proposals = new Proposals();
    const receivedBatches = new ReceivedBatches(options.ports.clock, driver, proposals);
    const sentBatches = new SentBatches(options, driver, receivedBatches);
    const applier = new Applier(options, driver, proposals, sentBatches, stateHashes, registry, base);
    const snapshotWriter = new SnapshotWriter(options, driver, applier);
    const diskSpace = new DiskSpace(options, persistQueue, snapshotWriter);
    this.#options = options;
    this.#driver = driver;
    this.#measurements = measurements;
    this.#stateHashes = stateHashes;
    this.#persistQueue = persistQueue;
    this.#proposals = proposals;
    this.#receivedBatches = receivedBatches;
    this.#sentBatches = sentBatches;
    this.#applier = applier;
    this.snapshotWriter = snapshotWriter;
    this.#snapshotOffers = new SnapshotOffers(options, driver);
    this.#snapshotInstallation = new SnapshotInstallation(
      options,
      driver,
      applier,
      persistQueue,
      snapshotWriter,
    );
    this.capacity = new Capacity(options, driver, applier, this.#snapshotInstallation);
    this.#weaknesses = new Weaknesses(options, driver, persistQueue, measurements, stateHashes);
    this.#health = new Health(
      options,
      driver,
      measurements,
      diskSpace,
      this.capacity,
      stateHashes,
      this.#weaknesses,
    );
    this.#upgrades = new Upgrades(options, driver, applier, proposals);
    this.writes = new Writes(
      options,
      driver,
      applier,
      sentBatches,
      this.#health,
      this.capacity,
      this.#upgrades,
    );
    measurements.writes = this.writes;
    this.renewals = new Renewals(options, applier, this.writes);
    const ownTrouble = new OwnTrouble(driver, applier, this.#health, measurements);
    this.#migration = new CheckMigration(options, driver, applier, proposals);
    this.#expiry = new Expiry(options, driver, applier, proposals, ownTrouble, this.#migration);
    this.reads = new Reads(options, driver, applier);
    this.admin = new Admin(options, driver, proposals, this.#health, this.#weaknesses);
    this.#ownAddresses = new OwnAddresses(options, driver, this.admin);
    this.#watches = new ClusterWatchProgress(options, driver);
    this.#clients = new ClusterClients(options, driver, boot);
  }

  // ------------------------------------------------------------------ the life of the member

  /** Takes part from now on: connects to the other members, and the next ticks may start an election. */
  start(): void {
    this.#connectTo(this.core.membership, this.core.membershipId);
    this.#driver.wake();
  }

  /**
   * One step of logical time, every `raft.tickMs`. To be called after pending socket reads, or a process that
   * was paused starts an election although it has already received heartbeats.
   */
  tick(): void {
    // A member that cannot write cannot win an election, and without ticks it does not try to.
    if (this.#measurements.isDiskHanging && !this.isLeader) this.#driver.wake();
    else this.#driver.enqueue({ kind: "tick", leasesExist: this.registry.hasLeases });
    this.#ownAddresses.tick();
    this.capacity.measure();
    for (const id of this.#weaknesses.tick()) this.#health.askForWeaknesses(id);
  }

  /** This member has read a new certificate or secret, which the others may refuse. */
  credentialsChanged(): void {
    this.#weaknesses.probes.repeatNow();
  }

  /** Tries its disk and new connections to the others now. Resolves with this member's weaknesses. */
  confirmWeaknesses(): Promise<readonly Weakness[]> {
    return new Promise((resolve) => this.#weaknesses.confirmOwn(resolve));
  }

  /** The data folder is gone. From now on this member acknowledges nothing. */
  folderLost(message: string): void {
    this.#driver.storageFailed("log", { kind: "failed", message });
  }

  /** The members whose address leads to a process with a new data folder. */
  get wipedPeers(): readonly NodeId[] {
    return this.#weaknesses.probes.weaknesses.flatMap(({ peer, cause }) =>
      cause === "wiped" ? (peer ?? []) : [],
    );
  }

  /** The first step of a graceful stop: reports not ready and lets another member lead, but still serves. */
  beginStop(done: () => void): void {
    this.#weaknesses.isStopping = true;
    this.admin.resign(done);
  }

  /** Also ends all waiting requests and syncs the snapshot. Then the ports may be closed. */
  stop(done: () => void): void {
    this.beginStop(() => {
      this.#endWaiting("this member is stopping");
      this.snapshotWriter.sync(() => {
        this.#driver.stop();
        this.#snapshotOffers.close();
        done();
      });
    });
  }

  /** `why`: as in "this member is stopping". */
  #endWaiting(why: string): void {
    this.writes.close(why);
    this.#proposals.close();
    this.#applier.appliedIndex.close();
    this.#applier.revision.close();
    this.reads.close(why);
  }

  // ------------------------------------------------------------------ a turn

  /** Handles everything that has arrived since the last turn. The driver schedules it. */
  readonly #turn = (): void => {
    try {
      if (!this.#driver.beginTurn()) return;
      if (this.#driver.storageFailure !== null) this.#diskFailed();
      this.writes.send();
      // After the renewals that waited: a renewal that comes first in the log keeps its lease.
      this.#expiry.tick();
      this.#upgrades.tick();
      this.#migration.tick();
      this.reads.askGathered();
      this.#driver.stepInputs();
      // An effect may cause others: when a page of entries was applied, the next page follows.
      for (let effects = this.core.takeEffects(); effects.length > 0; effects = this.core.takeEffects()) {
        for (const effect of effects) this.#carryOut(effect);
      }
      this.#passTime();
    } catch (error) {
      this.#driver.fail(error);
    }
  };

  /** Ends the waiting requests, which this member can no longer complete. */
  #diskFailed(): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#endWaiting("this member's disk failed");
  }

  #carryOut(effect: Effect): void {
    const { log } = this.#options.ports;
    switch (effect.kind) {
      case "persist":
        return this.#persistQueue.persist(effect);
      case "send":
        return this.#persistQueue.send(effect.message, effect.afterSeq);
      case "apply":
        return this.#applier.apply(effect.entries);
      case "proposalAppended":
        return this.#proposals.appended(effect.ctx, effect.entry);
      case "proposalRejected":
        return this.#proposals.rejected(effect.ctx, effect.reason);
      case "readReady":
        return this.reads.ready(effect.ctx, effect.index);
      case "readFailed":
        return this.reads.failed(effect.ctx);
      case "sendSnapshot":
        return this.#snapshotOffers.offer(effect.to);
      case "fetchSnapshot":
        return this.#snapshotInstallation.begin(effect.from, effect.meta);
      case "compactLog":
        this.#persistQueue.add(effect.seq, (done) => log.compact(effect.base, done));
        return this.#options.observer.compacted(effect.base.last.index);
      case "recovered":
        return this.#persistQueue.add(effect.seq, (done) => log.markRecovered(done));
      case "event":
        return this.#raftEvent(effect.event);
    }
  }

  #raftEvent(event: RaftEvent): void {
    this.#options.observer.raft(event);
    if (event.kind === "membershipChanged") this.#connectTo(event.membership, event.at);
    if (event.kind === "logConflicts") this.#stateHashes.logConflicts(event.leader, event.theirs);
    if (event.kind === "transferAborted") this.#health.transferFailed(event.to);
    if (event.kind === "leaderChanged" && event.leader !== null) this.#driver.wake();
  }

  /** `at`: where in the log this membership stands. */
  #connectTo({ members }: Membership, at: EntryId): void {
    this.#options.ports.peers.setPeers(
      members.filter(({ id }) => id !== this.id),
      at,
    );
  }

  #passTime(): void {
    const { nowMs } = this.#driver;
    this.#sentBatches.tick(this.#applier.base.last, nowMs);
    this.writes.expire(nowMs);
    this.renewals.expire(nowMs);
    this.#proposals.expire(nowMs);
    this.#applier.appliedIndex.expire(nowMs);
    this.#applier.revision.expire(nowMs);
    this.reads.expire(nowMs);
    this.snapshotWriter.tick(nowMs);
    this.#snapshotOffers.expire(nowMs);
    this.#stateHashes.tick(this.registry);
    this.#health.tick(nowMs);
  }

  // ------------------------------------------------------------------ state

  /** The internal state, for invariants and tests only. */
  get core(): RaftCore {
    return this.#driver.core;
  }

  get id(): NodeId {
    return this.#options.self.id;
  }

  get clusterId(): string {
    return this.#options.clusterId;
  }

  get version(): string {
    return this.#options.version;
  }

  get clientUrl(): string {
    return this.#options.self.clientUrl;
  }

  get registry(): Machine {
    return this.#applier.registry;
  }

  get status(): RaftStatus {
    return this.core.status;
  }

  get isLeader(): boolean {
    return this.#driver.isLeader;
  }

  leader(): NodeId | null {
    return this.core.leader;
  }

  term(): Term {
    return this.core.term;
  }

  hasJustRestarted(): boolean {
    return this.#clients.areReturning;
  }

  delaysReads(): boolean {
    return this.reads.isStarting;
  }

  staleMs(): number {
    return this.#driver.staleMs;
  }

  downReason(): DownReason | null {
    return this.#health.downReason;
  }

  get condition(): Condition {
    return this.#health.report().condition ?? [];
  }

  /** The leader's own clock; elsewhere the last stamp in the log plus the time since, within limits. */
  clusterNow(): number {
    const { ports, settings } = this.#options;
    const nowMs = ports.clock.monotonicMs();
    if (this.isLeader) return this.core.clusterTime(nowMs);
    const sinceMs = Math.min(nowMs - this.#applier.appliedAtMs, settings.raft.clockStepMaxMs);
    return this.registry.clusterTime + Math.round(sinceMs);
  }

  writeWaitMs(): number {
    return this.writes.waitMs;
  }

  /** Whether the log is still replayed, or its result is not yet in the snapshot and the state hash. */
  get isStarting(): boolean {
    return this.#driver.isReplaying || this.snapshotWriter.isReplayUnwritten || !isHashCheap(this.registry);
  }

  /** Requests that were accepted and have no response yet. */
  waiting(): { readonly writes: number; readonly renewals: number } {
    return { writes: this.writes.openCount, renewals: this.renewals.openCount };
  }

  readiness(): ReadinessCheck[] {
    const { ports, settings } = this.#options;
    const checks = readinessChecks({
      status: this.status,
      hasCaughtUp: this.staleMs() < stalenessUnknownMs,
      logFailure: this.#persistQueue.temporaryFailure,
      snapshotFailure: this.snapshotWriter.temporaryFailure,
      diskFailure: this.#driver.storageFailure,
      memberWithoutSpace: this.#health.memberWithoutSpace,
      diskPendingMs: ports.log.oldestPendingMs(ports.clock.monotonicMs()),
      recentLagMs: this.#measurements.recentLagMs,
      diskStallMs: settings.diskStallMs,
      stopping: this.#weaknesses.isStopping,
      downReason: this.downReason(),
    });
    return [...checks, ...this.capacity.checks(), ...this.#stateHashes.checks()];
  }

  // ------------------------------------------------------------------ what HTTP asks

  submit(command: Command, options: WriteOptions): Promise<CommandResult> {
    if (this.#stateHashes.isWrong) return Promise.reject(stateDiffers());
    if (hasPriority(command)) this.renewals.flush();
    const written = new Promise<CommandResult>((resolve, reject) => {
      this.writes.submit(command, options, (response) =>
        response.kind === "result" ? resolve(response.result) : reject(response.error),
      );
    });
    if (!mayGiveRights(command)) return written;
    const { ports } = this.#options;
    const deadlineMs = ports.clock.monotonicMs() + options.timeoutMs;
    return written.then(async (result) => {
      const budgetMs = deadlineMs - ports.clock.monotonicMs();
      if (result.ok) await appliedEverywhere(this, ports, { index: this.#applier.base.last.index, budgetMs });
      return result;
    });
  }

  renew(
    renewals: readonly Renewal[],
    timeoutMs: number,
    isAbandoned?: () => boolean,
  ): Promise<RenewalResult[]> {
    const renewOne = (renewal: Renewal): Promise<RenewalResult> =>
      new Promise((resolve) => this.renewals.renew(renewal, timeoutMs, resolve, isAbandoned));
    return Promise.all(renewals.map(renewOne));
  }

  renewLease(id: string, timeoutMs: number): Promise<RenewalResult> {
    return new Promise((resolve) => this.renewals.renew({ lease: id }, timeoutMs, resolve));
  }

  read(options: ReadOptions): Promise<void> {
    if (this.#stateHashes.isWrong) return Promise.reject(stateDiffers());
    return done((allowed) => this.reads.allow(options, allowed));
  }

  onEvents(listener: EventListener): () => void {
    return this.#applier.onEvents(listener);
  }

  setWatchProgress(progress: WatchProgress): void {
    this.#watches.local = progress;
  }

  awaitWatches(revision: number, budgetMs: number): Promise<readonly NodeId[]> {
    return new Promise((resolve) => this.#watches.await(revision, budgetMs, resolve));
  }

  setServingReport(report: () => ServingReport): void {
    this.#health.localServing = report;
  }

  hasServingPeer(): boolean {
    return this.#health.hasServingPeer;
  }

  latestReportOf(id: NodeId): MemberReport | null {
    return this.#health.latestReportOf(id);
  }

  servingReports(): ReadonlyMap<NodeId, ServingReport | null> {
    return this.#health.servingReports;
  }

  setLocalClients(local: LocalClients): void {
    this.#clients.local = local;
  }

  clients(query: ClientsQuery): Promise<ClientsByMember> {
    return new Promise((resolve) => this.#clients.collect(query, resolve));
  }

  setLocalListeners(local: LocalListeners): void {
    this.#clients.localListeners = local;
  }

  configurationListeners(query: ListenersQuery): Promise<ListenersByMember> {
    return new Promise((resolve) => this.#clients.collectListeners(query, resolve));
  }

  setLocalFindings(local: LocalFindings): void {
    this.#localFindings = local;
  }

  findingsOf(ids: readonly NodeId[], probes: boolean): Promise<FindingsByMember> {
    return new Promise((resolve) => askForFindings(this.#options.ports.peers, ids, probes, resolve));
  }

  async cluster(): Promise<ClusterPicture> {
    const { peers, weaknesses } = await new Promise<Pick<ClusterPicture, "peers" | "weaknesses">>((resolve) =>
      this.admin.clusterStatus((peers, _isFromLeader, weaknesses) => resolve({ peers, weaknesses })),
    );
    const { status: raft, clusterId, id: member } = this;
    const { voters, members } = raft.membership;
    return {
      clusterId,
      restoredFrom: originOf(this.registry)?.clusterId,
      member,
      raft,
      members,
      revision: this.registry.revision,
      quorum: quorumSize(voters.length),
      failuresTolerated: failuresTolerated(raft.membership, weaknesses),
      weaknesses,
      peers,
      health: this.#health.reports,
    };
  }

  transferLeadership(to: NodeId | null, timeoutMs: number): Promise<void> {
    return done((ended) => this.admin.transferLeadership(to, timeoutMs, ended));
  }

  async changeMembership(request: MembershipRequest, timeoutMs: number): Promise<void> {
    const change = request.kind === "addLearner" ? await this.#withIncarnation(request) : request;
    return done((ended) => this.admin.changeMembership(change, timeoutMs, ended));
  }

  /**
   * The membership names the process that joins by its incarnation, which only that process knows. Without it
   * the caller learns nothing about the address, not even by the time that it takes: otherwise this member
   * could be used to look for open ports. The log has the reason.
   */
  async #withIncarnation(
    request: Extract<MembershipRequest, { kind: "addLearner" }>,
  ): Promise<MembershipChange> {
    const { ports, observer, settings } = this.#options;
    const timeout = new Promise<null>((resolve) =>
      ports.scheduler.after(settings.newcomerWaitMs, () => resolve(null)),
    );
    const asked = ports.newcomers.identity(request).then((outcome) => {
      if (outcome.kind === "response") return outcome.response;
      observer.newcomerNotFound(request.id, outcome.reason);
      return timeout;
    });
    const identity = await Promise.race([asked, timeout]);
    if (identity !== null) return { ...request, incarnation: identity.incarnation };
    throw new RollcallError(
      "unavailable",
      `${request.id} cannot be added: no member ${request.id} that could join this cluster answers at ${request.peerUrl}. Start it there first. If it runs, the log of ${this.id} says what is wrong`,
    );
  }

  async compact(): Promise<number> {
    await this.#syncSnapshot();
    return this.snapshotWriter.syncedIndex;
  }

  async backup(): Promise<AsyncIterable<Uint8Array>> {
    if (this.#stateHashes.isWrong) throw stateDiffers();
    const times = backupTimes(this.#options.ports.clock.wallMs(), this.staleMs());
    await this.#syncSnapshot();
    return new Promise((resolve, reject) => {
      this.#options.ports.state.openSnapshot((failure, source) => {
        if (source === null) {
          const why = failure?.message ?? "there is none";
          return reject(new RollcallError("unavailable", `the state snapshot could not be read: ${why}`));
        }
        const { index, term } = source.base.last;
        const { id: member, clusterId, version } = this;
        resolve(
          backupBytes(source, { format: backupFormat, clusterId, member, index, term, version, ...times }),
        );
      });
    });
  }

  #syncSnapshot(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.snapshotWriter.sync((failure) => {
        if (failure === null) return resolve();
        const detail = `the state snapshot could not be written: ${failure.message}`;
        reject(new RollcallError("unavailable", detail));
      });
    });
  }

  // ------------------------------------------------------------------ what other members ask

  get commandVersions(): CommandVersions {
    return { inForce: this.registry.commandVersion, known: this.#options.settings.commandVersion };
  }

  receive(message: Message): void {
    if (message.type === "timeoutNow" && this.#measurements.isDiskHanging) return;
    this.#driver.enqueue({ kind: "message", message });
  }

  streamLost(id: NodeId): void {
    this.#driver.enqueue({ kind: "streamLost", id });
  }

  unreachable(id: NodeId): void {
    this.#driver.enqueue({ kind: "unreachable", id });
  }

  handleRequest(_from: NodeId, request: PeerRequest, respond: (response: PeerResponse) => void): void {
    switch (request.kind) {
      case "propose":
        return this.#driver.inTurn(() => this.#receivedBatches.propose(request, respond));
      case "withdraw":
        return this.#driver.inTurn(() => respond(this.#receivedBatches.withdraw(request)));
      case "changeMembership":
      case "transfer":
      case "clusterStatus":
        return this.admin.handleRequest(request, respond);
      case "report":
        return respond({ kind: "report", report: this.#health.report() });
      case "clients":
        return respond({ kind: "clients", ...this.#clients.local(request.query) });
      case "listeners":
        return respond({ kind: "listeners", listeners: this.#clients.ownListeners(request.query) });
      case "findings":
        if (this.#localFindings === null)
          return respond({ kind: "rejected", reason: "notReady", leader: null });
        return this.#localFindings(request.probes, (findings) => respond({ kind: "findings", ...findings }));
      case "awaitWatches":
        return this.#watches.local(request.revision, request.budgetMs, (reached) =>
          respond({ kind: "watches", reached }),
        );
    }
  }

  readSnapshot(id: string, position: number, done: (chunk: Uint8Array | null | undefined) => void): void {
    if (this.#stateHashes.isWrong) return done(undefined);
    this.#snapshotOffers.read(id, position, done);
  }
}

export function stateDiffers(): RollcallError {
  const detail = "this member's state differs from the majority's; ask another member";
  return new RollcallError("unavailable", detail, { retryAfterMs: 100 });
}

/** A callback that ends with an error or null, as a promise. */
function done(start: (ended: (error: RollcallError | null) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => start((error) => (error === null ? resolve() : reject(error))));
}
