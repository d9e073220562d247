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
import { Registration } from "../registry/data/registration.ts";
import { expiring, type Due } from "./due.ts";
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
 * The only command by which time removes anything. It acts on what is due by the entry's own time and not
 * held, and on at most registryLimits.expiriesPerEntry things. The next entry does the rest.
 */
export function applyExpire(context: KeyspaceContext): CommandResult {
  const { state } = context;
  let expired = 0;
  let suspected = 0;
  const dues = expiring(context, state.now);
  for (let acted = 0; acted < registryLimits.expiriesPerEntry; acted += 1) {
    const due = dues.next().value;
    if (due === undefined) break;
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

function endOf({ kind, registration }: Exclude<Due, { kind: "keyLease" }>): typeof expireOne {
  if (kind === "check") return expireOrReap;
  return registration.instance.hasLease || registration.suspicion !== null ? expireOne : reviewMaintenance;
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
