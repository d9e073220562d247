/**
 * The keyspace: keys, leases and transactions, for the protocols of registries that store keys. Its model is
 * etcd's (https://etcd.io/docs/v3.6/learning/data_model/).
 *
 * Names of keys and ids of leases are byte strings: JavaScript strings with one character for each byte
 * ("latin1" in Node's Buffer). So they compare in the order of their bytes. Each protocol has its own root.
 */

import type { Declaration, InstanceKey } from "../registry/model.ts";

/** Every key and every lease of a protocol begins with its root. `members`: what members share with each other. */
export const keyRoots = {
  etcd: "etcd/",
  consul: "consul/",
  zookeeper: "zookeeper/",
  nacos: "nacos/",
  members: "members/",
} as const;

export type KeyRoot = (typeof keyRoots)[keyof typeof keyRoots];

/** A key without its value. */
export interface KeyFacts {
  readonly name: string;
  /** The revision that created it. */
  readonly createRevision: number;
  /** The revision that wrote it last. */
  readonly modRevision: number;
  /** How often it was written since it was created, this time included: 1 or more. */
  readonly version: number;
  /** The id of the lease that it ends with; "" for none. */
  readonly lease: string;
  /** Wall clock of the member that took the request, ms since 1970. For people, never compared. */
  readonly createdAt: number;
  readonly modifiedAt: number;
}

/** A key as one transaction left it. Never changed, only replaced. */
export interface Key extends KeyFacts {
  readonly value: Uint8Array;
}

/** etcd's lease, and the session of ZooKeeper and Consul. */
export interface Lease {
  readonly id: string;
  /** At least 1,000 ms of cluster time, from the last renewal. */
  readonly ttlMs: number;
  /** What happens to its keys when it ends: they are deleted, or stay without a lease. */
  readonly atEnd: "delete" | "release";
  /** Data that only its protocol understands, such as the name of a session. */
  readonly data: Uint8Array;
}

/** After a Consul session has ended, nobody may lock its keys for a while. */
export interface LockDelay {
  /** The delay counts from this change. */
  readonly modRevision: number;
  readonly lockDelayMs: number;
}

/** One key, or with `end` all keys from `name` up to but without `end`. */
export interface KeyRange {
  readonly name: string;
  readonly end?: string | undefined;
}

/** All names that begin with this one. It has a root, so it has a byte below 0xff. */
export function prefixRange(name: string): { readonly name: string; readonly end: string } {
  let last = name.length - 1;
  while (name[last] === "\xff") last -= 1;
  return { name, end: name.slice(0, last) + String.fromCharCode(name.charCodeAt(last) + 1) };
}

/**
 * A condition on every key of a range. If there is none, the numbers count as 0 and the lease as "", so that
 * `version = 0` means that no such key exists. No condition on a value holds then.
 */
export type Comparison = KeyRange & {
  readonly is: "=" | "!=" | "<" | ">";
} & (
    | { readonly target: "createRevision" | "modRevision" | "version"; readonly value: number }
    | { readonly target: "lease"; readonly value: string }
    | { readonly target: "value"; readonly value: Uint8Array }
  );

export type Operation = Put | DeleteRange | ReadRange | Check | Branch;

export interface Put {
  readonly kind: "put";
  readonly name: string;
  /**
   * Adds ten digits to the name: the version of this other key at that moment, 0 if it is missing. For
   * ZooKeeper's sequential nodes: sequence-numbers.ts says when numbers are skipped.
   */
  readonly numberedBy?: string | undefined;
  /** Absent: the key keeps its value. Then it must exist. */
  readonly value?: Uint8Array | undefined;
  /** Absent: the key keeps its lease, if it has one. "": it has none from now on. */
  readonly lease?: string | undefined;
  /** The result has the key as it was before. */
  readonly withBefore?: boolean | undefined;
  /** The instance that the key describes. It is registered, changed and removed together with the key. */
  readonly instance?: DescribedInstance | undefined;
}

/** Its TTL is that of the key's lease. */
export type DescribedInstance = InstanceKey & { readonly declared: Declaration };

export interface DeleteRange extends KeyRange {
  readonly kind: "delete";
  /** The result has the keys as they were before. */
  readonly withBefore?: boolean | undefined;
}

/** Sees the changes of the operations before it. */
export interface ReadRange extends KeyRange {
  readonly kind: "read";
  /** At most this many keys, in order of their names. 0: only count them. Absent: all. */
  readonly limit?: number | undefined;
}

/**
 * Sees the changes of the operations before it. If a comparison does not hold, the whole transaction changes nothing.
 * For the lists of operations of ZooKeeper and Consul.
 */
export interface Check {
  readonly kind: "check";
  readonly comparisons: readonly Comparison[];
}

/** Runs `success` if all comparisons hold, and `failure` otherwise. */
export interface TransactionParts {
  readonly compare: readonly Comparison[];
  readonly success: readonly Operation[];
  readonly failure: readonly Operation[];
}

/** A transaction within a transaction. Its comparisons, too, come before all operations, as in etcd. */
export interface Branch extends TransactionParts {
  readonly kind: "branch";
}

/** The result of an operation. */
export type OperationResult =
  | { readonly kind: "put"; readonly key: KeyFacts; readonly before: Key | null }
  /** `before` is empty unless it was asked for. */
  | { readonly kind: "delete"; readonly count: number; readonly before: readonly Key[] }
  /** `count` includes all keys in the range, also beyond the limit. */
  | { readonly kind: "read"; readonly keys: readonly Key[]; readonly count: number }
  | { readonly kind: "check" }
  | { readonly kind: "branch"; readonly succeeded: boolean; readonly results: readonly OperationResult[] };

/** What happened to one key. A new key has no `before`, and a deleted one no `after`. */
export interface KeyChange {
  readonly before: Key | null;
  readonly after: Key | null;
}
