/**
 * The services of one namespace, as the watch reports them. This is the only copy in the page: the watch
 * changes it, and the pages read it.
 */

import { heldAmong } from "../api/diagnosis/held.ts";
import type { HeldJson, InstanceJson, Json, ServiceJson } from "../api/types.ts";
import { healthOf, isStopped, problemsOfService, type Health } from "../api/diagnosis/service.ts";
import { needsAttention, type Verdict } from "../api/diagnosis/verdict.ts";
import { noInstances } from "../base/lib/instance-counts.ts";
import type { TrafficSplitJson } from "../base/lib/traffic-split.ts";
import { compareNames } from "./order.ts";

export class Service {
  readonly namespace: string;
  readonly name: string;
  readonly instances = new Map<string, InstanceJson>();
  /** The revision of the last change. */
  revision = 0;
  /** Whether it has held instances. */
  isProtected = false;
  /** Null while unknown: a snapshot has no split for an empty service. */
  trafficSplit: TrafficSplitJson | null = {};
  /** The revision at which the page last learned `isProtected` and `trafficSplit` from the watch; 0 for never. */
  markedRevision = 0;
  /** The instance that left last, if this page knows of one. */
  lastInstance: ServiceJson["lastInstance"];
  #counts: Counts | null = null;

  constructor(namespace: string, name: string) {
    this.namespace = namespace;
    this.name = name;
  }

  /** To be called after each change. */
  changed(revision: number): void {
    this.revision = revision;
    this.#counts = null;
  }

  get counts(): Counts {
    return (this.#counts ??= count(this.instances.values()));
  }

  get health(): Health {
    const health = healthOf(this.facts);
    return health === "up" && this.counts.overridden > 0 ? "partial" : health;
  }

  get problems(): readonly Verdict[] {
    return problemsOfService(this.facts, Date.now());
  }

  get isStopped(): boolean {
    return isStopped(this.facts);
  }

  get needsAttention(): boolean {
    return this.problems.some(needsAttention);
  }

  get facts(): ServiceJson {
    const { namespace, name, revision, isProtected, counts: instances, lastInstance } = this;
    return {
      namespace,
      name,
      revision,
      protected: isProtected,
      held: instances.held,
      instances,
      lastInstance: instances.total === 0 ? lastInstance : undefined,
    };
  }
}

export type Counts = ServiceJson["instances"] & {
  readonly outOfService: number;
  readonly overridden: number;
  readonly held: ServiceJson["held"];
  readonly versions: readonly string[];
  readonly zones: readonly string[];
};

export function count(instances: Iterable<InstanceJson>): Counts {
  const counts = { ...noInstances(), overridden: 0 };
  const versions = new Set<string>();
  const zones = new Set<string>();
  const marks: HeldJson[] = [];
  for (const { status, suspect, held, override, version, zone } of instances) {
    counts.total += 1;
    counts[status] += 1;
    if (suspect === true) counts.suspect += 1;
    if (held !== undefined) marks.push(held);
    if (override !== undefined) counts.overridden += 1;
    if (override?.status === "down") counts.outOfService += 1;
    if (version != null) versions.add(version);
    if (zone != null) zones.add(zone);
  }
  return {
    ...counts,
    held: heldAmong(marks),
    versions: [...versions].toSorted(compareNames),
    zones: [...zones].toSorted(compareNames),
  };
}

/** Empty services are remembered up to this number. */
const emptiesMax = 1_000;

export class WatchedRegistry {
  readonly #namespace: string;
  /** The newest revision that the page knows. */
  revision = 0;
  /** False until the first snapshot has come. */
  isLoaded = false;
  readonly services = new Map<string, Service>();
  /** The names of services that became empty, the oldest first. */
  readonly #emptied = new Set<string>();
  /** For each reason to leave: no instance has left for it after this revision. */
  readonly leftRevision = { expired: 0, deregistered: 0 };

  constructor(namespace: string) {
    this.#namespace = namespace;
  }

  apply(event: Json<"watchEvent">, nowMs: number): void {
    this.revision = event.revision;
    switch (event.type) {
      case "snapshot":
        return this.#replace(event);
      case "put": {
        const service = this.service(event.instance.service);
        service.instances.set(event.instance.id, event.instance);
        return service.changed(event.revision);
      }
      case "delete": {
        const { revision, id, reason } = event;
        const service = this.service(event.service);
        service.instances.delete(id);
        service.lastInstance = { id, reason, at: new Date(nowMs).toISOString() };
        service.changed(revision);
        if (service.instances.size === 0) this.#keepEmpty(service.name);
        this.leftRevision[reason] = revision;
        return;
      }
      case "service": {
        const service = this.service(event.service);
        service.isProtected = event.protected;
        service.trafficSplit = event.trafficSplit ?? {};
        service.markedRevision = event.revision;
        return service.changed(event.revision);
      }
      case "sync":
      case "goaway":
    }
  }

  /** The service with this name. An unknown one is added without instances. */
  service(name: string): Service {
    const known = this.services.get(name);
    if (known !== undefined) return known;
    const service = new Service(this.#namespace, name);
    this.services.set(name, service);
    return service;
  }

  /** Adds what a snapshot leaves out: protected and empty services. Newer events of the watch win over the list. */
  addListed({ revision, services }: Json<"services">): void {
    for (const { name, protected: isProtected, lastInstance } of services) {
      const service = this.service(name);
      if (service.markedRevision === 0) service.trafficSplit = null;
      if (revision >= service.markedRevision) service.isProtected = isProtected;
      if (revision >= service.revision) service.lastInstance = lastInstance;
      else service.lastInstance ??= lastInstance;
    }
  }

  #replace({
    services,
    trafficSplits = {},
    revision,
  }: Extract<Json<"watchEvent">, { type: "snapshot" }>): void {
    this.isLoaded = true;
    this.services.clear();
    this.leftRevision.expired = this.leftRevision.deregistered = revision;
    for (const [name, instances] of Object.entries(services)) {
      const service = this.service(name);
      for (const instance of instances) service.instances.set(instance.id, instance);
      service.markedRevision = revision;
      if (Object.hasOwn(trafficSplits, name)) service.trafficSplit = trafficSplits[name]!;
      service.changed(revision);
    }
  }

  /** A service that becomes empty is kept for a while, because somebody may look for it. */
  #keepEmpty(name: string): void {
    this.#emptied.delete(name);
    this.#emptied.add(name);
    if (this.#emptied.size <= emptiesMax) return;
    const [oldest = ""] = this.#emptied;
    this.#emptied.delete(oldest);
    if (this.services.get(oldest)?.instances.size === 0) this.services.delete(oldest);
  }
}
