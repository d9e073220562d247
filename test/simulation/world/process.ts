/**
 * One member's process. Its clock may run fast or slow, or jump. Its event loop may be paused.
 *
 * Whatever becomes due while the process is paused happens when it continues, in the same order. When the
 * process ends, everything that it has planned is dropped.
 */

import type { Clock, Scheduler } from "../../../src/cluster/replica/ports.ts";
import type { VirtualTime } from "../../support/time/virtual-time.ts";

const wallOriginMs = 1_700_000_000_000;

export class SimProcess implements Clock, Scheduler {
  readonly #time: VirtualTime;
  /** Milliseconds of this clock in one millisecond of virtual time. */
  readonly #rate: number;
  readonly #afterTask: () => void;
  readonly #onError: (error: unknown) => void;
  #offsetMs: number;
  #backlog: (() => void)[] = [];
  #isPaused = false;
  #hasEnded = false;
  #turnMs = 0;
  #isTurnPlanned = false;
  #isInTurn = false;
  /** How long the event loop is busy with other work before it runs a task of `soon`. */
  soonMs = 0;

  constructor(options: {
    readonly time: VirtualTime;
    readonly rate: number;
    readonly originMs: number;
    /** Called after every task of this process. */
    readonly afterTask: () => void;
    /** Called with every error that a task throws. It would end a real process. */
    readonly onError: (error: unknown) => void;
  }) {
    this.#time = options.time;
    this.#rate = options.rate;
    this.#offsetMs = options.originMs;
    this.#afterTask = options.afterTask;
    this.#onError = options.onError;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  monotonicMs(): number {
    return this.#offsetMs + this.#time.nowMs * this.#rate;
  }

  wallMs(): number {
    return wallOriginMs + Math.round(this.monotonicMs());
  }

  soon(task: () => void): void {
    this.#time.plan(this.soonMs, () => this.run(task));
  }

  after(ms: number, task: () => void): () => void {
    let isCancelled = false;
    const runUnlessCancelled = (): void => {
      if (!isCancelled) task();
    };
    this.#time.plan(ms / this.#rate, () => this.run(runUnlessCancelled));
    return () => {
      isCancelled = true;
    };
  }

  every(ms: number, task: () => void): void {
    const plan = (): void => this.#time.plan(ms / this.#rate, once);
    const repeat = (): void => {
      task();
      plan();
    };
    const once = (): void => this.run(repeat);
    plan();
  }

  /** Runs a task in this process now, or when the process continues. */
  run(task: () => void): void {
    if (this.#hasEnded) return;
    if (this.#isPaused) {
      this.#backlog.push(task);
      return;
    }
    if (this.#turnMs > 0 && !this.#isInTurn) return this.#runInTurn(task);
    try {
      task();
    } catch (error) {
      this.#onError(error);
    }
    this.#afterTask();
  }

  /**
   * From now on each turn of the event loop takes this long, and everything that becomes due meanwhile
   * happens at its end. 0 for a free event loop.
   */
  slowDown(turnMs: number): void {
    this.#turnMs = turnMs;
    if (turnMs === 0 && !this.#isPaused) this.#runBacklog();
  }

  #runInTurn(task: () => void): void {
    this.#backlog.push(task);
    if (this.#isTurnPlanned) return;
    this.#isTurnPlanned = true;
    this.#time.plan(this.#turnMs - (this.#time.nowMs % this.#turnMs), () => {
      this.#isTurnPlanned = false;
      if (!this.#isPaused) this.#runBacklog();
    });
  }

  #runBacklog(): void {
    const backlog = this.#backlog;
    this.#backlog = [];
    this.#isInTurn = true;
    for (const task of backlog) this.run(task);
    this.#isInTurn = false;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#runBacklog();
  }

  /** The monotonic clock skips time, as after the machine was suspended. */
  jump(ms: number): void {
    this.#offsetMs += ms;
  }

  end(): void {
    this.#hasEnded = true;
    this.#backlog = [];
  }
}
