/** Extends leases and ends suspicions, for renewals and for every other command that shows that a client is alive. */

import { isInForce } from "../../common/versions.ts";
import { noteSignOfLife } from "../hearing.ts";
import { ownHold, type Instance } from "../model.ts";
import type { Registration, Suspicion } from "../data/registration.ts";
import {
  changeInstance,
  endProtectionOfOne,
  type Context,
  type InstanceChanges,
  type Note,
} from "./change.ts";

/**
 * Starts the lease again from the entry's own time. An overdue instance that is still listed may renew too.
 */
export function renewLease({ state, envelope }: Context, registration: Registration): void {
  noteSignOfLife(state, registration);
  state.leases.move(registration, state.leaseEnd(registration), state.memberNumber(envelope.member));
}

/** A renewal that changes nothing else. It is visible only if it ends a suspicion or a hold. Returns whether it did. */
export function keepAlive(context: Context, registration: Registration): boolean {
  renewLease(context, registration);
  if (registration.suspicion === null && !endsHold(context, registration)) return false;
  changeAlive(context, registration, {}, { type: "recovered", reason: "renewed" });
  return true;
}

/** A visible change by a client that is alive. It ends a suspicion. */
export function changeAlive(
  context: Context,
  registration: Registration,
  changes: InstanceChanges,
  note: Note,
): Instance {
  const wasProtected = registration.isProtected;
  registration.suspicion = null;
  const held =
    changes.isNewRegistration || endsHold(context, registration) ? null : registration.instance.held;
  const instance = changeInstance(
    context,
    registration,
    { ...changes, suspect: false, lapsed: false, held },
    note,
  );
  if (wasProtected) endProtectionOfOne(context, context.state.catalog.serviceOf(instance));
  return instance;
}

/** A renewal does not help an instance that is held for one of its checks. */
function endsHold({ state }: Context, { instance, checkDeadlines }: Registration): boolean {
  return ownHold(instance) !== null && checkDeadlines.every((at) => at > state.now);
}

/** Makes an instance suspect. It expires at `until` unless it is renewed before. */
export function suspect(
  context: Context,
  registration: Registration,
  why: { readonly cause: Suspicion["cause"]; readonly until: number; readonly reason: string },
  changes: Pick<InstanceChanges, "declared" | "lapsed" | "held"> | null = null,
): void {
  const { state } = context;
  const lastRenewal = lastRenewalOf(registration);
  const isBreak = why.cause === "presence" && isInForce("holds", state.counters);
  registration.suspicion = { cause: why.cause, lastRenewal, ...(isBreak && { brokeAt: state.now }) };
  state.leases.move(registration, why.until, registration.via);
  state.changed.put(registration);
  if (registration.instance.suspect && changes === null) return;
  const note = { type: "suspect", reason: why.reason, lastRenewal } as const;
  changeInstance(context, registration, { ...changes, suspect: true }, note);
}

/** Cluster time. */
export function lastRenewalOf({ suspicion, instance, dueAt }: Registration): number {
  return suspicion?.lastRenewal ?? dueAt - instance.declared.ttlMs;
}
