/** Waits for a condition instead of a length of time. */

import { setTimeout as sleep } from "node:timers/promises";

export interface WaitOptions {
  /** The condition, for the error message "did not happen within 10,000 ms: ...". */
  readonly what: string;
  readonly withinMs?: number;
  /** How often to check. */
  readonly everyMs?: number;
}

/** An attempt throws this if the condition can no longer become true. */
export class NeverError extends Error {}

/**
 * Resolves with the first result that is not null, undefined or false. An attempt that throws counts as "not
 * yet". Its error is reported if the time runs out.
 */
export async function waitFor<T>(
  attempt: () => Promise<T | null | undefined | false> | T | null | undefined | false,
  { what, withinMs = 60_000, everyMs = 20 }: WaitOptions,
): Promise<T> {
  const deadline = performance.now() + withinMs;
  for (;;) {
    let lastError: unknown;
    try {
      const result = await attempt();
      if (result !== null && result !== undefined && result !== false) return result;
    } catch (error) {
      if (error instanceof NeverError) throw error;
      lastError = error;
    }
    if (performance.now() > deadline) {
      throw new Error(`did not happen within ${withinMs} ms: ${what}`, { cause: lastError });
    }
    await sleep(everyMs);
  }
}
