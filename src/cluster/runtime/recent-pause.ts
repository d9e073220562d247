/**
 * Knows whether this process was paused a moment ago. After a pause it finds old requests in its sockets, and
 * some of their clients have given up. A write of such a client must not be carried out: it could undo what
 * another member has acknowledged in the meantime.
 */

import { eventLoop } from "./event-loop.ts";

/** Clients may have given up after a pause of this length, milliseconds. */
const pauseMs = 500;
/** For this long after a pause, a request may be from before it, milliseconds. */
const recentMs = 2_000;

export class RecentPause {
  #lastMs = 0;
  #isRecentUntilMs = 0;
  readonly stop = eventLoop.onLag(pauseMs, ({ lagMs }) => {
    const nowMs = performance.now();
    this.#lastMs = lagMs + (nowMs < this.#isRecentUntilMs ? this.#lastMs : 0);
    this.#isRecentUntilMs = nowMs + recentMs;
  });

  get isRecent(): boolean {
    // The first request after a pause may be read before the timer of the event loop runs.
    eventLoop.check();
    return performance.now() < this.#isRecentUntilMs;
  }

  /** Pauses that follow each other closely count as one. 0 if no pause is recent. */
  get lengthMs(): number {
    return this.isRecent ? this.#lastMs : 0;
  }
}
