/** The wait of a drain, until the consumers that poll have read it. */

import { pollingProgress } from "../../api/diagnosis/polling.ts";
import type { Json } from "../../api/types.ts";
import { awaitPolls } from "../../client/provider/await-polls.ts";
import { ApiError, ask } from "../api.ts";

type Polling = Json<"polling">;

export interface Drained {
  /** Where its progress is asked for. */
  readonly path: string;
  /** From the response to the drain. */
  readonly polling?: Polling | undefined;
}

export interface Wait {
  /** By `performance.now`. */
  readonly untilMs: number;
  readonly signal: AbortSignal;
  readonly show: (text: string) => void;
}

/**
 * `drains`: those of one service, the last first. A consumer that has read the last one knows the earlier ones too. If that
 * instance leaves, the wait goes on with the one before. Null if all have left. Rejects with an ApiError, or when `signal` aborts.
 */
export async function awaitConsumers(
  service: string,
  drains: readonly Drained[],
  { untilMs, signal, show }: Wait,
): Promise<Polling | null> {
  for (const [index, { path, polling }] of drains.entries()) {
    const askAgain = (): Promise<Polling> => (signal.throwIfAborted(), ask<Polling>(path));
    try {
      return await awaitPolls((index === 0 ? polling : undefined) ?? (await askAgain()), {
        untilMs,
        now: () => performance.now(),
        sleep: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
        ask: askAgain,
        progress: (latest) => signal.aborted || show(pollingProgress(latest, service)),
      });
    } catch (error) {
      if (!(error instanceof ApiError && error.code === "not_registered")) throw error;
    }
  }
  return null;
}
