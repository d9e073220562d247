/**
 * Deregister: takes effect at once. Mass-expiry protection never holds it back, because a client asked for
 * it.
 */

import type { RegistryResult, Deregister } from "../commands.ts";
import { notRegistered, removeInstance, type Context } from "./change.ts";
import { checkIncarnation } from "./preconditions.ts";

export function applyDeregister(context: Context, command: Deregister): RegistryResult {
  const { state } = context;
  const registration = state.catalog.find(command);
  if (registration === null) return notRegistered(command);
  const refused = checkIncarnation(registration, command.incarnation);
  if (refused !== null) return refused;
  const mayReturn = command.isDisconnect === true;
  removeInstance(context, registration, "deregistered", {
    type: "deregistered",
    reason: mayReturn ? "its connection ended" : null,
    mayReturn,
  });
  return { ok: true, kind: "deregister", revision: state.counters.revision };
}
