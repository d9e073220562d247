/**
 * A restore ends the leases of etcd and the sessions of Consul and ZooKeeper, because their clients may have taken or
 * released locks since the state was saved.
 *
 * The keys of each pass to a stand-in: a lease with the same deadline, which the client does not know. So every use of
 * the old lease fails, while providers stay listed until they have registered again, and a lock stays taken until its
 * holder has had time to learn of the end.
 */

import { isLinkLease } from "../../base/lib/link-marks.ts";
import { compareText } from "../../base/lib/names.ts";
import { environmentMark } from "../../base/lib/reserved.ts";
import { instanceOf } from "./described-instance.ts";
import { KeyLease } from "./key-lease.ts";
import type { KeyspaceContext } from "./keyspace.ts";
import { keyRoots, type Lease } from "./model.ts";
import { StoredKey } from "./stored-key.ts";

type Stores = Pick<KeyspaceContext, "state" | "keyspace">;

/** The data of every stand-in ends with this. Consul's gateway shows it as the name of the session. */
const standInMark = Buffer.from(JSON.stringify({ name: "ended by a restore" }));

/** For a Consul session without a TTL, which would keep its locks for a day. Its holder watches the key. */
const ttlMsInsteadOfNone = 30_000;

export function isStandIn(lease: Lease | null): boolean {
  return lease !== null && standInMark.equals(lease.data.subarray(-standInMark.length));
}

/** In etcd and Consul, where an id ends with at least 12 hex digits. These never become 0, which means no lease. */
export function standInId(id: string): string {
  const digits = (((Number.parseInt(id.slice(-12), 16) || 0) + 0x9e_37_79_b9_7f_4b) % (2 ** 48 - 1)) + 1;
  return id.slice(0, -12) + digits.toString(16).padStart(12, "0");
}

/** In ZooKeeper a stand-in has the id of its session, by which links know their nodes, but another password. */
export function standInPassword(password: Uint8Array): Buffer {
  return Buffer.concat([password, standInMark]);
}

/** Makes no events, so the revision must just have leapt ahead. */
export function endSessions(stores: Stores): void {
  const { state, keyspace } = stores;
  const ending = [keyRoots.etcd, keyRoots.consul, keyRoots.zookeeper]
    .flatMap((root) => keyspace.leases(root))
    .filter((held) => !isStandIn(held.lease) && !goesOn(stores, held))
    .sort((left, right) => compareText(left.lease.id, right.lease.id));
  for (const held of ending) {
    const keys = held.sortedKeys().map((name) => keyspace.keys.get(name)!);
    for (const before of keys) keyspace.noteChange({ before, after: null });
    state.leases.release(held);
    keyspace.removeLease(held);
    if (keys.length === 0) continue;
    const lease = standInFor(stores, held.lease);
    const standIn = new KeyLease(lease, held.slot, held.incarnation, held.owner);
    state.leases.grant(standIn, Math.min(held.dueAt, state.now + lease.ttlMs), held.via);
    keyspace.addLease(standIn);
    for (const key of keys) passOn(stores, key, lease.id);
  }
}

/**
 * Two kinds of etcd lease never hold a lock, and their clients repair their keys by themselves. A link knows its copies
 * by their lease. Kitex ignores the end of its lease, and would be missing until it next looks for its key.
 */
function goesOn(stores: Stores, { lease: { id }, keys }: KeyLease): boolean {
  const [, digits] = /^etcd\/([\da-f]{16})$/.exec(id) ?? [];
  if (digits === undefined) return false;
  if (isLinkLease(BigInt(`0x${digits}`))) return true;
  if (keys.size !== 1) return false;
  const [name] = keys;
  const metadata = instanceOf(stores, stores.keyspace.keys.get(name!)!)?.instance.declared.metadata ?? [];
  return metadata.some(([key, value]) => key === environmentMark && value.startsWith("Kitex:"));
}

function standInFor({ keyspace }: Stores, lease: Lease): Lease {
  if (lease.id.startsWith(keyRoots.zookeeper))
    return { ...lease, data: new Uint8Array(standInPassword(lease.data)) };
  let id = standInId(lease.id);
  while (keyspace.lease(id) !== null) id = standInId(id);
  const ttlMs = hasNoTtl(lease) ? ttlMsInsteadOfNone : lease.ttlMs;
  return { id, ttlMs, atEnd: lease.atEnd, data: new Uint8Array(standInMark) };
}

/** The data of a Consul session is JSON, with the TTL as the client gave it, such as "", "0s" or "15s". */
function hasNoTtl({ id, data }: Lease): boolean {
  return id.startsWith(keyRoots.consul) && /"ttl":"[^"1-9]*"/.test(Buffer.from(data).toString());
}

function passOn({ state, keyspace }: Stores, key: StoredKey, lease: string): void {
  const { name, value, createRevision, version, createdAt, modifiedAt } = key;
  // The holder of a Consul lock learns of its loss from a blocking query on the key.
  const modRevision = name.startsWith(keyRoots.consul) ? state.counters.revision : key.modRevision;
  const fields = { name, value, createRevision, modRevision, version, createdAt, modifiedAt, lease };
  const after = new StoredKey(fields, key.owner);
  after.announce(key.incarnation, key.displaced);
  keyspace.keys.set(after);
  keyspace.noteChange({ before: null, after });
}
