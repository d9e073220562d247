/** A machine is a host at which instances are registered, as for `rollcall drain --host`. */

import type { InstanceJson } from "../../api/types.ts";
import { withoutBrackets } from "../../base/lib/host-and-port.ts";
import type { WatchedRegistry } from "../registry.ts";

export function machineOf(host: string): string {
  return withoutBrackets(host.toLowerCase());
}

export function machinesIn({ services }: WatchedRegistry): ReadonlyMap<string, readonly InstanceJson[]> {
  const all = [...services.values()].flatMap(({ instances }) => [...instances.values()]);
  return Map.groupBy(all, ({ host }) => machineOf(host));
}

/** The services that have an instance that is up among these, and none elsewhere. */
export function servicesOnlyOn(
  registry: WatchedRegistry,
  instances: readonly InstanceJson[],
): readonly string[] {
  const up = instances.filter(({ status }) => status === "up");
  return [...Map.groupBy(up, ({ service }) => service)]
    .filter(([name, here]) => registry.services.get(name)?.counts.up === here.length)
    .map(([name]) => name)
    .toSorted();
}
