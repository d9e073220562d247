/**
 * The two questions that members ask each other before they belong to a cluster: "who are you?" and "will you
 * join the cluster that I am creating?". `bootstrap-rules.ts` explains why that is enough. The transport
 * implements both sides.
 *
 * A response can get lost, so every question can come again and must get the same response again.
 */

import type { EntryId, Index, Membership, NodeId } from "../../raft/types.ts";

/**
 * A restored cluster begins with a snapshot and a membership at this log index. In any other cluster, this entry is the
 * first election.
 */
export const seededIndex = 2;

/** A restored state that waits for the first start. It is named by its place in the log of the old cluster. */
export interface Seed {
  readonly clusterId: string;
  readonly last: EntryId;
  /** Whether a more recent seed may be used instead. True for what a member had, and false for a chosen backup. */
  readonly isSurvivor: boolean;
  /** For a backup whose tokens follow a later state: the last entry of that state. */
  readonly tokensAt?: EntryId;
}

export const phases = ["unused", "idle", "working", "replaced"] as const;

/** What `succession-rules.ts` needs to know about a member of a cluster. */
export interface Standing {
  /** `unused`: restored as a cluster of one member, and not yet serving. `idle`: without a leader. */
  readonly phase: (typeof phases)[number];
  /** The first cluster that had this data, through any number of restores. */
  readonly lineage: string;
  /** Null if the cluster was not restored. */
  readonly restoredAgoMs: number | null;
  /** How long ago this member last had a leader. */
  readonly idleMs: number;
}

/** The identity of a member, and its progress in joining a cluster. */
export interface BootstrapIdentity {
  readonly memberId: NodeId;
  readonly incarnation: string;
  /** Where the other members reach it. Becomes part of the first membership. */
  readonly peerUrl: string;
  /** Where clients reach it. Becomes part of the first membership. */
  readonly clientUrl: string;
  /** Null while the member belongs to no cluster. */
  readonly clusterId: string | null;
  /** The cluster that it has durably promised to join. Null after it has joined one. */
  readonly promisedClusterId: string | null;
  /** The newest membership that this member knows; null while it knows none. */
  readonly membership: Membership | null;
  /** The log index of `membership`: 1 for the first membership of the cluster, 0 for null. */
  readonly membershipIndex: Index;
  readonly seed?: Seed | null;
  readonly standing?: Standing | null;
}

/** "Will you join the cluster that I am creating?" */
export interface PromiseQuestion {
  readonly clusterId: string;
  readonly founder: { readonly id: NodeId; readonly incarnation: string };
  /**
   * The earlier promise that this one replaces; null for none. If the member has promised something else
   * since, it refuses: a late question has no effect.
   */
  readonly replaces: string | null;
  /** The `--members` list of the asking member, in its order. */
  readonly members: readonly { readonly id: NodeId; readonly peerUrl: string }[];
  /** The state that the cluster will begin with. Absent for an empty cluster. */
  readonly seed?: Seed;
}

export type PromiseResponse =
  /** The promise is durable. */
  | { readonly promised: true; readonly incarnation: string }
  /** `reason`: for the operator. */
  | { readonly promised: false; readonly reason: string };

/** The responding side. A rejection becomes status 500. */
export interface BootstrapHandler {
  identity(): BootstrapIdentity;
  promise(question: PromiseQuestion): Promise<PromiseResponse>;
}

export type BootstrapOutcome<Body> =
  | { readonly kind: "response"; readonly response: Body }
  /** No response, or not ready to respond: ask again. */
  | { readonly kind: "unreachable"; readonly reason: string }
  /** Another member responds at that address, or one with another secret or protocol version. */
  | { readonly kind: "refused"; readonly reason: string; readonly tooOld?: TooOldPeer };

/** A member whose release cannot run beside this one. */
export interface TooOldPeer {
  readonly clusterId: string | null;
  /** The newest that it knows. */
  readonly commandVersion: number;
}

/** One member of the `--members` list. */
export interface BootstrapPeer {
  readonly id: NodeId;
  readonly peerUrl: string;
}

/** A request from a member of a cluster to which this member does not belong. It has asked for this member by name. */
export interface ForeignCall {
  readonly from: NodeId;
  readonly clusterId: string;
  /** The incarnation of this member by the caller's membership; null if the request names none. */
  readonly incarnation: string | null;
}

/** The asking side. Never rejects. */
export interface BootstrapClient {
  identity(peer: BootstrapPeer): Promise<BootstrapOutcome<BootstrapIdentity>>;
  promise(peer: BootstrapPeer, question: PromiseQuestion): Promise<BootstrapOutcome<PromiseResponse>>;
}
