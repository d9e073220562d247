/** A clock for tests of the SDK that only moves when the test says so. */

import type { Cancel, Clock } from "../../../src/client/lib/clock.ts";
import { VirtualTime } from "./virtual-time.ts";

export class HandClock implements Clock {
  readonly #time = new VirtualTime();

  now(): number {
    return this.#time.nowMs;
  }

  after(ms: number, run: () => void): Cancel {
    return this.#time.after(ms, run);
  }

  /** Runs everything that becomes due, in order, and lets promises settle after each. */
  async advance(ms: number): Promise<void> {
    await settle();
    let isOver = false;
    this.#time.after(ms, () => (isOver = true));
    while (!isOver) {
      this.#time.step();
      await settle();
    }
    // These tasks may have planned others for the same time. The number is limited, because some retries do
    // not wait at all.
    for (let i = 0; i < 5; i += 1) {
      this.#time.runFor(0);
      await settle();
    }
  }
}

/** Lets everything continue that only waits for a promise. */
export async function settle(): Promise<void> {
  for (let i = 0; i < 3; i += 1) await new Promise((resolve) => setImmediate(resolve));
}
