/**
 * Instances that are described by keys with a lease. Such an instance is registered, renewed, changed and
 * removed together with its key, whichever of the two is removed.
 */

import type { KeyspaceContext } from "./keyspace.ts";
import { removeInstance } from "../registry/apply/change.ts";
import { keepAlive } from "../registry/apply/keep-alive.ts";
import { applyRegister } from "../registry/apply/register.ts";
import type { DeleteReason } from "../registry/commands.ts";
import { Registration } from "../registry/data/registration.ts";
import type { KeyLease } from "./key-lease.ts";
import type { DescribedInstance, Lease } from "./model.ts";
import type { StoredKey } from "./stored-key.ts";

/** The instance that the key has registered, unless it is gone or another client has registered it since. */
export function instanceOf(
  { state, keyspace }: Pick<KeyspaceContext, "state" | "keyspace">,
  { name, incarnation }: StoredKey,
): Registration | null {
  if (incarnation === 0 || keyspace.keyOf(incarnation) !== name) return null;
  const holder = state.leases.find(incarnation);
  return holder instanceof Registration ? holder : null;
}

/**
 * Registers what a key describes. Returns the incarnation, or 0 if our rules do not allow such an instance. The key
 * is written anyway.
 */
export function registerDescribed(
  context: KeyspaceContext,
  { declared, ...name }: DescribedInstance,
  { ttlMs }: Lease,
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

export function removeDescribed(context: KeyspaceContext, key: StoredKey, reason: DeleteReason): void {
  const registration = instanceOf(context, key);
  if (registration === null) return;
  removeInstance(context, registration, reason, { type: reason, reason: "its key was deleted" });
}

/** Renews the instances that its keys describe, too. */
export function renewKeyLease(context: KeyspaceContext, lease: KeyLease): void {
  const { state, keyspace, envelope } = context;
  state.leases.move(lease, state.now + lease.lease.ttlMs, state.memberNumber(envelope.member));
  for (const name of [...lease.describing].sort()) {
    const registration = instanceOf(context, keyspace.keys.get(name)!);
    if (registration !== null) keepAlive(context, registration);
  }
}
