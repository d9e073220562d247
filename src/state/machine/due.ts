/** Finds the deadlines that have passed, and what each has waited for. */

import type { DueHeap } from "../common/due-heap.ts";
import type { LeaseHolder } from "../common/leases.ts";
import { instanceOf } from "../keyspace/described-instance.ts";
import { KeyLease } from "../keyspace/key-lease.ts";
import type { KeyspaceContext } from "../keyspace/keyspace.ts";
import type { Wait } from "../registry/data/holds.ts";
import { never, Registration } from "../registry/data/registration.ts";
import type { RegistryState } from "../registry/data/registry-state.ts";
import { checkWait, leaseWait } from "../registry/waits.ts";
import type { End } from "./commands.ts";

export type Stores = Pick<KeyspaceContext, "state" | "keyspace">;

export type Due = { readonly at: number } & (
  | { readonly kind: "lease" | "override" | "check"; readonly registration: Registration }
  | { readonly kind: "keyLease"; readonly lease: KeyLease }
);

/** All that is due by this time, in no order. */
export function dueBy(stores: Stores, now: number): Due[] {
  const { leases, overrideEnds, checkEnds } = stores.state;
  const inHeap = (kind: "override" | "check", heap: DueHeap): Due[] =>
    heap
      .upTo(now)
      .map((slot) => ({ kind, at: heap.timeOf(slot), registration: leases.holderOf(slot) as Registration }));
  return [
    ...leases.dueBy(now).map(leaseDue),
    ...inHeap("override", overrideEnds),
    ...inHeap("check", checkEnds),
  ];
}

export function incarnationOf(due: Due): number {
  return (due.kind === "keyLease" ? due.lease : due.registration).incarnation;
}

/** Null unless the deadline that the leader saw still stands, and has passed. */
export function dueOf(stores: Stores, { kind, incarnation, dueAt }: End): Due | null {
  const holder = stores.state.leases.find(incarnation);
  if (holder === null || dueAt > stores.state.now) return null;
  if (kind === "lease" || kind === "keyLease") {
    const due = leaseDue(holder);
    return due.at === dueAt && !followsKeys(stores, due) ? due : null;
  }
  if (!(holder instanceof Registration)) return null;
  const at = kind === "check" ? Math.min(...holder.checkDeadlines) : holder.instance.override?.endsAt;
  return at === dueAt ? { kind, at, registration: holder } : null;
}

/** Such an instance ends with the leases of its keys. */
export function followsKeys({ keyspace }: Stores, due: Due): boolean {
  return (
    due.kind === "lease" && keyspace.keysOf(due.registration.incarnation).some(({ lease }) => lease !== "")
  );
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

export function leaseDue(lease: LeaseHolder): Due {
  if (lease instanceof KeyLease) return { kind: "keyLease", at: lease.dueAt, lease };
  if (lease instanceof Registration) return { kind: "lease", at: lease.dueAt, registration: lease };
  throw new Error(`the lease of ${lease.recordKey} belongs to neither an instance nor keys`);
}
