/** The commands on keys and their leases, with their results and events. */

import type { Failure } from "../common/failure.ts";
import type { KeyChange, Lease, OperationResult, TransactionParts } from "./model.ts";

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

export type KeyspaceSuccess =
  | {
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
  | { readonly ok: true; readonly kind: "grantLease" | "revokeLease"; readonly revision: number }
  | { readonly ok: true; readonly kind: "renewLease"; readonly incarnation: number; readonly ttlMs: number };

export type KeyspaceResult = KeyspaceSuccess | Failure;

/** The changes to keys by one transaction, or by the end of one lease. */
export interface KeysEvent {
  readonly type: "keys";
  readonly revision: number;
  readonly changes: readonly KeyChange[];
}
