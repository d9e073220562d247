/**
 * Slows down clients that are refused and ask again at once. Their connection is not read until the time in
 * `Retry-After` has passed, so TCP holds back what they send. Without this, refusals alone would keep the
 * processor busy in a storm of reads, because a refusal (30 µs) costs nearly as much as a read from memory
 * (40 µs). Clients that obey `Retry-After` notice nothing.
 */

import type { Socket } from "node:net";

export interface BackpressureLimits {
  /**
   * Clients are asked to wait for a random time between these, so that they do not all come back together.
   * Milliseconds.
   */
  readonly retryAfterMsMin: number;
  readonly retryAfterMsMax: number;
}

/**
 * The first renewal on a connection may have to wait for `retryAfterMsMax`, a small part of the default TTL of 30 s.
 */
export const defaultBackpressureLimits: BackpressureLimits = {
  retryAfterMsMin: 1_000,
  retryAfterMsMax: 4_000,
};

export class Backpressure {
  readonly #limits: BackpressureLimits;
  readonly #random: () => number;
  readonly #paused = new Set<Socket>();

  constructor(limits: BackpressureLimits, random: () => number) {
    this.#limits = limits;
    this.#random = random;
  }

  /** How many connections are not read at present. */
  get paused(): number {
    return this.#paused.size;
  }

  /** How long the next refused client must wait, milliseconds. */
  drawWaitMs(): number {
    const { retryAfterMsMin: min, retryAfterMsMax: max } = this.#limits;
    return Math.floor(min + this.#random() * (max - min));
  }

  /**
   * Call this when a refusal has been sent on the connection, unless it also sends renewals. These must not wait for
   * what else is asked on it.
   */
  refused(socket: Socket, waitMs: number): void {
    if (socket.destroyed || this.#paused.has(socket)) return;
    this.#paused.add(socket);
    // Pause now, because with a thousand busy connections the event loop reads many times before it does
    // anything else. Pause again at the end of the turn, because Node resumes a connection when it drops an
    // unread body.
    socket.pause();
    setImmediate(() => this.#paused.has(socket) && socket.pause());
    const resume = (): void => {
      clearTimeout(timer);
      socket.off("close", resume);
      this.#paused.delete(socket);
      if (!socket.destroyed) socket.resume();
    };
    const timer = setTimeout(resume, waitMs);
    timer.unref();
    socket.once("close", resume);
  }
}
