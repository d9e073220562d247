/**
 * The calls of `elect` that wait. A process that stops must not be elected, so a stop suspends them.
 *
 * They do not reject at that moment. Many programs campaign in a loop: without a `catch` the rejection would end the
 * process in the middle of its drain, and with one the loop would spin.
 */

import { setMaxListeners } from "node:events";
import { sleep, type Clock } from "../lib/clock.ts";
import { deferred, until } from "../lib/waiting.ts";
import type { Leadership } from "./election.ts";

/** Longer than the time after a stop in which the process ends by its signal. */
const keepAliveMs = 500;

export class Campaigns {
  readonly #clock: Clock;
  readonly #running = new Set<Promise<unknown>>();
  #suspended = new AbortController();
  /** Settles when suspended campaigns go on, or with the error that ends them. */
  #verdict = deferred<Error | undefined>();
  #stopped: Promise<unknown> = Promise.resolve();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param campaign Gives its claim back if its signal is aborted. */
  async run(
    signal: AbortSignal,
    campaign: (signal: AbortSignal) => Promise<Leadership>,
  ): Promise<Leadership> {
    setMaxListeners(0, signal);
    for (;;) {
      const over = AbortSignal.any([signal, this.#suspended.signal]);
      const verdict = this.#verdict.promise;
      if (!over.aborted) {
        const running = campaign(over);
        this.#running.add(running);
        void running.catch(() => {}).then(() => this.#running.delete(running));
        const leadership = await until(over, running).catch((error: unknown) => {
          if (!over.aborted) throw error;
        });
        if (leadership !== undefined && !over.aborted) return leadership;
        void running.then((late) => late.close()).catch(() => {});
      }
      signal.throwIfAborted();
      // Without a timer, Node would end a process that only awaits this campaign with status 13.
      const decided = new AbortController();
      void this.#stopped.then(() => sleep(this.#clock, keepAliveMs, decided.signal)).catch(() => {});
      const error = await until(signal, verdict);
      decided.abort();
      if (error !== undefined) throw error;
    }
  }

  /** Resolves when no campaign has a request on its way. */
  async idle(): Promise<void> {
    await Promise.allSettled(this.#running);
  }

  /** Campaigns stop, and new ones do not begin. @param stopped Resolves when the stop is over. */
  suspend(stopped: Promise<unknown>): void {
    this.#stopped = stopped;
    this.#suspended.abort();
  }

  /** Suspended campaigns reject, and so do later ones. */
  reject(error: Error): void {
    this.#verdict.resolve(error);
  }

  /** The process goes on after a stop. */
  resume(): void {
    if (!this.#suspended.signal.aborted) return;
    this.#verdict.resolve(undefined);
    this.#verdict = deferred();
    this.#suspended = new AbortController();
  }
}
