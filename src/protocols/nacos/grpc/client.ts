/** A gRPC client is its connection: its instances and its subscriptions last as long as that. */

import { randomUUID } from "node:crypto";
import { serviceResource, type Resource } from "../../../serving/access/rights.ts";
import { namesOfListener, type Program } from "../../../serving/clients/configuration-listeners.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { joinNames } from "../../../base/lib/names.ts";
import { connectionSession, type Declaration } from "../../../state/registry/model.ts";
import type { Caller, Core, Subscription } from "../../../serving/contract.ts";
import {
  Presence,
  type Departure,
  type PresentClient,
  type PresentInstance,
} from "../../../serving/writes/presence.ts";
import { GrpcError } from "../../../serving/listeners/grpc/errors.ts";
import { frameOf } from "../../../serving/listeners/grpc/framing.ts";
import { largeBodyBytes } from "../../../serving/listeners/http/body.ts";
import { WatchedNames } from "../../../serving/follow/watched-names.ts";
import type { GivenName } from "../configurations/fields.ts";
import { configurationResource } from "../configurations/configurations.ts";
import type { Accepted } from "../listeners/listen-batch.ts";
import { ListenedConfiguration } from "../listeners/listened-configuration.ts";
import { registryPlace, registryServiceName, type Place } from "../names.ts";
import { messageOf, type PayloadStream } from "./payload.ts";
import { changeAll, ProvidedService } from "./provided-service.ts";
import { notificationOf, Pushes } from "./pushes.ts";
import { RequestOutcomes } from "./request-outcomes.ts";
import type { Wanted } from "../naming/service-info.ts";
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

interface Subscribed {
  readonly resource: Resource;
  readonly end: () => void;
  /** What it takes in `WatchedNames`. */
  readonly names: readonly string[];
}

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
  readonly #subscriptions = new Map<string, Subscribed>();
  /** The subscriptions that are to configurations. */
  readonly #listened = new Map<string, ListenedConfiguration>();
  readonly #program: Program;
  #wasAskedToMove = false;
  #waitingMessages = 0;

  constructor(connection: Subscription, stream: PayloadStream, program: Program) {
    this.#program = program;
    this.#core = connection.caller.core;
    this.#connection = connection;
    this.#stream = stream;
    this.pushes = new Pushes(stream);
    this.requests = new RequestOutcomes(this.#core);
    connection.waitInDrains(this.pushes);
    this.presence = new Presence(connection, this);
    this.#allowMove();
    if (this.isGo) connection.beforeEnd(() => this.#askToListenAgain());
  }

  get isGo(): boolean {
    return this.#program.client.startsWith("Nacos-Go-Client:");
  }

  /**
   * The clients for Java and Go register and subscribe again within 3 s of a new connection. Python's takes up to 30 s,
   * which is the whole lease, so it stays, like every unknown client.
   */
  #allowMove(): void {
    // It ignores a reset while its member is healthy, so its stream ends instead. Before 2.3.0 it is slow to listen to its
    // configurations again, and later releases still call themselves 2.2.7.
    if (this.isGo) this.#connection.allowMove({ isSafe: () => this.#listened.size === 0 });
    if (!this.#program.client.startsWith("Nacos-Java-Client:")) return;
    const ask = (): void => {
      this.#wasAskedToMove = true;
      this.#stream.sendFrame(reset);
    };
    this.#connection.allowMove({ ask });
  }

  /**
   * Before 2.3.0, Go's client does not listen again on a new connection. But after a push it repeats its request until a
   * member accepts it.
   */
  #askToListenAgain(): void {
    if (this.#connection.isRevoked) return;
    for (const listened of this.#listened.values()) listened.push();
  }

  /** A large message waits for a turn. Later messages wait behind it, or it would undo their writes. */
  async turnFor(messageBytes: number): Promise<void> {
    if (messageBytes < largeBodyBytes && this.#waitingMessages === 0) return;
    this.#waitingMessages += 1;
    await this.#core.overload.nextPart();
    this.#waitingMessages -= 1;
  }

  /** From now on the client has exactly these instances in the service. */
  async provide(caller: Caller, at: Place, declared: readonly Declaration[]): Promise<void> {
    const place = registryPlace(at);
    const key = joinNames(place.namespace, place.service);
    this.#admit(caller, key, this.#provided);
    const provided = this.#provided.getOrInsertComputed(
      key,
      () => new ProvidedService(this.#core, place, this.#session),
    );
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

  /** Returns the configurations that the client must read. Clients repeat this from time to time, for all of them. */
  listen(caller: Caller, batch: readonly Accepted[]): readonly GivenName[] {
    const changed = new Set<string>();
    for (const one of batch) {
      const topic = JSON.stringify(one.given);
      if (this.#listenTo(caller, topic, one).report(caller, one.md5)) changed.add(topic);
    }
    // Go's client takes every configuration that the response does not name as current, even after a push.
    if (this.isGo) for (const [topic, { isAwaited }] of this.#listened) if (isAwaited) changed.add(topic);
    return Array.from(changed, (topic) => JSON.parse(topic) as GivenName);
  }

  #listenTo(caller: Caller, topic: string, { given, name }: Accepted): ListenedConfiguration {
    this.#admit(caller, topic, this.#subscriptions);
    const known = this.#listened.get(topic);
    if (known !== undefined) return known;
    const push = (): void =>
      this.pushes.push(topic, notificationOf("ConfigChangeNotifyRequest", { ...given, module: "config" }));
    const listened = new ListenedConfiguration(caller, name, this.#program, push);
    this.#keep(topic, configurationResource(name), () => listened.close(), namesOfListener(topic));
    this.#listened.set(topic, listened);
    return listened;
  }

  ignore(given: GivenName): void {
    this.#unsubscribe(JSON.stringify(given));
  }

  /** Ends the subscription at once, and throws, if the member has no room for it. */
  #keep(topic: string, resource: Resource, end: () => void, names: readonly string[] = [topic]): void {
    try {
      this.#core.shared(WatchedNames).mustTake(this.#connection.holder, names);
      this.#subscriptions.set(topic, { resource, end, names });
    } catch (error) {
      end();
      throw error;
    }
  }

  #unsubscribe(topic: string): void {
    const subscribed = this.#subscriptions.get(topic);
    if (subscribed === undefined) return;
    subscribed.end();
    this.#subscriptions.delete(topic);
    this.#listened.delete(topic);
    this.#core.shared(WatchedNames).giveBack(this.#connection.holder, subscribed.names);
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
    const services = [...this.#provided.values()];
    const counts = await changeAll(this.#core, services, (service) => service.leave(departure));
    return counts.reduce((sum, count) => sum + count, 0);
  }
}

function topicOf({ namespace, service, clusters }: Wanted): string {
  return JSON.stringify([namespace, registryServiceName(service), clusters]);
}
