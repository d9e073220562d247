/**
 * A client is its connection. What it has registered stays while the connection is open, without heartbeats, and leaves
 * at once when it breaks. When the member ends it, the client goes on at another one, and its instances stay for the
 * rest of their lease.
 */

import type { GrpcCall } from "../grpc/method.ts";
import { randomUUID } from "node:crypto";
import type { RunningMember } from "../../ports/server-state.ts";
import { RollcallError } from "../../lib/errors.ts";
import { joinNames } from "../../lib/names.ts";
import type { Logger } from "../../observability/logger.ts";
import { connectionSession, type Declaration } from "../../registry/model.ts";
import { GrpcError } from "../grpc/errors.ts";
import { ownWriter, type Writer } from "./change-keys.ts";
import { ConfigurationChanges } from "./configuration-changes.ts";
import type { GivenName } from "./configuration-fields.ts";
import type { ProvidedAddress, ProvidedAddresses } from "./provided-address.ts";
import type { ConfigurationName } from "../../keyspace/configuration-keys.ts";
import type { Wanted } from "./service-info.ts";
import { registryPlace, serviceOf, type Place } from "./names.ts";
import { payloadOf, type PayloadStream } from "./payload.ts";
import { ProvidedService } from "./provided-service.ts";
import type { ServiceList, ServiceLists } from "./service-lists.ts";
import { Subscription, type Followed } from "./subscription.ts";

/** Clients send something every 5 s. One that is silent for longer than this is asked, and has until the next check. */
const silentMsMax = 20_000;
const checkEveryMs = 5_000;

/** Long enough for a client to find another member. */
export const leaseMs = 30_000;
const renewEveryMs = 9_000;

/** The most services that one client can provide. It can follow as many services and configurations together. */
const servicesMax = 10_000;

export class Client {
  readonly #running: RunningMember;
  readonly #stream: PayloadStream;
  readonly #lists: ServiceLists;
  readonly #logger: Logger;
  readonly #session = connectionSession + randomUUID();
  readonly #addresses: ProvidedAddresses;
  readonly #provided = new Map<string, ProvidedService>();
  readonly #subscriptions = new Map<string, Subscription>();
  readonly #timer: NodeJS.Timeout;
  #heardAtMs = performance.now();
  #renewedAtMs = performance.now();
  #isGone = false;

  constructor(
    running: RunningMember,
    stream: PayloadStream,
    lists: ServiceLists,
    addresses: ProvidedAddresses,
    logger: Logger,
  ) {
    this.#addresses = addresses;
    this.#running = running;
    this.#stream = stream;
    this.#lists = lists;
    this.#logger = logger;
    this.#timer = setInterval(() => this.#check(), checkEveryMs);
    stream.output.once("close", () => this.end("the connection broke"));
  }

  get isGone(): boolean {
    return this.#isGone;
  }

  heard(): void {
    this.#heardAtMs = performance.now();
  }

  /** From now on the client has exactly these instances in the service. */
  async provide(writer: Writer, at: Place, declared: readonly Declaration[]): Promise<void> {
    this.#mustBeThere();
    const place = registryPlace(at);
    const key = joinNames(place.namespace, place.service);
    const provided = this.#provided.get(key) ?? new ProvidedService(this.#addresses, place, this.#session);
    checkPlaceFor(key, this.#provided);
    this.#provided.set(key, provided);
    try {
      await provided.replace(writer, declared);
    } finally {
      if (provided.isUnused) this.#provided.delete(key);
    }
  }

  subscribe(wanted: Wanted): ServiceList {
    const key = keyOf(wanted);
    // This must come first: a list without subscribers would never be deleted.
    this.#mustHavePlaceFor(key);
    const list = this.#lists.of(this.#running, wanted);
    this.#follow(key, list);
    return list;
  }

  unsubscribe(wanted: Wanted): void {
    this.#ignore(keyOf(wanted));
  }

  /** Clients repeat it from time to time, for all that they listen to. */
  listen(name: ConfigurationName, given: GivenName): void {
    const key = JSON.stringify(given);
    if (this.#subscriptions.has(key)) return;
    this.#mustHavePlaceFor(key);
    this.#follow(
      key,
      new ConfigurationChanges((this.#running as GrpcCall).caller.core.own, name, given, this.#logger),
    );
  }

  ignore(given: GivenName): void {
    this.#ignore(JSON.stringify(given));
  }

  #mustHavePlaceFor(key: string): void {
    this.#mustBeThere();
    checkPlaceFor(key, this.#subscriptions);
  }

  #follow(key: string, followed: Followed): void {
    const before = this.#subscriptions.get(key);
    this.#subscriptions.set(key, new Subscription(this.#stream, followed));
    before?.close();
  }

  #ignore(key: string): void {
    this.#subscriptions.get(key)?.close();
    this.#subscriptions.delete(key);
  }

  acknowledged(requestId: string): void {
    for (const subscription of this.#subscriptions.values()) subscription.acknowledged(requestId);
  }

  end(reason: string): void {
    if (this.#isGone) return;
    this.#isGone = true;
    clearInterval(this.#timer);
    for (const subscription of this.#subscriptions.values()) subscription.close();
    this.#stream.end(new GrpcError("unavailable", reason));
    if (!this.#running.hub.isStopped) void this.#leave(reason);
    else for (const service of this.#provided.values()) void service.abandon();
  }

  #mustBeThere(): void {
    if (this.#isGone) throw new RollcallError("unavailable", "The connection has ended.");
  }

  async #leave(reason: string): Promise<void> {
    const provided = [...this.#provided.values()];
    const instances = provided.reduce((sum, { addresses }) => sum + addresses.size, 0);
    try {
      await Promise.all(provided.map((service) => service.leave(ownWriter(this.#running.member))));
      if (instances > 0) this.#logger.info({ instances, reason }, "Nacos client disconnected");
    } catch (error) {
      this.#logger.warn(
        { instances, reason, error: (error as Error).message },
        "Nacos client disconnected, but its instances could not be removed: they expire after their TTL",
      );
    }
  }

  #check(): void {
    const nowMs = performance.now();
    if (nowMs - this.#heardAtMs > silentMsMax + checkEveryMs) {
      // After a pause of this process, its timers run before it reads what has arrived.
      const heardAtMs = this.#heardAtMs;
      setImmediate(() => this.#heardAtMs === heardAtMs && this.end("silence"));
    } else if (nowMs - this.#heardAtMs > silentMsMax)
      this.#stream.send(
        payloadOf("ClientDetectionRequest", { headers: {}, requestId: "0", module: "internal" }),
      );
    if (nowMs - this.#renewedAtMs < renewEveryMs) return;
    this.#renewedAtMs = nowMs;
    for (const { addresses } of this.#provided.values())
      for (const address of addresses.values()) renewTogether(this.#running, address);
  }
}

/** Of all clients: services whose instances are renewed together, within a second. */
const renewedNext = new Map<ProvidedAddress, RunningMember>();

/** Renewals of one turn share an entry of the log. With 1,500 idle clients this saves a quarter of processor time. */
function renewTogether(running: RunningMember, address: ProvidedAddress): void {
  if (renewedNext.size === 0)
    setTimeout(() => {
      for (const [one, { member }] of renewedNext)
        void member.renew([{ key: one.key, incarnation: one.incarnation, status: null }], renewEveryMs).then(
          () => one.restore(),
          () => {},
        );
      renewedNext.clear();
    }, 1_000).unref();
  renewedNext.set(address, running);
}

function keyOf({ namespace, service, clusters }: Wanted): string {
  return JSON.stringify([namespace, serviceOf(service), clusters]);
}

function checkPlaceFor(key: string, services: ReadonlyMap<string, unknown>): void {
  if (services.size >= servicesMax && !services.has(key))
    throw new RollcallError("too_large", `A client can have ${servicesMax} services.`);
}
