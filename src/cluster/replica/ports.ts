/**
 * The interfaces that a replica needs: a log, a state snapshot, the other members, a clock and a scheduler.
 * `storage/`, `transport/` and `runtime/` implement these interfaces, and so does the simulator.
 *
 * An operation ends with exactly one callback, which never runs within the call itself. There are no promises,
 * because the simulator could not control their order.
 */

import { states, type Condition } from "../../api/diagnosis/condition.ts";
import type { MemberHealth } from "../../api/diagnosis/member.ts";
import type { ConnectionCause, Weakness } from "../../api/diagnosis/tolerance.ts";
import type { MemberSetup, ReadinessCheck } from "../../api/types.ts";
import type { endingReasons } from "../../base/lib/ending-reasons.ts";
import type { MemoryUse } from "../../api/diagnosis/capacity.ts";
import type { Message } from "../raft/messages.ts";
import type { MembershipChange, RejectReason } from "../raft/io.ts";
import type {
  BootState,
  Entry,
  EntryId,
  HardState,
  Index,
  LogBase,
  Member,
  NodeId,
  SnapshotMeta,
  Term,
} from "../raft/types.ts";
import type { BatchLabel } from "../../state/machine/batch-label.ts";
import type { CommandResult } from "../../state/machine/commands.ts";
import type { StateRecord } from "../../state/common/record-format.ts";
import type { StateChanges } from "../../state/common/records.ts";

export { weaknessCauses, type Weakness } from "../../api/diagnosis/tolerance.ts";

/**
 * `full`: no free disk space. `shortage`: the system was short of file descriptors or memory. After both
 * nothing was written and nothing is lost, so the same is tried again. `failed`: this disk can no longer be
 * trusted.
 */
export interface StorageFailure {
  readonly kind: "full" | "shortage" | "failed";
  readonly message: string;
}

export type StorageDone = (failure: StorageFailure | null) => void;

/** One atomic change of the log: first the hard state, then the truncation, then the entries. */
export interface LogWrite {
  readonly hardState: HardState | null;
  readonly truncateAfter: Index | null;
  readonly entries: readonly Entry[];
}

/** The Raft log and hard state. First in, first out: a later write is never durable before an earlier one. */
export interface LogStore {
  /** After a `failed` every later write fails too. */
  persist(write: LogWrite, done: StorageDone): void;
  /** Records the boundary and drops segments that lie wholly below it. */
  compact(base: LogBase, done: StorageDone): void;
  /**
   * Replaces the whole log by an installed snapshot's boundary; keeps the entries after it when `keepTail`.
   */
  reset(base: LogBase, keepTail: boolean, done: StorageDone): void;
  /** Records that this member has recovered what its disk had lost. */
  markRecovered(done: StorageDone): void;
  /** Makes a small write durable that changes nothing, to show whether the disk works. A lack of space does not fail it. */
  probe(done: StorageDone): void;
  /** How long the oldest unfinished write has been waiting for the disk, milliseconds; 0 when idle. */
  oldestPendingMs(nowMs: number): number;
}

/** The records that changed since the last batch. They are written atomically. */
export interface StateBatch extends StateChanges {
  /** The position in the log that the snapshot stands for afterwards. */
  readonly base: LogBase;
  /** Whether the batch is synced before it is done. The log may be compacted only up to such a batch. */
  readonly sync: boolean;
}

/** A state snapshot read from disk: the position that it stands for, and all its records. */
export interface StateSnapshot {
  readonly base: LogBase;
  readonly records: Iterable<StateRecord>;
}

/** A consistent view of the durable snapshot, read in chunks while writing continues. */
export interface SnapshotSource {
  readonly base: LogBase;
  /** The chunk at this position (0, 1, 2, ...); null after the last one. It is always the same. */
  read(position: number, done: (failure: StorageFailure | null, chunk: Uint8Array | null) => void): void;
  close(): void;
}

/** Receives a snapshot from another member. The present one stays until `commit` is done. */
export interface SnapshotSink {
  write(chunk: Uint8Array, done: StorageDone): void;
  /** Verifies the snapshot, makes it durable, replaces the old one with it, and returns its contents. */
  commit(done: (failure: StorageFailure | null, snapshot: StateSnapshot | null) => void): void;
  abort(): void;
}

/** The durable snapshot of the registry. */
export interface StateStore {
  /** The caller waits for `done` before it writes the next batch. */
  write(batch: StateBatch, done: StorageDone): void;
  openSnapshot(done: (failure: StorageFailure | null, source: SnapshotSource | null) => void): void;
  receiveSnapshot(meta: SnapshotMeta): SnapshotSink;
}

/** Requests from one member to another, besides Raft's messages. */
export type PeerRequest =
  /** A batch for the leader to propose, if it still leads this term. `budgetMs`: the time left. */
  | { readonly kind: "propose"; readonly term: Term; readonly budgetMs: number; readonly payload: Uint8Array }
  /**
   * The leader of this term must propose no more batches of the sender up to this number. It responds with `done` and
   * the last index of its log.
   */
  | ({ readonly kind: "withdraw"; readonly term: Term } & BatchLabel)
  | { readonly kind: "changeMembership"; readonly budgetMs: number; readonly change: MembershipChange }
  | { readonly kind: "transfer"; readonly to: NodeId | null }
  /** The leader's view of all members. */
  | { readonly kind: "clusterStatus" }
  /** The response comes when every watch open at the receiver has been sent `revision`, or after `budgetMs`. */
  | { readonly kind: "awaitWatches"; readonly revision: number; readonly budgetMs: number }
  /** The response has the clients that the receiver has seen. */
  | { readonly kind: "clients"; readonly query: ClientsQuery }
  | { readonly kind: "listeners"; readonly query: ListenersQuery }
  /** For an operator who cannot reach the receiver. `probes`: it first tries its disk and its connections. */
  | { readonly kind: "findings"; readonly probes: boolean }
  /** The response has the receiver's own report. The asker's is not read, but members of 1.4.0 refuse a request without it. */
  | { readonly kind: "report"; readonly report: MemberReport };

/** What a member knows only about itself, and `doctor` and `can-stop` ask for. */
export interface Findings {
  readonly checks: readonly ReadinessCheck[];
  /** Empty without probes. */
  readonly weaknesses: readonly Weakness[];
  readonly setup?: MemberSetup | undefined;
}

/** The report on its own health that each member regularly sends to the others. */
export interface MemberReport {
  /** How long a write to the log takes, milliseconds; null while it is not known. */
  readonly writeMs: number | null;
  /** Whether there is too little free disk space for the registry to grow. */
  readonly isSpaceShort: boolean;
  /** How late the member is with its own work, milliseconds; null while it is not known. */
  readonly lagMs: number | null;
  /** The newest state hashes. All members take them at the same indexes. */
  readonly checkpoints: readonly Checkpoint[];
  readonly memory?: MemoryReport | undefined;
  readonly serving?: ServingReport | undefined;
  readonly peerTls?: PeerTlsReport | undefined;
  /** By its own judgement. */
  readonly health?: MemberHealth | undefined;
  /** The voters that it cannot dial. */
  readonly unreached?: readonly NodeId[] | undefined;
  /** Its own, and those of its new connections to the others. */
  readonly weaknesses?: readonly Weakness[] | undefined;
  /** Members of 1.4.0 neither send nor take it. */
  readonly condition?: Condition | undefined;
}

/** The states among these names. A later release may know more of them. */
export function knownStates(names: readonly string[]): Condition {
  return states.filter((state) => names.includes(state));
}

/** How a member talks to the others. */
export interface PeerTlsReport {
  /** What its peer port accepts. */
  readonly mode: "plain" | "both" | "tls";
  /** The members that it is connected to, and dials with TLS. */
  readonly reached: readonly NodeId[];
}

/** How a member serves its clients. The others read it before they move clients there, and the leader before it expires any. */
export interface ServingReport {
  readonly isReady: boolean;
  /** Since it began to serve, milliseconds. */
  readonly uptimeMs: number;
  /** Open watches, long polls and connections of clients. */
  readonly subscriptions: number;
  /** Whether new connections are not taken in time: they queue up, or the ports are closed. */
  readonly hasBacklog?: boolean;
  /** How long the next request has waited for earlier ones. It is not sent to other members. */
  readonly requestWaitMs?: number;
}

export interface MemoryReport extends MemoryUse {
  /** `heapBytes` of the member's state when it measured. */
  readonly stateBytes: number;
}

/** How well a member can lead. The higher a figure, the worse. */
export interface Fitness {
  /** How long its disk takes for a write, milliseconds. */
  readonly writeMs: number;
  /** How late it is with its own work, milliseconds. */
  readonly lagMs: number;
  /** 1 when its free disk space is short, else 0. */
  readonly spaceShortage: number;
}

/** The hash of the registry right after the entry at `index`. */
export interface Checkpoint {
  readonly index: Index;
  readonly hash: string;
}

export type PeerResponse =
  /** Committed at this index; one result for each envelope of the batch. */
  | {
      readonly kind: "committed";
      readonly term: Term;
      readonly index: Index;
      readonly results: readonly CommandResult[];
    }
  /** It has no effect, and will have none. */
  | {
      readonly kind: "rejected";
      readonly reason: RejectReason | "expired" | "malformed";
      readonly leader: NodeId | null;
      /** For `noQuorumAnswers`: the voters that would remain and do not count. */
      readonly silent?: readonly NodeId[];
    }
  /** It may still take effect. */
  | { readonly kind: "unknown" }
  | { readonly kind: "done"; readonly index: Index }
  | {
      readonly kind: "clusterStatus";
      readonly members: readonly PeerView[];
      readonly weaknesses?: readonly Weakness[];
    }
  | { readonly kind: "watches"; readonly reached: boolean }
  | ({ readonly kind: "clients" } & ClientsReport)
  /** Null from a member that has just restarted. */
  | { readonly kind: "listeners"; readonly listeners: readonly SeenListener[] | null }
  | ({ readonly kind: "findings" } & Findings)
  | { readonly kind: "report"; readonly report: MemberReport };

/** The consumers of this service; null for all clients. */
export type ClientsQuery = { readonly namespace: string; readonly service: string } | null;

export interface ClientsReport {
  readonly clients: readonly SeenClient[];
  /** Null from a member that does not serve yet. Then no client has `isEncrypted` either. */
  readonly security: {
    /** The list has every client of this last time span, milliseconds. */
    readonly completeMs: number;
    /** The protocols whose port takes connections with and without TLS. */
    readonly tlsOptional: readonly string[];
    /** False at a member that asks for no tokens, and so knows no names. */
    readonly hasTokens: boolean;
  } | null;
  /** Only for a service, and only with `security`. */
  readonly pollers?: readonly SeenPoller[];
  /** Only for all clients. */
  readonly credentials?: CredentialReport;
}

export interface CredentialReport {
  /** The recent uses of credentials that are about to end, and of those that may replace them. */
  readonly uses: readonly CredentialUse[];
  /** Whether this member accepts a previous secret or CA. */
  readonly hasOverlap: boolean;
}

/** The uses of one secret or certificate by one client, at one member. */
export interface CredentialUse extends Pick<SeenClient, "protocol" | "address" | "idleMs"> {
  /** The name that the token keeps in a rotation. */
  readonly token: string;
  /** The time since the first use. */
  readonly ageMs: number;
  readonly isConnected: boolean;
  readonly ending: Ending | null;
}

export interface Ending {
  readonly reason: (typeof endingReasons)[number];
  /** Milliseconds since 1970. Null if it works until an operator removes it. */
  readonly endsAtMs: number | null;
}

/** The reads of one service by one client, at one member. */
export interface SeenPoller extends Pick<
  SeenClient,
  "protocol" | "address" | "token" | "idleMs" | "isByName"
> {
  /** Whether they come from a tool that people run by hand, such as curl. */
  readonly isTool: boolean;
  /** Of the state that it read last. Null if it reads too many services to tell. */
  readonly revision: number | null;
  /** The time between its last two reads, milliseconds. Null after a single read. */
  readonly gapMs: number | null;
  /** Whether the gap before was as long. */
  readonly isRegular: boolean;
  /** Whether it also has a subscription that gets the changes. */
  readonly isWatching: boolean;
}

/** A client as one member has seen it. In a list of consumers, the fields from `idleMs` on are about that service. */
export interface SeenClient {
  readonly protocol: string;
  readonly address: string;
  /** The name of its token. */
  readonly token: string | null;
  /** Null for a protocol without TLS. */
  readonly isEncrypted: boolean | null;
  readonly idleMs: number;
  readonly isSubscribed: boolean;
  /** False if it has only read lists of many services. */
  readonly isByName: boolean;
  /** Only for a consumer, if all its reads came from our Node client. */
  readonly isNodeClient?: true;
}

/** The listeners of one subject, or those at one address. */
export interface ListenersQuery {
  readonly by: "subject" | "address";
  readonly value: string;
}

/** A client that waits at one member for changes of a configuration. */
export interface SeenListener extends Pick<SeenClient, "address" | "token"> {
  /** Identifies the configuration. */
  readonly subject: string;
  /** What the client calls its program and its library. Both may be empty. */
  readonly application: string;
  readonly client: string;
  /** Of the content that the client has reported. Empty if it has none. */
  readonly md5: string;
  /** The time since that report, milliseconds. */
  readonly idleMs: number;
}

/** How the leader sees a member. */
export interface PeerView {
  readonly id: NodeId;
  readonly reachable: boolean;
  readonly lastContactMs: number | null;
  readonly matchIndex: Index;
  readonly appliedIndex: Index;
  readonly recovering: boolean;
  readonly version: string | null;
}

/** `notSent`: it never left this member. `broken`: it may have taken effect, but no response came. */
export type PeerOutcome =
  | { readonly kind: "response"; readonly response: PeerResponse }
  | { readonly kind: "notSent"; readonly reason: string }
  | { readonly kind: "broken"; readonly reason: string };

/** Connects this member to the others. Messages may be lost. Every request ends with exactly one outcome. */
export interface PeerNetwork {
  send(message: Message): void;
  request(to: NodeId, request: PeerRequest, timeoutMs: number, done: (outcome: PeerOutcome) => void): void;
  /**
   * Sets the peers to the members of the current membership, and ends connections to all others. `at`: where
   * in the log this membership stands. When two members disagree about an incarnation, the later membership
   * is right.
   */
  setPeers(members: readonly Member[], at: EntryId): void;
  /** Fetches a snapshot in chunks, with retries. `done(null)` comes after `onChunk` took the last chunk. */
  fetchSnapshot(
    from: NodeId,
    meta: SnapshotMeta,
    onChunk: (chunk: Uint8Array, taken: StorageDone) => void,
    done: (failure: { readonly message: string } | null) => void,
  ): void;
  connection(id: NodeId): PeerConnection;
  /** Tries a new connection, with a new lookup, a new TLS session and the present secret. `failure`: null if it works. */
  probe(member: Member, done: (failure: ProbeFailure | null) => void): void;
  /** A simulated network has no TLS. */
  tlsReport?(): PeerTlsReport;
}

export interface ProbeFailure {
  readonly cause: ConnectionCause;
  /** For the operator, without a full stop. */
  readonly detail: string;
}

/** The connection to a peer, and the versions that the peer runs. */
export interface PeerConnection {
  /** Whether there is a working connection from this peer. */
  readonly connected: boolean;
  /** The version of its program, for people; null before the first connection. */
  readonly version: string | null;
  /** The newest version of the commands that it knows; null before the first connection. */
  readonly commandVersion: number | null;
}

/** Which commands a member has to know, and which it knows. Members exchange this when they connect. */
export interface CommandVersions {
  /** In force in its cluster: a member that does not know this version could not read the log. */
  readonly inForce: number;
  /** The newest that the member knows. */
  readonly known: number;
}

/** Receives messages and requests from the network. */
export interface PeerHandler {
  readonly commandVersions: CommandVersions;
  receive(message: Message): void;
  handleRequest(from: NodeId, request: PeerRequest, respond: (response: PeerResponse) => void): void;
  /** A chunk of an offered snapshot; null after the last one, undefined when it is no longer offered. */
  readSnapshot(id: string, position: number, done: (chunk: Uint8Array | null | undefined) => void): void;
  streamLost(id: NodeId): void;
  unreachable(id: NodeId): void;
}

/** The free space of the disk that holds the data folder, with a reserve for when it is full. */
export interface DiskVolume {
  /** `freeBytes`: what this process can still write; null when it cannot be measured. */
  measure(done: (freeBytes: number | null) => void): void;
  /** Frees the reserve, so that deregistrations and expiries can still be written. */
  releaseReserve(): void;
  /** Sets the reserve aside again, unless it still is. */
  restoreReserve(): void;
}

/** The memory of this process. */
export interface MemoryGauge {
  /** `stateBytes`: the estimated size of the state in the heap, by which the gauge follows it between collections. */
  measure(stateBytes: number): MemoryUse;
}

export interface Clock {
  /** Milliseconds since any fixed moment. Never goes back. */
  monotonicMs(): number;
  /** Milliseconds since 1970. For people, and to align periodic work. No result depends on it. */
  wallMs(): number;
}

export interface Scheduler {
  /** Runs the task in a later turn of the event loop, after pending socket reads. */
  soon(task: () => void): void;
  /** Runs the task after at least `ms`. Returns how to cancel it. */
  after(ms: number, task: () => void): () => void;
}

/** The state that storage has recovered at the start of this member. */
export interface RecoveredState {
  readonly boot: BootState;
  /** Stands for the state at `boot.appliedIndex`. Without records for a new member. */
  readonly snapshot: StateSnapshot;
}
