/** A machine is a host at which instances are registered, as for `rollcall drain --host`. */

import type { InstanceJson } from "../../api/types.ts";
import { withoutBrackets } from "../../base/lib/host-and-port.ts";
import type { Service } from "../registry.ts";

export function machineOf(host: string): string {
  return withoutBrackets(host.toLowerCase());
}

export function machinesIn(services: Iterable<Service>): ReadonlyMap<string, readonly InstanceJson[]> {
  const all = [...services].flatMap(({ instances }) => [...instances.values()]);
  return Map.groupBy(all, ({ host }) => machineOf(host));
}
