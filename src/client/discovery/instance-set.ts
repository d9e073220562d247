/**
 * The instances of one service and its traffic split as far as this client knows them, kept by events or by whole
 * lists. No time, no network.
 */

import type { TrafficSplit, TrafficSplitJson } from "../../base/lib/traffic-split.ts";
import type { Instance, InstanceFilter, WatchEvent } from "../types.ts";

export class InstanceSet {
  readonly #service: string;
  #byId = new Map<string, Instance>();
  /** Sorted on demand, because many changes may come together. */
  #sorted: readonly Instance[] | undefined;
  #revision = 0;
  #split: TrafficSplit = [];

  constructor(service: string) {
    this.#service = service;
  }

  /** The newest revision that is included. A watch resumes after it. 0 before the first list. */
  get revision(): number {
    return this.#revision;
  }

  get split(): TrafficSplit {
    return this.#split;
  }

  /** In order of id. */
  get all(): readonly Instance[] {
    this.#sorted ??= [...this.#byId.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
    return this.#sorted;
  }

  /** @returns Whether the instances or the split changed. */
  apply(event: WatchEvent): boolean {
    // It is included already: the stream was resumed at a member that sent more than was asked for.
    if (event.type !== "snapshot" && event.revision < this.#revision) return false;
    this.#revision = event.revision;
    this.#sorted = undefined;
    switch (event.type) {
      case "snapshot":
        return this.replace(
          event.services[this.#service] ?? [],
          event.revision,
          event.trafficSplits?.[this.#service],
        );
      case "put":
        if (event.instance.service !== this.#service) return false;
        this.#byId.set(event.instance.id, event.instance);
        return true;
      case "delete":
        return event.service === this.#service && this.#byId.delete(event.id);
      case "service":
        return event.service === this.#service && this.#splitIs(event.trafficSplit);
      case "sync":
        return false;
    }
  }

  /** @returns Whether the instances or the split changed. */
  replace(instances: readonly Instance[], revision: number, split?: TrafficSplitJson): boolean {
    const hasOtherSplit = this.#splitIs(split);
    const before = this.#byId;
    this.#sorted = undefined;
    this.#byId = new Map(instances.map((instance) => [instance.id, instance]));
    this.#revision = revision;
    if (hasOtherSplit || before.size !== this.#byId.size) return true;
    return instances.some(
      (instance) =>
        before.get(instance.id)?.revision !== instance.revision ||
        before.get(instance.id)?.suspect !== instance.suspect,
    );
  }

  /** @returns Whether it was another one. */
  #splitIs(split: TrafficSplitJson = {}): boolean {
    const before = JSON.stringify(this.#split);
    this.#split = Object.entries(split);
    return JSON.stringify(this.#split) !== before;
  }
}

/** The same conditions that the registry applies to discovery. */
export function matches(instance: Instance, filter: InstanceFilter): boolean {
  const status = filter.status ?? ["up"];
  if (status !== "any" && !status.includes(instance.status)) return false;
  if (filter.version !== undefined && instance.version !== filter.version) return false;
  if (filter.zone !== undefined && instance.zone !== filter.zone) return false;
  if (!(filter.tags ?? []).every((tag) => instance.tags.includes(tag))) return false;
  return Object.entries(filter.metadata ?? {}).every(([key, value]) => instance.metadata[key] === value);
}
