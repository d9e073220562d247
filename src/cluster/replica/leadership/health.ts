/**
 * Members report their health to each other once a second. From these reports a leader decides whether another member
 * should lead (`fitness.ts`), every member whether the registry may grow (`disk-space.ts`, `capacity.ts`),
 * whether its state is right (`state-hashes.ts`), whether its clients should leave (`self-check.ts`), and which members
 * count for fault tolerance (`weaknesses.ts`).
 */

import { conditionOf, hasEffect, type Condition, type Figures } from "../../../api/diagnosis/condition.ts";
import type { DownReason } from "../../../api/diagnosis/member.ts";
import type { NodeId } from "../../raft/types.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { MemberReport, ServingReport } from "../ports.ts";
import type { ReplicaOptions } from "../settings.ts";
import type { Capacity } from "./capacity.ts";
import { memberThatStopsGrowth, type DiskSpace } from "./disk-space.ts";
import { betterLeader, timesBetter, type LeaderCandidate } from "./fitness.ts";
import type { Measurements } from "../condition/measurements.ts";
import type { StateHashes } from "./state-hashes.ts";
import { successors, type Successor } from "./successors.ts";
import { TransferAttempts } from "./transfer-attempts.ts";
import { SelfCheck } from "./self-check.ts";
import type { Weaknesses } from "./weaknesses.ts";

/** How long a report is valid, in intervals of reports. */
const validIntervals = 5;

/**
 * The leader counts as slow after this many checks in a row. By then the reports show whether all members are, as on
 * shared storage. An election on slow disks takes longer than many leases.
 */
const slowChecks = 3;

export class Health {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #measurements: Measurements;
  readonly #diskSpace: DiskSpace;
  readonly #capacity: Capacity;
  readonly #stateHashes: StateHashes;
  readonly #weaknesses: Weaknesses;
  readonly #attempts: TransferAttempts;
  readonly #selfCheck: SelfCheck;
  readonly #reports = new Map<NodeId, { readonly report: MemberReport; readonly atMs: number }>();
  readonly #asked = new Set<NodeId>();
  /** Since when a connected member has let every question for its report time out. */
  readonly #unreportedSinceMs = new Map<NodeId, number>();
  #lastReportsMs = -Infinity;
  #checked = [{ writeMs: 0, lagMs: 0 }];
  /** This member's last regular report. */
  #lastReport: MemberReport | null = null;
  /** Set when the member begins to serve. */
  localServing: (() => ServingReport) | null = null;

  constructor(
    options: ReplicaOptions,
    driver: RaftDriver,
    measurements: Measurements,
    diskSpace: DiskSpace,
    capacity: Capacity,
    stateHashes: StateHashes,
    weaknesses: Weaknesses,
  ) {
    this.#options = options;
    this.#driver = driver;
    this.#measurements = measurements;
    this.#diskSpace = diskSpace;
    this.#capacity = capacity;
    this.#stateHashes = stateHashes;
    this.#weaknesses = weaknesses;
    const { electionTicks, tickMs } = options.settings.raft;
    this.#attempts = new TransferAttempts(electionTicks * tickMs);
    this.#selfCheck = new SelfCheck(options, driver, measurements);
  }

  get downReason(): DownReason | null {
    return this.#selfCheck.downReason;
  }

  /** The member whose lack of disk space keeps the registry from growing; null when it may grow. */
  get memberWithoutSpace(): NodeId | null {
    const short = new Set<NodeId>();
    if (this.#diskSpace.isShort) short.add(this.#options.self.id);
    for (const [id, { report }] of this.#reports) if (report.isSpaceShort) short.add(id);
    if (short.size === 0) return null;
    const { leader, membership } = this.#driver.core;
    return memberThatStopsGrowth({ self: this.#options.self.id, leader, voters: membership.voters, short });
  }

  /** Once a turn. */
  tick(nowMs: number): void {
    this.#measurements.turn(nowMs);
    this.#selfCheck.tick(nowMs);
    const isDue = nowMs - this.#lastReportsMs >= this.#options.settings.reportIntervalMs;
    if (isDue) {
      this.#lastReportsMs = nowMs;
      this.#measurements.check(nowMs);
      const own = { writeMs: this.#measurements.provenWriteMs(nowMs), lagMs: this.#measurements.lagMs ?? 0 };
      this.#checked = [...this.#checked, own].slice(-slowChecks);
      this.#diskSpace.check();
      this.#forgetOldReports(nowMs);
    }
    if (this.#driver.isLeader && (isDue || this.#measurements.isDiskHanging)) this.#judgeLeader(nowMs);
    if (!isDue) return;
    const report = this.report();
    this.#lastReport = report;
    for (const { id } of this.#driver.core.membership.members) this.#ask(id, report);
  }

  /** Raft has given up a leadership transfer. This includes those that an operator asked for. */
  transferFailed(to: NodeId): void {
    this.#attempts.failed(to, this.#options.ports.clock.monotonicMs());
  }

  /** The latest reports of all members, including this one. */
  get reports(): ReadonlyMap<NodeId, MemberReport> {
    const others = [...this.#reports].map(([id, { report }]) => [id, report] as const);
    return new Map([[this.#options.self.id, this.report()], ...others]);
  }

  /** Of another member: null unless it is connected and has responded to one of the last two questions. */
  latestReportOf(id: NodeId): MemberReport | null {
    const { self, ports, settings } = this.#options;
    if (id === self.id) return this.#lastReport;
    const known = this.#reports.get(id);
    const isRecent =
      known !== undefined && known.atMs >= ports.clock.monotonicMs() - 2 * settings.reportIntervalMs;
    return isRecent && ports.peers.connection(id).connected ? known.report : null;
  }

  /** For each member of the membership. That of this member is of this moment. */
  get servingReports(): ReadonlyMap<NodeId, ServingReport | null> {
    const reportOf = (id: NodeId) => (id === this.#options.self.id ? this.report() : this.latestReportOf(id));
    return new Map(this.#driver.core.membership.members.map(({ id }) => [id, reportOf(id)?.serving ?? null]));
  }

  /** A peer without a report counts, because it may be too busy to send one. */
  get hasServingPeer(): boolean {
    return this.#driver.core.membership.members.some(
      ({ id }) =>
        id !== this.#options.self.id && this.#reaches(id) && !isStopping(this.#reports.get(id)?.report),
    );
  }

  /** The members at which renewals may get lost. */
  get troubledMembers(): readonly NodeId[] {
    const isTroubled = (id: NodeId): boolean => {
      const report = this.latestReportOf(id);
      const condition = report === null ? [] : this.#conditionIn(report);
      if (id !== this.#options.self.id) return report === null || hasEffect(condition, "losesRenewals");
      // A new leader's last report may be from before its election, when it was down for lack of a leader.
      const others = condition.filter((state) => state !== "down");
      return this.downReason !== null || hasEffect(others, "losesRenewals");
    };
    return this.#driver.core.membership.members.map(({ id }) => id).filter(isTroubled);
  }

  /** On the leader: the members at which a client may have to wait when it connects or registers again. */
  get overloadedMembers(): readonly NodeId[] {
    const isOverloaded = (id: NodeId): boolean => {
      const report = this.latestReportOf(id);
      if (report === null) return this.#isTooSlowToReport(id);
      // Closed ports keep no client waiting.
      return hasEffect(this.#conditionIn(report), "delaysReturns") && !isStopping(report);
    };
    return this.#driver.core.membership.members.map(({ id }) => id).filter(isOverloaded);
  }

  /** Unlike a frozen member, it still responds to Raft, whose messages have no timeout. */
  #isTooSlowToReport(id: NodeId): boolean {
    const sinceMs = this.#unreportedSinceMs.get(id);
    if (sinceMs === undefined) return false;
    const { ports, settings } = this.#options;
    const silentMs = this.#driver.core.status.peers.find((peer) => peer.id === id)?.lastContactMs ?? Infinity;
    return (
      silentMs < Math.min(ports.clock.monotonicMs() - sinceMs, validIntervals * settings.reportIntervalMs)
    );
  }

  /** A member of 1.4.0 sends only some of its figures. */
  #conditionIn({ condition, lagMs, writeMs, health, serving }: MemberReport): Condition {
    const figures = { lagMs, writeMs, symptomMs: health === "down" ? Infinity : 0 };
    return condition ?? this.#conditionOf(figures, serving);
  }

  #conditionOf(figures: Figures, serving: ServingReport | undefined): Condition {
    const ofServing = {
      requestWaitMs: serving?.requestWaitMs ?? 0,
      connectionWaitMs: serving?.hasBacklog === true ? Infinity : 0,
    };
    return conditionOf({ ...figures, ...ofServing }, this.#measurements.thresholds);
  }

  /** On the leader: the voters that could lead instead, the best first. */
  get successors(): readonly Successor[] {
    return successors(this.#driver.core.status, (id) => this.#reaches(id), this.#reports);
  }

  #reaches(id: NodeId): boolean {
    return id === this.#options.self.id || this.#options.ports.peers.connection(id).connected;
  }

  /** The report of this member to the others. */
  report(): MemberReport {
    const serving = this.localServing?.();
    const figures = { ...this.#measurements.figures, symptomMs: this.#selfCheck.symptomMs };
    return {
      writeMs: this.#measurements.writeMs,
      isSpaceShort: this.#diskSpace.isShort,
      lagMs: this.#measurements.lagMs,
      checkpoints: this.#stateHashes.checkpoints,
      memory: this.#capacity.report,
      serving,
      peerTls: this.#options.ports.peers.tlsReport?.(),
      health: this.#selfCheck.health,
      unreached: this.#driver.core.membership.voters.filter((id) => !this.#reaches(id)),
      weaknesses: this.#weaknesses.own,
      condition: this.#conditionOf(figures, serving),
    };
  }

  /**
   * Only responses to this member's own questions count. They come from the address in the membership, while a
   * question can come from anybody who claims to be a member, and false state hashes would end this member.
   */
  #ask(id: NodeId, report: MemberReport): void {
    const { self, ports, settings } = this.#options;
    if (id === self.id || this.#asked.has(id)) return;
    this.#asked.add(id);
    const request = { kind: "report", report } as const;
    ports.peers.request(id, request, settings.reportIntervalMs, (outcome) => {
      this.#asked.delete(id);
      if (outcome.kind === "response" && outcome.response.kind === "report")
        this.#received(id, outcome.response.report);
      else this.#missed(id);
    });
  }

  #missed(id: NodeId): void {
    this.#selfCheck.asked(id, null);
    if (!this.#reaches(id)) this.#unreportedSinceMs.delete(id);
    else this.#unreportedSinceMs.getOrInsert(id, this.#options.ports.clock.monotonicMs());
  }

  /** Between the regular reports. The other judges count reports, so they get only a member's first one from here. */
  askForWeaknesses(id: NodeId): void {
    const { ports, settings } = this.#options;
    ports.peers.request(
      id,
      { kind: "report", report: this.report() },
      settings.reportIntervalMs,
      (outcome) => {
        if (outcome.kind !== "response" || outcome.response.kind !== "report") return;
        if (this.#reports.has(id)) this.#weaknesses.received(id, outcome.response.report);
        else this.#received(id, outcome.response.report);
      },
    );
  }

  #received(from: NodeId, report: MemberReport): void {
    this.#reports.set(from, { report, atMs: this.#options.ports.clock.monotonicMs() });
    this.#unreportedSinceMs.delete(from);
    this.#selfCheck.asked(from, report);
    this.#weaknesses.received(from, report);
    if (report.memory !== undefined) this.#capacity.received(from, report.memory);
    this.#stateHashes.compare(new Map([...this.#reports].map(([id, each]) => [id, each.report.checkpoints])));
  }

  #forgetOldReports(nowMs: number): void {
    const validMs = validIntervals * this.#options.settings.reportIntervalMs;
    this.#weaknesses.forgetReportsBefore(nowMs - validMs);
    for (const [id, { atMs }] of this.#reports) {
      if (nowMs - atMs <= validMs) continue;
      this.#reports.delete(id);
      this.#selfCheck.asked(id, null);
    }
  }

  /** Transfers leadership if another member should lead. */
  #judgeLeader(nowMs: number): void {
    const { settings, observer } = this.#options;
    const own = {
      writeMs: this.#measurements.isDiskHanging
        ? this.#measurements.pendingWriteMs
        : Math.min(...this.#checked.map(({ writeMs }) => writeMs)),
      lagMs: Math.min(...this.#checked.map(({ lagMs }) => lagMs)),
      spaceShortage: this.#diskSpace.isShort ? 1 : 0,
    };
    const pause = this.#attempts.pause(nowMs);
    for (const candidates of this.#attempts.preferred(this.#candidates(), nowMs)) {
      const successor = betterLeader(own, candidates, pause, settings);
      if (successor === null) continue;
      observer.unfitToLead(successor.reason, own, successor.to);
      this.#attempts.begun(successor.to, nowMs);
      return this.#driver.enqueue({ kind: "transfer", to: successor.to });
    }
  }

  /** The voters that could lead; none while a transfer is in progress. */
  #candidates(): readonly LeaderCandidate[] {
    const { diskStallMs } = this.#options.settings;
    if (this.#driver.core.status.transferringTo !== null) return [];
    return this.successors.flatMap(({ id, unreachedBy }) => {
      const report = this.#reports.get(id)?.report;
      // While the leader's disk hangs, no member can write, so any other leader is better.
      if (report === undefined || (unreachedBy > 0 && !this.#measurements.isDiskHanging)) return [];
      const { writeMs, lagMs, isSpaceShort } = report;
      const fitness = {
        // A member whose disk is not known yet replaces only a leader whose disk hangs.
        writeMs: writeMs ?? diskStallMs / timesBetter,
        lagMs: lagMs ?? Infinity,
        spaceShortage: isSpaceShort ? 1 : 0,
      };
      return [{ id, fitness }];
    });
  }
}

function isStopping(report: MemberReport | undefined): boolean {
  return report?.weaknesses?.some(({ cause }) => cause === "stopping") === true;
}
