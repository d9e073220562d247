/**
 * The namespaces and their services. A service is kept if it has instances, became empty lately, or has
 * settings of its own.
 */

import { assert } from "../../../base/lib/assert.ts";
import type { Instance, InstanceKey } from "../model.ts";
import { FairQueue } from "../../common/fair-queue.ts";
import { bytesOfService } from "../size.ts";
import type { Registration } from "./registration.ts";
import { Service } from "./service.ts";
import { compareText } from "../../../base/lib/names.ts";
import type { Usage } from "../../common/usage.ts";
import type { NamespaceSummary } from "../view.ts";

class Namespace {
  readonly services = new Map<string, Service>();
  /** The names of services by their lower-case form. Sorted, because a loaded state meets them in another order. */
  readonly spellings = new Map<string, readonly string[]>();
  /** By name; null after a change, until the next query. */
  sorted: readonly Service[] | null = null;
}

export class Catalog {
  readonly #namespaces = new Map<string, Namespace>();
  /** Services to be forgotten, in the order in which they became empty. */
  readonly empty: FairQueue<Service, Service>;
  /** The tokens that the present entry has given another empty service. */
  readonly emptiedBy = new Set<string>();
  readonly #usage: Usage;

  constructor(usage: Usage) {
    this.#usage = usage;
    this.empty = new FairQueue("emptyServices", usage);
  }

  service(namespace: string, name: string): Service | null {
    return this.#namespaces.get(namespace)?.services.get(name) ?? null;
  }

  /** The names that are equal to this one if case is ignored. */
  spellings(namespace: string, name: string): readonly string[] {
    return this.#namespaces.get(namespace)?.spellings.get(name.toLowerCase()) ?? [];
  }

  /** The service of an instance that is registered. */
  serviceOf(instance: Instance): Service {
    const service = this.service(instance.namespace, instance.service);
    if (service === null) {
      throw new Error(`no service for the registered instance ${instance.service}/${instance.id}`);
    }
    return service;
  }

  find(key: InstanceKey): Registration | null {
    return this.service(key.namespace, key.service)?.find(key.id) ?? null;
  }

  ensure(namespace: string, name: string): Service {
    const known = this.service(namespace, name);
    if (known !== null) return known;
    const service = new Service(namespace, name, this.#usage);
    this.add(service);
    return service;
  }

  add(service: Service): void {
    let namespace = this.#namespaces.get(service.namespace);
    if (namespace === undefined) {
      namespace = new Namespace();
      this.#namespaces.set(service.namespace, namespace);
    }
    namespace.services.set(service.name, service);
    const folded = service.name.toLowerCase();
    namespace.spellings.set(folded, [...(namespace.spellings.get(folded) ?? []), service.name].sort());
    namespace.sorted = null;
  }

  forget(service: Service): void {
    assert(service.instanceCount === 0, "only a service without instances is forgotten");
    this.empty.delete(service);
    service.changeSettings(null, null);
    const namespace = this.#namespaces.get(service.namespace);
    if (namespace === undefined) return;
    namespace.services.delete(service.name);
    const folded = service.name.toLowerCase();
    const others = (namespace.spellings.get(folded) ?? []).filter((name) => name !== service.name);
    if (others.length > 0) namespace.spellings.set(folded, others);
    else namespace.spellings.delete(folded);
    namespace.sorted = null;
    if (namespace.services.size === 0) this.#namespaces.delete(service.namespace);
  }

  /**
   * Notes since when the service is empty. To be called after every change of it. A service with settings of
   * its own is never forgotten, because an operator has set them.
   */
  noteEmptiness(service: Service, now: number): void {
    this.empty.delete(service);
    service.emptySince = service.instanceCount === 0 ? now : null;
    this.queueIfEmpty(service);
    if (service.emptySince !== null && service.owner !== null) this.emptiedBy.add(service.owner);
  }

  /** At load: in order of (emptySince, revision). */
  queueIfEmpty(service: Service): void {
    if (service.emptySince !== null && service.settings === null)
      this.empty.set(service, service, service.owner, bytesOfService(service));
  }

  /** Sorted by name, from the first one that is not below `from`. */
  *servicesFrom(namespace: string, from: string): Generator<Service> {
    const found = this.#namespaces.get(namespace);
    if (found === undefined) return;
    found.sorted ??= [...found.services.values()].sort((left, right) => compareText(left.name, right.name));
    const { sorted } = found;
    let [first, end] = [0, sorted.length];
    while (first < end) {
      const middle = (first + end) >> 1;
      if (compareText(sorted[middle]!.name, from) < 0) first = middle + 1;
      else end = middle;
    }
    for (let i = first; i < sorted.length; i += 1) yield sorted[i]!;
  }

  *services(): Generator<Service> {
    for (const namespace of this.#namespaces.values()) yield* namespace.services.values();
  }

  serviceCount(namespace: string): number {
    return this.#namespaces.get(namespace)?.services.size ?? 0;
  }

  namespaces(): readonly NamespaceSummary[] {
    const summaries = [...this.#namespaces].map(([name, { services }]) => {
      let instances = 0;
      for (const service of services.values()) instances += service.instanceCount;
      return { name, services: services.size, instances };
    });
    return summaries.sort((left, right) => compareText(left.name, right.name));
  }
}
