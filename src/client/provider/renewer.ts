/**
 * Renews all leases of this client in time. Leases that are nearly due share one request.
 *
 * It keeps no state of a lease: it passes the response on to the owner, and tries again soon when there was none.
 */

import { fullJitter } from "../../base/lib/backoff.ts";
import type { Answer, Call } from "../cluster/cluster-client.ts";
import type { Cancel, Clock } from "../lib/clock.ts";
import { RegistryError, type RegistryErrorCode } from "../errors.ts";
import type { GivenName } from "../cluster/paths.ts";
import { asRegistryError } from "../refusals.ts";
import type { RenewalOutcome, RenewalsResponse } from "../types.ts";

/** A lease to be renewed. The renewer asks its owner for the current values, and reports the result to it. */
export interface Renewable {
  readonly name: GivenName;
  readonly incarnation: () => number;
  readonly ttlMs: () => number;
  /** 0 to 1; undefined when unknown. */
  readonly load?: () => number | undefined;
  /** @param sentAt When the renewal that was acknowledged was sent. */
  readonly renewed: (sentAt: number, cluster: string) => void;
  /** The renewal is tried again soon. */
  readonly failed: (error: RegistryError) => void;
  /** The registry does not keep this lease any more. It is renewed no longer, unless it is added again. */
  readonly refused: (code: "not_registered" | "superseded") => void;
}

type Send = (call: Call) => Promise<Answer<RenewalsResponse>>;

/** 10,000 are allowed; half of them stay under the 4 MiB of a request even with the longest names. */
const renewalsPerRequest = 5_000;
/** Renewals due within this share of their TTL are sent together with the one that is due now. */
const companyShareOfTtl = 0.05;
/**
 * Each renewal happens at a random moment in the last tenth of its interval, so that clients do not all renew
 * at once.
 */
const jitterShare = 0.1;
const retryBounds = { firstMs: 200, maxMs: 2_000 };

/** Leases in one request, each with the number of its failures in a row. */
type Group = readonly (readonly [Renewable, number])[];

interface Due {
  at: number;
  failures: number;
}

export class Renewer {
  readonly #send: Send;
  readonly #clock: Clock;
  readonly #random: () => number;
  /** Leases that wait for their next renewal. Leases whose renewal is in progress are not included. */
  readonly #waiting = new Map<Renewable, Due>();
  /** With the group in whose request each one is. The response to an earlier request is out of date. */
  readonly #travelling = new Map<Renewable, Group>();
  /** When the timer goes off; infinite without one. */
  #wakesAt = Number.POSITIVE_INFINITY;
  #cancel: Cancel = () => {};

  constructor(parts: { readonly send: Send; readonly clock: Clock; readonly random: () => number }) {
    this.#send = parts.send;
    this.#clock = parts.clock;
    this.#random = parts.random;
  }

  /** @param sentAt When the grant that is to be renewed was asked for. */
  add(lease: Renewable, sentAt: number, renewAfterMs: number): void {
    this.#travelling.delete(lease);
    this.#wait(lease, { at: sentAt + this.#jittered(renewAfterMs), failures: 0 });
  }

  remove(lease: Renewable): void {
    this.#waiting.delete(lease);
    this.#travelling.delete(lease);
    // A timer that finds nothing to do is harmless, but it would keep the process alive.
    if (this.#waiting.size === 0) this.#arm();
  }

  #jittered(renewAfterMs: number): number {
    return renewAfterMs * (1 - jitterShare * this.#random());
  }

  #wait(lease: Renewable, due: Due): void {
    this.#waiting.set(lease, due);
    if (due.at < this.#wakesAt) this.#wakeAt(due.at);
  }

  #arm(): void {
    let next = Number.POSITIVE_INFINITY;
    for (const { at } of this.#waiting.values()) next = Math.min(next, at);
    this.#wakeAt(next);
  }

  #wakeAt(at: number): void {
    this.#cancel();
    this.#wakesAt = at;
    const pauseMs = Math.max(0, at - this.#clock.now());
    this.#cancel = Number.isFinite(at) ? this.#clock.after(pauseMs, () => this.#renewDue()) : () => {};
  }

  #renewDue(): void {
    const now = this.#clock.now();
    // Leases of one length go together, because the response's renewAfterMs is one for all that were asked.
    const byTtl = new Map<number, [Renewable, number][]>();
    for (const [lease, due] of this.#waiting) {
      const ttlMs = lease.ttlMs();
      if (due.at > now + ttlMs * companyShareOfTtl) continue;
      this.#waiting.delete(lease);
      byTtl.getOrInsert(ttlMs, []).push([lease, due.failures]);
    }
    for (const [ttlMs, group] of byTtl) {
      for (let i = 0; i < group.length; i += renewalsPerRequest) {
        void this.#renew(group.slice(i, i + renewalsPerRequest), ttlMs);
      }
    }
    this.#arm();
  }

  async #renew(group: Group, ttlMs: number): Promise<void> {
    for (const [lease] of group) this.#travelling.set(lease, group);
    let response: Answer<RenewalsResponse>;
    try {
      response = await this.#send({
        method: "POST",
        path: "/v1/renewals",
        body: {
          renewals: group.map(([lease]) => ({
            ...lease.name,
            incarnation: lease.incarnation(),
            load: lease.load?.(),
          })),
        },
        // A short lease cannot wait as long for a member that hangs.
        attemptTimeoutMs: Math.min(2_000, Math.max(250, ttlMs / 4)),
      });
      // A proxy can respond in place of a member.
      if (!Array.isArray(response.body.results))
        throw new RegistryError("unavailable", `${response.server} is not a Rollcall member`, {
          retryable: true,
        });
    } catch (thrown) {
      const error = asRegistryError(thrown);
      // No acknowledgement. If this goes on, the lease ends by its owner's clock. We keep trying, even after that.
      for (const [lease, failures] of group) {
        if (!this.#arrived(lease, group)) continue;
        this.#again(lease, failures + 1);
        lease.failed(error);
      }
      return;
    }
    for (const [i, [lease, failures]] of group.entries()) {
      if (this.#arrived(lease, group)) this.#settle(lease, failures, response, response.body.results[i]);
    }
  }

  /** False if the lease was closed, or registered again, during the renewal. */
  #arrived(lease: Renewable, group: Group): boolean {
    return this.#travelling.get(lease) === group && this.#travelling.delete(lease);
  }

  #settle(
    lease: Renewable,
    failures: number,
    response: Answer<RenewalsResponse>,
    result: RenewalOutcome | undefined,
  ): void {
    if (result?.ok === true) {
      this.#wait(lease, { at: response.sentAt + this.#jittered(response.body.renewAfterMs), failures: 0 });
      lease.renewed(response.sentAt, response.source.cluster);
    } else if (result?.code === "not_registered" || result?.code === "superseded") {
      lease.refused(result.code);
    } else {
      this.#again(lease, failures + 1);
      lease.failed(errorOf(result, response.server));
    }
  }

  #again(lease: Renewable, failures: number): void {
    // A short lease must be renewed within its TTL once the cluster is back.
    const maxMs = Math.min(retryBounds.maxMs, lease.ttlMs() / 3);
    const pauseMs = fullJitter(failures, { ...retryBounds, maxMs }, this.#random);
    this.#wait(lease, { at: this.#clock.now() + pauseMs, failures });
  }
}

/** The failure of one renewal in a request that has succeeded. */
function errorOf(result: (RenewalOutcome & { ok: false }) | undefined, server: string): RegistryError {
  const { code = "unavailable", detail = "there is no result" } = result ?? {};
  const isForbidden = code === "forbidden";
  return new RegistryError(code as RegistryErrorCode, `a renewal at ${server}: ${detail}`, {
    detail,
    server,
    status: isForbidden ? 403 : null,
    retryable: !isForbidden,
  });
}
