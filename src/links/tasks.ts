/** Tasks that run side by side, and a way for one to wake another. */

import { clock } from "../client/lib/clock.ts";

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
