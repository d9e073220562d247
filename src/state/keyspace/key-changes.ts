/**
 * Changes keys for one transaction, or for the end of one lease. It remembers the old keys, to undo the changes and
 * to put them into the event.
 *
 * All changes together raise the revision by one and make one event. Only deletions that do not fit make further ones.
 */

import { assert } from "../../base/lib/assert.ts";
import { failure, type Failure } from "../common/failure.ts";
import { announce, followRemainingKeys, instanceOf, renewKeyLease } from "./described-instance.ts";
import { bytesOf, bytesOfChange, holderOf, type Keyspace, type KeyspaceContext } from "./keyspace.ts";
import { keyspaceLimits } from "./limits.ts";
import { keyRoots, type DescribedInstance, type Key } from "./model.ts";
import { StoredKey } from "./stored-key.ts";
import { isUserKey } from "./user-keys.ts";
import type { Registration } from "../registry/data/registration.ts";
import { bytesOfInstance, growthBy } from "../registry/size.ts";
import { isInForce } from "../common/versions.ts";
import type { Growth } from "../common/quotas.ts";
import { changeInstancesBefore9 } from "../legacy/keyspace/instances-before-9.ts";

interface Change {
  readonly before: StoredKey | null;
  readonly after: StoredKey | null;
}

interface OpenChange extends Change {
  after: StoredKey | null;
}

export class KeyChanges {
  readonly #context: KeyspaceContext;
  readonly #keyspace: Keyspace;
  /** One for each key, in the order of their first changes. */
  #touched: OpenChange[] = [];
  /** The first of `#touched`, by the name of the key. A single delete never fills it, which saves 30 ms for 100,000 keys. */
  readonly #byName = new Map<string, OpenChange>();
  #hasPut = false;
  /** Leases to be renewed. */
  readonly #renewed = new Set<string>();
  /** The instances that new keys describe, by the name of the key. */
  readonly #described = new Map<string, DescribedInstance>();

  constructor(context: KeyspaceContext) {
    this.#context = context;
    this.#keyspace = context.keyspace;
  }

  /** `described`: an instance, "none", or "same" as before. */
  put(
    name: string,
    { value, lease }: Pick<Key, "value" | "lease">,
    described: DescribedInstance | "none" | "same",
    versionMin = 1,
  ): StoredKey {
    const { state, envelope } = this.#context;
    const present = this.#keyspace.keys.get(name);
    const revision = state.counters.revision + 1;
    const owner = this.#ownerOf(name, value, present);
    const key = new StoredKey(
      {
        // Events keep many versions of a key, which can share its name.
        name: present?.name ?? name,
        value,
        lease,
        createRevision: present?.createRevision ?? revision,
        modRevision: revision,
        version: Math.max(versionMin, (present?.version ?? 0) + 1),
        createdAt: present?.createdAt ?? envelope.at,
        modifiedAt: envelope.at,
      },
      owner,
    );
    if (described === "same" && present !== null) key.announce(present.incarnation, present.displaced);
    if (typeof described === "string") this.#described.delete(name);
    else this.#described.set(name, described);
    this.#hasPut = true;
    this.#remember(name, present, key);
    this.#keyspace.keys.set(key);
    return key;
  }

  #ownerOf(name: string, value: Uint8Array, present: StoredKey | null): string | null {
    const { state, envelope } = this.#context;
    if (value === present?.value) return present.owner;
    if (isUserKey(name)) return state.ownerFor(envelope);
    if (!isInForce("everythingCounts", state.counters)) return null;
    // Members keep a few records of bounded size for all tokens together.
    if (name.startsWith(keyRoots.members)) return null;
    // Every token that creates a child in ZooKeeper writes the parent's counter, which has no value.
    return present !== null && value.length === 0 ? present.owner : state.ownerFor(envelope);
  }

  /** `keys`: all keys of one range, in order. */
  delete(keys: readonly StoredKey[]): void {
    const [first, last] = [keys[0], keys.at(-1)];
    if (first === undefined || last === undefined) return;
    if (this.#touched.length === 0) this.#touched = keys.map((before) => ({ before, after: null }));
    else for (const key of keys) this.#remember(key.name, key, null);
    if (first === last) return this.#keyspace.keys.delete(first.name);
    const count = this.#keyspace.keys.deleteRange(first.name, `${last.name}\0`);
    assert(count === keys.length, "every deleted key is among the changes");
  }

  /** For entries from before version 4 of the commands. */
  renew(lease: string): void {
    this.#renewed.add(lease);
  }

  /** Why the changes are too large; null if they are not. */
  fault(): Failure | null {
    const { transactionBytes } = keyspaceLimits;
    const changes = this.#changes();
    const isSplit = isInForce("largeDeletes", this.#context.state.counters);
    let changed = 0;
    for (const change of changes) if (!isSplit || !mayComeLater(change)) changed += bytesOfChange(change);
    if (changed <= transactionBytes) return this.#hasPut ? this.#growthFault(changes) : null;
    const detail = `the transaction changes ${changed} bytes, more than ${transactionBytes}; split it`;
    return failure("too_large", detail);
  }

  #growthFault(changes: readonly Change[]): Failure | null {
    const { keyspaceBytes, leaseBytes } = keyspaceLimits;
    let growth = 0;
    const ofLeases = new Map<string, number>();
    const count = (key: Key | null, sign: 1 | -1): void => {
      if (key === null) return;
      const bytes = bytesOf(key);
      growth += sign * bytes;
      if (key.lease !== "") ofLeases.set(key.lease, (ofLeases.get(key.lease) ?? 0) + sign * bytes);
    };
    for (const { before, after } of changes) {
      count(before, -1);
      count(after, 1);
    }
    if (growth > 0 && this.#keyspace.bytes + growth > keyspaceBytes)
      return failure("storage_full", `all keys together may take ${keyspaceBytes} bytes; delete some`);
    for (const [id, bytes] of ofLeases) {
      if (bytes > 0 && (this.#keyspace.lease(id)?.bytes ?? 0) + bytes > leaseBytes)
        return failure("too_large", `the keys of one lease may take ${leaseBytes} bytes; use several leases`);
    }
    const { quotas } = this.#context.state;
    return quotas.size === 0 ? null : quotas.fault(changes.flatMap((change) => this.#growthBy(change)));
  }

  /** With the instances that the keys describe. They are registered later, when nothing can be refused any more. */
  #growthBy({ before, after }: Change): readonly Growth[] {
    const { state, envelope } = this.#context;
    const bytes = (after === null ? 0 : bytesOf(after)) - (before === null ? 0 : bytesOf(before));
    const growth = [{ ...holderOf((after ?? before)!), instances: 0, bytes }];
    const described = after === null || after.lease === "" ? undefined : this.#described.get(after.name);
    const present = described === undefined ? null : state.catalog.find(described);
    if (described !== undefined) {
      const holder = { namespace: described.namespace, token: state.ownerFor(envelope) };
      growth.push({ ...holder, ...growthBy(bytesOfInstance(described), present?.instance ?? null) });
    }
    const former = before === null ? null : instanceOf(this.#context, before);
    const isOnlyKey = former !== null && this.#keyspace.announcing.namesOf(former.incarnation).length === 1;
    if (isOnlyKey && former !== present && former.incarnation !== after?.incarnation) {
      const { instance, owner: token } = former;
      growth.push({ namespace: instance.namespace, token, instances: -1, bytes: -bytesOfInstance(instance) });
    }
    return growth;
  }

  /** Raises the revision and makes the event, if anything has changed. The instances of the keys follow. */
  commit({ isEndOfLease = false } = {}): void {
    const { state, events } = this.#context;
    for (const id of this.#renewed) {
      const lease = this.#keyspace.lease(id);
      if (lease !== null) renewKeyLease(this.#context, lease);
    }
    const changes = this.#changes();
    if (changes.length === 0) return;
    for (const part of isEndOfLease ? [changes] : inEvents(changes))
      events.push({ type: "keys", revision: state.nextRevision(), changes: part });
    this.#keepLockDelays(changes, isEndOfLease);
    if (!isInForce("severalKeys", state.counters))
      return changeInstancesBefore9(this.#context, changes, this.#described);
    this.#changeInstances(changes);
  }

  /** A client that deletes a key while it is locked ends the lock without a delay, as in Consul. */
  #keepLockDelays(changes: readonly Change[], isEndOfLease: boolean): void {
    const { counters, now } = this.#context.state;
    if (!isInForce("deletedLocks", counters)) return;
    for (const { before, after } of changes) {
      if (before === null || before.createRevision === after?.createRevision) continue;
      if (isEndOfLease) this.#keyspace.deletedLocks.note(before, counters.revision, now);
      else if (before.lease === "") this.#keyspace.deletedLocks.note(before, before.modRevision, now);
    }
  }

  /** Removals come last, so that an instance stays when a transaction moves it to another key. */
  #changeInstances(changes: readonly Change[]): void {
    const former = new Set<Registration>();
    for (const { before } of changes) {
      const registration = before && instanceOf(this.#context, before);
      if (registration !== null) former.add(registration);
    }
    for (const change of changes) this.#keyspace.noteChange(change);
    for (const { after } of changes) {
      const described = after && this.#described.get(after.name);
      const granted = described && this.#keyspace.lease(after.lease);
      if (granted) announce(this.#context, after, described, granted.lease);
    }
    for (const registration of former) followRemainingKeys(this.#context, registration);
  }

  undo(): void {
    for (const { before, after } of this.#changes()) {
      if (before === null) this.#keyspace.keys.delete(after!.name);
      else this.#keyspace.keys.set(before);
    }
  }

  #changes(): readonly Change[] {
    // Only a put can be undone by a later delete.
    return this.#hasPut ? this.#touched.filter(({ before, after }) => before !== after) : this.#touched;
  }

  #remember(name: string, before: StoredKey | null, after: StoredKey | null): void {
    for (let i = this.#byName.size; i < this.#touched.length; i += 1) {
      const change = this.#touched[i]!;
      this.#byName.set((change.before ?? change.after)!.name, change);
    }
    const known = this.#byName.get(name);
    if (known === undefined) this.#touched.push({ before, after });
    else known.after = after;
  }
}

/** The removal of an instance costs much more than that of a key. So its key counts by size, as a put does. */
function mayComeLater({ before, after }: Change): boolean {
  return after === null && before?.incarnation === 0;
}

/** An event is one record, so its size has a bound. New keys are in the first, because they have its revision. */
function inEvents(changes: readonly Change[]): readonly (readonly Change[])[] {
  if (changes.length === 1) return [changes];
  const parts: Change[][] = [[]];
  let left = keyspaceLimits.transactionBytes;
  for (const change of changes) if (!mayComeLater(change)) left -= bytesOfChange(change);
  for (const change of changes) {
    const bytes = mayComeLater(change) ? bytesOfChange(change) : 0;
    if (bytes > 0 && bytes > left) {
      parts.push([]);
      left = keyspaceLimits.transactionBytes;
    }
    left -= bytes;
    parts.at(bytes === 0 ? 0 : -1)!.push(change);
  }
  return parts;
}

/** The instance with this incarnation was removed, so its keys go too. Each has its own event, which bounds its size. */
export function deleteKeysOf(context: KeyspaceContext, incarnation: number): void {
  for (const key of context.keyspace.keysOf(incarnation)) {
    const changes = new KeyChanges(context);
    changes.delete([key]);
    changes.commit();
  }
}
