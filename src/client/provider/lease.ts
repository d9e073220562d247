/**
 * How long the owner of a lease may rely on it.
 *
 * The registry promises the full TTL from the moment when the last acknowledged renewal was *sent*, so the owner
 * counts from there, by its own monotonic clock. After the TTL the registry may have removed the instance, and the
 * owner says so.
 */

import type { Cancel, Clock } from "../lib/clock.ts";

export class Lease {
  readonly #clock: Clock;
  readonly #onEnd: () => void;
  #endsAt = Number.NEGATIVE_INFINITY;
  #cancel: Cancel = () => {};

  /** @param onEnd Called once when a grant runs out without a renewal. */
  constructor(clock: Clock, onEnd: () => void) {
    this.#clock = clock;
    this.#onEnd = onEnd;
  }

  /** A grant never shortens the lease: responses may overtake each other. */
  granted(sentAt: number, ttlMs: number): void {
    const endsAt = sentAt + ttlMs;
    if (endsAt > this.#endsAt) this.#endAt(endsAt);
  }

  /** The TTL has changed. */
  shorten(endsAt: number): void {
    if (endsAt < this.#endsAt) this.#endAt(endsAt);
  }

  #endAt(endsAt: number): void {
    this.#endsAt = endsAt;
    this.#cancel();
    this.#cancel = this.#clock.after(Math.max(0, endsAt - this.#clock.now()), this.#onEnd);
  }

  /** The registry does not know this lease. */
  dropped(): void {
    this.#cancel();
    this.#endsAt = Number.NEGATIVE_INFINITY;
  }

  /** 0 when it has run out. */
  remainingMs(): number {
    return Math.max(0, this.#endsAt - this.#clock.now());
  }
}
