/** Tasks that run side by side, a call that is repeated, and a way for one to wake another. */

import type { Logger } from "../base/observability/logger.ts";
import { RegistryError } from "../client/errors.ts";
import { clock, sleep } from "../client/lib/clock.ts";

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

/** Repeats a call to this cluster until it responds. */
export async function patiently<Result>(
  logger: Logger,
  signal: AbortSignal,
  call: () => Promise<Result>,
): Promise<Result> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof RegistryError) || !error.retryable) throw error;
      if (attempt === 1) logger.warn({ reason: error.message }, "waiting for the cluster");
      await sleep(clock, 1_000, signal);
    }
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
