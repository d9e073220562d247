/** Waiting for work that may never end. */

import { setMaxListeners } from "node:events";
import type { Cancel, Clock } from "./clock.ts";
import { soon } from "./timers.ts";

/** Waits for `work`, but only until the signal is aborted. Then it resolves with undefined. */
export function until<Result>(signal: AbortSignal, work: Promise<Result>): Promise<Result | undefined> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => resolve(undefined);
    void work.then(resolve, reject).finally(() => signal.removeEventListener("abort", giveUp));
    if (signal.aborted) soon(giveUp);
    else signal.addEventListener("abort", giveUp, { once: true });
  });
}

/** A signal that is aborted at a time, which can be moved. */
export class Deadline {
  readonly #clock: Clock;
  readonly #reached = new AbortController();
  #cancel: Cancel = () => {};

  constructor(clock: Clock) {
    this.#clock = clock;
    // Any number of instances may wait for it.
    setMaxListeners(0, this.signal);
  }

  get signal(): AbortSignal {
    return this.#reached.signal;
  }

  /** @param ms From now. */
  set(ms: number): void {
    this.#cancel();
    if (!this.signal.aborted) this.#cancel = this.#clock.after(ms, () => this.#reached.abort());
  }

  /** The work is over, so the signal is never aborted. */
  cancel(): void {
    this.#cancel();
  }
}
