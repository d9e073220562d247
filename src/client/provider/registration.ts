/**
 * The handle of one registered instance. It keeps the instance registered until it is closed, and says when
 * it could not. It holds the lease, and leaves all writes to its reconciler.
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

import { EventEmitter, setMaxListeners } from "node:events";
import type { GivenName } from "../cluster/paths.ts";
import { RegistryError } from "../errors.ts";
import { endsWithin, sleep, type Clock } from "../lib/clock.ts";
import { soon } from "../lib/timers.ts";
import { Deadline, until } from "../lib/waiting.ts";
import { isRefusal, Trouble } from "../refusals.ts";
import type { CallOptions, DeclarationChange, Instance, InstanceStatus, RegisterResponse } from "../types.ts";
import { awaitConsumers, warnOfConsumers } from "./drain.ts";
import { askHealth, checkEveryMs, warmUp, type HealthCheck } from "./health.ts";
import { Lease } from "./lease.ts";
import { onClosing, type ListeningServer } from "./listening-server.ts";
import { keepPresence } from "./presence.ts";
import { Reconciler, type Owner, type ReconcilerParts } from "./reconciler.ts";
import type { Renewable, Renewer } from "./renewer.ts";
import type { DrainLimits, Leaver } from "./stopping.ts";
import { Wanted } from "./wanted.ts";

export type RegistrationState = "registering" | "registered" | "lost" | "superseded" | "closed";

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
  /** The registry refuses a request that no call waits for, such as a renewal with an ended token. Once for each cause. */
  refused: [error: RegistryError];
}

export interface RegistrationParts extends ReconcilerParts {
  readonly renewer: Renewer;
  readonly hasPresence: boolean;
  readonly server: ListeningServer | undefined;
  readonly health: HealthCheck | undefined;
  readonly load: (() => number) | undefined;
  /** Looks up the machine's address. Undefined where the application named one. */
  readonly ownHost: (() => Promise<string>) | undefined;
  /** Stops this instance alone. */
  readonly shutDown: (leaver: Leaver) => Promise<unknown>;
  /** Called once, when the registration is over. `removal`: the instance is still being removed. */
  readonly ended: (registration: Registration, removal: Removal | undefined) => void;
}

export interface CloseOptions extends CallOptions {
  /** Why the instance leaves, for the history. */
  readonly reason?: string | undefined;
}

/** The attempts to deregister that go on after `close` has returned false. */
export interface Removal {
  readonly done: Promise<unknown>;
  abandon(): void;
}

/** The callback of `server.close()` waits this long for the deregistration. */
const closedServerWaitMs = 1_000;
/** A deregistration is given up after this time. The lease then ends by itself. */
const removalMsMax = 600_000;

export class Registration extends EventEmitter<RegistrationEvents> {
  /** Not for users: what a stop needs. */
  readonly leaver: Leaver;
  readonly #parts: RegistrationParts;
  readonly #name: GivenName;
  readonly #wanted: Wanted;
  readonly #reconciler: Reconciler;
  #state: RegistrationState = "registering";
  #instance: Instance | undefined;
  readonly #lease: Lease;
  readonly #renewable: Renewable;
  readonly #writes = new Trouble();
  readonly #renewals = new Trouble();
  /** Resolves at the next change of the state or the last error. */
  #news = Promise.withResolvers<void>();
  /** Set until the first registration has succeeded or failed. */
  #started: ((error?: RegistryError) => void) | undefined;
  /** The instance was just registered, and a change that came meanwhile is still to be sent. */
  #isCatchingUp = false;
  #isHealthFailing = false;
  #presence = new AbortController();
  readonly #stop = new AbortController();
  #closing: Promise<boolean> | undefined;
  /** Ends the wait of `close`. */
  readonly #removalRefused = new AbortController();

  /** Not for users: `Registry.register` makes and registers it. */
  constructor(parts: RegistrationParts, name: GivenName, declaration: DeclarationChange) {
    super();
    const { server, cluster, health } = parts;
    // Any number of calls may wait.
    setMaxListeners(0, this.#stop.signal);
    this.#parts = parts;
    this.#name = name;
    this.#wanted = new Wanted(health === undefined ? declaration : { ...declaration, status: undefined });
    this.#lease = new Lease(cluster.clock, () => this.#lost("lease_ended"));
    this.#reconciler = new Reconciler(parts, name, this.#wanted, {
      hasLease: () => this.#lease.remainingMs() > 0,
      registered: (response, sentAt) => this.#registered(response, sentAt),
      changed: (instance, sentAt) => this.#changed(instance, sentAt),
      unlisted: (reason) => this.#unlisted(reason),
      succeeded: () => this.#succeeded(),
      failed: (error) => this.#failed(this.#writes, error),
      dropped: (error) => soon(() => this.emit("refused", error)),
    });
    this.#renewable = {
      name,
      incarnation: () => this.incarnation,
      ttlMs: () => this.instance.ttlMs,
      load: () => loadNow(parts.load),
      renewed: (sentAt, clusterId) => this.#renewed(sentAt, clusterId),
      refused: (code) => this.#reconciler.unlisted(code),
      failed: (error) => this.#failed(this.#renewals, error),
    };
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
  }

  get namespace(): string {
    return this.#instance?.namespace ?? this.#name.namespace ?? "default";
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

  /** Why the registry does not have what this process wants, or does not renew it. Null while all is well. */
  get lastError(): RegistryError | null {
    const errors = [this.#renewals.error, this.#writes.error];
    return errors.find(isRefusal) ?? errors.find((error) => error !== null) ?? null;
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
   * Resolves when the instance is listed. Rejects when the registry refuses it, when the registration is closed, or with
   * the signal's reason.
   */
  async ready(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<this> {
    const stop = options.signal ? AbortSignal.any([this.#stop.signal, options.signal]) : this.#stop.signal;
    while (this.#state !== "registered") {
      stop.throwIfAborted();
      const error = this.lastError;
      if (isFinal(error)) throw error;
      await until(stop, this.#news.promise);
    }
    return this;
  }

  /**
   * Not for users: the first registration. Rejects when the registry refuses it. If no member responds, it is tried
   * again in the background.
   */
  async start({ signal, timeoutMs }: CallOptions): Promise<void> {
    const { health, cluster } = this.#parts;
    const stop = signal ? AbortSignal.any([this.#stop.signal, signal]) : this.#stop.signal;
    if (health !== undefined) this.#wanted.health = await until(stop, this.#askHealth(health, cluster.clock));
    stop.throwIfAborted();
    const first = new Promise<RegistryError | undefined>((resolve) => (this.#started = resolve));
    void this.#reconciler.run(timeoutMs);
    const error = await until(stop, first);
    stop.throwIfAborted();
    // What the program's own token function has thrown stays as it is.
    if (isFinal(error)) throw error.status === null ? error.cause : error;
    if (error !== undefined) this.emit("waiting", error);
    const { ownHost } = this.#parts;
    if (health) void this.#followHealth(health);
    if (ownHost) void this.#repeat(async () => this.#wanted.moved(await ownHost()));
  }

  /**
   * Changes the declaration of the instance, for example `{ status: "draining" }`. Resolves when the change is
   * committed. Before the first registration, or while another process holds the id, it resolves at once, and the next
   * registration includes the change.
   *
   * A change that the registry refuses is forgotten. After any other failure, the change is still sent later.
   */
  async update(change: DeclarationChange, { signal, timeoutMs }: CallOptions = {}): Promise<void> {
    this.#stop.signal.throwIfAborted();
    signal?.throwIfAborted();
    const { waiters } = this.#wanted.propose(change);
    this.#reconciler.wake();
    if (this.#state === "registering" || this.#state === "superseded") return;
    const { cluster } = this.#parts;
    const waitMs = timeoutMs ?? cluster.timeoutMs;
    const result = Promise.withResolvers<void>();
    const waiter = (error?: Error): void => (error === undefined ? result.resolve() : result.reject(error));
    const giveUp = (): void => result.reject(signal?.reason);
    const cancel = cluster.clock.after(waitMs, () => result.reject(this.#lateChange(waitMs)));
    waiters.add(waiter);
    signal?.addEventListener("abort", giveUp);
    try {
      await result.promise;
    } finally {
      cancel();
      waiters.delete(waiter);
      signal?.removeEventListener("abort", giveUp);
    }
  }

  /**
   * Deregisters, and stops renewing. Resolves with whether the instance is certainly gone. Never rejects: if no member
   * responds in time, it goes on in the background, and the registry removes the instance when its lease ends at the latest.
   */
  close(options: CloseOptions = {}): Promise<boolean> {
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

  #lateChange(waitMs: number): RegistryError {
    const message = `the change of ${this.#text} is not committed after ${waitMs} ms, and is still being sent`;
    const error = this.lastError ?? new RegistryError("timeout", message, { retryable: true });
    return error.withOutcome("unknown");
  }

  #registered({ instance, renewAfterMs }: RegisterResponse, sentAt: number): void {
    this.#instance = instance;
    if (this.#stop.signal.aborted) return;
    // The response may belong to the first attempt, so the lease counts from there.
    this.#lease.dropped();
    this.#lease.granted(sentAt, instance.ttlMs);
    this.#renewals.succeeded();
    this.#parts.renewer.add(this.#renewable, sentAt, renewAfterMs);
    this.#showPresence();
    this.#isCatchingUp = true;
  }

  #changed(instance: Instance, sentAt: number): void {
    const hasNewTtl = instance.ttlMs !== this.instance.ttlMs;
    this.#instance = instance;
    if (!hasNewTtl || this.#stop.signal.aborted) return;
    this.#lease.shorten(sentAt + instance.ttlMs);
    this.#renewNow();
  }

  #succeeded(): void {
    const isBehind = this.#isCatchingUp && this.#wanted.hasProposals;
    this.#isCatchingUp = false;
    this.#writes.succeeded();
    if (isBehind) return;
    this.#listed();
    if (this.#instance !== undefined) this.#endStart();
  }

  #failed(trouble: Trouble, error: RegistryError): void {
    const isKnown = this.lastError?.code === error.code;
    const isNew = trouble.failed(error) && !isKnown;
    // `register` rejects with it.
    const isThrown = this.#started !== undefined && isFinal(error);
    if (isNew && !isThrown) soon(() => this.emit("refused", error));
    if (isRefusal(error)) this.#wanted.release(error);
    if (isRefusal(error) && this.#stop.signal.aborted) this.#removalRefused.abort();
    this.#listed();
    this.#endStart(this.#state === "registered" ? undefined : error);
    this.#announce();
  }

  #endStart(error?: RegistryError): void {
    this.#started?.(error);
    this.#started = undefined;
  }

  #announce(): void {
    this.#news.resolve();
    this.#news = Promise.withResolvers();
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
    const doubt = (): void => {
      if (this.#reconciler.isListed && !this.#stop.signal.aborted) this.#renewNow();
    };
    void keepPresence(this.#parts.background, instance, ttlMs, doubt, this.#presence.signal);
  }

  #renewed(sentAt: number, cluster: string): void {
    this.#renewals.succeeded();
    if (!this.#reconciler.renewed(cluster)) return;
    this.#lease.granted(sentAt, this.instance.ttlMs);
    this.#listed();
  }

  /** Says so, if the instance has a lease now. */
  #listed(): void {
    if (this.#state === "registered" || this.#stop.signal.aborted || this.#lease.remainingMs() === 0) return;
    const event = this.#state === "registering" ? "registered" : "regained";
    this.#state = "registered";
    const instance = this.instance;
    soon(() => this.emit(event, instance));
    this.#announce();
  }

  #lost(reason: "lease_ended" | "not_registered"): void {
    if (this.#state !== "registered") return;
    this.#state = "lost";
    soon(() => this.emit("lost", reason));
  }

  #unlisted(reason: Parameters<Owner["unlisted"]>[0]): void {
    this.#parts.renewer.remove(this.#renewable);
    this.#renewals.succeeded();
    if (reason === "other_cluster" || this.#stop.signal.aborted) return;
    this.#lease.dropped();
    if (reason === "not_registered") return this.#lost(reason);
    this.#presence.abort();
    this.#wanted.release();
    if (this.#state !== "superseded") soon(() => this.emit("superseded"));
    this.#state = "superseded";
  }

  /** Warns of the first failure in a row. The error stays in this process, because it may have a password. */
  async #askHealth(health: HealthCheck, clock: Clock): Promise<InstanceStatus> {
    const { status, failure } = await askHealth(health, clock);
    if (failure !== undefined && !this.#isHealthFailing && !this.#stop.signal.aborted)
      process.emitWarning(`${this.#text} is down, because its health function has failed: ${failure}`, {
        code: "ROLLCALL_HEALTH_FAILED",
      });
    this.#isHealthFailing = failure !== undefined;
    return status;
  }

  /** Never rejects. */
  async #followHealth(health: HealthCheck): Promise<void> {
    const { clock } = this.#parts.background;
    const { signal } = this.#stop;
    const ask = async () => (this.#wanted.health = await this.#askHealth(health, clock));
    const endsAt = clock.now() + warmUp.forMs;
    while (this.#wanted.health !== "up" && clock.now() < endsAt && !signal.aborted) {
      const before = this.#wanted.health;
      await sleep(clock, warmUp.everyMs, signal).then(ask, () => {});
      // Waking also ends the pause after a failed write.
      if (this.#wanted.health !== before) this.#reconciler.wake();
    }
    await this.#repeat(ask);
  }

  /** Looks at something that changes by itself, until the registration is closed. Never rejects. */
  async #repeat(look: () => Promise<unknown>): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      await sleep(this.#parts.background.clock, checkEveryMs, signal)
        .then(look)
        .catch(() => {});
      this.#reconciler.wake();
    }
  }

  async #drain(limits: DrainLimits): Promise<boolean> {
    const response = await until(limits.signal, this.#reconciler.drain());
    if (response?.polling === undefined) return response !== undefined;
    const last = await awaitConsumers(
      this.#parts.cluster,
      this.#name,
      response.polling,
      limits,
      this.#stop.signal,
    );
    // An application that has closed the registration does not want to wait.
    if (!this.#stop.signal.aborted)
      (limits.observer?.waited ?? warnOfConsumers)(
        { ...this.#name, namespace: this.#name.namespace ?? "default" },
        last,
      );
    return true;
  }

  async #close({ signal, timeoutMs, reason }: CloseOptions): Promise<boolean> {
    const { cluster, background, renewer } = this.#parts;
    this.#stop.abort(new RegistryError("closed", `${this.#text} was closed`));
    renewer.remove(this.#renewable);
    const removed = this.#reconciler.remove(reason);
    this.#lease.dropped();
    this.#state = "closed";
    const deadline = new Deadline(cluster.clock);
    deadline.set(timeoutMs ?? cluster.timeoutMs);
    const limit = AbortSignal.any([
      deadline.signal,
      this.#removalRefused.signal,
      ...(signal ? [signal] : []),
    ]);
    const isGone = (await until(limit, removed)) === true;
    deadline.cancel();
    // Later than the deregistration: a broken connection would only make the instance suspect.
    this.#presence.abort();
    // No change matters any more.
    this.#wanted.release();
    if (isGone) {
      this.#parts.ended(this, undefined);
      return true;
    }
    const abandon = (): void => this.#reconciler.abandon();
    this.#reconciler.detach();
    this.#parts.ended(this, {
      done: removed.finally(background.clock.after(removalMsMax, abandon)),
      abandon,
    });
    return false;
  }
}

/** Whether the registry will say the same again: the declaration or the token is wrong. */
function isFinal(error: RegistryError | null | undefined): error is RegistryError {
  return isRefusal(error) && !error.retryable && (error.status ?? 0) < 500;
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
