/**
 * The handle of one registered instance. It keeps the instance registered until it is closed, and says when
 * it could not.
 *
 * States:
 * - `registering`: no member has taken the registration yet. It goes on in the background.
 * - `registered`.
 * - `lost`: the lease has run out by this process's clock, or the registry does not know it. It is registered
 *   again.
 * - `superseded`: another process has registered the same id. Two processes that take an id from each other
 *   help nobody, so this one waits until the id is free.
 * - `closed`.
 */

import { randomUUID } from "node:crypto";
import { awaitConsumers, warnOfConsumers, type Polling } from "./drain.ts";
import { clusterWaitMs, type DrainLimits, type Leaver } from "./stopping.ts";
import { EventEmitter, once } from "node:events";
import { fullJitter } from "../../base/lib/backoff.ts";
import { endsWithin, sleep } from "../lib/clock.ts";
import { untilFree } from "./claim.ts";
import type { Answer, ClusterClient } from "../cluster/cluster-client.ts";
import { RegistryError } from "../errors.ts";
import { Lease } from "./lease.ts";
import { onClosing, type ListeningServer } from "./listening-server.ts";
import { instancePath, queryString, type InstanceName } from "../cluster/paths.ts";
import { keepPresence } from "./presence.ts";
import type { Renewable, Renewer } from "./renewer.ts";
import { soon } from "../lib/timers.ts";
import type {
  CallOptions,
  CheckDeclaration,
  DeclarationChange,
  Instance,
  InstanceStatus,
  RegisterResponse,
} from "../types.ts";

export type RegistrationState = "registering" | "registered" | "lost" | "superseded" | "closed";

/**
 * Returns the status, or whether the instance is healthy: `up` or `down`. One that throws, or takes longer than 5 s,
 * is `down`.
 */
export type HealthCheck = (signal: AbortSignal) => HealthResult | Promise<HealthResult>;
type HealthResult = InstanceStatus | boolean;

export interface RegistrationEvents {
  /** No member has taken the first registration. It is tried again in the background. */
  waiting: [error: RegistryError];
  registered: [instance: Instance];
  /** The registry may not list the instance any more. It is being registered again. */
  lost: [reason: "lease_ended" | "not_registered"];
  /** Listed again. */
  regained: [instance: Instance];
  /** Another process holds this id now. When that one leaves, this one takes it again. */
  superseded: [];
}

export interface RegistrationParts {
  readonly cluster: ClusterClient;
  /** For background work, which must not keep the process alive. */
  readonly background: ClusterClient;
  readonly renewer: Renewer;
  /** Distinguishes this process from an earlier one with the same id. */
  readonly session: string;
  readonly hasPresence: boolean;
  readonly server: ListeningServer | undefined;
  readonly health: HealthCheck | undefined;
  readonly checks: readonly CheckDeclaration[] | undefined;
  readonly load: (() => number) | undefined;
  /** Looks up the machine's address. Undefined where the application named one. */
  readonly ownHost: (() => Promise<string>) | undefined;
  /** Stops this instance alone. */
  readonly shutDown: (leaver: Leaver) => Promise<unknown>;
  /** Called with every revision that this registration has written. */
  readonly wrote: (cluster: string, revision: number) => void;
  /** Called once, when the registration is over. */
  readonly ended: (registration: Registration) => void;
}

const regainBounds = { firstMs: 200, maxMs: 10_000 };
const checkEveryMs = 5_000;
/** The callback of `server.close()` waits this long for the deregistration. */
const closedServerWaitMs = 1_000;

export class Registration extends EventEmitter<RegistrationEvents> {
  /** Not for users: what a stop needs. */
  readonly leaver: Leaver;
  readonly #parts: RegistrationParts;
  readonly #name: InstanceName;
  #declaration: DeclarationChange;
  #state: RegistrationState = "registering";
  #instance: Instance | undefined;
  /** False once another process has taken the id. */
  #isOurs = false;
  readonly #lease: Lease;
  readonly #renewable: Renewable;
  /** The registration request in progress, if there is one. Never rejects. */
  #registering: Promise<void> = Promise.resolve();
  #isRegaining = false;
  #presence = new AbortController();
  readonly #stop = new AbortController();
  #closing: Promise<boolean> | undefined;

  /** Not for users: `Registry.register` makes and registers it. */
  constructor(parts: RegistrationParts, name: InstanceName, declaration: DeclarationChange) {
    super();
    this.#parts = parts;
    this.#name = name;
    this.#declaration = declaration;
    this.#lease = new Lease(parts.cluster.clock, () => this.#lost("lease_ended"));
    const { server, cluster } = parts;
    this.leaver = {
      server,
      drain: (limits) => this.#drain(limits),
      close: (signal) => this.close({ signal }),
    };
    if (server !== undefined) {
      // An instance whose server is closed cannot be called.
      const ignore = onClosing(server, () => endsWithin(cluster.clock, closedServerWaitMs, this.close()));
      this.#stop.signal.addEventListener("abort", ignore);
    }
    this.#renewable = {
      name,
      incarnation: () => this.incarnation,
      ttlMs: () => this.instance.ttlMs,
      load: () => loadNow(parts.load),
      renewed: (sentAt) => this.#renewed(sentAt),
      refused: (code) => (code === "superseded" ? this.#superseded() : this.#notRegistered()),
    };
  }

  get namespace(): string {
    return this.#name.namespace;
  }

  get service(): string {
    return this.#name.service;
  }

  get id(): string {
    return this.#name.id;
  }

  get state(): RegistrationState {
    return this.#state;
  }

  /** The instance as the registry last returned it. Throws before the first response. */
  get instance(): Instance {
    if (this.#instance !== undefined) return this.#instance;
    throw new RegistryError("closed", `${this.#text} is not registered yet; await ready()`);
  }

  get incarnation(): number {
    return this.instance.incarnation;
  }

  /**
   * How long the registry is still bound to list this instance if no renewal reaches it any more,
   * milliseconds.
   */
  leaseRemainingMs(): number {
    return this.#lease.remainingMs();
  }

  /**
   * Resolves when the instance is listed. Rejects with the signal's reason, or when the registration is
   * closed.
   */
  async ready(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<this> {
    const stop = AbortSignal.any([this.#stop.signal, ...(options.signal ? [options.signal] : [])]);
    while (this.#state !== "registered") {
      stop.throwIfAborted();
      const heard = new AbortController();
      const signal = AbortSignal.any([stop, heard.signal]);
      const events = (["registered", "regained"] as const).map((event) => once(this, event, { signal }));
      await Promise.race(events).catch(() => {});
      heard.abort();
    }
    return this;
  }

  /**
   * Not for users: the first registration. Rejects when the registry refuses it. If no member responds, it is tried
   * again in the background.
   */
  async start(options: CallOptions): Promise<void> {
    if (this.#parts.health !== undefined) {
      this.#declaration = { ...this.#declaration, status: await this.#healthStatus(this.#parts.health) };
    }
    const first = this.#register(options);
    this.#registering = first.catch(() => {});
    try {
      await first;
    } catch (error) {
      if (!(error instanceof RegistryError) || isRefusal(error)) throw error;
      this.emit("waiting", error);
      this.#regain();
    }
    if (this.#stop.signal.aborted) throw this.#stop.signal.reason;
    void this.#checkAgain();
  }

  /**
   * Changes the declaration of the instance, for example `{ status: "draining" }`. Resolves when the change is
   * committed. Before the first registration it resolves at once, and the registration includes the change.
   */
  async update(change: DeclarationChange, options: CallOptions = {}): Promise<void> {
    await this.#update(change, options, false);
  }

  /** `isAutomatic`: the program did not ask for it, so it must not end an operator's drain. */
  async #update(change: DeclarationChange, options: CallOptions, isAutomatic: boolean): Promise<void> {
    this.#stop.signal.throwIfAborted();
    const known = withoutUndefined(change);
    // The next registration includes the change too.
    const metadata = { ...this.#declaration.metadata, ...change.metadata };
    this.#declaration = { ...this.#declaration, ...known, ...(change.metadata && { metadata }) };
    if (this.#state === "registered" || this.#state === "lost")
      await this.#change(known, options, isAutomatic);
  }

  /**
   * Deregisters, and stops renewing. Resolves with whether the registry confirmed that the instance is gone.
   * Never rejects: if no member responds, the registry removes the instance when its lease ends.
   */
  close(options: CallOptions = {}): Promise<boolean> {
    this.#closing ??= this.#close(options);
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Not for users: `Registry.shutDown` for this instance alone. */
  async shutDown(): Promise<void> {
    await this.#parts.shutDown(this.leaver);
  }

  get #text(): string {
    return `${this.#name.service}/${this.#name.id}`;
  }

  async #register(options: CallOptions, ifFree = false): Promise<void> {
    const declared = this.#declaration;
    const response = await this.#parts.cluster.call<RegisterResponse>({
      method: "PUT",
      path: instancePath(this.#name),
      body: { ...declared, checks: this.#parts.checks, session: this.#parts.session },
      headers: ifFree ? { "if-none-match": "*" } : {},
      // A new key each time: the session already makes this safe to repeat, and an old key would repeat an
      // response about a lease that may have ended since.
      idempotencyKey: randomUUID(),
      ...options,
    });
    const { instance, renewAfterMs, revision } = response.body;
    this.#instance = instance;
    this.#isOurs = true;
    this.#parts.wrote(response.source.cluster, revision);
    // The response may belong to the first attempt, so the lease counts from there.
    this.#lease.granted(response.firstSentAt, instance.ttlMs);
    if (this.#stop.signal.aborted) return;
    this.#parts.renewer.add(this.#renewable, response.firstSentAt, renewAfterMs);
    // It was changed while the registration was on its way.
    if (this.#declaration !== declared) await this.#change(this.#declaration, {}, true);
    this.#showPresence();
    this.#listed();
  }

  async #change(change: DeclarationChange, options: CallOptions, isAutomatic: boolean): Promise<void> {
    let response: Answer<{ instance: Instance; revision: number }>;
    try {
      response = await this.#parts.cluster.call({
        method: "PATCH",
        path: instancePath(this.#name),
        query: queryString({ incarnation: isAutomatic ? this.incarnation : undefined }),
        body: change,
        idempotencyKey: randomUUID(),
        ...options,
      });
    } catch (error) {
      // It is registered again with the change.
      if (error instanceof RegistryError && error.code === "not_registered") return this.#renewNow();
      throw error;
    }
    const { instance, revision } = response.body;
    const hasNewTtl = instance.ttlMs !== this.instance.ttlMs;
    this.#instance = instance;
    this.#parts.wrote(response.source.cluster, revision);
    if (!hasNewTtl) return;
    // How long the present lease lasts is only known after a renewal with the new TTL.
    this.#lease.dropped();
    this.#renewNow();
  }

  /** Renews at once. The response shows whether the registration still exists. */
  #renewNow(): void {
    this.#parts.renewer.add(this.#renewable, this.#parts.cluster.clock.now(), 0);
  }

  /** Each registration has its own connection: the old one says nothing about the new incarnation. */
  #showPresence(): void {
    this.#presence.abort();
    if (!this.#parts.hasPresence) return;
    this.#presence = new AbortController();
    const { incarnation, ttlMs } = this.instance;
    const instance = { ...this.#name, incarnation };
    const { signal } = this.#presence;
    void keepPresence(this.#parts.background, instance, ttlMs, () => this.#renewNow(), signal);
  }

  #renewed(sentAt: number): void {
    this.#lease.granted(sentAt, this.instance.ttlMs);
    this.#listed();
  }

  #listed(): void {
    if (this.#state === "registered") return;
    const event = this.#state === "registering" ? "registered" : "regained";
    this.#state = "registered";
    const instance = this.instance;
    soon(() => this.emit(event, instance));
  }

  #lost(reason: "lease_ended" | "not_registered"): void {
    if (this.#state !== "registered") return;
    this.#state = "lost";
    soon(() => this.emit("lost", reason));
  }

  #notRegistered(): void {
    this.#lease.dropped();
    this.#lost("not_registered");
    this.#regain();
  }

  #superseded(): void {
    this.#state = "superseded";
    this.#isOurs = false;
    this.#lease.dropped();
    this.#presence.abort();
    soon(() => this.emit("superseded"));
    this.#regain();
  }

  #regain(): void {
    if (this.#isRegaining) return;
    this.#isRegaining = true;
    this.#registering = this.#registerAgain().finally(() => (this.#isRegaining = false));
  }

  async #registerAgain(): Promise<void> {
    const { signal } = this.#stop;
    const { background, cluster } = this.#parts;
    for (let failures = 1; !signal.aborted; failures += 1) {
      try {
        const ifFree = this.#state === "superseded";
        if (ifFree) await untilFree(background, this.#name, signal);
        await this.#register({}, ifFree);
        return;
      } catch {
        const pauseMs = fullJitter(failures, regainBounds, cluster.random);
        await sleep(cluster.clock, pauseMs, signal).catch(() => {});
      }
    }
  }

  /** Keeps status and address as they are. Never rejects. */
  async #checkAgain(): Promise<void> {
    const { health, ownHost, background } = this.#parts;
    const { signal } = this.#stop;
    while ((health ?? ownHost) !== undefined && !signal.aborted) {
      try {
        await sleep(background.clock, checkEveryMs, signal);
        const status = health && (await this.#healthStatus(health));
        const host = await ownHost?.();
        const hasChanged =
          (status ?? this.#declaration.status) !== this.#declaration.status ||
          (host ?? this.#declaration.host) !== this.#declaration.host;
        if (hasChanged) await this.#update({ status, host }, {}, true);
      } catch {
        // The registry does not respond. The next registration or the next check sends the change.
      }
    }
  }

  async #healthStatus(health: HealthCheck): Promise<InstanceStatus> {
    const tooLong = new AbortController();
    const cancel = this.#parts.background.clock.after(checkEveryMs, () => tooLong.abort());
    const late = new Promise<false>((resolve) => {
      tooLong.signal.addEventListener("abort", () => resolve(false));
    });
    try {
      const response = await Promise.race([health(tooLong.signal), late]);
      return typeof response === "string" ? response : response ? "up" : "down";
    } catch {
      return "down";
    } finally {
      cancel();
    }
  }

  async #drain(limits: DrainLimits): Promise<boolean> {
    if (this.#state !== "registered") return false;
    const { cluster } = this.#parts;
    const response = await cluster
      .call<{ readonly polling?: Polling }>({
        method: "POST",
        path: `${instancePath(this.#name)}/drain`,
        query: queryString({ incarnation: this.incarnation }),
        body: { reason: "the process is ending", waitMs: clusterWaitMs - 1_000 },
        timeoutMs: clusterWaitMs,
        attemptTimeoutMs: clusterWaitMs,
        signal: limits.signal,
      })
      .catch(() => null);
    const first = response?.body.polling;
    if (first === undefined) return response !== null;
    const last = await awaitConsumers(cluster, this.#name, first, limits, this.#stop.signal);
    // An application that has closed the registration does not want to wait.
    if (!this.#stop.signal.aborted) (limits.observer?.waited ?? warnOfConsumers)(this.#name, last);
    return true;
  }

  async #close(options: CallOptions): Promise<boolean> {
    this.#stop.abort(new RegistryError("closed", `${this.#text} was closed`));
    this.#parts.renewer.remove(this.#renewable);
    // First wait for the response to a registration that is on its way. Otherwise the instance would be listed
    // without an owner.
    await this.#registering;
    this.#lease.dropped();
    this.#state = "closed";
    const isGone = this.#isOurs ? await this.#deregister(this.incarnation, options) : true;
    // Later than the deregistration: a broken connection would only make the instance suspect.
    this.#presence.abort();
    this.#parts.ended(this);
    return isGone;
  }

  async #deregister(incarnation: number, options: CallOptions): Promise<boolean> {
    try {
      const response = await this.#parts.cluster.call<{ revision: number }>({
        method: "DELETE",
        path: instancePath(this.#name),
        query: queryString({ incarnation }),
        idempotencyKey: randomUUID(),
        ...options,
      });
      this.#parts.wrote(response.source.cluster, response.body.revision);
      return true;
    } catch (error) {
      // Already gone, or registered by another process: either way ours is not listed.
      return error instanceof RegistryError && ["not_registered", "superseded"].includes(error.code);
    }
  }
}

/** Whether the registry will say the same again: the declaration or the token is wrong. */
function isRefusal({ status, retryable }: RegistryError): boolean {
  return !retryable && status !== null && status < 500;
}

/** Undefined if `load` throws, or returns no number. The lease is renewed anyway. */
function loadNow(load: (() => number) | undefined): number | undefined {
  try {
    const share = load?.();
    return Number.isFinite(share) ? Math.min(1, Math.max(0, Number(share))) : undefined;
  } catch {
    return undefined;
  }
}

function withoutUndefined(change: DeclarationChange): DeclarationChange {
  return Object.fromEntries(Object.entries(change).filter(([, value]) => value !== undefined));
}
