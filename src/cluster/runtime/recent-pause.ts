/**
 * Knows whether this process was paused a moment ago. After a pause it finds old requests in its sockets, and
 * some of their clients have given up. A write of such a client must not be carried out: it could undo what
 * another member has acknowledged in the meantime.
 */

import { isIn } from "../../api/diagnosis/condition.ts";
import { recentMs, type LagMeter } from "../replica/condition/lag.ts";
import { eventLoop } from "./event-loop.ts";

/** A probe this late may have come in the middle of a long turn of the event loop, milliseconds. */
const busyMs = 30;

export class RecentPause {
  readonly #lag: LagMeter;
  /** When the turns began that are being timed. */
  #turnsSinceMs: number | null = null;
  #longTurns = { ms: 0, untilMs: 0 };
  readonly stop = eventLoop.onLag(busyMs, () => {
    if (this.#turnsSinceMs === null) this.#timeTurns(performance.now());
  });

  constructor(lag: LagMeter) {
    this.#lag = lag;
  }

  get isRecent(): boolean {
    // The first request after a pause may be read before the timer of the event loop runs.
    eventLoop.check();
    return isIn("paused", this.#lag);
  }

  /**
   * How long a request may have waited unseen. Long turns of the event loop count too: among thousands of short requests
   * no probe is very late, but each request waits for all others.
   */
  get lengthMs(): number {
    const pausedMs = this.isRecent ? this.#lag.pauseMs : 0;
    const nowMs = performance.now();
    const { ms, untilMs } = this.#longTurns;
    return Math.max(pausedMs, nowMs - (this.#turnsSinceMs ?? nowMs), nowMs < untilMs ? ms : 0);
  }

  /** A request is read in one turn, and its response is complete in the next. */
  #timeTurns(sinceMs: number): void {
    this.#turnsSinceMs = sinceMs;
    const end = (): void => {
      const nowMs = performance.now();
      const { ms, untilMs } = this.#longTurns;
      this.#turnsSinceMs = null;
      if (nowMs - sinceMs > ms || nowMs >= untilMs)
        this.#longTurns = { ms: nowMs - sinceMs, untilMs: nowMs + recentMs };
    };
    setImmediate(() => setImmediate(end));
  }
}
