/**
 * Measures how long new connections wait, in the kernel or for their handshakes. Node accepts one from each listening
 * socket in a turn of its event loop. So when turns are long, a client that must connect again can wait for longer than
 * its lease. Nothing else shows that, because the clients that are connected still get quick responses.
 *
 * Node cannot read the length of a queue. But a socket that has a new connection in every turn has never been empty.
 */

import { Handshakes } from "./handshakes.ts";

/** Connections that wait in the kernel for each socket. Beyond these, clients have to try again after a second. */
export const queueLength = 1_024;

/** A time in which a socket has had a new connection in every turn. It is measured in laps of one full queue. */
interface Streak {
  lapSinceMs: number;
  lapCount: number;
  lastLapMs: number;
}

export class AcceptQueues {
  /** By listening socket. */
  readonly #streaks = new Map<object, Streak>();
  #ofThisTurn = new Set<object>();
  readonly #handshakes: Handshakes[] = [];

  /** The queue of handshakes for one more port. */
  addHandshakes(): Handshakes {
    const handshakes = new Handshakes();
    this.#handshakes.push(handshakes);
    return handshakes;
  }

  accepted(listener: object): void {
    const nowMs = performance.now();
    if (this.#streaks.size === 0) setImmediate(() => this.#endTurn());
    const streak = this.#streaks.get(listener) ?? { lapSinceMs: nowMs, lapCount: 0, lastLapMs: 0 };
    streak.lapCount += 1;
    const next = { lapSinceMs: nowMs, lapCount: 0, lastLapMs: nowMs - streak.lapSinceMs };
    this.#streaks.set(listener, streak.lapCount < queueLength ? streak : next);
    this.#ofThisTurn.add(listener);
  }

  /** In the kernel, no connection waits for longer than a lap. So a quick socket has a short wait, even if never empty. */
  get connectionWaitMs(): number {
    const lapsMs = this.#streaks
      .values()
      .map(({ lapSinceMs, lastLapMs }) => Math.max(lastLapMs, performance.now() - lapSinceMs));
    return Math.max(0, ...lapsMs, ...this.#handshakes.map(({ waitMs }) => waitMs));
  }

  #endTurn(): void {
    for (const listener of this.#streaks.keys())
      if (!this.#ofThisTurn.has(listener)) this.#streaks.delete(listener);
    this.#ofThisTurn = new Set();
    if (this.#streaks.size > 0) setImmediate(() => this.#endTurn());
  }
}
