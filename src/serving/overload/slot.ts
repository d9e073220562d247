/** A request's place among those in flight, from admission until its metrics are recorded. */

import { setTimeout as sleep } from "node:timers/promises";
import { RollcallError } from "../../base/lib/errors.ts";
import type { Metrics } from "../metrics/metrics.ts";
import type { Overload } from "./overload.ts";
import type { Priority } from "../policy.ts";
import { clientGone, type ServedRequest } from "../request.ts";

/** Made once: a stack trace takes 6 µs, a seventh of the whole refusal. */
export const overloaded = new RollcallError(
  "overloaded",
  "This member is overloaded, and did not process the request. Ask another member, or try again later.",
);

/** How often a request that waits for a slot tries again, milliseconds. */
const retryEveryMs = 50;

export class Slot {
  /** A request may be admitted twice. */
  isTokenCounted = false;
  readonly #overload: Overload;
  readonly #request: ServedRequest;
  #startedAtMs = performance.now();
  #priority: Priority | null = null;
  #releasedAtMs: number | null = null;
  #leave: (() => void) | null = null;

  constructor(overload: Overload, request: ServedRequest) {
    this.#overload = overload;
    this.#request = request;
  }

  /** Resolves when it is the request's turn. Rejects with `overloaded` if requests of this priority are refused. */
  async take(priority: Priority): Promise<void> {
    // A released request has a place among the subscriptions instead.
    if (priority === this.#priority || this.#releasedAtMs !== null) return;
    const { admission, turns } = this.#overload;
    const request = this.#request;
    const isFirst = this.#priority === null;
    this.#priority = priority;
    this.#leave?.();
    while ((this.#leave = admission.enter(priority)) === null) {
      if (request.waitsForSlot !== true || request.output.destroyed) throw overloaded;
      await sleep(retryEveryMs);
    }
    const begun = isFirst ? request.begin?.() : undefined;
    if (begun !== undefined) await begun;
    const turn = turns.enter(priority, this.#startedAtMs);
    if (turn === undefined) return;
    await turn;
    if (request.output.destroyed) throw clientGone();
  }

  /** The request begins a long wait. Its latency ends here. */
  release(): void {
    this.#releasedAtMs ??= performance.now();
    this.#leave?.();
  }

  /** Leaves a deliberate wait out of the request's latency. */
  waited(ms: number): void {
    if (this.#releasedAtMs === null) this.#startedAtMs += ms;
  }

  end(metrics: Metrics): void {
    this.release();
    const { protocol, route, method, status } = this.#request;
    metrics.httpRequest({ protocol, route, method, status, ms: this.#releasedAtMs! - this.#startedAtMs });
  }
}
