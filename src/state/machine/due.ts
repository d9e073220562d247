/** Finds the deadlines that have passed, and asks the holds about each. */

import type { LeaseHolder } from "../common/leases.ts";
import { instanceOf } from "../keyspace/described-instance.ts";
import { KeyLease } from "../keyspace/key-lease.ts";
import type { KeyspaceContext } from "../keyspace/keyspace.ts";
import { keptUntil, type Hold, type Wait } from "../registry/data/holds.ts";
import { never, Registration, replacedByTwin } from "../registry/data/registration.ts";
import type { RegistryState } from "../registry/data/registry-state.ts";
import { defaultServiceSettings } from "../registry/model.ts";
import { checkWait, leaseWait } from "../registry/waits.ts";

export type Stores = Pick<KeyspaceContext, "state" | "keyspace">;

export type Due = { readonly at: number } & (
  | { readonly kind: "lease" | "override" | "check"; readonly registration: Registration }
  | { readonly kind: "keyLease"; readonly lease: KeyLease }
);

/** What is due and not held. The caller acts on each before it takes the next. */
export function* expiring(stores: Stores, now: number): Generator<Due, undefined> {
  const { state } = stores;
  const mayBeHeld = state.holds.mayKeepAny(now);
  for (;;) {
    const due = firstDue(state);
    if (due === null || due.at > now) return;
    if (mayBeHeld && (followsKeys(stores, due) || isHeld(stores, due, now))) break;
    yield due;
  }
  // A held deadline stays at the top of its heap, and hides the later ones.
  for (const due of overdue(stores, now)) if (!isHeld(stores, due, now)) yield due;
}

/** Looks at every lease, in order of slots. */
export function* overdue(stores: Stores, now: number): Generator<Due, undefined> {
  const { leases } = stores.state;
  for (let slot = 0; slot < leases.slots; slot += 1) {
    const holder = leases.holderOf(slot);
    if (holder === null) continue;
    if (holder.dueAt <= now && !followsKeys(stores, leaseDue(holder))) yield leaseDue(holder);
    if (!(holder instanceof Registration) || leases.holderOf(slot) !== holder) continue;
    const overrideEnd = holder.instance.override?.endsAt ?? never;
    if (overrideEnd <= now) yield { kind: "override", at: overrideEnd, registration: holder };
    const checkEnd = Math.min(...holder.checkDeadlines);
    if (checkEnd <= now) yield { kind: "check", at: checkEnd, registration: holder };
  }
}

export function overdueWaits(stores: Stores): IteratorObject<Wait> {
  return overdue(stores, stores.state.now)
    .map((due) => waitOf(stores, due))
    .filter((wait) => wait !== null);
}

/** Such an instance ends with the leases of its keys. */
function followsKeys({ keyspace }: Stores, due: Due): boolean {
  return (
    due.kind === "lease" && keyspace.keysOf(due.registration.incarnation).some(({ lease }) => lease !== "")
  );
}

function isHeld(stores: Stores, due: Due, now: number): boolean {
  return stores.state.holds.all.some((hold) => now < heldUntil(stores, due, hold));
}

/** A lease of keys is held for as long as any instance that it announces. */
export function heldUntil(stores: Stores, due: Due, hold: Hold): number {
  const wait = waitOf(stores, due);
  if (wait === null) return 0;
  if (wait.kind === "lock") return keptUntil(hold, wait, defaultServiceSettings);
  let until = 0;
  for (const { instance, via } of providersOf(stores, due)) {
    const settings = stores.state.catalog.serviceOf(instance).effectiveSettings;
    if (via !== replacedByTwin) until = Math.max(until, keptUntil(hold, wait, settings));
  }
  return until;
}

export function waitOf(stores: Stores, due: Due): Wait | null {
  const { state } = stores;
  if (due.kind === "lease") return leaseWait(state, due.registration);
  if (due.kind === "check") return checkWait(state, due.registration);
  if (due.kind !== "keyLease") return null;
  const { lease, dueAt, via } = due.lease;
  const kind = providersOf(stores, due).length > 0 ? "lease" : "lock";
  return { kind, heardAt: dueAt - lease.ttlMs, dueAt, ttlMs: lease.ttlMs, member: state.memberName(via) };
}

export function providersOf(stores: Stores, due: Due): readonly Registration[] {
  if (due.kind !== "keyLease") return [due.registration];
  return [...due.lease.describing].flatMap(
    (name) => instanceOf(stores, stores.keyspace.keys.get(name)!) ?? [],
  );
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
  return leaseDue(lease);
}

function leaseDue(lease: LeaseHolder): Due {
  if (lease instanceof KeyLease) return { kind: "keyLease", at: lease.dueAt, lease };
  if (lease instanceof Registration) return { kind: "lease", at: lease.dueAt, registration: lease };
  throw new Error(`the lease of ${lease.recordKey} belongs to neither an instance nor keys`);
}
