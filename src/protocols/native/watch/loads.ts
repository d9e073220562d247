/** The loads of instances, for the `sync` events of a watch. */

import type { RegistryView } from "../../../state/registry/view.ts";
import { isOpenEnded, type WatchFilter } from "./filter.ts";

/** By service and id, 0 to 1. */
export type Loads = Readonly<Record<string, Readonly<Record<string, number>>>>;

/** Every watch gets all its loads with every `sync`, so it gets none of a service that would exceed either number. */
export const loadsMax = { ofService: 1_000, ofWatch: 10_000 };

/** For one pass of syncs. Each service is read once, however many watches name it. */
export class LoadReader {
  readonly #registry: RegistryView;
  readonly #known = new Map<string, { readonly byId: Loads[string]; readonly count: number }>();

  constructor(registry: RegistryView) {
    this.#registry = registry;
  }

  /** Undefined when there are none, and for a watch that does not name its services. */
  of(filter: WatchFilter): Loads | undefined {
    if (isOpenEnded(filter)) return undefined;
    const loads: [string, Loads[string]][] = [];
    let left = loadsMax.ofWatch;
    for (const service of filter.services) {
      const { byId, count } = this.#ofService(filter.namespace, service);
      if (count === 0 || count > left) continue;
      left -= count;
      loads.push([service, byId]);
    }
    return loads.length === 0 ? undefined : Object.fromEntries(loads);
  }

  #ofService(namespace: string, service: string) {
    const key = `${namespace}/${service}`;
    const known = this.#known.get(key);
    if (known !== undefined) return known;
    const isTooLarge = this.#registry.service(namespace, service).instances.total > loadsMax.ofService;
    const byId = isTooLarge ? {} : this.#registry.loads(namespace, service);
    const read = { byId, count: Object.keys(byId).length };
    this.#known.set(key, read);
    return read;
  }
}
