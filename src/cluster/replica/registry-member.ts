/** A running member, as the HTTP API and the other protocols see it. `Replica` implements it. */

import type { DownReason } from "../../api/diagnosis/member.ts";
import type { Weakness } from "../../api/diagnosis/tolerance.ts";
import type { ReadinessCheck } from "../../api/types.ts";
import type { RaftStatus } from "../raft/io.ts";
import { stalenessUnknownMs } from "../raft/staleness.ts";
import type { Member, NodeId } from "../raft/types.ts";
import type { ErrorCode, Outcome } from "../../base/lib/errors.ts";
import type { Command, CommandResult } from "../../state/machine/commands.ts";
import type { InstanceKey, InstanceStatus } from "../../state/registry/model.ts";
import type { MachineView } from "../../state/machine/view.ts";
import type { ClientsQuery, ListenersQuery, MemberReport, PeerView, ServingReport } from "./ports.ts";
import type { EventListener } from "./driver/applier.ts";
import type { ClientsByMember, ListenersByMember, LocalClients, LocalListeners } from "./members/clients.ts";
import type { FindingsByMember, LocalFindings } from "./members/findings.ts";
import type { WatchProgress } from "./members/watch-progress.ts";
import type { Origin } from "../../state/common/shared-state.ts";

/** The value of `staleMs` while it is unknown: larger than any age. */
export const unknownStaleMs = stalenessUnknownMs;

export interface WriteOptions {
  /** For the whole write, including the wait for a leader, milliseconds. */
  readonly timeoutMs: number;
  readonly idempotencyKey: string | null;
  /** The client, for the history. */
  readonly by: string | null;
  /** For the audit trail. */
  readonly origin?: Origin;
  /** Whether the client has given up. If the write is lost on its way to the log, it is then not sent again. */
  readonly isAbandoned?: (() => boolean) | undefined;
}

export interface Renewal {
  readonly key: InstanceKey;
  readonly incarnation: number | null;
  readonly status: InstanceStatus | null;
  /** The share of its capacity that the instance uses, 0 to 100. */
  readonly loadPercent?: number | undefined;
}

export type RenewalResult =
  | { readonly ok: true; readonly incarnation: number; readonly ttlMs: number }
  | {
      readonly ok: false;
      readonly code: ErrorCode;
      readonly detail: string;
      readonly outcome: Outcome;
      readonly retryAfterMs: number | null;
    };

export type Consistency = "local" | "linearizable";

export interface ReadOptions {
  readonly consistency: Consistency;
  /** The read waits until this member has applied this revision. */
  readonly minRevision: number | null;
  /**
   * The longest wait, milliseconds: for `minRevision`, for a leader, or for a member that has just started.
   */
  readonly waitMs: number;
  readonly maxStaleMs: number | null;
}

/** A membership change that an operator asks for. */
export type MembershipRequest =
  | { readonly kind: "addLearner"; readonly id: NodeId; readonly peerUrl: string; readonly clientUrl: string }
  | { readonly kind: "promote"; readonly id: NodeId }
  | { readonly kind: "remove"; readonly id: NodeId };

/**
 * This member's picture of the cluster. Rows of others are as the leader sees them, when it could be asked.
 */
export interface ClusterPicture {
  readonly clusterId: string;
  /** The cluster whose state this one began with, if any. */
  readonly restoredFrom?: string | undefined;
  readonly member: NodeId;
  readonly raft: RaftStatus;
  /** Addresses by member id. */
  readonly members: readonly Member[];
  readonly revision: number;
  readonly quorum: number;
  readonly failuresTolerated: number;
  /** Why the cluster tolerates fewer failures than its size allows. */
  readonly weaknesses: readonly Weakness[];
  readonly peers: readonly PeerView[];
  /** The health reports of the members, by id. */
  readonly health: ReadonlyMap<NodeId, Pick<MemberReport, "writeMs" | "lagMs" | "peerTls">>;
}

export interface RegistryMember {
  readonly id: NodeId;
  readonly clusterId: string;
  readonly version: string;
  /** Where clients reach this member. */
  readonly clientUrl: string;
  /** Queries on the applied state of this member. It changes only between turns of the event loop. */
  readonly registry: MachineView;

  leader(): NodeId | null;
  term(): number;
  /** How old this member's state may be at most, milliseconds; `unknownStaleMs` while unknown. */
  staleMs(): number;
  /** Whether local reads still wait for this member to catch up. That ends a few seconds after its start. */
  delaysReads(): boolean;
  /** Whether clients from before this member's restart may still be reconnecting. */
  hasJustRestarted(): boolean;
  /** Why this member cannot serve clients; null while it can. */
  downReason(): DownReason | null;
  /** This member's estimate of cluster time, milliseconds. */
  clusterNow(): number;
  /** How long a registration waits at present before it is sent to the leader, milliseconds. */
  writeWaitMs(): number;

  /**
   * Replicates a command. Resolves with its result, which may be a failure, when this member has applied it.
   * Rejects with a RollcallError whose outcome says whether the command may still take effect.
   */
  submit(command: Command, options: WriteOptions): Promise<CommandResult>;
  /**
   * Renews leases. Resolves with one result for each, in the same order, when all are committed or refused.
   */
  renew(
    renewals: readonly Renewal[],
    timeoutMs: number,
    isAbandoned?: WriteOptions["isAbandoned"],
  ): Promise<RenewalResult[]>;
  /**
   * Renews a lease that does not belong to an instance, together with the renewals of instances. `not_found`: it has
   * ended.
   */
  renewLease(id: string, timeoutMs: number): Promise<RenewalResult>;
  /**
   * Resolves when this member may serve a read at this level. Rejects with a RollcallError when it cannot.
   */
  read(options: ReadOptions): Promise<void>;

  /** Called once for each applied entry that changed something, in order of revision. Returns how to stop. */
  onEvents(listener: EventListener): () => void;

  /** `progress` reports whether every watch open on this member has been sent a revision. */
  setWatchProgress(progress: WatchProgress): void;
  /** Resolves with the members where some watch was not sent `revision` within `budgetMs`. */
  awaitWatches(revision: number, budgetMs: number): Promise<readonly NodeId[]>;

  /** `report` says what this member tells the others about its serving. */
  setServingReport(report: () => ServingReport): void;
  /** The latest of every member. Null for one that is not heard. */
  servingReports(): ReadonlyMap<NodeId, ServingReport | null>;
  /** Whether another member could take this one's clients: it is connected, and not known to be stopping. */
  hasServingPeer(): boolean;

  /** `local` returns the clients that this member has seen. */
  setLocalClients(local: LocalClients): void;
  /** Asks every member. */
  clients(query: ClientsQuery): Promise<ClientsByMember>;
  /** The same for the listeners of configurations. */
  setLocalListeners(local: LocalListeners): void;
  configurationListeners(query: ListenersQuery): Promise<ListenersByMember>;
  /** The same for the findings of other members about themselves. `probes`: each first tries its disk and connections. */
  setLocalFindings(local: LocalFindings): void;
  findingsOf(ids: readonly NodeId[], probes: boolean): Promise<FindingsByMember>;

  cluster(): Promise<ClusterPicture>;
  transferLeadership(to: NodeId | null, timeoutMs: number): Promise<void>;
  changeMembership(request: MembershipRequest, timeoutMs: number): Promise<void>;
  /** Syncs the state snapshot and compacts the log. Resolves with the index of the snapshot. */
  compact(): Promise<number>;
  /** A consistent backup of everything applied so far. A reader notices if its end is missing. */
  backup(): Promise<AsyncIterable<Uint8Array>>;
  readiness(): ReadinessCheck[];
}
