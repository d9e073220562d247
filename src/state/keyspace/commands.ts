/** The commands on keys and their leases, with their results and events. */

import type { Failure } from "../common/failure.ts";
import type { DescribedInstance, KeyChange, Lease, OperationResult, TransactionParts } from "./model.ts";

/** Compares keys, and then does one of two lists of operations: all of it or nothing. */
export interface Transaction extends TransactionParts {
  readonly kind: "transaction";
  /** The id of a lease. If it has ended, nothing is done (`not_found`): the client may have lost a lock. */
  readonly session?: string | undefined;
  /** Absent for a token without limits. */
  readonly limits?: WriterLimits | undefined;
}

/**
 * The rights of a token that depend on the state. The member that takes a request may not have applied the newest keys
 * and leases, so these are checked when the command is applied. It then fails with `forbidden`.
 */
export interface WriterLimits {
  /** A key that has registered an instance can be changed only if its service begins with one of these. */
  readonly servicePrefixes: readonly string[];
  /** Or if its service is one of these. */
  readonly serviceNames?: readonly string[];
  /** A key can be attached only to a lease of one of these owners, or to a lease without an owner. */
  readonly leaseOwners: readonly string[];
}

/**
 * The writes that a ZooKeeper client has sent one after the other. Each is a transaction of its own
 * (node-writes.ts). A write that fails, or whose comparisons do not hold, ends the command: the client's member may try
 * it again, and it must not come after later ones. A check that does not hold is a final result, and ends nothing.
 */
export interface NodeWrites {
  readonly kind: "nodeWrites";
  /** As in a transaction. */
  readonly session: string;
  /** How often the session had been continued when its connection began. Only the newest connection may write. */
  readonly resumed: number;
  readonly limits?: WriterLimits | undefined;
  readonly writes: readonly NodeWrite[];
}

export type NodeWrite =
  /** `aclRevision`: of the parent's ACL, which has permitted it; 0 for none. */
  | { readonly kind: "create"; readonly node: NewNode; readonly aclRevision: number }
  | ({ readonly kind: "operations" } & Pick<TransactionParts, "compare" | "success">);

export interface NewNode {
  readonly path: string;
  readonly data: Uint8Array | null;
  readonly isSequential: boolean;
  readonly isEphemeral: boolean;
  readonly isContainer: boolean;
  /** Null for an open node. */
  readonly accessList: Uint8Array | null;
  /** A node at this path that has this lease is deleted first. */
  readonly replacesLease: string | null;
  readonly instance: DescribedInstance | undefined;
}

/** Fails with `conflict` if there is a lease with this id. */
export interface GrantLease extends Lease {
  readonly kind: "grantLease";
}

/** A renewal by name. Fails with `not_found` if the lease has ended. */
export interface RenewLease {
  readonly kind: "renewLease";
  readonly id: string;
}

/** Ends a lease, as if it had expired. */
export interface RevokeLease {
  readonly kind: "revokeLease";
  readonly id: string;
  /** Fails with `forbidden` unless the lease has one of these owners. "" stands for no owner. Absent: any lease. */
  readonly owners?: readonly string[] | undefined;
}

export interface TransactionDone {
  readonly ok: true;
  readonly kind: "transaction";
  readonly revision: number;
  /** Whether the comparisons held, so that `success` was done and not `failure`. */
  readonly succeeded: boolean;
  /** One for each operation that was done. */
  readonly results: readonly OperationResult[];
  /** The position of the check that did not hold. Then nothing was changed. Null if all held. */
  readonly failedCheck: number | null;
}

export type TransactionResult = TransactionDone | Failure;

export type KeyspaceSuccess =
  | TransactionDone
  /** One for each write that was tried. A create has only the result of its node's put. */
  | { readonly ok: true; readonly kind: "nodeWrites"; readonly results: readonly TransactionResult[] }
  | { readonly ok: true; readonly kind: "grantLease" | "revokeLease"; readonly revision: number }
  | { readonly ok: true; readonly kind: "renewLease"; readonly incarnation: number; readonly ttlMs: number };

export type KeyspaceResult = KeyspaceSuccess | Failure;

/** The changes to keys by one transaction, or by the end of one lease. */
export interface KeysEvent {
  readonly type: "keys";
  readonly revision: number;
  readonly changes: readonly KeyChange[];
}
