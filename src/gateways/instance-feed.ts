/**
 * Keeps a gateway's index over the instances of a namespace current. It catches up when a request needs the index, from
 * the events since the last request, so an unused gateway costs nothing and a used one scans nothing.
 */

import type { MachineView } from "../machine/view.ts";
import type { Instance, InstanceKey } from "../registry/model.ts";
import type { Core } from "../serving/contract.ts";
import { instancesIn } from "./services.ts";

export interface InstanceIndex {
  /** A new or changed instance. */
  put(instance: Instance): void;
  delete(key: InstanceKey): void;
}

export class InstanceFeed<Index extends InstanceIndex> {
  readonly #core: Core;
  readonly #newIndex: () => Index;
  readonly #indexes = new Map<string, { readonly index: Index; revision: number }>();

  constructor(core: Core, newIndex: () => Index) {
    this.#core = core;
    this.#newIndex = newIndex;
  }

  /** The index has all instances, whatever the token of a request covers. */
  indexOf(namespace: string): Index {
    const { registry } = this.#core.own;
    const known = this.#indexes.get(namespace);
    const events = known === undefined ? null : registry.eventsSince(known.revision);
    if (known === undefined || events === null) return this.#build(registry, namespace);
    for (const event of events) {
      if (event.type === "put" && event.instance.namespace === namespace) known.index.put(event.instance);
      if (event.type === "delete" && event.namespace === namespace) known.index.delete(event);
    }
    known.revision = registry.revision;
    return known.index;
  }

  /** At the first request, and when the events since the last one are gone. */
  #build(registry: MachineView, namespace: string): Index {
    const index = this.#newIndex();
    for (const instance of instancesIn(registry, namespace)) index.put(instance);
    // An index that cannot catch up any more only keeps old instances in memory.
    for (const [name, { revision }] of this.#indexes)
      if (revision < registry.compactedRevision) this.#indexes.delete(name);
    // A request can name any namespace.
    if (registry.serviceCount(namespace) > 0)
      this.#indexes.set(namespace, { index, revision: registry.revision });
    return index;
  }
}
