/** Tasks that run side by side, and a way for one to wake another. */

import { clock } from "../client/clock.ts";

/** Runs the tasks until the first one ends, then stops the others and waits for them. Ends as the first one did. */
export async function untilFirstEnds(
  signal: AbortSignal,
  tasks: readonly ((signal: AbortSignal) => Promise<void>)[],
): Promise<void> {
  const over = new AbortController();
  const running = tasks.map((task) => task(AbortSignal.any([signal, over.signal])));
  try {
    await Promise.race(running);
  } finally {
    over.abort();
    await Promise.allSettled(running);
  }
}

/**
 * Like `Promise.all` over `items.map(work)`, a few at a time. Starts no more after a failure. The default is low, so
 * that the first copy of a link does not overload the other registry.
 */
export async function inParallel<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
  parallelMax = 8,
): Promise<Result[]> {
  const results: Result[] = [];
  const queue = items.entries();
  let hasFailed = false;
  const worker = async (): Promise<void> => {
    for (const [index, item] of queue) {
      if (hasFailed) return;
      results[index] = await work(item).catch((error: unknown) => {
        hasFailed = true;
        throw error;
      });
    }
  };
  await Promise.all(Array.from({ length: parallelMax }, worker));
  return results;
}

/** For one waiter. A ring is not lost if nobody waits at that moment. */
export class Bell {
  #hasRung = false;
  #wake = (): void => {};

  ring(): void {
    this.#hasRung = true;
    this.#wake();
  }

  /** Resolves after a ring, or after `ms`. Rejects when the signal aborts. */
  async wait(ms: number, signal: AbortSignal): Promise<void> {
    if (!this.#hasRung && !signal.aborted) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const wake = (this.#wake = () => resolve());
      const cancel = clock.after(ms, wake);
      signal.addEventListener("abort", wake);
      await promise;
      cancel();
      signal.removeEventListener("abort", wake);
    }
    this.#hasRung = false;
    signal.throwIfAborted();
  }
}
