/**
 * The metrics of a member, for Prometheus. Events have a method each; states are sampled when `/metrics` is
 * read (`MemberSample`, `ServerSample`). Labels have few possible values: never a path, a service or an
 * instance. `service-metrics.ts` has a limited number of services.
 */

import { states, type Condition } from "../../api/diagnosis/condition.ts";
import type { KeyspaceUse, MemoryUse } from "../../api/diagnosis/capacity.ts";
import { codes, type Verdict } from "../../api/diagnosis/verdict.ts";
import type { Json } from "../../api/types.ts";
import { holdCauses } from "../../base/lib/hold-causes.ts";
import { Activity } from "./activity.ts";
import { droppedLogLines } from "../../base/observability/log-output.ts";
import { LoopLagMetrics } from "./loop-lag-metrics.ts";
import { collectDefaultMetrics, Counter, Gauge, Histogram, Registry } from "@prometheus-io/client";

/** The state of a member when `/metrics` is read. */
export interface MemberSample {
  readonly role: string;
  readonly term: number;
  readonly hasLeader: boolean;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly revision: number;
  readonly staleMs: number;
  readonly condition: Condition;
  readonly instances: Readonly<Record<string, number>>;
  readonly services: number;
  readonly suspectInstances: number;
  readonly protectedServices: number;
  readonly memory: Pick<MemoryUse, "usedBytes" | "limitBytes">;
  readonly keyspace: KeyspaceUse;
  /** Requests that wait in each queue of the member. */
  readonly waiting: Readonly<Record<string, number>>;
  /** How many more voters can fail before writes stop. Only a leader knows; others say 0. */
  readonly failuresTolerated: number;
  readonly peers: readonly {
    readonly id: string;
    readonly reachable: boolean;
    readonly lagEntries: number | null;
  }[];
  /** The connections to other members. */
  readonly connections: readonly {
    readonly id: string;
    readonly connected: boolean;
    readonly roundTripMs: number | null;
  }[];
}

/** The state of the client API when `/metrics` is read. */
export interface ServerSample {
  /** The checks of `GET /readyz`. */
  readonly checks: readonly { readonly name: string; readonly ok: boolean }[];
  readonly inFlight: number;
  readonly pressure: number;
  readonly loopLagMs: number;
  readonly connections: number;
  readonly paused: number;
  readonly presences: number;
}

const roles = ["follower", "preCandidate", "candidate", "leader"];

/** 0.1 ms to 10 s: from an fsync on a fast disk to a request that waited for an election. */
const secondsBuckets = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

export class Metrics {
  /** The same events, as a member shows them itself. */
  readonly activity = new Activity();
  readonly loopLag: LoopLagMetrics;
  readonly #registry = new Registry();
  #sample: (() => MemberSample) | null = null;
  #serverSample: (() => ServerSample) | null = null;

  readonly #httpRequests = this.#histogram(
    "rollcall_http_request_duration_seconds",
    "Duration of client requests in every protocol, without the time that they waited for a change or for other renewals.",
    ["protocol", "route", "method", "status"],
  );
  readonly #rejected = this.#counter(
    "rollcall_http_rejected_total",
    "Client requests refused because of overload, by priority.",
    ["priority"],
  );
  readonly #inFlight = this.#gauge("rollcall_http_requests_in_flight", "Client requests in progress.");
  readonly #pressure = this.#gauge(
    "rollcall_http_pressure",
    "Overload, 0 to 3. Some lists are refused above 0.5, some reads above 1, some registrations above 1.5. Renewals and deregistrations are never refused.",
  );
  readonly #loopDelay = this.#gauge(
    "rollcall_event_loop_delay_seconds",
    "Recent event-loop lag caused by this process's own work.",
  );
  readonly #condition = this.#gauge(
    "rollcall_member_condition",
    "1 for each state of a slow member that this member is in, otherwise 0.",
    ["state"],
  );
  readonly #connections = this.#gauge("rollcall_http_connections", "Open client connections.");
  readonly #connectionsUnread = this.#gauge(
    "rollcall_http_connections_unread",
    "Client connections that are not read for a while, because of overload.",
  );
  readonly #connectionsRefused = this.#counter(
    "rollcall_http_connections_refused_total",
    "Client connections closed at once because of the connection limit.",
  );
  readonly #presences = this.#gauge("rollcall_presence_connections", "Open presence connections.");
  readonly #watchers = this.#gauge("rollcall_watchers", "Open watches.");
  readonly #subscriptions = this.#gauge(
    "rollcall_subscriptions",
    "Open watches, long polls and client connections, by protocol.",
    ["protocol"],
  );
  readonly #deliveries = this.#histogram(
    "rollcall_watch_delivery_delay_seconds",
    "Time from applying a change to sending it to all watches.",
  );
  readonly #elections = this.#counter("rollcall_raft_elections_total", "Elections started by this member.");
  readonly #leaderChanges = this.#counter(
    "rollcall_raft_leader_changes_total",
    "Leader changes seen by this member.",
  );
  readonly #proposals = this.#counter(
    "rollcall_raft_proposals_total",
    "Client writes received by this member, by outcome.",
    ["outcome"],
  );
  readonly #commits = this.#histogram(
    "rollcall_raft_commit_duration_seconds",
    "Time from receiving a client write to applying it on this member.",
  );
  readonly #fsyncs = this.#histogram(
    "rollcall_wal_fsync_duration_seconds",
    "Time to write a batch of entries to the log, with fsync.",
  );
  readonly #entries = this.#counter("rollcall_wal_entries_total", "Entries written to the log.");
  readonly #snapshotWrites = this.#histogram(
    "rollcall_state_write_duration_seconds",
    "Time to write a batch of changes to the state snapshot.",
    ["synced"],
  );
  readonly #renewals = this.#counter(
    "rollcall_renewals_total",
    "Lease renewals received by this member, by result.",
    ["result"],
  );
  readonly #expiries = this.#counter(
    "rollcall_expirations_total",
    "Instances removed because their lease expired.",
  );
  readonly #probes = this.#counter(
    "rollcall_check_probes_total",
    "Health check probes run by this member, by kind and outcome.",
    ["kind", "outcome"],
  );
  readonly #probeDelays = this.#histogram(
    "rollcall_check_delay_seconds",
    "How much later than planned a health check probe began. It grows when this member has more checks than it can run.",
  );
  readonly #changes = this.#counter("rollcall_changes_total", "Changes to the registry, by kind.", ["kind"]);
  readonly #listenerFailures = this.#counter(
    "rollcall_listener_failures_total",
    "Errors while a committed change was passed on to subscribers. Each is a bug, and the log has it.",
  );
  readonly #snapshots = this.#counter(
    "rollcall_snapshots_total",
    "Snapshots sent to other members or installed from them.",
    ["direction"],
  );
  readonly #spaceLow = this.#gauge(
    "rollcall_disk_space_low",
    "1 if this member has too little free disk space for new registrations.",
  );
  readonly #storageFailures = this.#counter(
    "rollcall_storage_failures_total",
    "Failed disk writes, by part (log or snapshot) and kind.",
    ["part", "kind"],
  );

  readonly #logLinesDropped = this.#counter(
    "rollcall_log_lines_dropped_total",
    "Log lines dropped because the log could not be written: its disk is full, or nobody reads it.",
  );

  readonly #certificateExpiry = this.#gauge(
    "rollcall_certificate_expiry_timestamp_seconds",
    "When the certificate in this file expires, in seconds since 1970.",
    ["file"],
  );

  readonly #backupTime = this.#gauge(
    "rollcall_backup_last_success_timestamp_seconds",
    "When this member wrote its newest scheduled backup, in seconds since 1970. 0 if there is none.",
  );

  readonly #problems = this.#gauge(
    "rollcall_problems",
    "Problems that this member knows of, as rollcall doctor shows them; 0 if there are none. `about`: the member that has the problem.",
    ["code", "severity", "about"],
  );
  readonly #held = this.#gauge(
    "rollcall_expiry_held_seconds",
    "For how much longer expiry is held, by cause, if the trouble is over. 0 if nothing is held.",
    ["cause"],
  );
  readonly #singles = this.#singleGauges();
  readonly #role = this.#gauge("rollcall_raft_role", "1 for the current role of this member.", ["role"]);
  readonly #instances = this.#gauge("rollcall_instances", "Registered instances, by status.", ["status"]);
  readonly #waiting = this.#gauge("rollcall_queue_length", "Requests waiting in this member, by queue.", [
    "queue",
  ]);
  readonly #readyChecks = this.#gauge("rollcall_ready_check", "1 if this check of /readyz is ok.", ["check"]);
  readonly #peerReachable = this.#gauge(
    "rollcall_peer_reachable",
    "1 if the leader hears from this peer. Only on the leader.",
    ["peer"],
  );
  readonly #peerLag = this.#gauge(
    "rollcall_peer_lag_entries",
    "Log entries that this peer is behind the leader. Only on the leader.",
    ["peer"],
  );

  readonly #peerConnected = this.#gauge(
    "rollcall_peer_connected",
    "1 if this member is connected to the peer.",
    ["peer"],
  );
  readonly #roundTrip = this.#gauge(
    "rollcall_peer_round_trip_seconds",
    "Last measured round trip to the peer.",
    ["peer"],
  );

  constructor(build: { readonly member: string; readonly version: string }) {
    this.#registry.setDefaultLabels({ member: build.member });
    // Start at 0 instead of absent, or a rate misses the first event.
    for (const outcome of ["committed", "rejected", "failed", "unknown"]) this.#proposals.inc({ outcome }, 0);
    for (const result of ["renewed", "refused"]) this.#renewals.inc({ result }, 0);
    for (const kind of ["put", "delete", "service"]) this.#changes.inc({ kind }, 0);
    for (const direction of ["sent", "installed"]) this.#snapshots.inc({ direction }, 0);
    collectDefaultMetrics({
      register: this.#registry,
      // The library steps this window forward once per fifth of it. With its default of a minute, a clock
      // that is set forward by decades (a boot in 1970, then NTP) blocks the process for 20 s.
      eventLoopUtilizationMaxAgeSeconds: 365 * 86_400,
      // By default these two timers wake an idle member 110 times a second. `loopLag` replaces the second one.
      eventLoopUtilizationTimeout: 1_000,
      eventLoopMonitoringPrecision: 86_400_000,
    });
    this.loopLag = new LoopLagMetrics(this.#registry);
    this.#gauge("rollcall_build_info", "Always 1, with the versions as labels.", ["version", "node"]).set(
      { version: build.version, node: process.version },
      1,
    );
  }

  /** From now on, `/metrics` includes the state of this member. */
  sampleWith(sample: () => MemberSample): void {
    this.#sample = sample;
  }

  httpRequest(request: {
    readonly protocol: string;
    /** A template such as /v1/services/{service}/instances, the type of a request, or "other". */
    readonly route: string;
    readonly method: string;
    /** Protocols without HTTP's statuses give the nearest one. */
    readonly status: number;
    /** Until it had its response, or began to wait for a change. */
    readonly ms: number;
  }): void {
    const { protocol, route, method, status, ms } = request;
    this.activity.count("requests");
    this.activity.took("requestMs", ms);
    this.#httpRequests.observe({ protocol, route, method, status }, ms / 1000);
  }

  subscriptionsChanged(protocol: string, by: 1 | -1): void {
    this.#subscriptions.inc({ protocol }, by);
  }

  /** From now on, `/metrics` includes the state of the client API. */
  sampleServerWith(sample: () => ServerSample): void {
    this.#serverSample = sample;
  }

  rejected(priority: string, number = 1): void {
    this.#rejected.inc({ priority }, number);
  }

  connectionRefused(): void {
    this.#connectionsRefused.inc();
  }

  changesDelivered(ms: number): void {
    this.#deliveries.observe(ms / 1000);
  }

  watchOpened(): void {
    this.#watchers.inc();
  }

  watchClosed(): void {
    this.#watchers.dec();
  }

  electionStarted(): void {
    this.#elections.inc();
  }

  leaderChanged(): void {
    this.#leaderChanges.inc();
  }

  writeEnded(outcome: string, ms: number): void {
    this.#proposals.inc({ outcome });
    if (outcome !== "committed") return;
    this.#commits.observe(ms / 1000);
    this.activity.took("commitMs", ms);
  }

  renewals(result: "renewed" | "refused", number: number): void {
    this.#renewals.inc({ result }, number);
    if (result === "renewed") this.activity.count("renewals", number);
  }

  logWritten(entries: number, ms: number): void {
    this.#fsyncs.observe(ms / 1000);
    this.#entries.inc(entries);
  }

  snapshotWritten(synced: boolean, ms: number): void {
    this.#snapshotWrites.observe({ synced: String(synced) }, ms / 1000);
  }

  registryChanged(kind: "put" | "delete" | "service" | "keys"): void {
    this.#changes.inc({ kind });
  }

  listenerFailed(): void {
    this.#listenerFailures.inc();
  }

  probeEnded(kind: string, outcome: string, delayMs: number): void {
    this.#probes.inc({ kind, outcome });
    this.#probeDelays.observe(delayMs / 1000);
  }

  expired(): void {
    this.#expiries.inc();
  }

  snapshot(direction: "sent" | "installed"): void {
    this.#snapshots.inc({ direction });
  }

  storageFailed(part: string, kind: string): void {
    this.#storageFailures.inc({ part, kind });
  }

  backupWritten(atMs: number): void {
    this.#backupTime.set(atMs / 1000);
  }

  certificateExpires(file: string, atMs: number): void {
    this.#certificateExpiry.set({ file }, atMs / 1000);
  }

  diskSpaceChanged(isShort: boolean): void {
    this.#spaceLow.set(Number(isShort));
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  /** The body of `/metrics`. `problems` covers the members and all services. */
  render(problems: readonly Verdict[] = [], holds: Json<"holds">["holds"] = []): Promise<string> {
    for (const cause of holdCauses) {
      const ends = holds.filter((hold) => hold.cause === cause).map(({ endsInMs }) => endsInMs);
      this.#held.set({ cause }, Math.max(0, ...ends) / 1000);
    }
    this.#takeProblems(problems);
    this.#logLinesDropped.reset();
    this.#logLinesDropped.inc(droppedLogLines());
    this.#takeServerSample();
    this.#takeSample();
    this.loopLag.publish();
    return this.#registry.metrics();
  }

  #counter<T extends string = never>(name: string, help: string, labelNames: readonly T[] = []): Counter<T> {
    return new Counter({ name, help, labelNames, registers: [this.#registry] });
  }

  #gauge<T extends string = never>(name: string, help: string, labelNames: readonly T[] = []): Gauge<T> {
    return new Gauge({ name, help, labelNames, registers: [this.#registry] });
  }

  #histogram<T extends string = never>(
    name: string,
    help: string,
    labelNames: readonly T[] = [],
  ): Histogram<T> {
    return new Histogram({ name, help, labelNames, buckets: secondsBuckets, registers: [this.#registry] });
  }

  #takeProblems(problems: readonly Verdict[]): void {
    this.#problems.reset();
    // Always present, so that an alert rule can compare it with 0.
    for (const [code, severity] of Object.entries(codes))
      this.#problems.set({ code, severity, about: "" }, 0);
    for (const { code, severity, member: about = "" } of problems)
      this.#problems.inc({ code, severity, about });
  }

  #takeServerSample(): void {
    const sample = this.#serverSample?.();
    if (sample === undefined) return;
    this.#readyChecks.reset();
    for (const { name: check, ok } of sample.checks) this.#readyChecks.set({ check }, Number(ok));
    this.#inFlight.set(sample.inFlight);
    this.#pressure.set(sample.pressure);
    this.#loopDelay.set(sample.loopLagMs / 1000);
    this.#connections.set(sample.connections);
    this.#connectionsUnread.set(sample.paused);
    this.#presences.set(sample.presences);
  }

  #takeSample(): void {
    const sample = this.#sample?.();
    if (sample === undefined) return;
    for (const [gauge, read] of this.#singles) gauge.set(read(sample));
    for (const state of states) this.#condition.set({ state }, Number(sample.condition.includes(state)));
    for (const role of roles) this.#role.set({ role }, role === sample.role ? 1 : 0);
    for (const [status, number] of Object.entries(sample.instances)) this.#instances.set({ status }, number);
    for (const [queue, number] of Object.entries(sample.waiting)) this.#waiting.set({ queue }, number);
    // Remove peers that have left. Only a leader has any.
    this.#peerReachable.reset();
    this.#peerLag.reset();
    for (const peer of sample.peers) {
      this.#peerReachable.set({ peer: peer.id }, peer.reachable ? 1 : 0);
      if (peer.lagEntries !== null) this.#peerLag.set({ peer: peer.id }, peer.lagEntries);
    }
    this.#peerConnected.reset();
    this.#roundTrip.reset();
    for (const { id: peer, connected, roundTripMs } of sample.connections) {
      this.#peerConnected.set({ peer }, connected ? 1 : 0);
      if (connected && roundTripMs !== null) this.#roundTrip.set({ peer }, roundTripMs / 1000);
    }
  }

  #singleGauges(): readonly (readonly [Gauge, (sample: MemberSample) => number])[] {
    return [
      [this.#gauge("rollcall_raft_term", "Current Raft term."), (sample) => sample.term],
      [
        this.#gauge("rollcall_raft_has_leader", "1 if this member knows a leader."),
        (sample) => Number(sample.hasLeader),
      ],
      [
        this.#gauge("rollcall_raft_commit_index", "Index of the last committed log entry."),
        (sample) => sample.commitIndex,
      ],
      [
        this.#gauge("rollcall_raft_applied_index", "Index of the last applied log entry."),
        (sample) => sample.appliedIndex,
      ],
      [
        this.#gauge("rollcall_raft_first_index", "Index of the first entry in the log."),
        (sample) => sample.firstIndex,
      ],
      [
        this.#gauge("rollcall_raft_last_index", "Index of the last entry in the log."),
        (sample) => sample.lastIndex,
      ],
      [this.#gauge("rollcall_revision", "Revision of the registry."), (sample) => sample.revision],
      [
        this.#gauge("rollcall_stale_seconds", "How old the data of this member can be, at most."),
        (sample) => sample.staleMs / 1000,
      ],
      [
        this.#gauge(
          "rollcall_instances_suspect",
          "Instances that are held, or whose presence connection broke a moment ago.",
        ),
        (sample) => sample.suspectInstances,
      ],
      [
        this.#gauge("rollcall_services_protected", "Services that have held instances."),
        (sample) => sample.protectedServices,
      ],
      [
        this.#gauge(
          "rollcall_failures_tolerated",
          "How many more voters can fail before writes stop. 0 on members that do not lead.",
        ),
        (sample) => sample.failuresTolerated,
      ],
      [
        this.#gauge(
          "rollcall_memory_used_bytes",
          "Memory in use: the heap without garbage, or the whole process if the limit of its container is nearer.",
        ),
        (sample) => sample.memory.usedBytes,
      ],
      [
        this.#gauge("rollcall_memory_limit_bytes", "The used memory at which the registry stops growing."),
        (sample) => sample.memory.limitBytes,
      ],
      [
        this.#gauge("rollcall_keys_bytes", "Size of all keys and configurations."),
        (sample) => sample.keyspace.bytes,
      ],
      [
        this.#gauge(
          "rollcall_keys_limit_bytes",
          "The size at which new keys and configurations are refused.",
        ),
        (sample) => sample.keyspace.bytesMax,
      ],
      [
        this.#gauge("rollcall_key_leases", "Leases and sessions of keys."),
        (sample) => sample.keyspace.leases,
      ],
      [this.#gauge("rollcall_services", "Services with at least one instance."), (sample) => sample.services],
    ];
  }
}
