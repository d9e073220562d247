/**
 * Rate limits for reads and writes, off by default. They apply to each token on this member, and without a token to each address.
 * Requests of high priority, such as renewals and deregistrations, are neither counted nor refused, unless they read data.
 * Logins always have a limit, because anybody can ask for one.
 */

import { RollcallError } from "../../base/lib/errors.ts";
import type { Policy } from "../policy.ts";

/** Requests a second; 0 for no limit. */
export interface Rates {
  readonly reads: number;
  readonly writes: number;
}

export const noRates: Rates = { reads: 0, writes: 0 };

const loginsPerSecond = 20;

/** Requests are counted in windows of this length, so a client may use all of its requests at once. Seconds. */
const windowSeconds = 10;

/** Clients that are counted one by one in a window. Further ones share one count, so that memory is bounded. */
const clientsMax = 100_000;

/** How much of its limit a client has used, this request included. */
export interface RateUsage {
  readonly kind: keyof Rates | "logins";
  readonly quota: number;
  readonly windowSeconds: number;
  readonly left: number;
  readonly leftMs: number;
}

interface Client {
  readonly address: string;
  reportRate?(usage: RateUsage): void;
}

/** The refusal after too many wrong tokens has the same code, but waiting does not help its client. */
export class RateLimitReached extends RollcallError {}

export class RateLimits {
  readonly #rates: Rates;
  readonly #nowMs: () => number;
  #counts = new Map<string, number>();
  #windowEndsMs = 0;

  constructor(rates: Rates, nowMs: () => number = () => performance.now()) {
    this.#rates = rates;
    this.#nowMs = nowMs;
  }

  /**
   * Counts a request. `token`: its name; null without one. Throws
   * `rate_limited` if its token, or without one its address, has no requests left.
   */
  count(client: Client, { right, priority, shows, rate }: Policy, token: string | null): void {
    const kind = rate ?? (right === "write" || right === "operate" || right === "check" ? "writes" : "reads");
    const quota = (kind === "logins" ? loginsPerSecond : this.#rates[kind]) * windowSeconds;
    if (quota === 0 || (priority === "high" && shows === "nothing")) return;
    const nowMs = this.#nowMs();
    if (nowMs >= this.#windowEndsMs) {
      this.#counts = new Map();
      this.#windowEndsMs = nowMs + windowSeconds * 1_000;
    }
    const left =
      quota - this.#add(token === null ? `${kind} address ${client.address}` : `${kind} token ${token}`);
    const leftMs = this.#windowEndsMs - nowMs;
    client.reportRate?.({ kind, quota, windowSeconds, left: Math.max(0, left), leftMs });
    if (left >= 0) return;
    throw new RateLimitReached(
      "rate_limited",
      `This member takes ${quota} ${kind} in ${windowSeconds} s from each ${token === null ? "address" : "token"}. Renewals and deregistrations are not limited.`,
      { retryAfterMs: Math.ceil(leftMs) },
    );
  }

  /** Returns the requests of the client in this window, this one included. */
  #add(client: string): number {
    const key = this.#counts.size < clientsMax || this.#counts.has(client) ? client : "others";
    const count = (this.#counts.get(key) ?? 0) + 1;
    this.#counts.set(key, count);
    return count;
  }
}
