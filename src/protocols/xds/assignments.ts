/** The endpoints of the services that clients subscribe to. A response is encoded once for all clients in a zone. */

import { isIP } from "node:net";
import type { TrafficSplit } from "../../base/lib/traffic-split.ts";
import type { MachineView } from "../../state/machine/view.ts";
import type { Instance } from "../../state/registry/model.ts";
import type { Caller, Core } from "../../serving/contract.ts";
import { Feeds, type Feed, type FeedSubscriber, type Topic } from "../../serving/follow/feeds.ts";
import { finish, type Steps } from "../../base/lib/steps.ts";
import { ownWorkInTurns } from "../../serving/overload/long-work.ts";
import { ResponseEncoder, type EncodedResponse } from "./responses.ts";
import { endpointsOf } from "./endpoints.ts";
import { firstLookupMs, HostNames } from "./host-names.ts";
import { any, clusterLoadAssignment, packed, type LocalityLbEndpoints } from "./messages.ts";
import type { Wanted } from "./names.ts";
import { OtherRegions, type FarInstance } from "./other-regions.ts";
import { typeUrls } from "./resources.ts";
import { zoneOf } from "../../state/registry/labels.ts";

/** What all assignments of a member share. */
interface Shared {
  readonly core: Core;
  readonly encoder: ResponseEncoder;
  readonly lookups: HostNames;
}

export class Assignments {
  readonly #shared: Shared;
  readonly #feeds = new Feeds<Assignment>();

  constructor(core: Core) {
    this.#shared = { core, encoder: core.shared(ResponseEncoder), lookups: new HostNames() };
  }

  /** Throws `forbidden` unless the token covers the service. */
  subscribe(
    caller: Caller,
    name: string,
    wanted: Wanted,
    subscriber: FeedSubscriber<Assignment>,
  ): Feed<Assignment> {
    const topic = new AssignmentTopic(this.#shared, name, wanted, () => feed.refresh());
    const feed = this.#feeds.subscribe(caller, topic, subscriber);
    return feed;
  }
}

/** Reads the instances for one name, and watches the addresses of their host names. */
class AssignmentTopic implements Topic<Assignment> {
  readonly namespace: string;
  readonly service: string;
  readonly variant: string;
  readonly gatherMs = 50;
  readonly #shared: Shared;
  readonly #filter: Wanted["filter"];
  readonly #refresh: () => Promise<void>;
  readonly #lookupChanged = (): void => void this.#refresh();
  /** Made by the first read, because a topic whose feed exists already is neither read nor closed. */
  #otherRegions: OtherRegions | null = null;
  #hostNames: ReadonlySet<string> = new Set();
  /** Since when responses wait for lookups. Null if they do not. */
  #delayedSinceMs: number | null = null;

  constructor(
    shared: Shared,
    name: string,
    { namespace, service, filter }: Wanted,
    refresh: () => Promise<void>,
  ) {
    this.namespace = namespace;
    this.service = service;
    this.variant = name;
    this.#shared = shared;
    this.#filter = filter;
    this.#refresh = refresh;
  }

  read(registry: MachineView): Assignment {
    const { namespace, service } = this;
    const instances = registry.instances(namespace, service, this.#filter);
    // A client that asks for one version gets only that version.
    const split = this.#filter.version === null ? registry.settings(namespace, service).trafficSplit : [];
    this.#otherRegions ??= new OtherRegions(
      this.#shared.core,
      { namespace, service, filter: this.#filter },
      this.#refresh,
    );
    const far = this.#otherRegions.instances;
    // One pass, because a large service is spread over much memory.
    const [hosts, zones] = [new Set<string>(), new Set<string | null>()];
    for (const { declared } of instances) {
      if (isIP(declared.host) === 0) hosts.add(declared.host);
      zones.add(zoneOf(declared));
    }
    for (const { instance } of far) if (isIP(instance.declared.host) === 0) hosts.add(instance.declared.host);
    this.#watch(hosts);
    return new Assignment(this.#shared, {
      name: this.variant,
      instances,
      zones,
      far,
      split,
      isDelayed: this.#mustDelay(),
    });
  }

  close(): void {
    this.#watch(new Set());
    this.#otherRegions?.close();
  }

  /** A steady stream of new names must not hold back responses for ever. */
  #mustDelay(): boolean {
    const { lookups } = this.#shared;
    const isWaiting = [...this.#hostNames].some((name) => lookups.isPending(name));
    this.#delayedSinceMs = isWaiting ? (this.#delayedSinceMs ?? performance.now()) : null;
    return this.#delayedSinceMs !== null && performance.now() - this.#delayedSinceMs < firstLookupMs;
  }

  #watch(names: ReadonlySet<string>): void {
    const { lookups } = this.#shared;
    for (const name of this.#hostNames) if (!names.has(name)) lookups.unwatch(name, this.#lookupChanged);
    for (const name of names) if (!this.#hostNames.has(name)) lookups.watch(name, this.#lookupChanged);
    this.#hostNames = names;
  }
}

interface Content {
  readonly name: string;
  readonly instances: readonly Instance[];
  readonly zones: ReadonlySet<string | null>;
  readonly far: readonly FarInstance[];
  readonly split: TrafficSplit;
  readonly isDelayed: boolean;
}

/** An assignment with more instances is encoded in turns. */
const instancesPerTurn = 1_000;

/** The endpoints of one name at one moment. */
export class Assignment {
  readonly name: string;
  readonly instanceCount: number;
  /**
   * Some host names are being looked up, and another assignment follows. This one must not be sent: it could be empty,
   * and gRPC fails calls at once on an empty list.
   */
  readonly isDelayed: boolean;
  readonly #shared: Shared;
  readonly #content: Content;
  /** For each zone of the instances, and under "" for callers elsewhere. */
  readonly #resources = new Map<string, Uint8Array>();
  readonly #encodings = new Map<string, Promise<void>>();
  /** The same as whole responses of this version. */
  readonly #responses = new Map<string, EncodedResponse>();
  #version = "";

  constructor(shared: Shared, content: Content) {
    this.name = content.name;
    this.instanceCount = content.instances.length + content.far.length;
    this.isDelayed = content.isDelayed;
    this.#shared = shared;
    this.#content = content;
  }

  /** If not, wait for `encodeFor` before asking for the resource or the response. */
  isQuickFor(callerZone: string): boolean {
    return this.instanceCount <= instancesPerTurn || this.#resources.has(this.#groupOf(callerZone));
  }

  encodeFor(callerZone: string): Promise<void> {
    const zone = this.#groupOf(callerZone);
    const encoding = this.#encodings.getOrInsertComputed(zone, () => ownWorkInTurns(this.#encode(zone)));
    return encoding;
  }

  *#encode(zone: string): Steps<void> {
    const endpoints = yield* this.#endpointsFor(zone);
    const value = yield* clusterLoadAssignment.encodeInSteps({ clusterName: this.name, endpoints });
    this.#resources.set(zone, any.encode({ typeUrl: typeUrls.endpoints, value }));
  }

  #endpointsFor(zone: string): Steps<readonly LocalityLbEndpoints[]> {
    const { instances, far, split } = this.#content;
    return endpointsOf(
      instances,
      split,
      { zone, addressOf: (host) => this.#shared.lookups.addressOf(host) },
      far,
    );
  }

  resourceFor(callerZone: string): Uint8Array {
    const zone = this.#groupOf(callerZone);
    const resource =
      this.#resources.get(zone) ?? encodeAssignment(this.name, finish(this.#endpointsFor(zone)));
    this.#resources.set(zone, resource);
    return resource;
  }

  /** The whole response, for callers that need no other resource. */
  responseFor(callerZone: string): EncodedResponse {
    const { encoder } = this.#shared;
    const { version } = encoder;
    if (this.#version !== version) this.#responses.clear();
    this.#version = version;
    const zone = this.#groupOf(callerZone);
    const response = this.#responses.getOrInsertComputed(zone, () =>
      encoder.encode("endpoints", [this.resourceFor(zone)]),
    );
    return response;
  }

  #groupOf(callerZone: string): string {
    return this.#content.zones.has(callerZone) ? callerZone : "";
  }
}

export function encodeAssignment(clusterName: string, endpoints: readonly LocalityLbEndpoints[]): Uint8Array {
  return any.encode(packed(typeUrls.endpoints, clusterLoadAssignment, { clusterName, endpoints }));
}
