/**
 * Instances that are described by keys with a lease. Such an instance is registered, renewed, changed and
 * removed together with its key, whichever of the two is removed.
 *
 * Several keys may announce one instance. It stays while any of them is left, and declares what the newest one says.
 */

import type { KeyspaceContext } from "./keyspace.ts";
import { removeInstance } from "../registry/apply/change.ts";
import { keepAlive } from "../registry/apply/keep-alive.ts";
import { applyRegister } from "../registry/apply/register.ts";
import { Registration } from "../registry/data/registration.ts";
import { addressOf } from "../registry/silence.ts";
import type { KeyLease } from "./key-lease.ts";
import { keyspaceLimits } from "./limits.ts";
import type { DescribedInstance, Lease } from "./model.ts";
import { newestFirst, type StoredKey } from "./stored-key.ts";

/** The instance that the key has registered, unless it is gone or another client has registered it since. */
export function instanceOf(
  { state, keyspace }: Pick<KeyspaceContext, "state" | "keyspace">,
  key: StoredKey,
): Registration | null {
  if (key.incarnation === 0 || !keyspace.announcing.has(key)) return null;
  const holder = state.leases.find(key.incarnation);
  return holder instanceof Registration ? holder : null;
}

/**
 * Registers what a key describes. Returns the incarnation, or 0 if our rules do not allow such an instance. The key
 * is written anyway.
 */
export function registerDescribed(
  context: KeyspaceContext,
  { declared, ...name }: DescribedInstance,
  { ttlMs }: Pick<Lease, "ttlMs">,
): number {
  const result = applyRegister(context, {
    kind: "register",
    ...name,
    declared: { ...declared, ttlMs },
    session: null,
    ifAbsent: false,
    ifRevision: null,
  });
  return result.ok && result.kind === "register" ? result.instance.incarnation : 0;
}

/** Registers what a stored key describes. The instance keeps its other keys, unless its address changes. */
export function announce(
  context: KeyspaceContext,
  key: StoredKey,
  described: DescribedInstance,
  lease: Pick<Lease, "ttlMs">,
): void {
  const { state, keyspace } = context;
  const before = state.catalog.find(described)?.instance;
  const incarnation = registerDescribed(context, described, lease);
  keyspace.attach(key, incarnation);
  if (incarnation === 0 || before === undefined) return;
  if (addressOf(before.declared) !== addressOf(described.declared)) return;
  const others = newestFirst(keyspace.keysOf(before.incarnation)).filter((other) => other !== key);
  for (const surplus of others.splice(keyspaceLimits.keysPerInstance - 1)) keyspace.attach(surplus, 0);
  if (incarnation === before.incarnation) return;
  for (const other of others) keyspace.attach(other, incarnation, other.displaced ?? before.declared);
}

/** After one of its keys was deleted or written anew: the instance goes, or declares what the other keys say. */
export function followRemainingKeys(context: KeyspaceContext, registration: Registration): void {
  const keys = newestFirst(context.keyspace.keysOf(registration.incarnation));
  if (keys.some(({ displaced }) => displaced === null)) return;
  const [newest] = keys;
  if (newest === undefined) return removeDescribed(context, registration);
  const { namespace, service, id } = registration.instance;
  const declared = newest.displaced!;
  // The instance counts for the token that wrote the key, and an `expire` has none.
  const { origin } = context.envelope;
  const envelope = { ...context.envelope, by: newest.owner, origin: origin && { address: origin.address } };
  announce({ ...context, envelope }, newest, { namespace, service, id, declared }, declared);
}

export function removeDescribed(context: KeyspaceContext, registration: Registration): void {
  removeInstance(context, registration, "deregistered", {
    type: "deregistered",
    reason: "its key was deleted",
  });
}

/** Renews the instances that its keys describe, too. */
export function renewKeyLease(context: KeyspaceContext, lease: KeyLease): void {
  const { state, keyspace, envelope } = context;
  state.leases.move(lease, state.now + lease.lease.ttlMs, state.memberNumber(envelope.member));
  for (const name of [...lease.describing].sort()) {
    // Before the rule `everyPutCounts`, a transaction may renew the lease of a key that it deletes.
    const key = keyspace.keys.get(name);
    const registration = key && instanceOf(context, key);
    if (registration !== null) keepAlive(context, registration);
  }
}
