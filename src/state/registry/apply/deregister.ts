/**
 * Deregister: takes effect at once, because a client asked for it. After a disconnect nobody has asked, so the instance
 * gets a short deadline instead, which a hold can keep.
 */

import type { Registration } from "../data/registration.ts";
import type { RegistryResult, Deregister } from "../commands.ts";
import { disconnectReason } from "../model.ts";
import { notRegistered, removeInstance, type Context } from "./change.ts";
import { lastRenewalOf } from "./keep-alive.ts";
import { checkIncarnation } from "./preconditions.ts";

export function applyDeregister(context: Context, command: Deregister): RegistryResult {
  const { state } = context;
  const registration = state.catalog.find(command);
  if (registration === null) return deregisterRemoved(context, command);
  const refused = checkIncarnation(registration, command.incarnation);
  if (refused !== null) return refused;
  const { afterMs, isDisconnect = false } = command;
  if (afterMs === undefined || registration.instance.suspect || !registration.instance.hasLease)
    removeDeregistered(context, registration, isDisconnect);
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
): void {
  removeInstance(context, registration, "deregistered", {
    type: "deregistered",
    reason: isDisconnect ? disconnectReason : null,
    mayReturn: isDisconnect,
  });
}
