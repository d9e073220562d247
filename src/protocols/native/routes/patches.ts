/**
 * Patches, for the routes of one instance and for batches. A request that names an incarnation speaks for that process.
 * One that does not is an operator's, and may begin or end a drain.
 */

import { isProbe, serviceCheckId } from "../../../state/registry/checks.ts";
import type { Patch } from "../../../state/registry/commands.ts";
import type { InstanceKey } from "../../../state/registry/model.ts";
import type { Caller } from "../../../serving/contract.ts";
import { serviceResource } from "../../../serving/access/rights.ts";
import { isInForce } from "../../../state/common/versions.ts";

function isOperators({ view }: Caller, { incarnation }: Pick<Patch, "incarnation">): boolean {
  return incarnation === null && isInForce("lastingDrains", view);
}

export function drainPatch(caller: Caller, target: Omit<Patch, "changes">): Patch {
  return { ...target, changes: isOperators(caller, target) ? { drained: true } : { status: "draining" } };
}

/** Setting another status ends a drain. Throws `forbidden` if the patch moves probes without the right to. */
export function completePatch(caller: Caller, patch: Patch): Patch {
  const { status, host, port } = patch.changes;
  const present = caller.unrestricted.view.instance(patch);
  const isProbed = present?.checks.some(
    ({ definition }) => isProbe(definition) && definition.id !== serviceCheckId,
  );
  if (isProbed === true && (host ?? port) !== undefined) caller.must("check", serviceResource(patch));
  const endsDrain = status !== undefined && status !== "draining" && isOperators(caller, patch);
  return endsDrain ? { ...patch, changes: { ...patch.changes, drained: false } } : patch;
}

/** About how much of the present instance a write returns. A token may write a service that it cannot read. */
export function storedBytes(caller: Caller, key: InstanceKey): number {
  const stored = caller.unrestricted.view.instance(key);
  if (stored === null || !caller.rights.may("write", serviceResource(key))) return 0;
  return JSON.stringify([stored.declared, stored.override, stored.checks]).length;
}
