/** A request's place among those in flight, from admission until its metrics are recorded. */

import { RollcallError } from "../../base/lib/errors.ts";
import type { Metrics } from "../metrics/metrics.ts";
import type { Overload } from "./overload.ts";
import type { Priority } from "../policy.ts";
import { clientGone, type ServedRequest } from "../request.ts";
import type { Holder } from "./shares.ts";
import { isRefusalForLoad } from "./waiting.ts";

/** Made once: a stack trace takes 6 µs, a seventh of the whole refusal. */
export const overloaded = new RollcallError(
  "overloaded",
  "This member is overloaded, and did not process the request. Ask another member, or try again later.",
);

export class Slot {
  /** A request may be admitted twice. */
  isTokenCounted = false;
  readonly #overload: Overload;
  readonly #request: ServedRequest;
  readonly #mayWait: boolean;
  #startedAtMs = performance.now();
  #hasBegun = false;
  /** Null while it has no place among the requests in flight. */
  #priority: Priority | null = null;
  #releasedAtMs: number | null = null;
  #leave: (() => void) | null = null;

  /** `mayWait`: whether the request waits at a busy member, instead of being refused. */
  constructor(overload: Overload, request: ServedRequest, mayWait: boolean) {
    this.#overload = overload;
    this.#request = request;
    this.#mayWait = mayWait;
  }

  /** Resolves when it is the request's turn. Rejects with `overloaded` if requests of this priority are refused. */
  async take(priority: Priority): Promise<void> {
    // A released request has a place among the subscriptions instead.
    if (priority === this.#priority || this.#releasedAtMs !== null) return;
    const { admission, turns } = this.#overload;
    this.#leave?.();
    this.#leave = admission.enter(priority);
    while (this.#leave === null) {
      await this.pauseAfter(overloaded, null);
      this.#leave = admission.enterAgain(priority);
    }
    this.#priority = priority;
    const begun = this.#begin();
    if (begun !== undefined) await begun;
    const turn = turns.enter(priority, performance.now());
    if (turn === undefined) return;
    await turn;
    if (this.#request.output.destroyed) throw clientGone();
  }

  /**
   * Gives the slot back, and resolves when the request should try again. Rejects with `thrown` if that is no refusal for
   * load, or if the request may not wait any longer.
   */
  async pauseAfter(thrown: unknown, holder: Holder, sinceMs = this.#startedAtMs): Promise<void> {
    if (!this.#mayWait || !isRefusalForLoad(thrown) || this.#request.output.destroyed) throw thrown;
    const { waiting, hasMemoryForWaiting } = this.#overload;
    const place = hasMemoryForWaiting ? waiting.enter(thrown, holder, performance.now() - sinceMs) : null;
    if (place === null) throw thrown;
    this.#leave?.();
    [this.#leave, this.#priority] = [place.leave, null];
    // It begins first, so that a later request of its connection cannot overtake it.
    await Promise.all([this.#begin(), place.pause]);
    place.leave();
    if (this.#request.output.destroyed) throw clientGone();
  }

  #begin(): Promise<void> | undefined {
    if (this.#hasBegun) return undefined;
    this.#hasBegun = true;
    return this.#request.begin?.();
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
