/**
 * Renewal and expiry, which work the same for the leases of instances and of keys: they are renewed by incarnation,
 * and end when an `expire` entry names them.
 */

import type { KeyspaceContext } from "../keyspace/keyspace.ts";
import { instanceOf, renewKeyLease } from "../keyspace/described-instance.ts";
import { deleteKeysOf } from "../keyspace/key-changes.ts";
import { KeyLease } from "../keyspace/key-lease.ts";
import { endLease } from "../keyspace/leases.ts";
import { applyBacklog } from "../registry/apply/backlog.ts";
import { expireOrReap, removeReplaced, reviewMaintenance } from "../registry/apply/dead-machines.ts";
import { expireOne } from "../registry/apply/expire.ts";
import { markHeld } from "../registry/apply/holds.ts";
import type { ReleaseHeld } from "../registry/commands.ts";
import { ownHold, type InstanceKey } from "../registry/model.ts";
import { keepAlive } from "../registry/apply/keep-alive.ts";
import { endOverride } from "../registry/apply/override.ts";
import { registryLimits } from "../registry/limits.ts";
import { Registration } from "../registry/data/registration.ts";
import { expiring } from "../legacy/machine/due-before-10.ts";
import { dueOf, type Due } from "./due.ts";
import type { CommandResult, End, Expire, Renew } from "./commands.ts";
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

/** Acts on at most registryLimits.expiriesPerEntry things. The next entry does the rest. */
export function applyExpire(context: KeyspaceContext, { decisions }: Expire): CommandResult {
  const { state } = context;
  let expired = 0;
  let suspected = 0;
  const { ends = [], marks = [] } = decisions ?? {};
  const dues = isInForce("leaderDecides", state.counters)
    ? named(context, ends)
    : expiring(context, state.now);
  for (let acted = 0; acted < registryLimits.expiriesPerEntry; acted += 1) {
    const due: Ending | undefined = dues.next().value;
    if (due === undefined) break;
    if (due.kind === "override") endOverride(context, due.registration);
    else if (due.kind === "keyLease") {
      // Each of its keys counts, but a lease ends in one entry.
      if (isInForce("boundedEntries", state.counters)) acted += Math.max(0, due.lease.keys.size - 1);
      expireKeyLease(context, due.lease, due.keepsInstances === true);
    } else if (due.kind === "check" && due.newcomer !== undefined) {
      removeReplaced(context, due.registration, due.newcomer);
      expired += 1;
    } else if (due.kind === "lease" && waitsForKeys(context, due.registration)) continue;
    else if (endInstance(context, due)) expired += 1;
    else suspected += 1;
  }
  for (const { incarnation, dueAt, hold } of marks.slice(0, registryLimits.expiriesPerEntry)) {
    const holder = state.leases.find(incarnation);
    if (!(holder instanceof Registration) || holder.firstDeadline !== dueAt) continue;
    markHeld(context, holder, hold);
    if (hold !== null) suspected += 1;
  }
  applyBacklog(context);
  return { ok: true, kind: "expire", expired, suspected };
}

type Ending = Due & { readonly keepsInstances?: boolean; readonly newcomer?: InstanceKey };

/** The caller acts on each before it takes the next. */
function* named(context: KeyspaceContext, ends: readonly End[]): Generator<Ending, undefined> {
  for (const end of ends) {
    const due = dueOf(context, end);
    if (due === null) continue;
    const by = end.replacedBy === undefined ? null : context.state.leases.find(end.replacedBy);
    yield {
      ...due,
      keepsInstances: end.keepsInstances,
      ...(by instanceof Registration && { newcomer: by.instance }),
    };
  }
}

/** The keys that announce a released instance go with it. Their lease stays, because others may use it. */
export function applyReleaseHeld(
  context: KeyspaceContext,
  { namespace, service, ids }: ReleaseHeld,
): CommandResult {
  const { catalog, now } = context.state;
  const released = ids.slice(0, registryLimits.expiriesPerEntry).filter((id) => {
    const registration = catalog.find({ namespace, service, id });
    if (registration === null || ownHold(registration.instance) === null) return false;
    if (registration.dueAt > now && registration.checkDeadlines.some((at) => at <= now))
      endChecks(context, registration);
    else if (registration.instance.hasLease) endInstance(context, { kind: "lease", at: now, registration });
    else return false;
    return true;
  });
  return { ok: true, kind: "releaseHeld", released };
}

function endChecks(context: KeyspaceContext, registration: Registration): void {
  const { now } = context.state;
  for (const _ of registration.checkDeadlines.filter((at) => at <= now))
    if (endInstance(context, { kind: "check", at: now, registration })) return;
}

/** Returns false if the instance stays listed, such as with a critical check. */
function endInstance(context: KeyspaceContext, due: Exclude<Due, { kind: "keyLease" }>): boolean {
  const isGone = endOf(due)(context, due.registration);
  if (isGone) deleteKeysOf(context, due.registration.incarnation);
  return isGone;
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
function expireKeyLease(context: KeyspaceContext, lease: KeyLease, keepsInstances: boolean): void {
  const kept = new Set<string>();
  for (const name of lease.sortedKeys()) {
    const registration = instanceOf(context, context.keyspace.keys.get(name)!);
    if (registration === null) continue;
    const keys = context.keyspace.keysOf(registration.incarnation);
    if (keys.some((key) => key.lease !== lease.lease.id)) continue;
    if (!keepsInstances && expireOne(context, registration)) continue;
    if (isInForce("keysEndWithLease", context.state.counters))
      context.keyspace.announcing.detach(registration.incarnation);
    else kept.add(name);
  }
  endLease(context, lease, kept);
}
