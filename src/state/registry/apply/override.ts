/** An operator's override: set, cleared, or ended by time. It does not say whether the instance is alive. */

import { hasAtMost } from "../../../base/lib/characters.ts";
import type { RegistryResult, SetOverride } from "../commands.ts";
import { canonicalTags, isSame, isWhole, tagFault, tooLong, weightFault } from "../declaration.ts";
import { limitsOf, registryLimits } from "../limits.ts";
import type { Override } from "../model.ts";
import type { Registration } from "../data/registration.ts";
import { changeInstance, notRegistered, type Context } from "./change.ts";
import { failure, type Failure } from "../../common/failure.ts";
import { isInForce } from "../../common/versions.ts";
import { overrideTagBytes } from "../size.ts";
import { mergedOverride, type GivenOverride } from "../partial-changes.ts";
import { checkRevision } from "./preconditions.ts";

export function applySetOverride(context: Context, command: SetOverride): RegistryResult {
  const registration = context.state.catalog.find(command);
  if (registration === null) return notRegistered(command);
  const outdated = checkRevision(command, registration, command.ifRevision ?? null);
  if (outdated !== null) return outdated;
  const given =
    command.override !== null && command.keepsRest === true
      ? mergedOverride(registration.instance.override, command.override, context.state.now)
      : command.override;
  const fault = given === null ? null : overrideFault(context, given);
  if (fault !== null) return failure("invalid_argument", fault, registration.instance.revision);

  const override = given === null ? null : overrideFrom(given, context.state.now);
  const changed = !isSameOverride(registration.instance.override, override);
  const refused = quotaFault(context, registration, override);
  if (refused !== null) return refused;
  if (changed) change(context, registration, override, override?.reason ?? "cleared");
  const { instance } = registration;
  return { ok: true, kind: "setOverride", instance, revision: instance.revision, changed };
}

/** The override's time is over. */
export function endOverride(context: Context, registration: Registration): void {
  change(context, registration, null, "ended");
}

function change(
  context: Context,
  registration: Registration,
  override: Override | null,
  reason: string,
): void {
  const service = context.state.catalog.serviceOf(registration.instance);
  service.changeOwner(registration, registration.owner, override === null ? null : setterOf(context));
  changeInstance(context, registration, { override }, { type: "override", reason });
  context.state.noteOverrideEnd(registration);
}

function setterOf({ state, envelope }: Context): string | null {
  return isInForce("everythingCounts", state.counters) ? state.ownerFor(envelope) : null;
}

/** Only tags can be large. A token with a full quota can still take an instance out of service. */
function quotaFault(context: Context, { instance }: Registration, override: Override | null): Failure | null {
  const bytes = overrideTagBytes(override) - overrideTagBytes(instance.override);
  return context.state.quotas.fault([{ namespace: null, token: setterOf(context), instances: 0, bytes }]);
}

function overrideFault({ state }: Context, given: GivenOverride): string | null {
  const { weight, tags, reason, endsInMs } = given;
  const { reasonChars, overrideEndsInMsMax } = registryLimits;
  const limits = limitsOf(state.counters.commandVersion);
  const fault = (weight === null ? null : weightFault(weight, limits)) ?? tagFault(tags ?? [], limits);
  if (fault !== null) return fault;
  if (!hasAtMost(reasonChars, reason)) return tooLong("reason", reasonChars);
  if (endsInMs === null || isWhole(endsInMs, 1, overrideEndsInMsMax)) return null;
  return `endsInMs must be a whole number from 1 to ${overrideEndsInMsMax}`;
}

function overrideFrom({ weight, tags, status, reason, endsInMs }: GivenOverride, now: number): Override {
  return {
    weight,
    tags: tags === null ? null : canonicalTags(tags),
    status,
    reason,
    endsAt: endsInMs === null ? null : now + endsInMs,
  };
}

function isSameOverride(left: Override | null, right: Override | null): boolean {
  if (left === null || right === null) return left === right;
  return (
    left.weight === right.weight &&
    left.status === right.status &&
    left.reason === right.reason &&
    left.endsAt === right.endsAt &&
    isSame(left.tags, right.tags)
  );
}
