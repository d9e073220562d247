/** Overrides and traffic splits that depend on the present ones. They also work while the cluster has a member of 1.4.0. */

import type { Caller } from "../../../serving/contract.ts";
import { integerParameter } from "../../../serving/listeners/http/parameters.ts";
import { errorOfFailure } from "../../../serving/writes/update.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { serviceResource } from "../../../serving/access/rights.ts";
import { isInForce } from "../../../state/common/versions.ts";
import type { SetOverride, SetSettings } from "../../../state/registry/commands.ts";
import { checkSplit, mergedOverride } from "../../../state/registry/partial-changes.ts";

export const ifRevisionParameter = integerParameter(0, Number.MAX_SAFE_INTEGER)
  .optional()
  .describe("Refuse with `precondition_failed` unless this is the `revision` of the instance.");

/** The command as all members know it. During an upgrade, a change between the read and the write goes unnoticed. */
export async function overrideForAll(caller: Caller, command: SetOverride): Promise<SetOverride> {
  const { ifRevision, keepsRest, ...plain } = command;
  const isPlain = ifRevision === undefined && keepsRest === undefined;
  if (isPlain || isInForce("conditionalDecisions", caller.view)) return command;
  caller.must("operate", serviceResource(command));
  await caller.read({ consistency: "linearizable" });
  const present = caller.unrestricted.view.instance(command);
  if (present === null) return plain;
  if (ifRevision !== undefined && ifRevision !== present.revision)
    throw new RollcallError(
      "precondition_failed",
      `${command.id} in service ${command.service} was expected at revision ${ifRevision}, but its revision is ${present.revision}`,
      { currentRevision: present.revision },
    );
  if (plain.override === null || keepsRest === undefined) return plain;
  return { ...plain, override: mergedOverride(present.override, plain.override, caller.member.clusterNow()) };
}

/** As `overrideForAll`. */
export async function settingsForAll(caller: Caller, command: SetSettings): Promise<SetSettings> {
  const { ifSplit, ...plain } = command;
  if (ifSplit === undefined || isInForce("conditionalDecisions", caller.view)) return command;
  caller.must("operate", serviceResource(command));
  await caller.read({ consistency: "linearizable" });
  const { trafficSplit } = caller.unrestricted.view.settings(command.namespace, command.service);
  const outdated = checkSplit(command, trafficSplit);
  if (outdated !== null) throw errorOfFailure(outdated);
  return plain;
}
