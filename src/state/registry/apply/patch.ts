/**
 * Patch: changes a declaration. It keeps the incarnation, and does not count as a renewal, because it may
 * come from an operator.
 */

import { codedFailure } from "../../common/wording.ts";
import { hasAtMost } from "../../../base/lib/characters.ts";
import type { RegistryResult, Patch } from "../commands.ts";
import { changedFields, declarationFault, patchedDeclaration, tooLong } from "../declaration.ts";
import { limitsOf, registryLimits } from "../limits.ts";
import { statusOf, type Declaration, type Drain } from "../model.ts";
import type { Registration } from "../data/registration.ts";
import { changeInstance, notRegistered, restartMaintenance, type Context, type Note } from "./change.ts";
import { claimAddress } from "./dead-machines.ts";
import { failure } from "../../common/failure.ts";
import { checkIncarnation, checkRevision } from "./preconditions.ts";

export function applyPatch(context: Context, command: Patch): RegistryResult {
  const registration = context.state.catalog.find(command);
  if (registration === null) return notRegistered(command);
  const refused =
    checkIncarnation(registration, command.incarnation) ??
    checkRevision(command, registration, command.ifRevision);
  if (refused !== null) return refused;

  const { reason } = command;
  if (reason !== undefined && !hasAtMost(registryLimits.reasonChars, reason)) {
    return failure("invalid_argument", tooLong("reason", registryLimits.reasonChars));
  }
  const { declared } = registration.instance;
  const patched = patchedDeclaration(declared, command.changes);
  const fault = declarationFault(patched, limitsOf(context.state.counters.commandVersion));
  if (fault !== null) {
    return failure("invalid_argument", `with the patch ${fault}`, registration.instance.revision);
  }
  const present = registration.instance.drain;
  if (command.changes.drained === false && present?.until !== undefined)
    return codedFailure("drainedByOperator", [command.service, command.id], registration.instance.revision);
  const changed = changedFields(declared, patched);
  if (changed.length > 0) {
    const note = noteOf(declared, patched, changed, reason);
    claimAddress(context, command, patched);
    changeInstance(context, registration, { declared: patched }, note);
    if (patched.ttlMs !== declared.ttlMs) restartLease(context, registration);
  }
  const drain = patchedDrain(present, command);
  const isDrainNew = drain !== present;
  if (isDrainNew) setDrain(context, registration, drain);
  const { instance } = registration;
  const { revision } = instance;
  return { ok: true, kind: "patch", instance, revision, changed: changed.length > 0 || isDrainNew };
}

/** Returns `present` itself if the drain stays as it is. */
function patchedDrain(present: Drain | null, { changes, reason }: Patch): Drain | null {
  const { drained, drainedUntil: until } = changes;
  if (until === null || drained === false) return null;
  if (until !== undefined && until !== present?.until)
    return { reason: reason ?? present?.reason ?? "", until };
  return present ?? (drained === true ? { reason: reason ?? "" } : null);
}

function setDrain(context: Context, registration: Registration, drain: Drain | null): void {
  const { instance } = registration;
  const why = drain === null || drain.reason === "" ? "" : `: ${drain.reason}`;
  const reason = `${statusOf(instance)} -> ${statusOf({ ...instance, drain })}${why}`;
  changeInstance(context, registration, { drain }, { type: "status", reason });
  restartMaintenance(context.state, registration);
}

/**
 * A new TTL starts now. Counted from the last renewal it might be over already, before the client knows of it. A
 * suspect instance keeps its deadline.
 */
function restartLease({ state }: Context, registration: Registration): void {
  if (registration.suspicion !== null) return;
  state.leases.move(registration, state.leaseEnd(registration), registration.via);
}

function noteOf(
  before: Declaration,
  after: Declaration,
  changed: readonly string[],
  why: string | undefined,
): Note {
  const given = why === undefined ? "" : `: ${why}`;
  if (changed.length === 1 && changed[0] === "status") {
    return { type: "status", reason: `${before.status} -> ${after.status}${given}` };
  }
  return { type: "patched", reason: `changed ${changed.join(", ")}${given}` };
}
