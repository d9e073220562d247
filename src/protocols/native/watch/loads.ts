/** The loads of instances, for the `sync` events of a watch. */

import type { RegistryView } from "../../../state/registry/view.ts";
import { isOpenEnded, type WatchFilter } from "./filter.ts";

/** By service and id, 0 to 1. */
export type Loads = Readonly<Record<string, Readonly<Record<string, number>>>>;

/** Every watch gets all loads with every `sync`, so a watch of more instances than this gets none. */
export const loadsMax = 1_000;

/** Undefined when there are none, and for a watch that does not name its services. */
export function loadsFor(registry: RegistryView, filter: WatchFilter): Loads | undefined {
  const { namespace, services } = filter;
  if (isOpenEnded(filter)) return undefined;
  const listed = services.reduce((sum, name) => sum + registry.service(namespace, name).instances.total, 0);
  if (listed > loadsMax) return undefined;
  const loads = services
    .map((name) => [name, registry.loads(namespace, name)] as const)
    .filter(([, byId]) => Object.keys(byId).length > 0);
  return loads.length === 0 ? undefined : Object.fromEntries(loads);
}
