/**
 * The client of one registry, and what a user of the package imports.
 *
 * Make one `Registry` for the whole process, share it, and close it at the end.
 */

import "./lib/needed-node.ts";
import { randomUUID } from "node:crypto";
import { EventEmitter } from "node:events";
import { hasLoopbackHost, isLoopbackHost } from "../base/lib/host-and-port.ts";
import { serverUrls } from "../base/lib/server-urls.ts";
import type { Attempt } from "./calls/attempt.ts";
import { backgroundClock, clock as systemClock, type Clock } from "./lib/clock.ts";
import { ClusterClient, type Answer, type Call } from "./cluster/cluster-client.ts";
import { repeatable } from "./cluster/repeats.ts";
import { Campaigns } from "./provider/campaigns.ts";
import { noElections, Stopping, type DrainObserver, type ShutDownOptions } from "./provider/stopping.ts";
import { elect, type ElectionOptions, type Leadership } from "./provider/election.ts";
import { RegistryError } from "./errors.ts";
import { addressOf } from "./provider/listening-server.ts";
import { Members } from "./cluster/members.ts";
import { MemoryRegistry } from "./memory-registry.ts";
import { checkOptions, type Declaration, type RegistryOptions } from "./options.ts";
import { defaultId, ownAddress } from "./provider/own-address.ts";
import {
  discoverParameters,
  exactInstancePath,
  exactInstancesPath,
  namedNamespace,
  queryString,
  revisionOf,
} from "./cluster/paths.ts";
import { Registration, type Removal } from "./provider/registration.ts";
import { warnOfRefusal } from "./refusals.ts";
import { Renewer } from "./provider/renewer.ts";
import { SavedLists } from "./discovery/saved-lists.ts";
import { SharedWatches } from "./discovery/shared-watch.ts";
import { Service, type Ejection, type ServiceOptions } from "./discovery/service.ts";
import { processShutdown, Shutdown, type SignalSource } from "./provider/shutdown.ts";
import { HttpTransport, type Transport } from "./cluster/transport.ts";
import type {
  CallOptions,
  DiscoverQuery,
  Discovery,
  Instance,
  ReadLevel,
  ServiceList,
  WatchEvent,
  WatchQuery,
} from "./types.ts";
import { watch } from "./discovery/watch.ts";

export { RegistryError } from "./errors.ts";
export type { CheckState } from "./types.ts";
export type { RegistryErrorCode } from "./errors.ts";
export type { Clock } from "./lib/clock.ts";
export type { Answer, Call } from "./cluster/cluster-client.ts";
export type { ElectionOptions, Leadership } from "./provider/election.ts";
export type { ShutDownOptions } from "./provider/stopping.ts";
export type { ListeningServer } from "./provider/listening-server.ts";
export type { Addresses } from "./memory-registry.ts";
export type { Declaration, RegistryOptions } from "./options.ts";
export type { Candidate, PickRequest, Policy, PolicyFunction } from "./calls/policies.ts";
export type { HealthCheck } from "./provider/health.ts";
export type {
  CloseOptions,
  Registration,
  RegistrationEvents,
  RegistrationState,
} from "./provider/registration.ts";
export type {
  Ejection,
  Picked,
  Service,
  ServiceEvents,
  ServiceOptions,
  ServiceState,
} from "./discovery/service.ts";
export type { Attempt } from "./calls/attempt.ts";
export type { BroadcastResult, CallDefaults } from "./calls/call.ts";
export type { ServiceRequestInit } from "./calls/fetch-request.ts";
export type { TlsOptions, Token } from "./cluster/transport.ts";
export type {
  AnswerSource,
  CallOptions,
  CheckDeclaration,
  DeclarationChange,
  DiscoverQuery,
  Discovery,
  Instance,
  InstanceFilter,
  InstanceStatus,
  ReadLevel,
  Revision,
  ServiceList,
  WatchEvent,
  WatchQuery,
} from "./types.ts";

/** For tests and the command line. */
export interface RegistryEnvironment {
  readonly clock?: Clock;
  /** Returns 0 (inclusive) to 1 (exclusive). */
  readonly random?: () => number;
  /** Distinguishes this process from an earlier one with the same id. */
  readonly session?: string;
  readonly signals?: SignalSource;
  /** Takes the place of the environment variables, which the command line has read itself. */
  readonly variables?: NodeJS.ProcessEnv;
  readonly drainObserver?: DrainObserver;
  /** Takes the place of HTTP. */
  readonly transport?: Transport;
}

/** The events of all registrations and services, with the one that they are about first. */
export interface RegistryEvents {
  waiting: [registration: Registration, error: RegistryError];
  registered: [registration: Registration, instance: Instance];
  lost: [registration: Registration, reason: "lease_ended" | "not_registered"];
  regained: [registration: Registration, instance: Instance];
  superseded: [registration: Registration];
  refused: [registration: Registration, error: RegistryError];
  attempt: [service: Service, attempt: Attempt];
  ejected: [service: Service, ejection: Ejection];
}

/** Random, once for each process, so that a restart is noticed. */
const processSession = randomUUID();
/**
 * Each presence takes a connection of its own, which is too much for a process that registers many instances
 * of others.
 */
const presencesMax = 20;

export class Registry extends EventEmitter<RegistryEvents> {
  readonly #options: RegistryOptions;
  readonly #servers: readonly string[];
  /** For calls that name none. Undefined: that of the token. */
  readonly #namespace: string | undefined;
  readonly #clock: Clock;
  readonly #session: string;
  readonly #transports: readonly Transport[];
  /** For calls that the application awaits. */
  readonly #cluster: ClusterClient;
  /** For lists and other background work, which must not keep the process alive. */
  readonly #background: ClusterClient;
  readonly #drainObserver: DrainObserver | undefined;
  readonly #watches: SharedWatches;
  readonly #renewer: Renewer;
  readonly #shutdown: Shutdown | undefined;
  readonly #saved: SavedLists | undefined;
  readonly #registrations = new Set<Registration>();
  /** By the path of the instance. */
  readonly #removals = new Map<string, Removal>();
  /** By error code: the last registration that has caused a warning. */
  readonly #warned = new Map<string, Registration>();
  readonly #leaderships = new Set<Leadership>();
  readonly #campaigns: Campaigns;
  /** The work that `lead` runs now. */
  readonly #jobs = new Map<Leadership, Promise<unknown>>();
  /** One for each call of `elect` that waits, and for each call of `lead`. */
  readonly #candidacies = new Set<object>();
  #stopping: Stopping | undefined;
  readonly #services = new Map<string, Service>();
  readonly #closed = new AbortController();
  /** The highest revision that this client has written. Its reads wait for it. */
  #written: { readonly cluster: string; readonly revision: number } | undefined;

  constructor(options: RegistryOptions = {}, environment: RegistryEnvironment = {}) {
    super();
    checkOptions("new Registry", options);
    this.#options = options;
    this.#drainObserver = environment.drainObserver;
    this.#clock = environment.clock ?? systemClock;
    this.#session = environment.session ?? processSession;
    const random = environment.random ?? Math.random;
    const memory = options.addresses === undefined ? undefined : new MemoryRegistry(options.addresses);
    const { variables = process.env } = environment;
    const { servers = variables["ROLLCALL_SERVER"] ?? [] } = options;
    this.#namespace =
      memory === undefined ? namedNamespace(variables["ROLLCALL_NAMESPACE"] || undefined) : undefined;
    this.#servers =
      memory === undefined
        ? serverUrls(servers, options.tls?.ca === undefined ? undefined : "tls.ca")
        : ["http://127.0.0.1"];
    const members = new Members(this.#servers, this.#clock, random);
    const clusterFor = (keepsProcessAlive: boolean): ClusterClient => {
      const {
        tls,
        // A token would win over the certificate that the program has chosen.
        token = tls?.cert === undefined ? variables["ROLLCALL_TOKEN"] || undefined : undefined,
        clientName = "node",
        timeoutMs = 5_000,
        attemptTimeoutMs = 2_000,
      } = options;
      const { clock = keepsProcessAlive ? systemClock : backgroundClock } = environment;
      const transport =
        environment.transport ??
        memory ??
        new HttpTransport({ token, tls, clientName, keepsProcessAlive, clock });
      return new ClusterClient({ transport, members, clock, random, timeoutMs, attemptTimeoutMs });
    };
    this.#cluster = clusterFor(true);
    this.#background = clusterFor(false);
    this.#transports = [this.#cluster.transport, this.#background.transport];
    this.#renewer = new Renewer({ send: (call) => this.#cluster.call(call), clock: this.#clock, random });
    this.#watches = new SharedWatches(this.#background, options.watchIdleMs ?? 4_500);
    this.#campaigns = new Campaigns(this.#clock);
    this.#saved =
      options.savedListsFolder === undefined ? undefined : new SavedLists(options.savedListsFolder);
    if (options.deregisterOnExit !== false) {
      const { signals } = environment;
      this.#shutdown = signals === undefined ? processShutdown() : new Shutdown(signals, this.#clock);
    }
  }

  /**
   * Registers an instance and keeps it registered until the handle, or this object, is closed. Rejects with a
   * RegistryError when the registry refuses it. When no member responds within `timeoutMs`, it resolves all
   * the same and goes on in the background: `ready()` of the handle resolves when the instance is listed.
   */
  async register(declaration: Declaration, options: CallOptions = {}): Promise<Registration> {
    this.#mustBeOpen();
    checkOptions("register", declaration);
    const { service, namespace = this.#namespace, id, server, health, checks, load, ...given } = declaration;
    mustBeName(service);
    if (this.#stopping?.isOver === true) this.#campaigns.resume();
    const address = server === undefined ? undefined : await addressOf(server, this.#clock);
    const { host: namedHost = address?.host, port = address?.port ?? 0, scheme = address?.scheme } = given;
    const host = namedHost ?? (await this.#ownHost());
    // The registry may have been closed meanwhile.
    this.#mustBeOpen();
    const name = { namespace, service, id: id ?? `${defaultId(host, port)}-${this.#session.slice(0, 6)}` };
    // The token's namespace is usually `default`.
    const path = exactInstancePath({ ...name, namespace: namespace ?? "default" });
    // It could remove the new registration.
    this.#removals.get(path)?.abandon();
    const registration = new Registration(
      {
        cluster: this.#cluster,
        background: this.#background,
        renewer: this.#renewer,
        session: this.#session,
        isIdPrivate: id === undefined,
        hasPresence: this.#registrations.size < presencesMax,
        server,
        health,
        checks,
        load,
        ownHost: namedHost === undefined ? () => this.#ownHost() : undefined,
        shutDown: (leaver) => new Stopping(this.#clock, this.#options, () => [leaver], noElections).done,
        wrote: (cluster, revision) => this.#wrote(cluster, revision),
        ended: (ended, removal) => {
          this.#ended(this.#registrations, ended);
          if (removal !== undefined) this.#keepRemoving(path, removal);
        },
      },
      name,
      { ...given, host, port, scheme },
    );
    if (
      given.host === undefined &&
      isLoopbackHost(address?.host ?? "") &&
      !this.#servers.every(hasLoopbackHost)
    )
      warn(
        "LOOPBACK",
        registration,
        `listens only on loopback, so other machines cannot call it. Let its server listen on 0.0.0.0, or give register the option host: "${host}" if all its consumers are on this machine`,
      );
    this.#passEventsOn(registration);
    this.#begun(this.#registrations, registration);
    try {
      await registration.start(options);
    } catch (error) {
      // A stop has overtaken it. An error would crash the program, which is about to end in order.
      if (registration.state === "closed" && this.#stopping?.isOver === false) return registration;
      await registration.close({ signal: options.signal });
      throw error;
    }
    return registration;
  }

  /**
   * Resolves when this process is the leader of the election: the only one of all that take part. It stays
   * the leader until it closes the handle, ends, or loses touch with the registry, which aborts the handle's
   * `signal`.
   */
  async elect(election: string, options: ElectionOptions = {}): Promise<Leadership> {
    this.#mustBeOpen();
    checkOptions("elect", options);
    const parts = {
      cluster: this.#cluster,
      renewer: this.#renewer,
      host: await this.#ownHost(),
      ended: (ended: Leadership) => this.#ended(this.#leaderships, ended),
    };
    // A signal must end a campaign too, also in a process that has registered nothing.
    this.#begun(this.#candidacies, parts);
    try {
      return await this.#campaigns.run(this.#untilClosed(options.signal), async (signal) => {
        const leadership = await elect(parts, election, this.#inNamespace(options), signal);
        this.#begun(this.#leaderships, leadership);
        return leadership;
      });
    } finally {
      this.#ended(this.#candidacies, parts);
    }
  }

  /**
   * Runs a job in only one of all processes that take part. If the leadership is lost, it waits for the job, and
   * campaigns again. A stop waits for the job too, and only then lets the next process lead.
   *
   * Resolves when the job has ended by itself, or when this process stops. Rejects as `elect` does, or with what the job
   * throws before its `signal` is aborted.
   */
  async lead(
    election: string,
    job: (leadership: Leadership) => unknown,
    options: ElectionOptions = {},
  ): Promise<void> {
    if (typeof job !== "function")
      throw new TypeError(`the job of lead must be a function; got ${typeof job}`);
    const candidacy = {};
    this.#begun(this.#candidacies, candidacy);
    try {
      while (await this.#runJob(await this.elect(election, options), job));
    } catch (error) {
      const isStopped = this.#closed.signal.aborted || this.#stopping !== undefined;
      if (!isStopped || !(error instanceof RegistryError) || error.code !== "closed") throw error;
    } finally {
      this.#ended(this.#candidacies, candidacy);
    }
  }

  /** Resolves with whether to campaign again. */
  async #runJob(leadership: Leadership, job: (leadership: Leadership) => unknown): Promise<boolean> {
    // Later than its entry in the map, because the job may stop this registry at once.
    const running = Promise.resolve(leadership).then(job);
    this.#jobs.set(leadership, running);
    try {
      await running.catch((error: unknown) => {
        if (!leadership.signal.aborted) throw error;
      });
      return leadership.signal.aborted && this.#stopping?.isOver !== false;
    } finally {
      this.#jobs.delete(leadership);
      // A stop keeps the leadership until the program's own step has ended.
      await this.#stopping?.done;
      await leadership.close();
    }
  }

  /**
   * Lists the instances of a service once. For repeated calls of a service, `service` keeps the list up to date.
   */
  async discover(service: string, query: DiscoverQuery = {}): Promise<Discovery> {
    mustBeName(service);
    const response = await this.#read<ServiceList>(
      exactInstancesPath(query.namespace ?? this.#namespace, service),
      query,
    );
    return { ...response.body, source: response.source };
  }

  /**
   * One instance, with what is left of its lease as the responding member sees it. Rejects with
   * `not_registered` when there is none.
   */
  async instance(
    {
      namespace = this.#namespace,
      service,
      id,
    }: { namespace?: string | undefined; service: string; id: string },
    options: ReadLevel & CallOptions = {},
  ): Promise<Instance & { readonly expiresInMs?: number }> {
    const path = exactInstancePath({ namespace, service, id });
    const response = await this.#read<{ instance: Instance & { expiresInMs?: number } }>(path, options);
    return response.body.instance;
  }

  /**
   * The service as a list that keeps itself up to date, to pick from and to call through. The same service
   * with the same options is the same object. It does not keep the process alive.
   */
  service(name: string, options: ServiceOptions = {}): Service {
    this.#mustBeOpen();
    mustBeName(name);
    // A policy of your own is a function, which has no text: only the very same one is the same.
    const { policy, ...rest } = options;
    const key = JSON.stringify([name, rest, typeof policy === "function" ? functionId(policy) : policy]);
    const known = this.#services.get(key);
    if (known !== undefined) return known.share();
    checkOptions("service", options);
    const service = new Service(
      {
        cluster: this.#background,
        clock: this.#clock,
        watches: this.#watches,
        saved: this.#saved,
        fetch: this.#options.fetch ?? globalThis.fetch,
        ended: () => this.#services.delete(key),
      },
      name,
      this.#inNamespace(options),
    );
    service.on("attempt", (attempt) => this.emit("attempt", service, attempt));
    service.on("ejected", (ejection) => this.emit("ejected", service, ejection));
    this.#services.set(key, service);
    return service.share();
  }

  /**
   * Each change once and in order, for as long as it is read: a broken connection is resumed at any member.
   */
  async *watch(query: WatchQuery = {}): AsyncGenerator<WatchEvent, void, undefined> {
    this.#mustBeOpen();
    const signal = this.#untilClosed(query.signal);
    const options = { idleTimeoutMs: this.#options.watchIdleMs ?? 4_500 };
    for await (const { event } of watch(this.#cluster, { ...this.#inNamespace(query), signal }, options))
      yield event;
  }

  /**
   * Any other call of the API, with this client's choice of members, retries and errors. A write takes effect at most
   * once. If its response is lost and a repeat is not safe, it rejects with the outcome `unknown`.
   */
  call<Body>(call: Call): Promise<Answer<Body>> {
    this.#mustBeOpen();
    const safe = repeatable(call);
    const signal = this.#untilClosed(call.signal);
    return this.#cluster.call<Body>({ ...(safe ?? call), signal }, { isOnce: safe === null });
  }

  /** The instances that are registered through this object now. */
  get registrations(): readonly Registration[] {
    return [...this.#registrations];
  }

  /**
   * Stops what this process provides, without a failed call: it aborts the signals of its leaderships, drains the
   * instances, lets their servers finish the open requests, runs `stop`, deregisters, and lets the next leaders begin. It takes `shutdownMs` at most. Calls to
   * other services keep working.
   *
   * A call during a stop joins it, also the stop that a signal has begun. Resolves with whether the registry has confirmed
   * that all instances are gone. Rejects only if `stop` does.
   */
  async shutDown(options: ShutDownOptions = {}): Promise<boolean> {
    checkOptions("shutDown", options);
    try {
      return await this.#stop().join(options, this.#options);
    } finally {
      this.#campaigns.reject(new RegistryError("closed", "this process stops, so it does not campaign"));
    }
  }

  /** Deregisters everything, stops all lists and watches, and closes the connections. Never rejects. */
  async close(): Promise<void> {
    this.#closed.abort(new RegistryError("closed", "this Registry was closed"));
    for (const leadership of this.#jobs.keys()) leadership.abandon("this Registry was closed");
    const items = [...this.#registrations, ...this.#leaderships];
    await Promise.all([this.#campaigns.idle(), ...items.map((item) => item.close())]);
    for (const removal of this.#removals.values()) removal.abandon();
    await Promise.all([...this.#services.values()].map((service) => service.stop()));
    await this.#saved?.close();
    for (const transport of this.#transports) transport.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** The process is asked to stop. */
  readonly #leave = (): Promise<unknown> => this.#stop().done;

  /** The stop that is in progress, or a new one. */
  #stop(): Stopping {
    if (this.#stopping?.isOver === false) return this.#stopping;
    const elections = {
      idle: this.#campaigns.idle(),
      leaderships: () => [...this.#leaderships],
      jobsEnded: () => Promise.allSettled(this.#jobs.values()),
      ofJobs: new Set(this.#jobs.keys()),
    };
    const leavers = () => this.registrations.map(({ leaver }) => leaver);
    this.#stopping = new Stopping(this.#clock, this.#options, leavers, elections, this.#drainObserver);
    this.#campaigns.suspend(this.#stopping.done);
    return this.#stopping;
  }

  /** The events that need attention become warnings if the application does not listen to them. */
  #passEventsOn(registration: Registration): void {
    registration.on("waiting", (error) => {
      if (!this.emit("waiting", registration, error))
        warn("NOT_REGISTERED", registration, "is not registered yet, and is tried again until it is", error);
    });
    registration.on("registered", (instance) => this.emit("registered", registration, instance));
    registration.on("lost", (reason) => this.emit("lost", registration, reason));
    registration.on("regained", (instance) => this.emit("regained", registration, instance));
    registration.on("superseded", () => {
      const isHeard = this.emit("superseded", registration) || registration.listenerCount("superseded") > 1;
      if (!isHeard)
        warn(
          "SUPERSEDED",
          registration,
          "is registered by another process now, so this process is not listed until the other one leaves",
        );
    });
    registration.on("refused", (error) => {
      if (this.emit("refused", registration, error) || registration.listenerCount("refused") > 1) return;
      // An ended token is one cause, however many instances it has.
      const other = this.#warned.get(error.code);
      if (other !== registration && other?.state !== "closed" && other?.lastError?.code === error.code)
        return;
      this.#warned.set(error.code, registration);
      warnOfRefusal(`${registration.service}/${registration.id}`, error);
    });
  }

  #keepRemoving(path: string, removal: Removal): void {
    this.#removals.get(path)?.abandon();
    this.#removals.set(path, removal);
    void removal.done.then(() => this.#removals.get(path) === removal && this.#removals.delete(path));
  }

  async #read<Body>(path: string, query: DiscoverQuery): Promise<Answer<Body>> {
    this.#mustBeOpen();
    // This client reads its own writes, whichever member responds.
    const written = this.#written && revisionOf(this.#written.cluster, this.#written.revision);
    return this.#cluster.call<Body>({
      method: "GET",
      path,
      query: queryString(discoverParameters({ ...query, minRevision: query.minRevision ?? written })),
      waitMs: query.waitMs,
      timeoutMs: query.timeoutMs,
      signal: this.#untilClosed(query.signal),
    });
  }

  #inNamespace<Options extends { readonly namespace?: string | undefined }>(options: Options): Options {
    return { ...options, namespace: options.namespace ?? this.#namespace };
  }

  #ownHost(): Promise<string> {
    return this.#options.addresses === undefined ? ownAddress(this.#servers) : Promise.resolve("127.0.0.1");
  }

  #wrote(cluster: string, revision: number): void {
    if (this.#written?.cluster === cluster && this.#written.revision >= revision) return;
    this.#written = { cluster, revision };
  }

  #begun<Item>(among: Set<Item>, item: Item): void {
    this.#shutdown?.add(this.#leave);
    among.add(item);
  }

  #ended<Item>(among: Set<Item>, item: Item): void {
    among.delete(item);
    if (this.#registrations.size + this.#leaderships.size + this.#candidacies.size === 0)
      this.#shutdown?.remove(this.#leave);
  }

  #untilClosed(signal: AbortSignal | undefined): AbortSignal {
    return signal === undefined ? this.#closed.signal : AbortSignal.any([this.#closed.signal, signal]);
  }

  #mustBeOpen(): void {
    if (this.#closed.signal.aborted) throw this.#closed.signal.reason;
  }
}

/** For programs without types: a missing name would become the service "undefined". */
function mustBeName(service: unknown): void {
  if (typeof service === "string" && service !== "") return;
  throw new TypeError(`the name of the service must be a string such as "payments"; got ${String(service)}`);
}

/** For an application that does not listen to the event. */
function warn(code: string, { service, id }: Registration, what: string, error?: Error): void {
  const why = error === undefined ? "" : `: ${error.message}`;
  process.emitWarning(`${service}/${id} ${what}${why}`, { code: `ROLLCALL_${code}` });
}

const functionIds = new WeakMap<object, string>();

function functionId(policy: object): string {
  return functionIds.getOrInsertComputed(policy, () => randomUUID());
}
