/**
 * Consul gives an empty prefix the index of the whole store, so other keys end its blocking query. Spring relies on that:
 * it waits for its prefixes one after the other, and most are empty. Other clients ask again at once, so one busy key
 * would keep them all running. Therefore these waits end at a limited rate, the oldest first.
 */

import type { Core } from "../../../serving/contract.ts";
import { RecentChanges } from "./recent-changes.ts";

const tickMs = 100;

/**
 * How many waits end: in one tick, after a quiet time, and in each tick while keys keep changing. With five times the
 * first two, 5,000 waiters overloaded a member that had a third of a core.
 */
const limits = { tick: 50, burst: 1_000, refill: 10 } as const;

interface Waiter {
  readonly seen: number;
  readonly end: () => void;
}

/** Get it with `core.shared`. */
export class EmptyWaits {
  readonly #changes: RecentChanges;
  readonly #waiters = new Set<Waiter>();
  #allowance: number = limits.burst;
  /** Undefined while there is no waiter and the allowance is full. */
  #timer: NodeJS.Timeout | undefined;

  constructor(core: Core) {
    this.#changes = core.shared(RecentChanges);
    core.onStop(() => clearInterval(this.#timer));
  }

  /** Calls `end` some time after any key has changed since the revision `seen`. Returns a function that cancels this. */
  add(seen: number, end: () => void): () => void {
    const waiter = { seen, end };
    this.#waiters.add(waiter);
    this.#timer ??= setInterval(() => this.#tick(), tickMs).unref();
    return () => void this.#waiters.delete(waiter);
  }

  #tick(): void {
    this.#allowance = Math.min(this.#allowance + limits.refill, limits.burst);
    if (this.#waiters.size === 0 && this.#allowance === limits.burst) {
      clearInterval(this.#timer);
      this.#timer = undefined;
    }
    const { storeRevision } = this.#changes;
    const due = this.#waiters.values().filter(({ seen }) => seen < storeRevision);
    for (const waiter of due.take(Math.min(this.#allowance, limits.tick))) {
      this.#allowance -= 1;
      this.#waiters.delete(waiter);
      waiter.end();
    }
  }
}
