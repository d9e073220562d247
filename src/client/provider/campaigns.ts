/**
 * The calls of `elect` that wait. A process that stops must not be elected, so a stop suspends them. They reject when
 * `shutDown()` has finished, or resume if the process goes on and registers an instance again.
 *
 * They do not reject when the stop begins. Many programs campaign in a loop: without a `catch` the rejection would end the
 * process in the middle of its drain, and with one the loop would spin.
 */

import { setMaxListeners } from "node:events";
import { sleep, type Clock } from "../lib/clock.ts";
import { until } from "../lib/waiting.ts";
import type { Leadership } from "./election.ts";

/** Resolves when this process leads. If its signal is aborted, it gives its claim back. */
type Campaign = (signal: AbortSignal) => Promise<Leadership>;

/** A suspension exists before it begins, so that the running campaigns can listen for it. */
class Suspension {
  /** Aborted when the suspension begins. */
  readonly begun = new AbortController();
  /** Resolves with what becomes of the suspended campaigns. */
  readonly outcome = Promise.withResolvers<"resumed" | Error>();
}

/** Longer than the time after a stop in which the process ends by its signal. */
const keepAliveMs = 500;

export class Campaigns {
  readonly #clock: Clock;
  /** The campaigns that may have a request on its way. */
  readonly #inFlight = new Set<Promise<unknown>>();
  /** The present suspension, or the next one while campaigns run. */
  #suspension = new Suspension();
  /** Resolves when the latest stop is over. */
  #stopped: Promise<unknown> = Promise.resolve();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs the campaign, and runs it again after each suspension, until this process leads. */
  async run(signal: AbortSignal, campaign: Campaign): Promise<Leadership> {
    setMaxListeners(0, signal);
    for (;;) {
      const suspension = this.#suspension;
      const interrupted = AbortSignal.any([signal, suspension.begun.signal]);

      // Running.
      if (!interrupted.aborted) {
        const leadership = await this.#campaignOnce(campaign, interrupted);
        if (leadership !== undefined) return leadership;
      }
      signal.throwIfAborted();

      // Suspended.
      const keepAlive = this.#keepProcessAlive();
      const outcome = await until(signal, suspension.outcome.promise);
      keepAlive.abort();
      if (outcome instanceof Error) throw outcome;
    }
  }

  /** Resolves when no campaign has a request on its way. */
  async idle(): Promise<void> {
    await Promise.allSettled(this.#inFlight);
  }

  /** Campaigns stop, and new ones do not begin. @param stopped Resolves when the stop is over. */
  suspend(stopped: Promise<unknown>): void {
    this.#stopped = stopped;
    this.#suspension.begun.abort();
  }

  /** Suspended campaigns reject, and so do later ones until `resume`. */
  reject(error: Error): void {
    this.#suspension.outcome.resolve(error);
  }

  /** The process goes on after a stop. */
  resume(): void {
    const { begun, outcome } = this.#suspension;
    if (!begun.signal.aborted) return;
    outcome.resolve("resumed");
    this.#suspension = new Suspension();
  }

  /** Resolves with undefined as soon as it is interrupted. */
  async #campaignOnce(campaign: Campaign, interrupted: AbortSignal): Promise<Leadership | undefined> {
    const elected = campaign(interrupted);
    void this.#track(elected);
    try {
      const leadership = await until(interrupted, elected);
      if (!interrupted.aborted) return leadership;
    } catch (error) {
      if (!interrupted.aborted) throw error;
    }
    // The campaign may win all the same, and nobody would use that leadership.
    void elected.then((leadership) => leadership.close()).catch(() => {});
    return undefined;
  }

  async #track(elected: Promise<unknown>): Promise<void> {
    this.#inFlight.add(elected);
    await elected.catch(() => {});
    this.#inFlight.delete(elected);
  }

  /** Without a timer after the stop, Node would end a process that only awaits a suspended campaign with status 13. */
  #keepProcessAlive(): AbortController {
    const timer = new AbortController();
    void this.#stopped.then(() => sleep(this.#clock, keepAliveMs, timer.signal)).catch(() => {});
    return timer;
  }
}
