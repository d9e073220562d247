/**
 * Renewal and expiry, which work the same for the leases of instances and of keys: they are renewed by incarnation,
 * and end when an `expire` entry finds them due.
 */

import type { KeyspaceContext } from "../keyspace/keyspace.ts";
import { instanceOf, renewKeyLease } from "../keyspace/described-instance.ts";
import { deleteKeysOf } from "../keyspace/key-changes.ts";
import { KeyLease } from "../keyspace/key-lease.ts";
import { endLease } from "../keyspace/leases.ts";
import { applyBacklog } from "../registry/apply/backlog.ts";
import { expireOrReap, reviewMaintenance } from "../registry/apply/dead-machines.ts";
import { expireOne } from "../registry/apply/expire.ts";
import { keepAlive } from "../registry/apply/keep-alive.ts";
import { endOverride } from "../registry/apply/override.ts";
import { registryLimits } from "../registry/limits.ts";
import { never, Registration } from "../registry/data/registration.ts";
import type { RegistryState } from "../registry/data/registry-state.ts";
import type { CommandResult, Renew } from "./commands.ts";
import { isInForce } from "../common/versions.ts";

export function applyRenew(context: KeyspaceContext, command: Renew): CommandResult {
  const ttlsMs = command.incarnations.map((incarnation, position) => {
    const holder = context.state.leases.find(incarnation);
    if (holder instanceof KeyLease) {
      renewKeyLease(context, holder);
      return holder.lease.ttlMs;
    }
    if (!(holder instanceof Registration)) return 0;
    keepAlive(context, holder);
    holder.loadPercent = command.loadPercents?.[position] ?? null;
    return holder.instance.declared.ttlMs;
  });
  return { ok: true, kind: "renew", ttlsMs };
}

/**
 * The only command by which time removes anything. It acts on what is due by the entry's own time, the earliest
 * first, and on at most registryLimits.expiriesPerEntry things. The next entry does the rest.
 */
export function applyExpire(context: KeyspaceContext): CommandResult {
  const { state } = context;
  let expired = 0;
  let suspected = 0;
  for (let acted = 0; acted < registryLimits.expiriesPerEntry; acted += 1) {
    const due = firstDue(state);
    if (due === null || due.at > state.now) break;
    if (due.kind === "override") endOverride(context, due.registration);
    else if (due.kind === "keyLease") {
      // Each of its keys counts, but a lease ends in one entry.
      if (isInForce("boundedEntries", state.counters)) acted += Math.max(0, due.lease.keys.size - 1);
      expireKeyLease(context, due.lease);
    } else if (due.kind === "lease" && waitsForKeys(context, due.registration)) continue;
    else if (endOf(due)(context, due.registration)) {
      expired += 1;
      deleteKeysOf(context, due.registration.incarnation);
    } else suspected += 1;
  }
  applyBacklog(context);
  return { ok: true, kind: "expire", expired, suspected };
}

type Due = { readonly at: number } & (
  | { readonly kind: "lease" | "override" | "check"; readonly registration: Registration }
  | { readonly kind: "keyLease"; readonly lease: KeyLease }
);

function endOf({ kind, registration }: Exclude<Due, { kind: "keyLease" }>): typeof expireOne {
  if (kind === "check") return expireOrReap;
  return registration.instance.hasLease || registration.suspicion !== null ? expireOne : reviewMaintenance;
}

/** The next thing that is due: a lease, a suspicion (both are the lease's deadline), an override or a check. */
export function firstDue(state: RegistryState): Due | null {
  const other = firstLeaseOrOverride(state);
  const slot = state.checkEnds.first();
  const checked = slot < 0 ? null : state.leases.holderOf(slot);
  const at = state.checkEnds.timeOf(slot);
  if (checked instanceof Registration && at < (other?.at ?? never))
    return { kind: "check", at, registration: checked };
  return other?.at === never ? null : other;
}

function firstLeaseOrOverride(state: RegistryState): Due | null {
  const lease = state.leases.first();
  if (lease === null) return null;
  const slot = state.overrideEnds.first();
  const endsAt = state.overrideEnds.timeOf(slot);
  const overridden = slot < 0 ? null : state.leases.holderOf(slot);
  if (overridden instanceof Registration && endsAt < lease.dueAt)
    return { kind: "override", at: endsAt, registration: overridden };
  if (lease instanceof KeyLease) return { kind: "keyLease", at: lease.dueAt, lease };
  if (lease instanceof Registration) return { kind: "lease", at: lease.dueAt, registration: lease };
  throw new Error(`the lease of ${lease.recordKey} belongs to neither an instance nor keys`);
}

/** An instance lasts as long as the leases of its keys. Returns whether its deadline was moved for that. */
function waitsForKeys({ state, keyspace }: KeyspaceContext, registration: Registration): boolean {
  if (!isInForce("severalKeys", state.counters)) return false;
  const dueAt = keyspace
    .keysOf(registration.incarnation)
    .reduce((latest, key) => Math.max(latest, keyspace.lease(key.lease)?.dueAt ?? 0), 0);
  if (dueAt <= registration.dueAt) return false;
  state.leases.move(registration, dueAt, registration.via);
  return true;
}

/**
 * The keys are deleted with their lease, even when mass-expiry protection keeps the instances that they have
 * announced.
 */
function expireKeyLease(context: KeyspaceContext, lease: KeyLease): void {
  const kept = new Set<string>();
  for (const name of lease.sortedKeys()) {
    const registration = instanceOf(context, context.keyspace.keys.get(name)!);
    if (registration === null) continue;
    const keys = context.keyspace.keysOf(registration.incarnation);
    if (keys.some((key) => key.lease !== lease.lease.id) || expireOne(context, registration)) continue;
    if (isInForce("keysEndWithLease", context.state.counters))
      context.keyspace.announcing.detach(registration.incarnation);
    else kept.add(name);
  }
  endLease(context, lease, kept);
}
