/** A renewal by name. Most go by incarnation: see `state/machine/renew-and-expire.ts`. */

import type { RegistryResult, RenewOne } from "../commands.ts";
import { notRegistered, type Context } from "./change.ts";
import { changeAlive, keepAlive, renewLease } from "./keep-alive.ts";
import { checkIncarnation } from "./preconditions.ts";

export function applyRenewOne(context: Context, command: RenewOne): RegistryResult {
  const registration = context.state.catalog.find(command);
  if (registration === null) return notRegistered(command);
  const refused = checkIncarnation(registration, command.incarnation);
  if (refused !== null) return refused;
  registration.loadPercent = command.loadPercent ?? null;

  const { declared } = registration.instance;
  const status = command.status ?? declared.status;
  let changed = true;
  if (status === declared.status) {
    changed = keepAlive(context, registration);
  } else {
    renewLease(context, registration);
    const note = { type: "status", reason: `${declared.status} -> ${status}` } as const;
    changeAlive(context, registration, { declared: { ...declared, status } }, note);
  }
  const { instance } = registration;
  const { incarnation } = instance;
  return { ok: true, kind: "renewOne", incarnation, ttlMs: declared.ttlMs, instance, changed };
}
