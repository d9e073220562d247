/**
 * Collects the facts from which `api/diagnosis/tolerance.ts` counts the failures that the cluster tolerates. Each member
 * reports its own disk and its probes of the others. The leader adds which members respond, and how far their logs are.
 */

import type { Weakness } from "../../../api/diagnosis/tolerance.ts";
import type { Index, NodeId, Term } from "../../raft/types.ts";
import type { PersistQueue } from "../driver/persist-queue.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { MemberReport, PeerView } from "../ports.ts";
import type { ReplicaOptions } from "../settings.ts";
import type { Measurements } from "../condition/measurements.ts";
import { PeerProbes } from "./peer-probes.ts";
import type { StateHashes } from "./state-hashes.ts";

/** A member is behind if it lacks an entry that is older than this, in intervals of reports. */
const behindIntervals = 5;

/**
 * After a peer has connected, doubtful reports are asked for more often, for one interval. Otherwise they would describe
 * a restart for a second after it is over.
 */
const hurriedPerInterval = 10;

export class Weaknesses {
  readonly probes: PeerProbes;
  /** Set when this member begins to stop. */
  isStopping = false;
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #persistQueue: PersistQueue;
  readonly #measurements: Measurements;
  readonly #stateHashes: StateHashes;
  readonly #reported = new Map<NodeId, { readonly weaknesses: readonly Weakness[]; readonly atMs: number }>();
  /** Where the log has ended in this term, once an interval, oldest first. */
  #marks: readonly { readonly term: Term; readonly index: Index; readonly atMs: number }[] = [];
  #hurriesUntilMs = -Infinity;
  #askedAtMs = -Infinity;

  constructor(
    options: ReplicaOptions,
    driver: RaftDriver,
    persistQueue: PersistQueue,
    measurements: Measurements,
    stateHashes: StateHashes,
  ) {
    this.probes = new PeerProbes(options, driver);
    this.#options = options;
    this.#driver = driver;
    this.#persistQueue = persistQueue;
    this.#measurements = measurements;
    this.#stateHashes = stateHashes;
  }

  /** Once a tick. Returns the members whose reports are needed now. */
  tick(): readonly NodeId[] {
    const { ports, settings } = this.#options;
    const nowMs = ports.clock.monotonicMs();
    for (const id of this.probes.tick(nowMs)) {
      this.#reported.delete(id);
      if (this.#isConnected(id)) this.#hurriesUntilMs = nowMs + settings.reportIntervalMs;
    }
    this.#mark(nowMs);
    this.#probeDisk(nowMs - settings.probeEveryReports * settings.reportIntervalMs);
    const pauseMs = settings.reportIntervalMs / hurriedPerInterval;
    if (nowMs > this.#hurriesUntilMs || nowMs - this.#askedAtMs < pauseMs) return [];
    this.#askedAtMs = nowMs;
    const isDoubtful = (id: NodeId): boolean =>
      this.#reported.get(id)?.weaknesses.some(({ peer }) => this.#isConnected(peer ?? id)) ?? true;
    const others = this.#driver.core.membership.members.filter(({ id }) => id !== this.#options.self.id);
    return others.map(({ id }) => id).filter((id) => this.#isConnected(id) && isDoubtful(id));
  }

  received(member: NodeId, report: MemberReport): void {
    const weaknesses = report.weaknesses?.map((one) => ({ ...one, member })) ?? [];
    this.#reported.set(member, { weaknesses, atMs: this.#options.ports.clock.monotonicMs() });
  }

  forgetReportsBefore(oldestMs: number): void {
    for (const [id, { atMs }] of this.#reported) if (atMs < oldestMs) this.#reported.delete(id);
  }

  /** What this member knows about itself. */
  get own(): readonly Weakness[] {
    return this.#withOwnFault(this.probes.weaknesses);
  }

  /** The same, from probes of this moment. */
  confirmOwn(done: (weaknesses: readonly Weakness[]) => void): void {
    this.#confirmDisk((fault) => this.probes.confirm((found) => done(this.#withOwnFault(found, fault))));
  }

  /** Waits for a write to finish, for at most one interval. That is sooner than the disk counts as hanging. */
  #confirmDisk(done: (fault: Fault | null) => void): void {
    const { self, ports, settings } = this.#options;
    const startedMs = ports.clock.monotonicMs();
    // However often this is called, the disk is tried only once in a tick.
    const sinceMs = startedMs - settings.raft.tickMs;
    this.#probeDisk(sinceMs);
    const look = (): void => {
      if (this.#persistQueue.writtenAtMs >= sinceMs || this.#ownFault(self.id) !== null) done(null);
      else if (ports.clock.monotonicMs() - startedMs < settings.reportIntervalMs)
        ports.scheduler.after(settings.raft.tickMs, look);
      else done({ cause: "disk", detail: `the disk of ${self.id} has not finished a write in time` });
    };
    look();
  }

  #probeDisk(sinceMs: number): void {
    // A member that stops closes its log.
    if (!this.isStopping && this.#driver.storageFailure === null)
      this.#persistQueue.probeUnlessWrittenSince(sinceMs);
  }

  #withOwnFault(ofConnections: readonly Weakness[], ofDisk: Fault | null = null): readonly Weakness[] {
    const member = this.#options.self.id;
    const fault = this.#ownFault(member) ?? ofDisk;
    return fault === null ? ofConnections : [{ member, peer: null, ...fault }, ...ofConnections];
  }

  /** Those of all members. `views`: the leader's. */
  all(views: readonly PeerView[]): readonly Weakness[] {
    return this.#driver.core.membership.members.flatMap(({ id: member }) => {
      const reported = member === this.#options.self.id ? this.own : this.#reported.get(member)?.weaknesses;
      if (reported?.some(({ peer }) => peer === null) === true) return reported;
      const view = views.find(({ id }) => id === member);
      const fault =
        (view === undefined ? unknown(`the leader does not know ${member} yet`) : this.#faultIn(view)) ??
        (reported === undefined ? unknown(`${member} has sent no report`) : null);
      return [...(fault === null ? [] : [{ member, peer: null, ...fault }]), ...(reported ?? [])];
    });
  }

  /** The same without a leader that responds. Then no member is known to count. */
  get withoutLeader(): readonly Weakness[] {
    const fault = unknown("no leader has confirmed it");
    const { members } = this.#driver.core.membership;
    return [...members.map(({ id: member }) => ({ member, peer: null, ...fault })), ...this.own];
  }

  #ownFault(id: NodeId): Fault | null {
    if (this.#stateHashes.isWrong) return { cause: "state", detail: `the data of ${id} differs` };
    if (this.#driver.storageFailure !== null)
      return { cause: "disk", detail: `the disk of ${id} has failed` };
    if (this.#persistQueue.temporaryFailure !== null || this.#measurements.isDiskHanging)
      return { cause: "disk", detail: `${id} cannot write to its disk` };
    return this.isStopping ? { cause: "stopping", detail: `${id} is stopping` } : null;
  }

  #faultIn({ id, reachable, lastContactMs, recovering, matchIndex }: PeerView): Fault | null {
    const [oldest] = this.#marks;
    const isNewTerm = this.#marks.length <= behindIntervals;
    if (recovering) return { cause: "recovering", detail: `${id} is recovering lost log entries` };
    // Raft gives a silent member two election timeouts. By then, failed probes would blame the network for its death.
    const { reportIntervalMs, raft } = this.#options.settings;
    const silentMs = Math.max(reportIntervalMs / 2, 2 * raft.heartbeatTicks * raft.tickMs);
    if (!reachable || (!this.#isConnected(id) && (lastContactMs ?? 0) > silentMs)) {
      // A new leader has not heard from anybody.
      const isEarly = isNewTerm && lastContactMs === null && this.#isConnected(id);
      const detail = `${id} does not respond to the leader`;
      return isEarly ? unknown(detail) : { cause: "down", detail };
    }
    if (oldest?.term === this.#driver.core.term && matchIndex >= oldest.index) return null;
    if (isNewTerm || oldest?.term !== this.#driver.core.term) return unknown(`${id} lacks log entries`);
    const seconds = Math.round((behindIntervals * reportIntervalMs) / 1_000);
    return {
      cause: "behind",
      detail: `${id} responds, but lacks log entries that are over ${seconds} s old`,
    };
  }

  /** The leader counts entries that are not committed too, because it may be that no follower gets them. */
  #mark(atMs: number): void {
    const { core, isLeader } = this.#driver;
    const { term } = core;
    const newest = this.#marks.at(-1);
    const isSameTerm = newest?.term === term;
    if (isSameTerm && atMs - newest.atMs < this.#options.settings.reportIntervalMs) return;
    const { lastIndex, commitIndex } = core.status;
    const mark = { term, index: isLeader ? lastIndex : commitIndex, atMs };
    this.#marks = isSameTerm ? [...this.#marks.slice(-behindIntervals), mark] : [mark];
  }

  #isConnected(id: NodeId): boolean {
    return id === this.#options.self.id || this.#options.ports.peers.connection(id).connected;
  }
}

type Fault = Pick<Weakness, "cause" | "detail">;

function unknown(detail: string): Fault {
  return { cause: "unknown", detail };
}
