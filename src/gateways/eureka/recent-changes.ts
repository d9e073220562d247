/**
 * The changes of the last minutes, for clients that do not want to read all instances every 30 s. It comes from the
 * events that all members keep, so a client can go on at any of them.
 */

import { declarationDefaults } from "../../registry/declaration.ts";
import { plainHealth, type Instance, type InstanceKey } from "../../registry/model.ts";
import { joinNames } from "../../lib/names.ts";
import type { MachineView } from "../../machine/view.ts";
import { namespace } from "./call.ts";
import { instanceJson, type InstanceJson } from "./instances.ts";

/** How long Eureka's server keeps changes, milliseconds. */
const keptMs = 180_000;

/** The oldest revision that was known when a client asked, and since when it has been the same. */
const oldest = new WeakMap<MachineView, { readonly revision: number; readonly sinceMs: number }>();

/**
 * Whether older changes of that time are gone: after very many, and after a restore from a backup. No change may come
 * after a restore, so the age of the changes alone would not tell when all clients have asked since then.
 */
export function areChangesMissing(registry: MachineView): boolean {
  const { compactedRevision: revision } = registry;
  if (revision === 0 || registry.revisionBefore(keptMs) > revision) return false;
  const known = oldest.get(registry);
  if (known?.revision === revision) return performance.now() - known.sinceMs < keptMs;
  oldest.set(registry, { revision, sinceMs: performance.now() });
  return true;
}

/** The last change of each instance that has one, the oldest first. */
export function recentChanges(registry: MachineView): InstanceJson[] {
  const since = registry.revisionBefore(keptMs);
  const changed = new Map<string, InstanceJson>();
  for (const event of registry.eventsSince(since) ?? []) {
    if (event.type !== "put" && event.type !== "delete") continue;
    const instance = event.type === "put" ? event.instance : removed(event);
    if (instance.namespace !== namespace) continue;
    const key = joinNames(instance.service, instance.id);
    // As Eureka's server has it: a repeated registration counts as a new one.
    const isNew = event.type === "put" && instance.incarnation > since;
    // Set again, so that it becomes the newest.
    changed.delete(key);
    changed.set(
      key,
      instanceJson(instance, event.type === "delete" ? "DELETED" : isNew ? "ADDED" : "MODIFIED"),
    );
  }
  return [...changed.values()];
}

/** Clients look only at the application and the id of an instance that is gone. */
function removed({
  namespace: of,
  service,
  id,
  revision,
}: InstanceKey & { readonly revision: number }): Instance {
  return {
    namespace: of,
    service,
    id,
    incarnation: revision,
    revision,
    session: null,
    declared: { host: "", port: 0, ...declarationDefaults, status: "down" },
    override: null,
    registeredAt: 0,
    suspect: false,
    health: null,
    ...plainHealth,
  };
}
