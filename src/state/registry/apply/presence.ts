/**
 * Presence: an instance may be tied to a client's open connection. The member that holds the connection
 * renews the lease, and proposes the break when the connection ends. If the member itself dies, nothing is
 * proposed, and the lease runs on.
 */

import type { RegistryResult, PresenceChange } from "../commands.ts";
import { isWhole } from "../declaration.ts";
import { registryLimits } from "../limits.ts";
import { ownHold } from "../model.ts";
import type { Registration } from "../data/registration.ts";
import { failure } from "../../common/failure.ts";
import type { Context } from "./change.ts";
import { keepAlive, suspect } from "./keep-alive.ts";

export function applyPresence(context: Context, command: PresenceChange): RegistryResult {
  const { lingerMsMax } = registryLimits;
  if (!isWhole(command.lingerMs, 0, lingerMsMax)) {
    return failure("invalid_argument", `lingerMs must be a whole number from 0 to ${lingerMsMax}`);
  }
  return command.change === "attach" ? attach(context, command) : breakConnection(context, command);
}

/** The instances that the command names; null for those that are not registered with that incarnation. */
function named({ state }: Context, command: PresenceChange): (Registration | null)[] {
  return command.instances.map((key) => {
    const registration = state.catalog.find(key);
    return registration?.instance.incarnation === key.incarnation ? registration : null;
  });
}

function attach(context: Context, command: PresenceChange): RegistryResult {
  const { state } = context;
  state.counters.connection += 1;
  const { connection } = state.counters;
  const attached = named(context, command).map((registration) => {
    if (registration === null) return false;
    registration.connection = connection;
    state.changed.put(registration);
    keepAlive(context, registration);
    return true;
  });
  return { ok: true, kind: "presence", connection, attached };
}

/** `attached` in the result: whether the instance has another connection meanwhile. */
function breakConnection(context: Context, command: PresenceChange): RegistryResult {
  const { connection, lingerMs } = command;
  const attached = named(context, command).map((registration) => {
    if (registration === null) return false;
    if (registration.connection !== connection) return registration.connection !== 0;
    detach(context, registration, lingerMs);
    return false;
  });
  return { ok: true, kind: "presence", connection, attached };
}

function detach(context: Context, registration: Registration, lingerMs: number): void {
  const { state } = context;
  const { connection } = registration;
  registration.connection = 0;
  state.changed.put(registration);
  // It is overdue already, and stays for as long as it is held.
  const isHeld = ownHold(registration.instance) !== null && registration.dueAt <= state.now;
  if (isHeld || registration.suspicion !== null || !registration.instance.hasLease) return;
  const reason = `connection ${connection} broke`;
  suspect(context, registration, { cause: "presence", until: state.now + lingerMs, reason });
}
