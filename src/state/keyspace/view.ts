/** Queries on keys and their leases. All results are from the applied state in memory. */

import type { Instance } from "../registry/model.ts";
import type { Key, KeyRange, Lease, KeyRoot, LockDelay } from "./model.ts";

export interface KeyQuery {
  /** At most this many keys; 0 to only count them. */
  readonly limit?: number | undefined;
  /** The limit keeps the last keys instead of the first. They still come in order of their names. */
  readonly fromEnd?: boolean | undefined;
  /**
   * Keys with the same name up to this text, after the beginning of the range, are a folder. Only its first key is
   * found, and counts. Not together with `at`.
   */
  readonly separator?: string | undefined;
  /** The count may end at one more than the limit. With `except`, a whole count visits every key. Not with `fromEnd` or `at`. */
  readonly stopsAtLimit?: boolean | undefined;
  /** The state at this revision instead of the present one. It must not be a later one. */
  readonly at?: number | undefined;
  /** Leaves out the keys for which it returns true. They do not count either. */
  readonly except?: ((key: Key) => boolean) | undefined;
  /** As `except`, if it is true only for keys that announce an instance. The others are then counted without a visit. */
  readonly exceptAnnouncing?: ((key: Key) => boolean) | undefined;
}

/** The part of these keys that the limit of the query keeps. */
export function withinLimit(keys: readonly Key[], { limit = Infinity, fromEnd }: KeyQuery): readonly Key[] {
  if (keys.length <= limit) return keys;
  return fromEnd === true ? keys.slice(keys.length - limit) : keys.slice(0, limit);
}

export interface KeysFound {
  readonly keys: readonly Key[];
  /** The number of keys in the range, including those beyond the limit. */
  readonly count: number;
}

export interface LeaseState extends Lease {
  /** Renewals name it by this number. */
  readonly incarnation: number;
  /** Cluster time at which it ends unless it is renewed. */
  readonly dueAt: number;
  /** The name of the token that was granted it. Null without a token, and for leases of earlier releases. */
  readonly owner: string | null;
  /** The names of its keys, in order. */
  readonly keys: () => readonly string[];
}

/** How full the keyspace is. */
export interface KeyspaceUse {
  readonly bytes: number;
  readonly bytesMax: number;
  readonly valueBytesMax: number;
  readonly leases: number;
  readonly leasesMax: number;
}

export interface KeyspaceView {
  /** The revision of the newest change, of a key or of an instance. */
  readonly revision: number;
  /** The oldest revision that `keys` can read at. */
  readonly compactedRevision: number;
  /** The approximate memory of all keys. `keyspaceBytes` in limits.ts bounds it. */
  readonly keyBytes: number;

  /** The key now. */
  key(name: string): Key | null;
  /** Keys in order of their names; null if the state at that revision is no longer known. */
  keys(range: KeyRange, options?: KeyQuery): KeysFound | null;
  /** The instance that the key has registered, and null if another client has registered it since. */
  instanceOf(key: Key): Instance | null;
  /** The names of the keys that announce the instance, in order. */
  keyNamesOf(instance: Instance): readonly string[];
  /** The lock delay of a Consul key that had this name and was deleted. It may have passed. */
  deletedLock(name: string): LockDelay | null;
  lease(id: string): LeaseState | null;
  /** The leases whose ids begin with the root. Their order differs between members. */
  leases(root: KeyRoot): readonly LeaseState[];
}
