/**
 * The pause before another attempt. It doubles from attempt to attempt up to a bound, and is shortened at
 * random, so that members do not try at the same moments. When the peer shows that it is up, the pause is cut
 * short, but two attempts are always at least `backoffFirstMs` apart.
 */

import { backoffMs, equalJitter, type BackoffBounds } from "../../base/lib/backoff.ts";

interface Wait {
  readonly timer: NodeJS.Timeout;
  readonly begunAt: number;
  readonly endsAt: number;
  readonly onEnd: () => void;
}

export class Backoff {
  readonly #bounds: BackoffBounds;
  #failures = 0;
  #wait: Wait | null = null;

  constructor(limits: { readonly backoffFirstMs: number; readonly backoffMaxMs: number }) {
    this.#bounds = { firstMs: limits.backoffFirstMs, maxMs: limits.backoffMaxMs };
  }

  get isWaiting(): boolean {
    return this.#wait !== null;
  }

  /**
   * Calls `onEnd` once, after a half to the whole of the current bound. Returns the pause in milliseconds.
   */
  wait(onEnd: () => void): number {
    this.#failures += 1;
    const waitMs = equalJitter(backoffMs(this.#failures, this.#bounds), Math.random);
    const now = performance.now();
    this.#arm({ begunAt: now, endsAt: now + waitMs, onEnd }, waitMs);
    return waitMs;
  }

  /** Ends the pause as soon as it has lasted for `backoffFirstMs`. */
  cutShort(): void {
    if (this.#wait === null) return;
    const { begunAt, endsAt, onEnd } = this.#wait;
    const soonest = begunAt + this.#bounds.firstMs;
    if (soonest < endsAt) this.#arm({ begunAt, endsAt: soonest, onEnd }, soonest - performance.now());
  }

  /** After a successful attempt: the next pause is short again. */
  reset(): void {
    this.#failures = 0;
  }

  stop(): void {
    clearTimeout(this.#wait?.timer);
    this.#wait = null;
  }

  #arm(wait: Omit<Wait, "timer">, delayMs: number): void {
    clearTimeout(this.#wait?.timer);
    const end = (): void => {
      this.#wait = null;
      wait.onEnd();
    };
    this.#wait = { ...wait, timer: setTimeout(end, Math.max(0, delayMs)) };
  }
}
