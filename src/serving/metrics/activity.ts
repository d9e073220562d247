/**
 * What this member did in the last 15 minutes, for people who have no monitoring system, or cannot reach it now. It
 * takes less than 100 KB.
 */

import { createHistogram, performance, type RecordableHistogram } from "node:perf_hooks";
import type { Election, Json } from "../../api/types.ts";

const stepMs = 5_000;
const stepsKept = 180;
const electionsKept = 50;
/** Longer times count as this one. */
const longestMs = 100_000;

type Counts = Record<"registrations" | "renewals" | "expiries" | "requests", number>;
/** In microseconds, because a histogram takes whole numbers only. */
type Times = Record<"requestMs" | "commitMs", RecordableHistogram>;
/** 99 % were faster; null if there was none. */
type Slowest = Record<keyof Times, number | null>;

export class Activity {
  readonly #nowMs: () => number;
  #steps: readonly (Counts & Slowest)[] = [];
  #elections: readonly Election[] = [];
  #counts = noCounts();
  readonly #times: Times = { requestMs: histogram(), commitMs: histogram() };
  #endsMs: number;

  constructor(nowMs: () => number = () => performance.now()) {
    this.#nowMs = nowMs;
    this.#endsMs = nowMs() + stepMs;
  }

  count(thing: keyof Counts, number = 1): void {
    this.#advance();
    this.#counts[thing] += number;
  }

  took(thing: keyof Times, ms: number): void {
    this.#advance();
    this.#times[thing].record(Math.ceil(Math.min(Math.max(ms, 0.001), longestMs) * 1_000));
  }

  elected(election: Election): void {
    this.#elections = [election, ...this.#elections].slice(0, electionsKept);
  }

  recent(): Json<"activity"> {
    this.#advance();
    return { stepMs, steps: this.#steps, elections: this.#elections };
  }

  /** Ends the steps whose time is over. */
  #advance(): void {
    const late = Math.floor((this.#nowMs() - this.#endsMs) / stepMs) + 1;
    if (late <= 0) return;
    const { requestMs, commitMs } = this.#times;
    const ended = { ...this.#counts, requestMs: slowestIn(requestMs), commitMs: slowestIn(commitMs) };
    const idle = { ...noCounts(), requestMs: null, commitMs: null };
    const idles = Array.from({ length: Math.min(late - 1, stepsKept) }, () => idle);
    this.#steps = [...this.#steps, ended, ...idles].slice(-stepsKept);
    this.#counts = noCounts();
    requestMs.reset();
    commitMs.reset();
    this.#endsMs += late * stepMs;
  }
}

function noCounts(): Counts {
  return { registrations: 0, renewals: 0, expiries: 0, requests: 0 };
}

function histogram(): RecordableHistogram {
  return createHistogram({ lowest: 1, highest: longestMs * 1_000, figures: 2 });
}

/** In milliseconds; null if nothing was recorded. */
function slowestIn(times: RecordableHistogram): number | null {
  return times.count === 0 ? null : times.percentile(99) / 1_000;
}
