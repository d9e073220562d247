/**
 * The log lines and metrics of a running member: consensus, the registry, its disk. One line is one event, in
 * constant words, with the values as fields. A condition that lasts is logged when it begins and when it
 * ends.
 */

import type { Level } from "../api/diagnosis/capacity.ts";
import { isExplainedByLag } from "../api/diagnosis/speed.ts";
import type { Logger } from "../base/observability/logger.ts";
import type { Metrics } from "../serving/metrics/metrics.ts";
import type { RaftEvent } from "../cluster/raft/io.ts";
import type { Index, Member, NodeId } from "../cluster/raft/types.ts";
import type { CommandKind, RegistryEvent } from "../state/machine/commands.ts";
import type { Disagreement, ReplicaObserver, WriteOutcome } from "../cluster/replica/observer.ts";
import type { Fitness, StorageFailure } from "../cluster/replica/ports.ts";
import type { Replica } from "../cluster/replica/replica.ts";
import { nodeClock } from "../cluster/runtime/node-runtime.ts";
import type { OpenedStorage } from "../cluster/storage/open-member.ts";
import { Elections } from "./elections.ts";
import type { AuditEntry } from "../state/administration/view.ts";

/** Up to this many instances that expire together get a line each; more share one line. */
const expiriesLoggedMax = 20;

/** A log write slower than this is logged. The disk counts as fast again after a write four times faster. */
const slowWriteMs = 1_000;

/** At most one failure of a listener is logged in this time. */
const listenerFailureLogMs = 10_000;

const capacityLines = {
  memory: {
    ok: "memory is sufficient again",
    low: "memory is low",
    full: "memory is full: new instances and keys are rejected",
  },
  keys: {
    ok: "room for keys is sufficient again",
    low: "room for keys is low",
    full: "room for keys is used up: new keys are rejected",
  },
} as const;

export class LogEvents implements ReplicaObserver {
  readonly #id: NodeId;
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  readonly #onWrongState: (disagreement: Disagreement) => void;
  readonly #onFatal: (error: unknown) => void;
  readonly #elections: Elections;
  #leader: NodeId | null = null;
  #isDiskSlow = false;
  #listenerFailedAtMs = -Infinity;
  /** Disk failures that have not ended yet, by part. */
  readonly #failures = new Map<string, StorageFailure["kind"]>();
  /** Protected services, as namespace/service. `HoldLog` reports those that a hold keeps, in one line for all. */
  readonly #protected = new Map<string, "protection" | "hold">();

  constructor(options: {
    readonly id: NodeId;
    readonly logger: Logger;
    readonly metrics: Metrics;
    /** Must keep this member from ever serving its state again. */
    readonly onWrongState: (disagreement: Disagreement) => void;
    /** Must end the process with a non-zero status. */
    readonly onFatal: (error: unknown) => void;
  }) {
    this.#id = options.id;
    this.#logger = options.logger;
    this.#metrics = options.metrics;
    this.#elections = new Elections(options.metrics.activity);
    this.#onWrongState = options.onWrongState;
    this.#onFatal = options.onFatal;
  }

  raft(event: RaftEvent): void {
    this.#elections.raft(event);
    const log = this.#logger;
    switch (event.kind) {
      case "roleChanged":
        return this.#roleChanged(event);
      case "leaderChanged":
        return this.#leaderChanged(event);
      case "votedFor":
        return log.debug({ candidate: event.candidate, term: event.term }, "voted");
      case "membershipChanged": {
        const { voters, outgoing, learners } = event.membership;
        const joint = outgoing.length === 0 ? {} : { outgoing };
        return log.info({ voters, ...joint, learners, index: event.at.index }, "membership changed");
      }
      case "truncated":
        return log.info({ after: event.after, dropped: event.dropped }, "dropped uncommitted log entries");
      case "transferStarted":
        return log.info({ to: event.to }, "transferring leadership");
      case "transferAborted":
        return log.warn({ to: event.to, reason: event.reason }, "leadership transfer failed");
      case "steppedDown":
        return log.warn({ term: event.term, reason: event.reason }, "stepped down as leader");
      case "messageIgnored":
        return log.debug({ type: event.type, from: event.from, reason: event.reason }, "ignored a message");
      case "removed":
        return log.warn({ index: event.index }, "removed from the cluster");
      case "entriesLost":
        return log.error(
          { acknowledgedIndex: event.acknowledgedIndex, lastIndex: event.lastIndex },
          "acknowledged log entries are missing: this member does not vote until it has caught up",
        );
      case "logConflicts":
        return log.error(
          { leader: event.leader, ...event.theirs },
          "the leader's log conflicts with committed entries: the other members have lost acknowledged writes",
        );
      case "recovered":
        return log.info({ index: event.index }, "recovered: this member votes again");
    }
  }

  registryEvents(events: readonly RegistryEvent[], isReplay: boolean): void {
    for (const event of events)
      if (event.type === "put") this.#markChanged(event, isReplay);
      else if (event.type === "service") this.#protectionChanged(event, isReplay);
    // A log line carries the time of writing, and a counter begins at 0 with the process. So both would report
    // the past as news.
    if (isReplay) return;
    for (const event of events) this.#metrics.registryChanged(event.type);
    const expired = events.filter((event) => event.type === "delete" && event.reason === "expired");
    for (const _ of expired) this.#metrics.expired();
    this.#countActivity(events);
    this.#logExpiries(expired);
  }

  listenerFailed(error: unknown): void {
    this.#metrics.listenerFailed();
    // The same fault may come with every entry.
    const nowMs = nodeClock.monotonicMs();
    if (nowMs - this.#listenerFailedAtMs < listenerFailureLogMs) return;
    this.#listenerFailedAtMs = nowMs;
    this.#logger.error({ err: error }, "could not pass on a change: some subscribers may have missed it");
  }

  audited({ sequence, action, subject, detail, by, person, protocol, address }: AuditEntry): void {
    this.#logger.info({ action, subject, detail, by, person, protocol, address, sequence }, "audit");
  }

  applied(): void {
    // The applied index is sampled when metrics are asked for.
  }

  writeEnded(kind: CommandKind, outcome: WriteOutcome, durationMs: number): void {
    this.#metrics.writeEnded(outcome, durationMs);
    if (kind === "renew" || kind === "renewOne") {
      this.#metrics.renewals(outcome === "committed" ? "renewed" : "refused", 1);
    }
  }

  persisted(entries: number, durationMs: number, recentLagMs: number): void {
    this.#metrics.logWritten(entries, durationMs);
    this.#healed("log");
    if (!this.#isDiskSlow && durationMs >= slowWriteMs && !isExplainedByLag(durationMs, recentLagMs)) {
      this.#isDiskSlow = true;
      this.#logger.warn({ durationMs: Math.round(durationMs) }, "disk is slow");
    } else if (this.#isDiskSlow && durationMs <= slowWriteMs / 4) {
      this.#isDiskSlow = false;
      this.#logger.info({ durationMs: Math.round(durationMs) }, "disk is fast again");
    }
  }

  snapshotWritten(records: number, synced: boolean, durationMs: number): void {
    this.#metrics.snapshotWritten(synced, durationMs);
    this.#healed("snapshot");
    this.#logger.debug({ records, synced, durationMs: Math.round(durationMs) }, "wrote state snapshot");
  }

  compacted(index: Index): void {
    this.#logger.debug({ index }, "compacted log");
  }

  snapshotOffered(to: NodeId, index: Index): void {
    this.#metrics.snapshot("sent");
    this.#logger.info({ to, index }, "sending snapshot");
  }

  snapshotInstalled(from: NodeId, index: Index, durationMs: number): void {
    this.#metrics.snapshot("installed");
    this.#logger.info({ from, index, durationMs: Math.round(durationMs) }, "installed snapshot");
  }

  storageFailed(where: "log" | "snapshot", failure: StorageFailure): void {
    this.#metrics.storageFailed(where, failure.kind);
    if (this.#failures.get(where) === failure.kind) return;
    this.#failures.set(where, failure.kind);
    const fields = { part: where, reason: failure.message };
    if (failure.kind === "full") this.#logger.warn(fields, "disk is full: waiting for free space");
    else if (failure.kind === "shortage")
      this.#logger.warn(fields, "short of file descriptors or memory: trying the write again");
    else this.#logger.error(fields, "disk failed: this member no longer votes or leads");
  }

  newcomerNotFound(id: NodeId, reason: string): void {
    this.#logger.warn({ id, reason }, "could not add a member");
  }

  diskSpaceChanged(isShort: boolean, freeBytes: number | null, neededBytes: number): void {
    this.#metrics.diskSpaceChanged(isShort);
    if (isShort) {
      this.#logger.warn({ freeBytes, neededBytes }, "free disk space is low: registrations are refused");
    } else this.#logger.info({ freeBytes }, "free disk space is sufficient again");
  }

  capacityChanged(what: "memory" | "keys", level: Level): void {
    const line = capacityLines[what][level];
    if (level === "ok") this.#logger.info({}, line);
    else this.#logger.warn({}, line);
  }

  unfitToLead(reason: string, { writeMs, lagMs }: Fitness, to: NodeId): void {
    this.#elections.unfit(reason);
    this.#logger.warn({ to, writeMs: Math.round(writeMs), lagMs: Math.round(lagMs) }, reason);
  }

  addressesChanged({ peerUrl, clientUrl }: Member): void {
    this.#logger.info({ peerUrl, clientUrl }, "announced new addresses to the cluster");
  }

  stateDiffers(disagreement: Disagreement): void {
    const { index, own, others, members, isOddOneOut } = disagreement;
    if (isOddOneOut) this.#onWrongState(disagreement);
    const message = isOddOneOut
      ? "this member's state differs from the majority's"
      : "the state of another member differs from this member's";
    this.#logger.error({ index, own, others, members }, message);
  }

  fatal(error: unknown): void {
    this.#logger.error({ err: error }, "fatal error: exiting, so that this member cannot diverge");
    this.#onFatal(error);
  }

  #roleChanged({ role, term, reason }: Extract<RaftEvent, { kind: "roleChanged" }>): void {
    switch (role) {
      case "leader":
        return this.#logger.info({ term }, "became leader");
      case "candidate":
        this.#metrics.electionStarted();
        return this.#logger.info({ term }, "started election");
      case "preCandidate":
      case "follower":
        // Repeats while a member is cut off. Operators read "lost leader" and "new leader" instead.
        return this.#logger.debug({ role, term, reason }, "role changed");
    }
  }

  #leaderChanged({ leader, term }: Extract<RaftEvent, { kind: "leaderChanged" }>): void {
    const previous = this.#leader;
    if (leader === previous) return;
    this.#leader = leader;
    if (leader === null && previous === this.#id) return this.#logger.warn({ term }, "lost leadership");
    if (leader === null) return this.#logger.warn({ leader: previous, term }, "lost leader");
    this.#metrics.leaderChanged();
    if (leader !== this.#id) this.#logger.info({ leader, term }, "new leader");
  }

  #countActivity(events: readonly RegistryEvent[]): void {
    const { activity } = this.#metrics;
    for (const event of events) {
      if (event.type === "delete" && event.reason === "expired") activity.count("expiries");
      if (event.type === "put" && event.instance.incarnation === event.revision)
        activity.count("registrations");
    }
  }

  #logExpiries(expired: readonly RegistryEvent[]): void {
    for (const event of expired) {
      if (event.type !== "delete" || expired.length > expiriesLoggedMax) continue;
      const { namespace, service, id, revision } = event;
      this.#logger.info({ namespace, service, id, revision }, "instance expired");
    }
    if (expired.length <= expiriesLoggedMax) return;
    const services = new Set(expired.map((event) => ("service" in event ? event.service : "")));
    this.#logger.info(
      { instances: expired.length, services: [...services].slice(0, 10) },
      "instances expired",
    );
  }

  /** The mark of an instance comes before the event of its service, and says why the service is protected. */
  #markChanged({ instance, revision }: Extract<RegistryEvent, { type: "put" }>, isReplay: boolean): void {
    const { namespace, service, held } = instance;
    if (held === null) return;
    const name = `${namespace}/${service}`;
    if (held.cause === "protection" && !held.isOfNode)
      this.#protectionStarted({ namespace, service, revision }, isReplay);
    else if (!this.#protected.has(name)) this.#protected.set(name, "hold");
  }

  #protectionChanged(event: Extract<RegistryEvent, { type: "service" }>, isReplay: boolean): void {
    const { namespace, service, revision } = event;
    const name = `${namespace}/${service}`;
    const about = { namespace, service, revision };
    const known = this.#protected.get(name);
    if (event.protected) {
      // Before the rule `leaderDecides`, protection marks no instance.
      if (known === undefined) this.#protectionStarted(about, isReplay);
      return;
    }
    this.#protected.delete(name);
    if (known === "protection" && !isReplay) this.#logger.info(about, "mass-expiry protection ended");
  }

  #protectionStarted(
    about: { namespace: string; service: string; revision: number },
    isReplay: boolean,
  ): void {
    const name = `${about.namespace}/${about.service}`;
    if (this.#protected.get(name) === "protection") return;
    this.#protected.set(name, "protection");
    if (!isReplay)
      this.#logger.warn(about, "mass-expiry protection started: overdue instances stay listed as suspect");
  }

  #healed(part: "log" | "snapshot"): void {
    if (this.#failures.delete(part)) this.#logger.info({ part }, "disk works again");
  }
}

/** Logs what was found and repaired in the data folder. */
export function logRecovery({ report }: OpenedStorage, logger: Logger): void {
  if (report.identityRestored) logger.warn({}, "identity.json was missing: restored it from the other files");
  if (report.tornBytes > 0) {
    logger.info({ bytes: report.tornBytes }, "removed an unfinished write from the end of the log");
  }
  for (const damage of report.damage) logger.error({ damage }, "data folder is damaged");
  if (report.recovering !== null) {
    const message =
      "the log may lack acknowledged entries: this member does not vote until it has them back from the others";
    logger.error({ reason: report.recovering }, message);
  }
}

/** `tookMs`: from opening the data folder. */
export function logRecovered(replica: Replica, tookMs: number, logger: Logger): void {
  const { lastIndex, appliedIndex } = replica.status;
  const instances = replica.registry.instanceCount;
  logger.info({ instances, appliedIndex, lastIndex, tookMs: Math.round(tookMs) }, "recovered from disk");
}
