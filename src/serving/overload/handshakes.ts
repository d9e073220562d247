/**
 * Lets only a few connections begin TLS or HTTP/2 in each turn of the event loop. After the death of a member, thousands
 * of clients arrive at once. Served together, they make turns of seconds, and the cluster loses its leader.
 *
 * The newest connection goes first. In a long queue the oldest is about to give up, and would waste its handshake.
 */

/** With the first requests that follow each handshake, that is about 20 ms of work. */
export const handshakesPerTurn = 8;

export class Handshakes {
  /** Oldest first. */
  readonly #waiting: { readonly sinceMs: number; readonly begin: () => void }[] = [];

  /** How long the oldest connection has waited, milliseconds. */
  get waitMs(): number {
    const [oldest] = this.#waiting;
    return oldest === undefined ? 0 : performance.now() - oldest.sinceMs;
  }

  /** Resolves when the connection may begin. */
  enter(): Promise<void> {
    if (this.#waiting.length === 0) setImmediate(() => this.#nextTurn());
    return new Promise((begin) => this.#waiting.push({ sinceMs: performance.now(), begin }));
  }

  #nextTurn(): void {
    for (const { begin } of this.#waiting.splice(-handshakesPerTurn)) begin();
    if (this.#waiting.length > 0) setImmediate(() => this.#nextTurn());
  }
}
