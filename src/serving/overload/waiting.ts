/**
 * Bounds the requests that wait at a busy member instead of being refused. They come from clients that would take the
 * refusal as final. A waiting request holds no slot, and tries again after each pause.
 */

import { RollcallError } from "../../base/lib/errors.ts";
import { RateLimitReached } from "./rate-limits.ts";
import { Shares, type Holder } from "./shares.ts";

/** Two windows of the rate limits. After this long, the request is refused after all. */
export const waitMsMax = 20_000;

/** A pause is an eighth of the time waited so far, so a short overload delays little and a long one costs little. */
const pauses = { msMin: 50, msMax: 1_000, ofWait: 1 / 8 };

interface Place {
  /** Resolves when the request should try again. */
  readonly pause: Promise<void>;
  /** May be called more than once. */
  readonly leave: () => void;
}

export class Waiting {
  readonly #shares: Shares;
  readonly #random: () => number;
  /** For each place, the function that ends its pause. */
  readonly #wakes = new Set<() => void>();
  #isStopped = false;

  constructor(requestsMax: number, random: () => number) {
    this.#shares = new Shares(requestsMax);
    this.#random = random;
  }

  get count(): number {
    return this.#wakes.size;
  }

  /** A place for one pause. Null if too many requests wait, or if this one would wait for too long. */
  enter({ retryAfterMs }: RollcallError, holder: Holder, waitedMs: number): Place | null {
    const usualMs = Math.min(pauses.msMin + pauses.ofWait * waitedMs, pauses.msMax);
    // At random, so that requests that were refused together do not return together.
    const pauseMs = (retryAfterMs ?? 0) + usualMs * (0.5 + this.#random());
    if (this.#isStopped || waitedMs + pauseMs > waitMsMax || !this.#shares.take(holder, 1)) return null;
    const { promise: pause, resolve: wake } = Promise.withResolvers<void>();
    const timer = setTimeout(wake, pauseMs);
    this.#wakes.add(wake);
    const leave = (): void => {
      if (this.#wakes.delete(wake)) this.#shares.giveBack(holder, 1);
      clearTimeout(timer);
      wake();
    };
    return { pause, leave };
  }

  /** Each request tries once more, so that none delays the member's stop. */
  stop(): void {
    this.#isStopped = true;
    for (const wake of this.#wakes) wake();
  }
}

export function isRefusalForLoad(thrown: unknown): thrown is RollcallError {
  return (
    thrown instanceof RateLimitReached || (thrown instanceof RollcallError && thrown.code === "overloaded")
  );
}

/** Repeats an attempt to take room in a pool of the member, for as long as the caller may wait. */
export async function whenThereIsRoom<Result>(
  caller: { pauseAfter(thrown: unknown, sinceMs: number): Promise<void> },
  attempt: () => Result | Promise<Result>,
): Promise<Result> {
  for (const sinceMs = performance.now(); ;) {
    try {
      return await attempt();
    } catch (thrown) {
      await caller.pauseAfter(thrown, sinceMs);
    }
  }
}
