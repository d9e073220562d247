/**
 * Spreads many requests over several turns of the event loop. In between, the member handles renewals and the
 * messages of other members. So these stay fast, however many clients there are, and whatever they ask.
 *
 * Requests begin one after the other, because only then is it known how much time each has used.
 */

import type { Priority } from "../policy.ts";

/** No request begins in a turn that has lasted this long, milliseconds. */
export const turnMs = 4;

/** Some work comes after the turn, such as the entry of a write. So no more requests begin in one, even if time is left. */
export const requestsPerTurn = 64;

/**
 * A list or a new watch counts as this many requests. Thousands of watches arrive together when a member stops. While
 * 2,000 etcd clients moved on two cores, renewals took up to 3.5 s with this weight, and 5 s without it.
 */
export const listWeight = 5;

/** A request comes to its work after about this many promises. If it needs more, the next one begins a little early. */
const promisesUntilWork = 12;

interface Waiter {
  /** On the monotonic clock. */
  readonly sinceMs: number;
  readonly weight: number;
  readonly begin: () => void;
}

export class Turns {
  #begun = 0;
  /** Null until a request runs in this turn. */
  #turnBeganAtMs: number | null = null;
  /** A request has begun, and has not come to its work yet. */
  #isRunning = false;
  /** Oldest first. */
  readonly #waiting: Waiter[] = [];
  /** These go before new requests, oldest first. */
  readonly #resuming: (() => void)[] = [];

  /** How long the next request has waited, milliseconds. */
  get waitMs(): number {
    const [next] = this.#waiting;
    return next === undefined ? 0 : performance.now() - next.sinceMs;
  }

  /** Resolves when it is the request's turn. Undefined if that is now, as it always is for high priority. */
  enter(priority: Priority, sinceMs: number): Promise<void> | undefined {
    if (priority === "high") return undefined;
    const weight = priority === "list" ? listWeight : 1;
    if (this.#waiting.length > 0 || !this.#isFree || this.#begun >= requestsPerTurn)
      return new Promise((begin) => this.#waiting.push({ sinceMs, weight, begin }));
    this.#count(weight);
    return undefined;
  }

  /**
   * The same for a request that has waited, such as for the read index. Many of those end their wait together, and
   * have all their work before them.
   */
  resume(priority: Priority): Promise<void> | undefined {
    if (priority === "high") return undefined;
    if (!this.#isFree) return new Promise((begin) => this.#resuming.push(begin));
    this.#count(0);
    return undefined;
  }

  get #isFree(): boolean {
    return !this.#isRunning && this.#resuming.length === 0 && this.#hasTime;
  }

  get #hasTime(): boolean {
    return this.#turnBeganAtMs === null || performance.now() < this.#turnBeganAtMs + turnMs;
  }

  #count(weight: number): void {
    if (this.#turnBeganAtMs === null) {
      this.#turnBeganAtMs = performance.now();
      setImmediate(this.#nextTurn);
    }
    this.#begun += weight;
    this.#isRunning = true;
    void this.#letRun();
  }

  /** Not by `process.nextTick`: requests that came together must begin before that, to share a command and a send. */
  async #letRun(): Promise<void> {
    for (let i = 0; i < promisesUntilWork; i += 1) await Promise.resolve();
    this.#beginNext();
  }

  #beginNext(): void {
    this.#isRunning = false;
    if (!this.#hasTime) return;
    const resume = this.#resuming.shift();
    const next = resume === undefined && this.#begun < requestsPerTurn ? this.#waiting.shift() : undefined;
    const begin = resume ?? next?.begin;
    if (begin === undefined) return;
    this.#count(next?.weight ?? 0);
    begin();
  }

  readonly #nextTurn = (): void => {
    [this.#begun, this.#turnBeganAtMs] = [0, null];
    this.#beginNext();
  };
}
