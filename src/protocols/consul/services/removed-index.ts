/** The part of the directory for services that were removed for silence, and may return. */

import { MultiMap } from "../../../base/lib/multi-map.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import type { Instance, InstanceKey } from "../../../state/registry/model.ts";
import { mayReturn } from "../../../state/registry/data/removed-services.ts";

export class RemovedIndex {
  readonly #own: Caller;
  readonly #namesOf: (instance: Instance) => readonly string[];
  /** The state forgets without an event, so some of these are outdated. */
  readonly #byName = new MultiMap<InstanceKey>();
  #added = 0;

  constructor(core: Core, namesOf: (instance: Instance) => readonly string[]) {
    this.#own = core.own;
    this.#namesOf = namesOf;
  }

  rebuild(): void {
    this.#byName.clear();
    this.#added = 0;
    for (const { instance } of this.#own.view.removedServices.all()) this.#add(instance);
  }

  /** To be called for each instance that leaves the registry. */
  noteRemoval(key: InstanceKey): void {
    const { removedServices } = this.#own.view;
    const removed = removedServices.find(key);
    if (this.#added > 2 * removedServices.size) this.rebuild();
    else if (removed !== null) this.#add(removed.instance);
  }

  get(name: string): readonly Instance[] {
    const { view, member } = this.#own;
    const found = new Set(this.#byName.get(name).map((key) => view.removedServices.find(key)));
    return [...found]
      .filter((removed) => mayReturn(removed, member.clusterNow()))
      .map(({ instance }) => instance)
      .filter((instance) => this.#namesOf(instance).includes(name));
  }

  #add(instance: Instance): void {
    const key = { namespace: instance.namespace, service: instance.service, id: instance.id };
    for (const name of this.#namesOf(instance)) this.#byName.add(name, key);
    this.#added += 1;
  }
}
