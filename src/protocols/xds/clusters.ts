/** The services that an Envoy subscribes to without naming them: all in its namespace that its token covers. */

import type { RegistryEvent } from "../../state/machine/commands.ts";
import type { MachineView } from "../../state/machine/view.ts";
import type { Topic } from "../../serving/follow/feeds.ts";

export type ServiceNames = ReadonlySet<string>;

export function servicesTopic(namespace: string): Topic<ServiceNames> {
  let checked = { revision: 0, count: 0 };
  return {
    namespace,
    service: "",
    variant: "",
    // New services are rarer than new instances, and each response lists all services.
    gatherMs: 500,
    read: (registry, before) => {
      const last = checked;
      checked = { revision: registry.revision, count: registry.serviceCount(namespace) };
      // Most changes add no service, which the events show without a scan.
      if (
        before !== null &&
        last.count === checked.count &&
        !mayHaveGrown(registry, namespace, before, last.revision)
      )
        return before;
      // Also services without instances: Envoy would respond to calls to an unknown cluster with 404.
      const names = new Set(registry.services(namespace).map(({ name }) => name));
      return before?.size === names.size && names.isSubsetOf(before) ? before : names;
    },
  };
}

function mayHaveGrown(registry: MachineView, namespace: string, known: ServiceNames, since: number): boolean {
  const isNew = (event: RegistryEvent): boolean =>
    event.type === "put" && event.instance.namespace === namespace && !known.has(event.instance.service);
  return registry.eventsSince(since)?.some(isNew) ?? true;
}
