/** A gRPC client is its connection: its instances and its subscriptions last as long as that. */

import { randomUUID } from "node:crypto";
import { serviceResource, type Resource } from "../../serving/rights.ts";
import { configurationKeyName } from "../../state/keyspace/configuration-keys.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { joinNames } from "../../base/lib/names.ts";
import { connectionSession, type Declaration } from "../../state/registry/model.ts";
import type { Caller, Core, Subscription } from "../../serving/contract.ts";
import {
  Presence,
  type Departure,
  type PresentClient,
  type PresentInstance,
} from "../../serving/presence.ts";
import { GrpcError } from "../../serving/listeners/grpc/errors.ts";
import { frameOf } from "../../serving/listeners/grpc/framing.ts";
import { WatchedNames } from "../../serving/watched-names.ts";
import { nameOf, type GivenName } from "./configuration-fields.ts";
import { selectKeys } from "../common/keys/key-selection.ts";
import { configurationResource } from "./configurations.ts";
import { registryPlace, registryServiceName, type Place } from "./names.ts";
import { messageOf, type PayloadStream } from "./payload.ts";
import { ProvidedService } from "./provided-service.ts";
import { notificationOf, Pushes } from "./pushes.ts";
import { RequestOutcomes } from "./request-outcomes.ts";
import type { Wanted } from "./service-info.ts";
import { gatherMs, ServiceLists, type ServiceList } from "./service-lists.ts";

/** Clients send something every 5 s. After this much silence a client is probed at each check. */
const probeAfterMs = 10_000;
const probe = frameOf(
  messageOf("ClientDetectionRequest", { headers: {}, requestId: "0", module: "internal" }),
);

/** The client opens a new connection, and then closes this one. */
const reset = frameOf(messageOf("ConnectResetRequest", { headers: {}, requestId: "0", module: "internal" }));

/** Long enough for a client to find another member. */
export const leaseMs = 30_000;

/** The most services that one client can provide. It can subscribe to as many services and configurations together. */
const servicesMax = 10_000;

export class Client implements PresentClient {
  readonly checkEveryMs = 5_000;
  readonly silenceMsMax = 25_000;
  readonly presence: Presence;
  readonly pushes: Pushes;
  readonly requests: RequestOutcomes;
  readonly #core: Core;
  readonly #connection: Subscription;
  readonly #stream: PayloadStream;
  readonly #session = connectionSession + randomUUID();
  readonly #provided = new Map<string, ProvidedService>();
  /** By topic. */
  readonly #subscriptions = new Map<string, { readonly resource: Resource; readonly end: () => void }>();
  #wasAskedToMove = false;

  constructor(connection: Subscription, stream: PayloadStream) {
    this.#core = connection.caller.core;
    this.#connection = connection;
    this.#stream = stream;
    this.pushes = new Pushes(stream);
    this.requests = new RequestOutcomes(this.#core);
    connection.waitInDrains(this.pushes);
    this.presence = new Presence(connection, this);
  }

  /**
   * `version`: as the client names itself. The clients for Java and Go register and subscribe again within 3 s of a new
   * connection. Python's takes up to 30 s, which is the whole lease, so it stays, like every unknown client.
   */
  allowMove(version: string): void {
    // It ignores a reset while its member is healthy, so its stream ends instead.
    if (version.startsWith("Nacos-Go-Client:")) this.#connection.allowMove();
    if (!version.startsWith("Nacos-Java-Client:")) return;
    const ask = (): void => {
      this.#wasAskedToMove = true;
      this.#stream.sendFrame(reset);
    };
    this.#connection.allowMove({ ask });
  }

  /** From now on the client has exactly these instances in the service. */
  async provide(caller: Caller, at: Place, declared: readonly Declaration[]): Promise<void> {
    const place = registryPlace(at);
    const key = joinNames(place.namespace, place.service);
    this.#admit(caller, key, this.#provided);
    const provided = this.#provided.get(key) ?? new ProvidedService(this.#core, place, this.#session);
    this.#provided.set(key, provided);
    try {
      await provided.replace(caller, declared);
    } finally {
      if (provided.isUnused) this.#provided.delete(key);
    }
  }

  /** Resolves with the present list. */
  async subscribe(caller: Caller, wanted: Wanted): Promise<ServiceList> {
    const topic = topicOf(wanted);
    this.#admit(caller, topic, this.#subscriptions);
    const subscriber = {
      changed: (list: ServiceList) => this.pushes.push(topic, list.notification),
      lost: () => this.#end("a list could not be sent"),
    };
    const feed = this.#core.shared(ServiceLists).subscribe(caller, wanted, subscriber);
    this.#unsubscribe(topic);
    this.#keep(topic, serviceResource(registryPlace(wanted)), () => feed.unsubscribe(subscriber));
    const list = await feed.value;
    list.renewTime();
    // A client that has reconnected ignores the response, and waits for a push.
    if (this.#subscriptions.has(topic)) this.pushes.push(topic, list.notification, gatherMs);
    return list;
  }

  unsubscribe(wanted: Wanted): void {
    this.#unsubscribe(topicOf(wanted));
  }

  /** The caller has checked the right. Clients repeat this from time to time, for all their configurations. */
  listen(caller: Caller, given: GivenName): void {
    const topic = JSON.stringify(given);
    this.#admit(caller, topic, this.#subscriptions);
    if (this.#subscriptions.has(topic)) return;
    const notify = (): void =>
      this.pushes.push(topic, notificationOf("ConfigChangeNotifyRequest", { ...given, module: "config" }));
    const name = nameOf(caller, given);
    const key = selectKeys({ name: configurationKeyName(name) });
    this.#keep(topic, configurationResource(name), caller.follow(key, { changed: notify }).close);
  }

  ignore(given: GivenName): void {
    this.#unsubscribe(JSON.stringify(given));
  }

  /** Ends the subscription at once, and throws, if the member has no room for it. */
  #keep(topic: string, resource: Resource, end: () => void): void {
    try {
      this.#core.shared(WatchedNames).mustTake(this.#connection.holder, [topic]);
      this.#subscriptions.set(topic, { resource, end });
    } catch (error) {
      end();
      throw error;
    }
  }

  #unsubscribe(topic: string): void {
    this.#subscriptions.get(topic)?.end();
    if (this.#subscriptions.delete(topic))
      this.#core.shared(WatchedNames).giveBack(this.#connection.holder, [topic]);
    this.pushes.cancel(topic);
  }

  /** Whatever a token has opened on this connection ends with that token. */
  #admit(caller: Caller, key: string, open: ReadonlyMap<string, unknown>): void {
    if (this.presence.isOver) throw new RollcallError("unavailable", "The connection has ended.");
    if (open.size >= servicesMax && !open.has(key))
      throw new RollcallError(
        "too_large",
        `One connection can provide ${servicesMax} services, and have as many subscriptions.`,
      );
    this.#connection.bind(caller);
  }

  #end(reason: string): void {
    this.#stream.end(new GrpcError("unavailable", reason));
  }

  // What `Presence` calls.

  instances(): readonly PresentInstance[] {
    const instances = [];
    for (const { addresses } of this.#provided.values())
      for (const { renewed } of addresses.values()) if (renewed !== null) instances.push(renewed);
    return instances;
  }

  watched(): readonly Resource[] {
    return [...this.#subscriptions.values()].map(({ resource }) => resource);
  }

  lost({ namespace, service, id }: PresentInstance): void {
    this.#provided.get(joinNames(namespace, service))?.addresses.get(id)?.restore();
  }

  checked(silentMs: number): void {
    if (silentMs > probeAfterMs) this.#stream.sendFrame(probe);
  }

  mayHaveMoved(): boolean {
    return this.#wasAskedToMove || this.requests.hasReasonToMove;
  }

  disconnect(reason: string): void {
    for (const topic of this.#subscriptions.keys()) this.#unsubscribe(topic);
    for (const service of this.#provided.values()) void service.abandon();
    this.#end(reason);
  }

  async leave(departure: Departure): Promise<number> {
    const counts = await Promise.all(this.#provided.values().map((service) => service.leave(departure)));
    return counts.reduce((sum, count) => sum + count, 0);
  }
}

function topicOf({ namespace, service, clusters }: Wanted): string {
  return JSON.stringify([namespace, registryServiceName(service), clusters]);
}
