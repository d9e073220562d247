/**
 * The changes of the last minutes, for clients that do not want to read all instances every 30 s. It comes from the
 * events that all members keep, so a client can go on at any of them.
 */

import { declarationDefaults } from "../../state/registry/declaration.ts";
import type { Instance, InstanceKey } from "../../state/registry/model.ts";
import { joinNames } from "../../base/lib/names.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { forEachInSteps, type Steps } from "../../base/lib/steps.ts";
import { plainInstance, type Action } from "./instances.ts";

/** How long Eureka's server keeps changes, milliseconds. */
const keptMs = 180_000;

/** Finds out whether the member still has all changes of that time. */
export class ChangeWindow {
  /** The oldest revision that was known when a client asked, and since when it has been the same. */
  #oldest = { revision: 0, sinceMs: 0 };

  /**
   * Changes are gone after very many, and after a restore from a backup. No change may follow a restore, so the age of
   * the changes alone would not show when all clients have asked since then.
   */
  isIncomplete(registry: MachineView): boolean {
    const { compactedRevision: revision } = registry;
    if (revision === 0 || registry.revisionBefore(keptMs) > revision) return false;
    if (this.#oldest.revision !== revision) this.#oldest = { revision, sinceMs: performance.now() };
    return performance.now() - this.#oldest.sinceMs < keptMs;
  }
}

/** The last change of each instance that has one, the oldest first. */
export function* recentChanges(
  registry: MachineView,
  namespace: string,
): Steps<Iterable<readonly [Instance, Action]>> {
  const since = registry.revisionBefore(keptMs);
  const changed = new Map<string, readonly [Instance, Action]>();
  yield* forEachInSteps(registry.eventsSince(since) ?? [], (event) => {
    if (event.type !== "put" && event.type !== "delete") return;
    const instance = event.type === "put" ? event.instance : removed(event);
    if (instance.namespace !== namespace) return;
    const key = joinNames(instance.service, instance.id);
    // As in Eureka's server, a repeated registration counts as a new one.
    const action = event.type === "delete" ? "DELETED" : instance.incarnation > since ? "ADDED" : "MODIFIED";
    // Set again, so that it becomes the newest.
    changed.delete(key);
    changed.set(key, [instance, action]);
  });
  return changed.values();
}

/** Clients look only at the application and the id of an instance that is gone. */
function removed(key: InstanceKey): Instance {
  return plainInstance(key, { host: "", port: 0, ...declarationDefaults, status: "down" });
}
