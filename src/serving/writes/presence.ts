/**
 * A connection as a sign of life. While it is open, this member renews the client's instances.
 *
 * When the client is gone or silent, or its token is removed, the instances leave, unless expiry is held. When the
 * member stops or has lost the majority, or when only a secret or a grant has ended, they keep the rest of their lease, so that the client can
 * continue with a new connection.
 */

import type { InstanceKey } from "../../state/registry/model.ts";
import type { RenewalResult } from "../member.ts";
import type { Subscription } from "../contract.ts";
import { serviceResource, type Resource } from "../access/rights.ts";

export type PresentInstance = InstanceKey & { readonly incarnation: number };

/** Why a client is gone: its connection broke, or its token was removed. */
export type Departure = "broken" | "revoked";

/** What a protocol does for its client. */
export interface PresentClient {
  /** A client that is silent for longer is gone. Infinity if it has nothing to send. Milliseconds. */
  readonly silenceMsMax: number;
  /** How often silence and due renewals are checked, at least. Milliseconds. */
  readonly checkEveryMs: number;
  /** The instances to renew. The caller that registered them had the right to. */
  instances(): readonly PresentInstance[];
  /** For the log, if the connection also has instances that the client renews itself. */
  attached?(): readonly PresentInstance[];
  /** What the client subscribes to on the same connection. */
  watched?(): readonly Resource[];
  /** The registration has expired, or another client has replaced it. */
  lost(instance: PresentInstance, code: "not_registered" | "superseded"): void;
  /** Called at each check, for example to ask a client that has been silent. */
  checked?(silentMs: number): void;
  /** Asked when the connection ends. True if the client may have given up on this member, and still lives. */
  mayHaveMoved?(): boolean;
  /** Called once, when the presence is over. `isGone`: the client is not expected at another member. */
  disconnect(reason: string, isGone: boolean): void;
  /** Takes away the instances of a client that is gone, with `core.own`. Resolves with their number, for the log. */
  leave(departure: Departure): Promise<number>;
}

/** Renewals that follow a sign of life wait for the next multiple of this time, so that they share entries of the log. */
const renewTogetherMs = 1_000;

const loggedServicesMax = 10;

export class Presence {
  readonly #subscription: Subscription;
  readonly #client: PresentClient;
  #heardAtMs = performance.now();
  #renewedAtMs = performance.now();
  /** The renewal that is under way. It never rejects. */
  #renewing: Promise<void> | null = null;
  #timer: NodeJS.Timeout | undefined;
  #renewTimer: NodeJS.Timeout | undefined;
  #isOver = false;

  constructor(subscription: Subscription, client: PresentClient) {
    this.#subscription = subscription;
    this.#client = client;
    this.#checkLater();
    subscription.adoptsGrantsIf((now, before) => {
      const written = client.instances().map(serviceResource);
      const keepsWrites = written.every((one) => now.may("write", one) || !before.may("write", one));
      return keepsWrites && (client.watched?.() ?? []).every((one) => now.sees(one) || !before.sees(one));
    });
    subscription.onEnd((end) => {
      if (end.cause === "closed") this.broke("the connection broke");
      else this.#finish(end.error.message, end.cause === "revoked" && end.isRemoved ? "revoked" : null);
    });
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  heard(): void {
    const nowMs = performance.now();
    this.#heardAtMs = nowMs;
    if (this.#renewTimer !== undefined || this.#isOver) return;
    const renew = (): void => {
      this.#renewTimer = undefined;
      if (this.#owesRenewal()) this.#renewAll();
    };
    this.#renewTimer = setTimeout(renew, renewTogetherMs - (Math.ceil(nowMs) % renewTogetherMs));
  }

  /** The client has closed the connection, or is silent. */
  broke(reason: string): void {
    this.#finish(reason, this.#client.mayHaveMoved?.() === true ? null : "broken");
  }

  /** `departure`: null if the client is expected at another member. */
  #finish(reason: string, departure: Departure | null): void {
    if (this.#isOver) return;
    this.#isOver = true;
    clearTimeout(this.#timer);
    clearTimeout(this.#renewTimer);
    const present = this.#client.attached?.() ?? this.#client.instances();
    this.#client.disconnect(reason, departure !== null);
    if (departure !== null) void this.#leave(reason, departure, present);
  }

  async #leave(reason: string, departure: Departure, present: readonly PresentInstance[]): Promise<void> {
    const { core, request } = this.#subscription.caller;
    const { protocol, address } = request;
    const names = new Set(present.map(({ namespace, service }) => `${namespace}/${service}`));
    const services = [...names].slice(0, loggedServicesMax);
    const fields = { protocol, address, by: this.#subscription.holder, services, reason };
    // A renewal that came later in the log would bring the instances of a dead client back.
    await this.#renewing;
    try {
      const instances = await this.#client.leave(departure);
      if (instances > 0) core.logger.info({ ...fields, instances }, "presence connection broke");
    } catch (error) {
      core.logger.warn(
        { ...fields, error: (error as Error).message },
        "presence connection broke, but the cluster could not be told: its instances expire after their TTL",
      );
    }
  }

  /** All connections check at the same moments, so that their renewals share entries of the log. */
  #checkLater(): void {
    const everyMs = Math.min(this.#client.checkEveryMs, Math.ceil(this.#renewEveryMs()));
    const check = (): void => {
      this.#check();
      if (!this.#isOver) this.#checkLater();
    };
    this.#timer = setTimeout(check, everyMs - (Math.ceil(performance.now()) % everyMs));
  }

  #check(): void {
    const nowMs = performance.now();
    const heardAtMs = this.#heardAtMs;
    if (nowMs - heardAtMs > this.#client.silenceMsMax) {
      // After a pause of this process, its timers run before it reads what has arrived.
      setImmediate(() => this.#heardAtMs === heardAtMs && this.broke("silence"));
      return;
    }
    this.#client.checked?.(nowMs - heardAtMs);
    // At the last check before the renewal is due.
    const isDue = nowMs + this.#client.checkEveryMs - this.#renewedAtMs > this.#renewEveryMs();
    const isLost = !this.#client.instances().every((one) => isRegistered(this.#subscription, one));
    if (isLost || (isDue && this.#owesRenewal())) this.#renewAll();
  }

  /**
   * The leases must last for as long as the client may be silent. Beyond that, they are renewed only right after a sign
   * of life: the leader learns from renewals whether the fleet is heard.
   */
  #owesRenewal(): boolean {
    const everyMs = this.#renewEveryMs();
    const endsTooSoon =
      this.#renewedAtMs + 3 * everyMs < this.#heardAtMs + this.#client.silenceMsMax + renewTogetherMs;
    return endsTooSoon || this.#heardAtMs - this.#renewedAtMs > everyMs;
  }

  #renewAll(): void {
    const instances = this.#client.instances();
    if (this.#renewing === null && instances.length > 0)
      this.#renewing = this.#renew(instances, performance.now()).finally(() => (this.#renewing = null));
  }

  /** A third of the shortest TTL. */
  #renewEveryMs(): number {
    const { view } = this.#subscription.caller.core.own;
    const ttlOf = (key: InstanceKey): number => view.instance(key)?.declared.ttlMs ?? Infinity;
    return this.#client.instances().reduce((shortest, key) => Math.min(shortest, ttlOf(key)), Infinity) / 3;
  }

  async #renew(instances: readonly PresentInstance[], nowMs: number): Promise<void> {
    const { core } = this.#subscription.caller;
    const renewals = instances.map((key) => ({ key, incarnation: key.incarnation, status: null }));
    const results = await core.own.renewAll(renewals).catch(() => []);
    // Renewals that failed for another reason than a lost registration are tried again at the next check.
    if (results.length > 0 && results.every((result) => result.ok || lostCode(result) !== null))
      this.#renewedAtMs = nowMs;
    for (const [i, result] of results.entries()) {
      const code = lostCode(result);
      if (code !== null && !this.#isOver) this.#client.lost(instances[i]!, code);
    }
  }
}

/** As far as this member knows. If not, a renewal finds out for certain. */
export function isRegistered({ caller }: Subscription, instance: PresentInstance): boolean {
  return caller.core.own.view.instance(instance)?.incarnation === instance.incarnation;
}

function lostCode(result: RenewalResult): "not_registered" | "superseded" | null {
  return !result.ok && (result.code === "not_registered" || result.code === "superseded")
    ? result.code
    : null;
}
