/**
 * Spreads many requests over several turns of the event loop. In between, the member handles renewals and the
 * messages of other members. So these stay fast, however many clients there are.
 */

import type { Priority } from "../policy.ts";

/** How many requests begin in one turn: a few milliseconds of work. */
export const requestsPerTurn = 64;

export class Turns {
  readonly #perTurn: number;
  #begun = 0;
  /** Oldest first. `sinceMs` is on the monotonic clock. */
  readonly #waiting: { readonly sinceMs: number; readonly begin: () => void }[] = [];

  constructor(perTurn = requestsPerTurn) {
    this.#perTurn = perTurn;
  }

  /** How long the next request has waited, milliseconds. */
  get waitMs(): number {
    const [next] = this.#waiting;
    return next === undefined ? 0 : performance.now() - next.sinceMs;
  }

  /** Resolves when it is the request's turn. Undefined if that is now, as it always is for high priority. */
  enter(priority: Priority, sinceMs: number): Promise<void> | undefined {
    if (priority === "high") return undefined;
    if (this.#waiting.length > 0 || this.#begun >= this.#perTurn)
      return new Promise((begin) => this.#waiting.push({ sinceMs, begin }));
    if (this.#begun === 0) setImmediate(() => this.#nextTurn());
    this.#begun += 1;
    return undefined;
  }

  #nextTurn(): void {
    const next = this.#waiting.splice(0, this.#perTurn);
    this.#begun = next.length;
    if (next.length > 0) setImmediate(() => this.#nextTurn());
    for (const { begin } of next) begin();
  }
}

/**
 * For the watches that clients add to their open streams. Thousands arrive together when a member stops, and none is
 * urgent, because each resumes at its revision. While 2,000 etcd clients moved on two cores, renewals took up to 3.4 s
 * with 8 watches in a turn, and 5 s with 64.
 */
export class WatchTurns extends Turns {
  constructor() {
    super(8);
  }
}
