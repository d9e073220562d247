/** Grants, renews, revokes and ends leases of keys. */

import { bytesOfLease, type KeyspaceContext } from "./keyspace.ts";
import type { KeyspaceResult, GrantLease, RenewLease, RevokeLease } from "./commands.ts";
import { failure, type Failure } from "../common/failure.ts";
import { isInForce } from "../common/versions.ts";
import { leaseOwnerBefore8 } from "../legacy/keyspace/leases-before-8.ts";
import { isWhole } from "../registry/declaration.ts";
import { renewKeyLease } from "./described-instance.ts";
import { KeyChanges } from "./key-changes.ts";
import { KeyLease } from "./key-lease.ts";
import { keyspaceLimits, keyspaceLimitsOf } from "./limits.ts";

export function applyGrantLease(context: KeyspaceContext, command: GrantLease): KeyspaceResult {
  const { state, keyspace, envelope } = context;
  const { id, ttlMs, data } = command;
  const limits = keyspaceLimitsOf(state.counters.commandVersion);
  const { leaseTtlMsMin, leaseTtlMsMax, leaseIdBytes, leaseDataBytes } = limits;
  if (!isWhole(ttlMs, leaseTtlMsMin, leaseTtlMsMax))
    return failure(
      "invalid_argument",
      `the TTL of a lease must be from ${leaseTtlMsMin} to ${leaseTtlMsMax} ms`,
    );
  if (id === "" || id.length > leaseIdBytes || data.length > leaseDataBytes)
    return failure(
      "too_large",
      `a lease may have an id of ${leaseIdBytes} bytes and data of ${leaseDataBytes}`,
    );
  if (keyspace.lease(id) !== null)
    return failure("conflict", `the lease ${JSON.stringify(id)} exists already`);
  if (keyspace.leaseCount >= limits.leases)
    return failure("storage_full", `there are ${limits.leases} leases already; revoke some, or let them end`);
  if (!isInForce("everythingCounts", state.counters))
    return addLease(context, command, leaseOwnerBefore8(context));
  const owner = state.ownerFor(envelope);
  const refused = owner === null ? null : ownerFault(context, owner, bytesOfLease({ id, data }));
  return refused ?? addLease(context, command, owner);
}

function addLease(
  { state, keyspace, envelope }: KeyspaceContext,
  { id, ttlMs, atEnd, data }: GrantLease,
  owner: string | null,
): KeyspaceResult {
  state.counters.keyLeases += 1;
  const lease = new KeyLease(
    { id, ttlMs, atEnd, data: new Uint8Array(data) },
    state.leases.freeSlot(),
    -state.counters.keyLeases,
    owner,
  );
  state.leases.grant(lease, state.now + ttlMs, state.memberNumber(envelope.member));
  keyspace.addLease(lease);
  return { ok: true, kind: "grantLease", revision: state.counters.revision };
}

/** Why the token may not have one more lease of this size; null if it may. */
function ownerFault({ state, keyspace }: KeyspaceContext, owner: string, bytes: number): Failure | null {
  const { leases, leasesPerFreeLease } = keyspaceLimits;
  const { count } = state.usage.share("leases", owner);
  if (count >= leasesPerFreeLease * (leases - keyspace.leaseCount))
    return failure(
      "storage_full",
      `the token ${owner} holds ${count} of the ${leases} leases and sessions, and the rest is kept for other tokens; revoke some, or let them end`,
    );
  return state.quotas.leaseFault(owner, bytes);
}

/** A renewal by name. Most renewals go by `incarnation`, together with those of instances. */
export function applyRenewLease(context: KeyspaceContext, { id }: RenewLease): KeyspaceResult {
  const lease = context.keyspace.lease(id);
  if (lease === null) return noSuchLease(id);
  renewKeyLease(context, lease);
  return { ok: true, kind: "renewLease", incarnation: lease.incarnation, ttlMs: lease.lease.ttlMs };
}

export function applyRevokeLease(context: KeyspaceContext, { id, owners }: RevokeLease): KeyspaceResult {
  const lease = context.keyspace.lease(id);
  if (lease === null) return noSuchLease(id);
  if (owners?.includes(lease.owner ?? "") === false) return foreignLease(id);
  endLease(context, lease);
  return { ok: true, kind: "revokeLease", revision: context.state.counters.revision };
}

/**
 * All keys of the lease go, or lose it, in one revision.
 *
 * @param kept The names of keys that stay without the lease. Only before version 4 of the commands.
 */
export function endLease(
  context: KeyspaceContext,
  lease: KeyLease,
  kept: ReadonlySet<string> = new Set(),
): void {
  const { state, keyspace } = context;
  const changes = new KeyChanges(context);
  for (const name of lease.sortedKeys()) {
    const key = keyspace.keys.get(name)!;
    if (kept.has(name)) changes.put(name, { value: key.value, lease: "" }, "same");
    else if (lease.lease.atEnd === "delete") changes.delete([key]);
    else changes.put(name, { value: key.value, lease: "" }, "none");
  }
  changes.commit({ isEndOfLease: true });
  state.leases.release(lease);
  keyspace.removeLease(lease);
}

export function noSuchLease(id: string): Failure {
  return failure("not_found", `there is no lease ${JSON.stringify(id)}: it has ended, or was never granted`);
}

export function foreignLease(id: string): Failure {
  return failure("forbidden", `the lease ${JSON.stringify(id)} belongs to another token`);
}
