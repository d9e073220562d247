/** Before the rule `previousInEvents`, the event of a removal names the instance, but does not say what its address was. */

import { joinNames } from "../../base/lib/names.ts";
import { forEachInSteps, type Steps } from "../../base/lib/steps.ts";
import type { MachineView } from "../../state/machine/view.ts";
import type { Instance, InstanceKey } from "../../state/registry/model.ts";

/** Searches the kept events up to `revision` for the last version of each of these instances of the namespace. */
export function* findLastVersions(
  registry: MachineView,
  namespace: string,
  removed: readonly InstanceKey[],
  revision: number,
): Steps<{ readonly found: readonly Instance[]; readonly notFound: readonly InstanceKey[] }> {
  const wanted = new Map(removed.map((key) => [keyOf(key), key]));
  const found = new Map<string, Instance>();
  yield* forEachInSteps(registry.eventsSince(registry.compactedRevision) ?? [], (event) => {
    if (event.type !== "put" || event.revision > revision || event.instance.namespace !== namespace) return;
    const key = keyOf(event.instance);
    if (wanted.has(key)) found.set(key, event.instance);
  });
  const notFound = [...wanted.values()].filter((key) => !found.has(keyOf(key)));
  return { found: [...found.values()], notFound };
}

function keyOf({ service, id }: InstanceKey): string {
  return joinNames(service, id);
}
