/**
 * Spreads many requests over several turns of the event loop. In between, the member handles renewals and the
 * messages of other members. So these stay fast, however many clients there are.
 */

import type { Priority } from "../policy.ts";

/** How many requests begin in one turn: a few milliseconds of work. */
export const requestsPerTurn = 64;

/**
 * A list or a new watch counts as this many requests. Thousands of watches arrive together when a member stops. While
 * 2,000 etcd clients moved on two cores, renewals took up to 3.5 s with this weight, and 5 s without it.
 */
export const listWeight = 5;

interface Waiter {
  /** On the monotonic clock. */
  readonly sinceMs: number;
  readonly weight: number;
  readonly begin: () => void;
}

export class Turns {
  #begun = 0;
  /** Oldest first. */
  readonly #waiting: Waiter[] = [];

  /** How long the next request has waited, milliseconds. */
  get waitMs(): number {
    const [next] = this.#waiting;
    return next === undefined ? 0 : performance.now() - next.sinceMs;
  }

  /** Resolves when it is the request's turn. Undefined if that is now, as it always is for high priority. */
  enter(priority: Priority, sinceMs: number): Promise<void> | undefined {
    if (priority === "high") return undefined;
    const weight = priority === "list" ? listWeight : 1;
    if (this.#waiting.length > 0 || this.#begun >= requestsPerTurn)
      return new Promise((begin) => this.#waiting.push({ sinceMs, weight, begin }));
    if (this.#begun === 0) setImmediate(() => this.#nextTurn());
    this.#begun += weight;
    return undefined;
  }

  #nextTurn(): void {
    let count = 0;
    for (this.#begun = 0; this.#begun < requestsPerTurn && count < this.#waiting.length; count += 1)
      this.#begun += this.#waiting[count]!.weight;
    const next = this.#waiting.splice(0, count);
    if (next.length > 0) setImmediate(() => this.#nextTurn());
    for (const { begin } of next) begin();
  }
}
