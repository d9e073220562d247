/**
 * A bounded number of places for requests that stay open for long: watches, waiting reads, presence
 * connections.
 */

import type { Writable } from "node:stream";

export class Places {
  readonly #max: number;
  #taken = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /** Takes a place until the response closes. Returns false if there is none. */
  take(response: Writable): boolean {
    if (this.#taken >= this.#max) return false;
    // A closed response will not close again, and would keep its place forever.
    if (response.destroyed) return true;
    this.#taken += 1;
    response.once("close", () => (this.#taken -= 1));
    return true;
  }
}
