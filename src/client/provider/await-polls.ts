/** The wait for consumers that poll, after a drain. The command line and the console use it too. */

/** A consumer of a long poll is back at once. Milliseconds. */
const pauseMs = { first: 100, later: 1_000 } as const;

export interface PollWait<Polling> {
  /** When to give up, on the clock of `now`. Milliseconds. */
  readonly untilMs: number;
  now(): number;
  sleep(ms: number): Promise<unknown>;
  /** Asks for the present state. */
  ask(): Promise<Polling>;
  /** Called with each new state that is still awaited. Its `remainingMs` ends with this wait at the latest. */
  progress?(polling: Polling): void;
}

/** Resolves with the last state, when nothing is awaited or the time is up. Rejects if `ask` or `sleep` does. */
export async function awaitPolls<Polling extends { readonly remainingMs: number }>(
  first: Polling,
  wait: PollWait<Polling>,
): Promise<Polling> {
  let polling = first;
  while (polling.remainingMs > 0) {
    const leftMs = wait.untilMs - wait.now();
    if (polling !== first) {
      if (leftMs <= 0) break;
      wait.progress?.({ ...polling, remainingMs: Math.min(polling.remainingMs, leftMs) });
    }
    await wait.sleep(Math.max(0, Math.min(leftMs, polling === first ? pauseMs.first : pauseMs.later)));
    polling = await wait.ask();
  }
  return polling;
}
