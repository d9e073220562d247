/**
 * Deregister: takes effect at once, because a client asked for it. After a disconnect nobody has asked, so the instance
 * gets a short deadline instead, which a hold can keep.
 */

import { hasAtMost } from "../../../base/lib/characters.ts";
import { failure } from "../../common/failure.ts";
import { isInForce } from "../../common/versions.ts";
import type { Registration } from "../data/registration.ts";
import type { RegistryResult, Deregister } from "../commands.ts";
import { tooLong } from "../declaration.ts";
import { registryLimits } from "../limits.ts";
import { deposedSession, disconnectReason, isElection } from "../model.ts";
import { changeInstance, notRegistered, removeInstance, type Context } from "./change.ts";
import { lastRenewalOf } from "./keep-alive.ts";
import { checkIncarnation } from "./preconditions.ts";

export function applyDeregister(context: Context, command: Deregister): RegistryResult {
  const { state } = context;
  const registration = state.catalog.find(command);
  if (registration === null) return deregisterRemoved(context, command);
  const refused = checkIncarnation(registration, command.incarnation);
  if (refused !== null) return refused;
  const { afterMs, isDisconnect = false, reason = null } = command;
  if (reason !== null && !hasAtMost(registryLimits.reasonChars, reason))
    return failure("invalid_argument", tooLong("reason", registryLimits.reasonChars));
  if (mayStillLead(context, registration, command)) depose(context, registration);
  else if (afterMs === undefined || registration.instance.suspect || !registration.instance.hasLease)
    removeDeregistered(context, registration, isDisconnect, reason);
  else {
    registration.suspicion = {
      cause: "disconnect",
      lastRenewal: lastRenewalOf(registration),
      brokeAt: state.now,
    };
    state.changed.put(registration);
    state.leases.move(registration, state.now + afterMs, registration.via);
  }
  return { ok: true, kind: "deregister", revision: state.counters.revision };
}

/** The leader of an election resigns with its incarnation. Otherwise it learns of its end only at its next renewal. */
function mayStillLead({ state }: Context, { instance, dueAt }: Registration, command: Deregister): boolean {
  if (!isInForce("leadersLetGo", state.counters) || !isElection(instance) || !instance.hasLease) return false;
  return dueAt > state.now && (command.incarnation === null || instance.session === deposedSession);
}

/** The new incarnation makes the leader's next renewal fail. The deadline stays, so nobody is elected before it. */
function depose(context: Context, registration: Registration): void {
  const { instance, dueAt, via } = registration;
  if (instance.session === deposedSession) return;
  const { leases, checkEnds } = context.state;
  const declared = { ...instance.declared, status: "down" } as const;
  // As for any new incarnation, by which the heaps order equal times.
  leases.release(registration);
  checkEnds.delete(registration.slot);
  registration.connection = 0;
  const changes = { isNewRegistration: true, session: deposedSession, declared };
  changeInstance(context, registration, changes, { type: "replaced", reason: null, reasonCode: "deposed" });
  leases.grant(registration, dueAt, via);
  context.state.noteCheckDeadlines(registration);
  context.state.noteOverrideEnd(registration);
}

/** A service that was removed for silence will not return. */
function deregisterRemoved({ state }: Context, command: Deregister): RegistryResult {
  const removed = state.removedServices.find(command);
  const { incarnation } = command;
  if (removed === null || (incarnation !== null && incarnation !== removed.instance.incarnation))
    return notRegistered(command);
  state.removedServices.forget(removed);
  return { ok: true, kind: "deregister", revision: state.counters.revision };
}

export function removeDeregistered(
  context: Context,
  registration: Registration,
  isDisconnect: boolean,
  reason: string | null = null,
): void {
  removeInstance(context, registration, "deregistered", {
    type: "deregistered",
    reason: isDisconnect ? disconnectReason : reason,
    mayReturn: isDisconnect,
  });
}
