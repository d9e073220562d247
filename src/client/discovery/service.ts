/**
 * A service as its callers see it: a list that keeps itself up to date, a synchronous `pick`, and calls with
 * retries.
 */

import { EventEmitter } from "node:events";
import { counted } from "../../base/lib/in-words.ts";
import type { TrafficSplit } from "../../base/lib/traffic-split.ts";
import { outcomeOfReported, type Attempt } from "../calls/attempt.ts";
import { Balancer } from "../calls/balancer.ts";
import type { Cancel, Clock } from "../lib/clock.ts";
import type { ClusterClient } from "../cluster/cluster-client.ts";
import { RegistryError } from "../errors.ts";
import { ListUpdater, type ListSource } from "./list-updater.ts";
import { matches } from "./instance-set.ts";
import type { PickRequest, Policy, PolicyFunction } from "../calls/policies.ts";
import { RetryBudget } from "../calls/retry-budget.ts";
import type { SharedWatches } from "./shared-watch.ts";
import type { SavedLists } from "./saved-lists.ts";
import {
  callAll,
  callOne,
  type BroadcastResult,
  type CallDefaults,
  type CalledService,
} from "../calls/call.ts";
import { FetchRequest, pathAndInit, type ServiceRequestInit } from "../calls/fetch-request.ts";
import type { Answer, Sendable } from "../calls/sendable.ts";
import { soon } from "../lib/timers.ts";
import type { Instance, InstanceFilter } from "../types.ts";

export interface ServiceOptions extends InstanceFilter, Partial<CallDefaults> {
  readonly namespace?: string | undefined;
  /** Default `leastLoaded`. */
  readonly policy?: Policy | PolicyFunction | undefined;
  /** Prefer the instances of this zone, while it has enough of them. */
  readonly preferZone?: string | undefined;
  /**
   * An instance that has just been listed gets its full share of the calls after this time. Default 10,000.
   */
  readonly slowStartMs?: number | undefined;
  /** A list that no member has confirmed for this long is called stale. Default 5,000. */
  readonly staleAfterMs?: number | undefined;
}

export interface ServiceState {
  readonly instances: readonly Instance[];
  readonly revision: number;
  /** Upper bound of the list's age, milliseconds. Infinite before the first. */
  readonly ageMs: number;
  readonly stale: boolean;
  readonly source: ListSource;
  /** Why the list is not being renewed. Null while it is. */
  readonly lastError: unknown;
}

/**
 * An instance picked for one request. Call `done` once, with the error if there was one.
 * An error that has a `response` counts by its status.
 */
export interface Picked {
  readonly instance: Instance;
  /** Such as `http://10.0.0.7:8080`, without a slash at the end. */
  readonly url: string;
  done(error?: unknown): void;
}

export interface Ejection {
  readonly instance: Instance;
  readonly forMs: number;
}

export interface ServiceEvents {
  change: [instances: readonly Instance[]];
  stale: [state: ServiceState];
  fresh: [state: ServiceState];
  /** One request to one instance is over. A `number` above 1 is a retry. */
  attempt: [attempt: Attempt];
  /** An instance failed too often and gets no calls for a while. */
  ejected: [ejection: Ejection];
}

export interface ServiceParts {
  /** For background work: a list must not keep the process alive. */
  readonly cluster: ClusterClient;
  readonly watches: SharedWatches;
  readonly saved: SavedLists | undefined;
  readonly fetch: typeof fetch;
  /** For timeouts of calls that the application awaits. */
  readonly clock: Clock;
  /** Called once, when the list is closed. */
  readonly ended: () => void;
}

/**
 * Services call services, and each of them retries. With a larger share an overload would not end, because
 * the retries of one service are calls to the next.
 */
const retryBudget = { perCall: 0.2, perSecond: 1, max: 50 };
/** The longest time that a timer of Node takes, 24 days. */
const foreverMs = 2 ** 31 - 1;

export class Service extends EventEmitter<ServiceEvents> {
  readonly name: string;
  readonly #parts: ServiceParts;
  readonly #options: ServiceOptions;
  readonly #staleAfterMs: number;
  readonly #updater: ListUpdater;
  readonly #balancer: Balancer;
  readonly #called: CalledService;
  readonly #closed = new AbortController();
  readonly #refusals = new EventEmitter<{ refused: [] }>().setMaxListeners(0);
  #instances: readonly Instance[] = [];
  #listed: readonly Instance[] = [];
  #isStale = false;
  #cancelStale: Cancel = () => {};
  /** Each `registry.service()` gives this object to another user, and each of them may close it. */
  #users = 0;
  readonly #running: Promise<void>;

  /** Not for users: `Registry.service` makes it. */
  constructor(parts: ServiceParts, name: string, options: ServiceOptions) {
    super();
    // Any number of calls may wait for the first list.
    this.setMaxListeners(0);
    this.name = name;
    this.fetch = this.fetch.bind(this);
    this.#parts = parts;
    this.#options = options;
    this.#staleAfterMs = options.staleAfterMs ?? 5_000;
    const { cluster, clock, watches, saved } = parts;
    const { policy = "leastLoaded", preferZone, slowStartMs = 10_000 } = options;
    this.#balancer = new Balancer({ policy, preferZone, slowStartMs }, clock, cluster.random);
    this.#called = {
      name,
      balancer: this.#balancer,
      budget: new RetryBudget(clock, retryBudget),
      clock,
      random: cluster.random,
      defaults: options,
      nobody: () => this.#nobody(),
      attempted: (attempt) => this.emit("attempt", attempt),
      ejected: (instance, forMs) => this.emit("ejected", { instance, forMs }),
    };
    this.#updater = new ListUpdater(
      cluster,
      { namespace: options.namespace, name },
      { watches, saved },
      {
        changed: (all, split) => this.#changed(all, split),
        loads: (loads) => this.#balancer.updateLoads(loads),
        confirmed: () => this.#confirmed(),
        refused: () => this.#refusals.emit("refused"),
      },
    );
    this.#running = this.#updater.run();
  }

  get state(): ServiceState {
    const { ageMs, revision, source, lastError } = this.#updater;
    const stale = ageMs >= this.#staleAfterMs;
    return { instances: this.#instances, revision, ageMs, stale, source, lastError };
  }

  /** The instances that match the options, sorted by id. */
  get instances(): readonly Instance[] {
    return this.#instances;
  }

  /** Instances that failed lately and get no calls for a while. */
  get ejected(): readonly Instance[] {
    return this.#balancer.ejected.map(({ instance }) => instance);
  }

  /**
   * Waits for the first list, and until it has `min` instances (default 1). Rejects with a RegistryError
   * `timeout` after `timeoutMs`, or at once with the registry's refusal.
   */
  async ready(
    options: {
      min?: number | undefined;
      timeoutMs?: number | undefined;
      signal?: AbortSignal | undefined;
    } = {},
  ): Promise<this> {
    const { min = 1, timeoutMs = foreverMs, signal } = options;
    const isListed = (): boolean => this.#updater.source !== "none" && this.#instances.length >= min;
    if (await this.#until(isListed, timeoutMs, signal)) return this;
    const cause = this.#updater.lastError;
    const why =
      this.#updater.source === "none"
        ? `no list after ${timeoutMs} ms; the registry does not answer${Error.isError(cause) ? `: ${cause.message}` : ""}`
        : `${counted(this.#instances.length, "instance")} after ${timeoutMs} ms, waiting for ${min}`;
    throw new RegistryError("timeout", `${this.name}: ${why}`, { retryable: true, cause });
  }

  /**
   * Chooses an instance for a request that you send yourself. Throws a RegistryError `no_instances` when
   * there is none.
   */
  pick(request: PickRequest = {}): Picked {
    this.#closed.signal.throwIfAborted();
    const target = this.#balancer.pick(request);
    if (target === undefined) throw this.#nobody();
    const { clock } = this.#parts;
    const { instance, url } = target;
    const pickedAt = clock.now();
    target.started(pickedAt);
    let isDone = false;
    return {
      instance,
      url,
      done: (error?: unknown) => {
        if (isDone) return;
        isDone = true;
        const [outcome, status] = outcomeOfReported(error);
        const forMs = this.#balancer.finished(target, outcome, clock.now() - pickedAt, status);
        if (forMs > 0) this.emit("ejected", { instance, forMs });
      },
    };
  }

  /**
   * Like the global `fetch`, but calls one of the instances, and another one if that fails. See `ServiceRequestInit`
   * for what is repeated. Of a URL, only the path and the query count. It can be passed on without its service.
   */
  async fetch(input: string | URL | Request, given: ServiceRequestInit = {}): Promise<Response> {
    const [path, init] = await pathAndInit(this.name, input, given);
    const timeoutMs = await this.#firstList(init);
    return callOne(this.#called, new FetchRequest(this.#parts.fetch, path, init), { ...init, timeoutMs });
  }

  /**
   * Sends the request to every instance once. Never rejects because of an instance: each has its own result.
   */
  async broadcast(input: string, given: ServiceRequestInit = {}): Promise<readonly BroadcastResult[]> {
    const [path, init] = await pathAndInit(this.name, input, given);
    const timeoutMs = await this.#firstList(init);
    return callAll(this.#called, new FetchRequest(this.#parts.fetch, path, init), { ...init, timeoutMs });
  }

  /** Not for users: a call whose bytes the proxy sends. It waits for the first list as long as `fetch` does by default. */
  call<Response extends Answer>(request: Sendable<Response>): Promise<Response> {
    if (this.#updater.source !== "none") return callOne(this.#called, request, {});
    const timeoutMs = Math.min(this.#options.timeoutMs ?? Infinity, 10_000);
    return this.#firstList({ timeoutMs, signal: request.signal }).then(() =>
      callOne(this.#called, request, {}),
    );
  }

  /** Not for users: all instances of the service, whatever their status and the options. */
  get listed(): readonly Instance[] {
    return this.#listed;
  }

  /**
   * Ends this use of the list. It stops when every user of it has closed it. The last list stays readable.
   */
  async close(): Promise<void> {
    this.#users -= 1;
    if (this.#users <= 0) await this.stop();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Not for users: `Registry.service` gives this object to one more. */
  share(): this {
    this.#users += 1;
    return this;
  }

  /** Not for users: stops following the service, even if it is still in use. */
  async stop(): Promise<void> {
    if (this.#closed.signal.aborted) return this.#running;
    this.#closed.abort(new RegistryError("closed", `${this.name}: the list was closed`));
    this.#updater.close();
    this.#cancelStale();
    this.#parts.ended();
    return this.#running;
  }

  /**
   * Right after the start there is no list yet, which is not the same as an empty one. Returns what is left
   * of the call's time.
   */
  async #firstList({
    timeoutMs = this.#options.timeoutMs ?? 10_000,
    signal,
  }: ServiceRequestInit): Promise<number> {
    this.#closed.signal.throwIfAborted();
    if (this.#updater.source !== "none") return timeoutMs;
    const { clock } = this.#parts;
    const startedAt = clock.now();
    await this.ready({ min: 0, timeoutMs, ...(signal == null ? {} : { signal }) });
    return timeoutMs - (clock.now() - startedAt);
  }

  #nobody(): RegistryError {
    if (this.#updater.refusal !== null) return this.#updater.refusal;
    const why = this.#instances.length === 0 ? "no instance is listed" : "every listed instance has weight 0";
    return new RegistryError("no_instances", `${this.name}: ${why}`, { retryable: true });
  }

  #changed(all: readonly Instance[], split: TrafficSplit): void {
    this.#listed = all;
    this.#instances = all.filter((instance) => matches(instance, this.#options));
    // A client that asks for one version gets only that.
    this.#balancer.update(this.#instances, this.#options.version === undefined ? split : []);
    const instances = this.#instances;
    soon(() => this.emit("change", instances));
  }

  #confirmed(): void {
    this.#cancelStale();
    const leftMs = this.#staleAfterMs - this.#updater.ageMs;
    this.#cancelStale = this.#parts.cluster.clock.after(Math.max(0, leftMs), () => this.#turned(true));
    if (leftMs > 0) this.#turned(false);
  }

  #turned(isStale: boolean): void {
    if (this.#isStale === isStale) return;
    this.#isStale = isStale;
    this.emit(isStale ? "stale" : "fresh", this.state);
  }

  /**
   * Waits for a condition that only a change of the list can make true. Resolves with false at the timeout.
   */
  #until(isMet: () => boolean, timeoutMs: number, signal: AbortSignal | undefined): Promise<boolean> {
    const stop = signal ? AbortSignal.any([this.#closed.signal, signal]) : this.#closed.signal;
    return new Promise((resolve, reject) => {
      let cancel: Cancel = () => {};
      const finish = (settle: () => void): void => {
        this.off("change", check);
        this.#refusals.off("refused", check);
        stop.removeEventListener("abort", giveUp);
        cancel();
        settle();
      };
      const check = (): void => {
        const { refusal } = this.#updater;
        if (isMet()) finish(() => resolve(true));
        else if (refusal !== null) finish(() => reject(refusal));
      };
      const giveUp = (): void => finish(() => reject(stop.reason as Error));
      this.on("change", check);
      this.#refusals.on("refused", check);
      stop.addEventListener("abort", giveUp);
      cancel = this.#parts.clock.after(timeoutMs, () => finish(() => resolve(false)));
      if (stop.aborted) giveUp();
      else check();
    });
  }
}
