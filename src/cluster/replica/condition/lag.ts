/**
 * Makes all figures about the event loop from one series of probes. `runtime/event-loop.ts` probes a real process, and the
 * simulator probes its own.
 */

import { isIn } from "../../../api/diagnosis/condition.ts";
import type { Clock } from "../ports.ts";

/** One probe of the event loop. Times are in milliseconds. */
export interface Lag {
  /** How late this probe came. Also large after a pause of the process or of the machine. */
  readonly lagMs: number;
  /** The part of `lagMs` that this thread spent working. The rest is waiting for a processor. */
  readonly workMs: number;
  /** Time since the last probe. */
  readonly elapsedMs: number;
  /** When the timer of the probes is due, on the monotonic clock. It is in the past for a probe within a long turn. */
  readonly dueAtMs: number;
}

/** The lag by work is averaged over about this time, so that one garbage collection causes no refusals. */
const averageMs = 100;

/** For this long after a pause, a request may be from before it. */
export const recentMs = 2_000;

const sampleMs = 1_000;

/** A shortage of CPU begins and ends after this many samples in a row, so that one pause does not count. */
const samplesInRow = 5;

export class LagMeter {
  readonly #clock: Pick<Clock, "monotonicMs">;
  #workLagMs = 0;
  #pause = { ms: 0, isRecentUntilMs: -Infinity };
  #sample = { lagMs: 0, elapsedMs: 0 };
  #latePercents: readonly number[] = [0];
  #latePercent = 0;
  #dueAtMs = Infinity;
  #longestTurnLagMs = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  probed({ lagMs, workMs, elapsedMs, dueAtMs }: Lag): void {
    this.#workLagMs += (workMs - this.#workLagMs) * Math.min(1, elapsedMs / averageMs);
    if (isIn("paused", { pauseMs: lagMs }))
      this.#pause = { ms: this.pauseMs + lagMs, isRecentUntilMs: this.#clock.monotonicMs() + recentMs };
    this.#addToSample(lagMs, elapsedMs);
    this.#longestTurnLagMs = this.turnLagMs;
    this.#dueAtMs = dueAtMs;
  }

  /** No further probe is due. */
  stop(): void {
    this.#dueAtMs = Infinity;
  }

  get workLagMs(): number {
    return this.#workLagMs;
  }

  /** 0 unless the pause is recent. Pauses that follow each other closely count as one. */
  get pauseMs(): number {
    return this.#clock.monotonicMs() < this.#pause.isRecentUntilMs ? this.#pause.ms : 0;
  }

  get latePercent(): number {
    return this.#latePercent;
  }

  /** The longest delay of a whole turn since `takeTurnLagMs`, including the turn that is running. */
  get turnLagMs(): number {
    return Math.max(this.#longestTurnLagMs, this.#clock.monotonicMs() - this.#dueAtMs);
  }

  takeTurnLagMs(): number {
    const { turnLagMs } = this;
    this.#longestTurnLagMs = 0;
    return turnLagMs;
  }

  #addToSample(lagMs: number, elapsedMs: number): void {
    const sample = this.#sample;
    sample.lagMs += lagMs;
    sample.elapsedMs += elapsedMs;
    if (sample.elapsedMs < sampleMs) return;
    this.#sample = { lagMs: 0, elapsedMs: 0 };
    const last = [...this.#latePercents, (100 * sample.lagMs) / sample.elapsedMs].slice(-samplesInRow);
    this.#latePercents = last;
    // The figure moves only when all samples lie on one side of it.
    this.#latePercent = Math.min(Math.max(this.#latePercent, Math.min(...last)), Math.max(...last));
  }
}
