/**
 * Rate limits for reads and writes, off by default. They apply to each token and to each address, on this member.
 * Requests of high priority, such as renewals and deregistrations, are neither counted nor refused.
 *
 * The headers are those of https://datatracker.ietf.org/doc/draft-ietf-httpapi-ratelimit-headers/ (version 10).
 */

import type { IncomingMessage } from "node:http";
import { RollcallError } from "../../lib/errors.ts";
import type { Policy } from "../policy.ts";

/** Requests a second; 0 for no limit. */
export interface Rates {
  readonly reads: number;
  readonly writes: number;
}

export const noRates: Rates = { reads: 0, writes: 0 };

/** Requests are counted in windows of this length, so a client may use all of its requests at once. Seconds. */
const windowSeconds = 10;

/** Clients that are counted one by one in a window. Further ones share one count, so that memory is bounded. */
const clientsMax = 100_000;

/** An exchange, or a call of another protocol. */
interface CountedRequest {
  readonly request: Pick<IncomingMessage, "socket">;
  readonly response: { setHeader(name: string, value: string): unknown };
}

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
   * Counts a request, and adds the headers to its response. `token`: its name; null without one. Throws
   * `rate_limited` if its token or its address has no requests left.
   */
  count({ request, response }: CountedRequest, { right, priority }: Policy, token: string | null): void {
    const kind = right === "read" || right === "open" ? "reads" : "writes";
    const quota = this.#rates[kind] * windowSeconds;
    if (quota === 0 || priority === "high") return;
    const nowMs = this.#nowMs();
    if (nowMs >= this.#windowEndsMs) {
      this.#counts = new Map();
      this.#windowEndsMs = nowMs + windowSeconds * 1_000;
    }
    const address = `address ${request.socket.remoteAddress ?? ""}`;
    const clients = token === null ? [address] : [address, `token ${token}`];
    const left = quota - Math.max(...clients.map((client) => this.#add(`${kind} ${client}`)));
    const leftMs = this.#windowEndsMs - nowMs;
    response.setHeader("RateLimit-Policy", `"${kind}";q=${quota};w=${windowSeconds}`);
    response.setHeader("RateLimit", `"${kind}";r=${Math.max(0, left)};t=${Math.ceil(leftMs / 1_000)}`);
    if (left >= 0) return;
    throw new RollcallError(
      "rate_limited",
      `This member takes ${quota} ${kind} in ${windowSeconds} s from each token and each address. Renewals and deregistrations are not limited.`,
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
