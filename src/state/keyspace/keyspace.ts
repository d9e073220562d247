/** All keys, and the leases that they end with. */

import { assert } from "../../base/lib/assert.ts";
import type { ChangedRecords } from "../common/records.ts";
import type { Holder, Usage } from "../common/usage.ts";
import type { Context } from "../registry/apply/change.ts";
import type { ServiceEvent } from "../registry/commands.ts";
import type { ServiceChange } from "../registry/data/service-change.ts";
import type { Declaration } from "../registry/model.ts";
import { bytesOfInstance } from "../registry/size.ts";
import { AnnouncingKeys } from "./announcing-keys.ts";
import type { KeysEvent } from "./commands.ts";
import { DeletedLocks } from "./deleted-locks.ts";
import type { KeyLease } from "./key-lease.ts";
import {
  keyRoots,
  prefixRange,
  type Key,
  type KeyChange,
  type KeyRange,
  type KeyRoot,
  type Lease,
} from "./model.ts";
import { SortedKeys } from "./sorted-keys.ts";
import type { StoredKey } from "./stored-key.ts";
import { withinLimit, type KeyQuery, type KeysFound } from "./view.ts";
import { isDeletedConfiguration, namespaceOfKey } from "./user-keys.ts";

/** The state and the entry that a command on keys works with. A key can announce an instance, hence the registry. */
export interface KeyspaceContext extends Context {
  readonly keyspace: Keyspace;
  readonly events: { push(event: ServiceEvent | ServiceChange | KeysEvent): void };
}

export class Keyspace {
  readonly #changed: ChangedRecords;
  readonly #usage: Usage;
  readonly keys = new SortedKeys();
  /** Those of `keys` that may announce an instance. */
  readonly #announcingKeys = new SortedKeys();
  readonly #leases = new Map<string, KeyLease>();
  /** The leases by the root of their ids, so that a protocol can list its own without a search. */
  readonly #leasesByRoot = new Map<string, Set<KeyLease>>();
  readonly announcing: AnnouncingKeys;
  readonly deletedLocks: DeletedLocks;
  /** The size of all keys, as `bytesOf` counts it. */
  bytes = 0;
  /** The part of it that is in the heap. V8 keeps all but the smallest values outside. */
  heapBytes = 0;

  constructor(changed: ChangedRecords, usage: Usage) {
    this.#usage = usage;
    this.#changed = changed;
    this.announcing = new AnnouncingKeys(changed);
    this.deletedLocks = new DeletedLocks(changed);
  }

  get leaseCount(): number {
    return this.#leases.size;
  }

  lease(id: string): KeyLease | null {
    return this.#leases.get(id) ?? null;
  }

  leases(root: KeyRoot): readonly KeyLease[] {
    return [...(this.#leasesByRoot.get(root) ?? [])];
  }

  addLease(lease: KeyLease): void {
    this.loadLease(lease);
    this.#changed.put(lease);
  }

  removeLease(lease: KeyLease): void {
    assert(this.#leases.delete(lease.lease.id), "a lease of keys ends once");
    this.#leasesByRoot.get(rootOf(lease))?.delete(lease);
    this.#usage.addToPool("leases", lease.owner, -1, -bytesOfLease(lease.lease));
    this.#changed.remove(lease);
  }

  /** The keys that announce the instance with this incarnation, in order of their names. */
  keysOf(incarnation: number): readonly StoredKey[] {
    return this.announcing.namesOf(incarnation).map((name) => this.keys.get(name)!);
  }

  /** Changes which instance a stored key announces. Clients see no change of the key. */
  attach(key: StoredKey, incarnation: number, displaced: Declaration | null = null): void {
    this.#unindex(key);
    key.announce(incarnation, displaced);
    this.#index(key);
    this.#changed.put(key);
  }

  *range({ name, end }: KeyRange): Generator<StoredKey> {
    if (end !== undefined) return yield* this.keys.range(name, end);
    const key = this.keys.get(name);
    if (key !== null) yield key;
  }

  /** See `KeyQuery`. Without `except`, it visits only the keys that announce an instance. */
  find(range: KeyRange, query: KeyQuery): KeysFound {
    const { name, end } = range;
    const { limit = Infinity, fromEnd, separator = "", except, exceptAnnouncing } = query;
    if (end === undefined || except !== undefined || separator !== "") {
      const keys = this.#visit(range, query);
      return { keys: withinLimit(keys, query), count: keys.length };
    }
    const hidden = new Set(exceptAnnouncing && this.#announcingKeys.list(name, end).filter(exceptAnnouncing));
    const keys = this.keys.list(name, end, limit + hidden.size, fromEnd);
    const shown = hidden.size === 0 ? keys : keys.filter((key) => !hidden.has(key));
    return { keys: withinLimit(shown, query), count: this.keys.count(name, end) - hidden.size };
  }

  /** The keys that the query asks for, also beyond its limit. */
  #visit(range: KeyRange, query: KeyQuery): Key[] {
    const { limit = Infinity, stopsAtLimit, separator = "", except, exceptAnnouncing } = query;
    const found: Key[] = [];
    for (let rest: KeyRange | null = range; rest !== null;) {
      const keys = this.range(rest);
      rest = null;
      for (const key of keys) {
        if (except?.(key) === true || (key.incarnation !== 0 && exceptAnnouncing?.(key) === true)) continue;
        found.push(key);
        if (stopsAtLimit === true && found.length > limit) return found;
        const at = separator === "" ? -1 : key.name.indexOf(separator, range.name.length);
        if (at < 0) continue;
        rest = { name: prefixRange(key.name.slice(0, at + separator.length)).end, end: range.end };
        break;
      }
    }
    return found;
  }

  /** Updates everything that depends on `keys` after a change. */
  noteChange({
    before,
    after,
  }: {
    readonly before: StoredKey | null;
    readonly after: StoredKey | null;
  }): void {
    if (before !== null) {
      if (after === null) this.#changed.removeSoon(before);
      else this.#changed.remove(before);
      this.#unindex(before);
    }
    if (after !== null) {
      this.#changed.put(after);
      this.#index(after);
    }
  }

  /** At load. */
  load(key: StoredKey): void {
    this.keys.set(key);
    this.#index(key);
  }

  loadLease(lease: KeyLease): void {
    this.#leases.set(lease.lease.id, lease);
    this.#usage.addToPool("leases", lease.owner, 1, bytesOfLease(lease.lease));
    const root = rootOf(lease);
    this.#leasesByRoot.getOrInsertComputed(root, () => new Set()).add(lease);
  }

  #index(key: StoredKey): void {
    const lease = this.#leaseOf(key);
    this.#count(key, lease, 1);
    lease?.keys.add(key.name);
    if (key.incarnation === 0) return;
    lease?.describing.add(key.name);
    this.announcing.add(key);
    this.#announcingKeys.set(key);
  }

  #unindex(key: StoredKey): void {
    const lease = this.#leaseOf(key);
    this.#count(key, lease, -1);
    assert(this.heapBytes >= 0 && this.bytes >= this.heapBytes, "a key that leaves was counted");
    lease?.keys.delete(key.name);
    if (key.incarnation === 0) return;
    assert(this.#announcingKeys.get(key.name) === key, "a key that announces an instance is in their index");
    lease?.describing.delete(key.name);
    this.announcing.delete(key);
    this.#announcingKeys.delete(key.name);
  }

  #leaseOf({ lease }: StoredKey): KeyLease | null {
    return lease === "" ? null : this.lease(lease);
  }

  #count(key: StoredKey, lease: KeyLease | null, sign: 1 | -1): void {
    const { displaced: declared } = key;
    const bytes = sign * (bytesOf(key) + (declared === null ? 0 : bytesOfInstance({ declared })));
    this.bytes += bytes;
    this.heapBytes += bytes - sign * key.value.length;
    if (isDeletedConfiguration(key.name))
      this.#usage.addToPool("deletedConfigurations", key.owner, sign, bytes);
    else this.#usage.add(holderOf(key), 0, bytes);
    if (lease !== null) lease.bytes += bytes;
  }
}

function rootOf({ lease: { id } }: KeyLease): string {
  return Object.values(keyRoots).find((root) => id.startsWith(root)) ?? "";
}

/**
 * The size of a key, in memory and between members: never less than its encoding, in which a character of the name
 * can have two bytes. Writes are refused by this size, so it is the same on every member.
 */
export function bytesOf({ name, value }: Pick<Key, "name" | "value">): number {
  return 256 + 2 * name.length + value.length;
}

/** What a lease takes of the heap, without its id and data. */
export const leaseHeapBytes = 768;

/** The size of a lease without its keys. Quotas count this. */
export function bytesOfLease({ id, data }: Pick<Lease, "id" | "data">): number {
  return leaseHeapBytes + id.length + data.length;
}

/** Whose quotas the key uses up. */
export function holderOf({ name, owner }: StoredKey): Holder {
  return { namespace: namespaceOfKey(name), token: isDeletedConfiguration(name) ? null : owner };
}

export function bytesOfChange({ before, after }: KeyChange): number {
  return (before === null ? 0 : bytesOf(before)) + (after === null ? 0 : bytesOf(after));
}
