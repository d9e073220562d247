/**
 * Spreads many requests over several turns of the event loop. In between, the member handles renewals and the
 * messages of other members. So these stay fast, however many clients there are, and whatever they ask.
 *
 * Requests begin one after the other, because only then is it known how much time each has used. Lists and new watches
 * have a queue of their own, so that a provider that must register again does not wait behind thousands of them.
 */

import { isIn, type Figures } from "../../api/diagnosis/condition.ts";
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

/** Lists go first in one of this many turns, so that a flood of other requests does not stop them altogether. */
export const turnsPerListTurn = 4;

/** A request comes to its work after about this many promises. If it needs more, the next one begins a little early. */
const promisesUntilWork = 12;

interface Waiter {
  /** On the monotonic clock. */
  readonly sinceMs: number;
  readonly weight: number;
  readonly begin: () => void;
}

export class Turns {
  readonly #connections: Pick<Figures, "connectionWaitMs">;
  #turn = 0;
  #isTurnPlanned = false;
  #begun = 0;
  /** Null until a request runs in this turn. */
  #turnBeganAtMs: number | null = null;
  /** A request has begun, and has not come to its work yet. */
  #isRunning = false;
  /** Oldest first. */
  readonly #lists: Waiter[] = [];
  readonly #others: Waiter[] = [];

  constructor(connections: Pick<Figures, "connectionWaitMs">) {
    this.#connections = connections;
  }

  /** How long the next read or write has waited, milliseconds. */
  get waitMs(): number {
    return waitMsOf(this.#others);
  }

  /** The same for the next list or watch. */
  get listWaitMs(): number {
    return waitMsOf(this.#lists);
  }

  /** Resolves when it is the request's turn. Undefined if that is now, as it always is for high priority. */
  enter(priority: Priority, sinceMs: number): Promise<void> | undefined {
    return this.#enter(priority, sinceMs, priority === "list" ? listWeight : 1);
  }

  /**
   * The same for a request that has waited, such as for the read index. Many of those end their wait together, and
   * have all their work before them. They were counted when they began, so now only their time counts.
   */
  resume(priority: Priority): Promise<void> | undefined {
    return this.#enter(priority, performance.now(), 0);
  }

  #enter(priority: Priority, sinceMs: number, weight: number): Promise<void> | undefined {
    if (priority === "high") return undefined;
    const queue = priority === "list" ? this.#lists : this.#others;
    if (this.#isRunning || this.#others.length + queue.length > 0 || !this.#hasRoom)
      return new Promise((begin) => queue.push({ sinceMs, weight, begin }));
    this.#count(weight);
    return undefined;
  }

  get #hasRoom(): boolean {
    if (this.#turnBeganAtMs === null) return true;
    return this.#begun < requestsPerTurn && performance.now() < this.#turnBeganAtMs + turnMs;
  }

  #count(weight: number): void {
    this.#turnBeganAtMs ??= performance.now();
    this.#planTurn();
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
    const next = this.#hasRoom ? this.#takeNext() : undefined;
    if (next === undefined) return;
    this.#count(next.weight);
    next.begin();
  }

  #takeNext(): Waiter | undefined {
    if (this.#turn % turnsPerListTurn === 0) return this.#lists.shift() ?? this.#others.shift();
    if (this.#others.length > 0 || this.#lists.length === 0) return this.#others.shift();
    // Only a few connections are accepted in each turn, so short turns let the returning clients in sooner.
    return isIn("backlog", this.#connections) ? undefined : this.#lists.shift();
  }

  #planTurn(): void {
    if (!this.#isTurnPlanned) setImmediate(this.#nextTurn);
    this.#isTurnPlanned = true;
  }

  readonly #nextTurn = (): void => {
    this.#isTurnPlanned = false;
    this.#turn += 1;
    [this.#begun, this.#turnBeganAtMs] = [0, null];
    if (this.#lists.length > 0) this.#planTurn();
    this.#beginNext();
  };
}

function waitMsOf([next]: readonly Waiter[]): number {
  return next === undefined ? 0 : performance.now() - next.sinceMs;
}
