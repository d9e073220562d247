/**
 * Time limits that nearly no request reaches. All share one timer, because Node's timers for the arrival and for the
 * response of a gRPC call cost a twentieth of a read.
 */

import { Bag, type InBag } from "../lib/bag.ts";

/** A deadline may be this late, milliseconds. */
const checkEveryMs = 250;

export interface Deadline extends InBag {
  /** Monotonic clock. */
  readonly atMs: number;
  readonly reached: () => void;
}

export class Deadlines {
  readonly #open = new Bag<Deadline>();
  #timer: NodeJS.Timeout | null = null;

  /** Calls `reached` after `ms`, unless the deadline is cancelled. */
  after(ms: number, reached: () => void): Deadline {
    const deadline = { atMs: performance.now() + ms, reached, place: -1 };
    this.#open.add(deadline);
    this.#timer ??= setTimeout(() => this.#check(), checkEveryMs).unref();
    return deadline;
  }

  cancel(deadline: Deadline): void {
    this.#open.delete(deadline);
  }

  #check(): void {
    const nowMs = performance.now();
    for (const deadline of this.#open)
      if (deadline.atMs <= nowMs && this.#open.delete(deadline)) deadline.reached();
    if (this.#open.size > 0) this.#timer?.refresh();
    else this.#timer = null;
  }
}
