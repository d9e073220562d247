/** Before the rule `leaderDecides`, the state machine asked the holds about each deadline that had passed. */

import { holdCauses } from "../../../base/lib/hold-causes.ts";
import type { HoldInEffect, StoredTrouble, Wait } from "../../registry/data/holds.ts";
import { never, Registration, replacedByTwin } from "../../registry/data/registration.ts";
import { defaultServiceSettings } from "../../registry/model.ts";
import { keptUntil, latestEndOf, mayKeepAny } from "../registry/holds-before-10.ts";
import {
  firstDue,
  followsKeys,
  leaseDue,
  providersOf,
  waitOf,
  type Due,
  type Stores,
} from "../../machine/due.ts";

/** What is due and not held. The caller acts on each before it takes the next. */
export function* expiring(stores: Stores, now: number): Generator<Due, undefined> {
  const { state } = stores;
  const mayBeHeld = mayKeepAny(state.holds, now);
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
function* overdue(stores: Stores, now: number): Generator<Due, undefined> {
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

function isHeld(stores: Stores, due: Due, now: number): boolean {
  return stores.state.holds.all.some((hold) => now < heldUntil(stores, due, hold));
}

/** A lease of keys is held for as long as any instance that it announces. */
function heldUntil(stores: Stores, due: Due, hold: StoredTrouble): number {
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

/** An instance counts only for the first cause that explains its silence. */
export function holdsInEffect(stores: Stores, now: number): readonly HoldInEffect[] {
  const { state } = stores;
  if (!mayKeepAny(state.holds, now) || (firstDue(state)?.at ?? Infinity) > now) return [];
  const found = state.holds.all
    .toSorted((left, right) => holdCauses.indexOf(left.cause) - holdCauses.indexOf(right.cause))
    .map((hold) => ({ hold, kept: new Set<Registration>(), until: 0 }));
  for (const due of overdue(stores, now)) {
    const ends = found.map(({ hold }) => heldUntil(stores, due, hold));
    const first = found[ends.findIndex((end) => now < end)];
    if (first === undefined) continue;
    first.until = Math.max(first.until, ...ends);
    for (const provider of providersOf(stores, due)) first.kept.add(provider);
  }
  return found
    .filter(({ until }) => until > 0)
    .map(({ hold, kept, until }) => {
      const { cause, member, since } = hold;
      const latestEnd = Math.max(until, latestEndOf(hold));
      return { cause, member, namespace: null, since, instances: kept.size, until, latestEnd };
    });
}
