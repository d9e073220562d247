/** Checks the preconditions that a command sets for its instance. */

import type { Failure } from "../../common/failure.ts";
import type { InstanceKey } from "../model.ts";
import type { Registration } from "../data/registration.ts";
import { failure } from "../../common/failure.ts";
import { notRegistered } from "./change.ts";

/**
 * Null if `incarnation` is that of the present registration, or null. An earlier one was replaced, and its
 * process must stop. A later one is unknown to this log.
 */
export function checkIncarnation({ instance }: Registration, incarnation: number | null): Failure | null {
  if (incarnation === null || incarnation === instance.incarnation) return null;
  if (incarnation > instance.incarnation) return notRegistered(instance);
  return failure(
    "superseded",
    `incarnation ${incarnation} of ${instance.id} in service ${instance.service} has been replaced by ${instance.incarnation}: ` +
      `another process holds this id`,
    instance.revision,
  );
}

export function checkRevision(
  { id, service }: InstanceKey,
  registration: Registration | null,
  ifRevision: number | null,
): Failure | null {
  const revision = registration?.instance.revision ?? null;
  if (ifRevision === null || ifRevision === revision) return null;
  const found = revision === null ? "it is not registered" : `its revision is ${revision}`;
  return failure(
    "precondition_failed",
    `${id} in service ${service} was expected at revision ${ifRevision}, but ${found}`,
    revision,
  );
}
