/**
 * Patches, for the routes of one instance and for batches. A request that names an incarnation speaks for that process.
 * A drain without one is an operator's, and only an undrain ends it.
 */

import { RollcallError } from "../../../base/lib/errors.ts";
import { counted } from "../../../base/lib/in-words.ts";
import { invalidArgument } from "../../../serving/input/invalid.ts";
import type { RegistryView } from "../../../state/registry/view.ts";
import { isProbe, serviceCheckId } from "../../../state/registry/checks.ts";
import type { Patch } from "../../../state/registry/commands.ts";
import { isElection, type DrainEnd, type InstanceKey } from "../../../state/registry/model.ts";
import type { Caller } from "../../../serving/contract.ts";
import { serviceResource } from "../../../serving/access/rights.ts";
import { isInForce } from "../../../state/common/versions.ts";

/** `until`: undefined if the request does not say it. */
export function drainPatch(
  caller: Caller,
  target: Omit<Patch, "changes">,
  until: DrainEnd | undefined,
): Patch {
  const { view } = caller.unrestricted;
  if (target.incarnation !== null) {
    if (until === undefined) return { ...target, changes: { status: "draining" } };
    throw invalidArgument([
      { pointer: "/until", detail: "is for an operator's drain, which names no incarnation" },
    ]);
  }
  if (!isInForce("lastingDecisions", view) && until !== "undrain")
    return { ...target, changes: { drained: true } };
  // The next leader has the same id, but is another process, usually on another machine.
  if (isElection(target)) return { ...target, changes: { drainedUntil: "restart" } };
  const drainedUntil = until ?? view.instance(target)?.drain?.until ?? defaultEnd(view, target);
  return { ...target, changes: { drainedUntil } };
}

/** A deployment that drains, restarts and goes on to the next instance would take out one after the other. */
function defaultEnd(view: RegistryView, { namespace, service }: InstanceKey): DrainEnd {
  const restarted = view
    .instances(namespace, service)
    .filter(({ drain }) => drain?.hasOutlastedProcess).length;
  if (restarted === 0) return "undrain";
  throw new RollcallError(
    "conflict",
    `The service ${service} has ${counted(restarted, "instance")} that stayed drained through a restart, so say when this drain ends. ` +
      "For a deployment, use `--until restart`, and undrain the others. Otherwise use `--until undrain`. In a request, the field is `until`.",
  );
}

/** Also takes back a drain that the instance has declared. What else it declares stays, such as a failed health check. */
export function undrainPatch({ unrestricted: { view } }: Caller, key: InstanceKey): Patch {
  const changes = {
    ...(view.instance(key)?.declared.status === "draining" && { status: "up" as const }),
    ...(isInForce("lastingDecisions", view) ? { drainedUntil: null } : { drained: false }),
  };
  return { kind: "patch", ...key, changes, incarnation: null, ifRevision: null };
}

/** The status `up` without an incarnation asks for the end of a drain. Throws `forbidden` if the patch moves probes without the right to. */
export function completePatch(caller: Caller, patch: Patch): Patch {
  const { status, host, port } = patch.changes;
  const present = caller.unrestricted.view.instance(patch);
  const isProbed = present?.checks.some(
    ({ definition }) => isProbe(definition) && definition.id !== serviceCheckId,
  );
  if (isProbed === true && (host ?? port) !== undefined) caller.must("check", serviceResource(patch));
  const endsDrain = (status === "up" || status === null) && patch.incarnation === null;
  return endsDrain ? { ...patch, changes: { ...patch.changes, drained: false } } : patch;
}

/** About how much of the present instance a write returns. A token may write a service that it cannot read. */
export function storedBytes(caller: Caller, key: InstanceKey): number {
  const stored = caller.unrestricted.view.instance(key);
  if (stored === null || !caller.rights.may("write", serviceResource(key))) return 0;
  return JSON.stringify([stored.declared, stored.override, stored.checks]).length;
}
