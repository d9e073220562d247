/**
 * One address of a service, with what this client has learned about it: requests under way, latency, failures.
 *
 * Several instances may share an address: workers of `node:cluster`, or a process that was restarted while its old
 * registration is still listed. One process serves all of them, so they count as one target. The newest
 * registration describes it.
 */

import { backoffMs } from "../../base/lib/backoff.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import type { Instance } from "../types.ts";

/**
 * `failed`: it responded with an error. `unanswered`: there was no response. `cancelled`: the response was no longer
 * needed, or the request failed through the caller's fault.
 */
export type RequestOutcome = "answered" | "failed" | "unanswered" | "cancelled";

/** A latency is forgotten over this time, so that an instance that was slow is tried again. */
const latencyMemoryMs = 10_000;
/** How much the newest request counts in the failure rate: four failures in a row make more than half. */
const newestShare = 0.2;
const failureRateMax = 0.5;
const ejectionBounds = { firstMs: 1_000, maxMs: 30_000 };
/** A target that has just been listed begins with this share of its weight. */
const coldShare = 0.1;

export class Target {
  readonly url: string;
  instance: Instance;
  /** Requests of this client that are under way. */
  pending = 0;
  /** The load that the instance reported, 0 to 1. 0 when unknown. */
  load = 0;
  /** The share of its recent responses that were errors of the server, 0 to 1. */
  errorRate = 0;
  /** For round robin: how much of its turn is due. */
  credit = 0;
  /** The weight, less while the target warms up. Set by the balancer. */
  weight = 0;
  /** When it last sent the headers of a response. */
  respondedAt = Number.NEGATIVE_INFINITY;
  ejectedUntil = Number.NEGATIVE_INFINITY;
  readonly #listedAt: number;
  /** Since when requests have been under way without any response. */
  #silentSince = 0;
  #latencyMs = 0;
  #measuredAt = Number.NEGATIVE_INFINITY;
  /** 0 to 1. */
  #failureRate = 0;
  /** In a row. */
  #ejections = 0;

  /** @param listedAt Minus infinity for a target that was there before this client: it is warm. */
  constructor(url: string, instance: Instance, listedAt: number) {
    this.url = url;
    this.instance = instance;
    this.#listedAt = listedAt;
  }

  isEjected(now: number): boolean {
    return this.ejectedUntil > now;
  }

  isWarm(now: number, slowStartMs: number): boolean {
    return now - this.#listedAt >= slowStartMs;
  }

  /** The share of the weight that the target can take while its caches and compiled code warm up. */
  weightAt(now: number, slowStartMs: number): number {
    if (this.isWarm(now, slowStartMs)) return this.instance.weight;
    return this.instance.weight * Math.max(coldShare, (now - this.#listedAt) / slowStartMs);
  }

  /** How long a request that is sent now may wait for its response, milliseconds. 0 when nothing is known. */
  latencyMs(now: number): number {
    // An instance that has frozen does not respond, so its last measurement says nothing.
    const silentMs = this.pending > 0 ? now - this.#silentSince : 0;
    return Math.max(silentMs, this.#measuredMs(now));
  }

  started(now: number): void {
    if (this.pending === 0) this.#silentSince = now;
    this.pending += 1;
  }

  /** Returns whether the target should be ejected. */
  finished(outcome: RequestOutcome, status: number | null, tookMs: number, now: number): boolean {
    this.pending -= 1;
    this.#silentSince = now;
    if (status !== null) this.respondedAt = now;
    const isError = status !== null && (status >= 500 || status === 429);
    // A refused connection or an error is quick, but that does not make the target attractive.
    if ((outcome === "answered" && !isError) || tookMs > this.#measuredMs(now)) this.#measure(tookMs, now);
    if (outcome === "cancelled") return false;
    this.errorRate += (Number(isError) - this.errorRate) * newestShare;
    if (outcome === "answered") {
      this.#failureRate *= 1 - newestShare;
      this.#ejections = 0;
      this.ejectedUntil = Number.NEGATIVE_INFINITY;
      return false;
    }
    this.#failureRate = outcome === "unanswered" ? 1 : this.#failureRate * (1 - newestShare) + newestShare;
    return this.#failureRate > failureRateMax && !this.isEjected(now);
  }

  /** Leaves it out for 1 s, then for 2 s, up to 30 s. Returns for how long. */
  eject(now: number): number {
    this.#ejections += 1;
    const forMs = backoffMs(this.#ejections, ejectionBounds);
    // The next request decides: one more failure ejects it again.
    this.#failureRate = failureRateMax;
    this.ejectedUntil = now + forMs;
    return forMs;
  }

  #measuredMs(now: number): number {
    return this.#latencyMs * Math.exp((this.#measuredAt - now) / latencyMemoryMs);
  }

  /**
   * Peak EWMA, as in Finagle: a rise counts at once, a fall little by little.
   * https://twitter.github.io/finagle/guide/Clients.html#power-of-two-choices-p2c-least-loaded
   */
  #measure(tookMs: number, now: number): void {
    const kept = Math.exp((this.#measuredAt - now) / latencyMemoryMs);
    this.#latencyMs = Math.max(tookMs, this.#latencyMs * kept + tookMs * (1 - kept));
    this.#measuredAt = now;
  }
}

/** Where an instance is reached, without a slash at the end. */
export function urlOf({ scheme, host, port }: Instance): string {
  return `${scheme ?? "http"}://${hostAndPort({ host, port })}`;
}
