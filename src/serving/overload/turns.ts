/**
 * Spreads many requests over several turns of the event loop. In between, the member handles renewals and the
 * messages of other members. So these stay fast, however many clients there are.
 */

import type { Priority } from "../policy.ts";

/** How many requests begin in one turn: a few milliseconds of work. */
export const requestsPerTurn = 64;

interface Request {
  readonly priority: Priority;
  /** Monotonic clock. */
  readonly startedAtMs: number;
  readonly response: { readonly closed: boolean };
}

interface Waiting {
  readonly request: Request;
  readonly begin: () => void;
}

export class Turns {
  #begun = 0;
  /** In order of arrival. */
  #waiting: Waiting[] = [];

  /** How long the next request has waited, milliseconds. */
  get waitMs(): number {
    const [next] = this.#waiting;
    return next === undefined ? 0 : performance.now() - next.request.startedAtMs;
  }

  /** Calls `begin` when it is the request's turn: at once for high priority, never if the client has gone. */
  enter(request: Request, begin: () => void): void {
    if (request.priority === "high") begin();
    else if (this.#waiting.length > 0 || this.#begun >= requestsPerTurn)
      this.#waiting.push({ request, begin });
    else {
      if (this.#begun === 0) setImmediate(() => this.#nextTurn());
      this.#begun += 1;
      begin();
    }
  }

  #nextTurn(): void {
    const next = this.#waiting.splice(0, requestsPerTurn);
    this.#begun = next.length;
    if (next.length > 0) setImmediate(() => this.#nextTurn());
    for (const { request, begin } of next) if (!request.response.closed) begin();
  }
}
