/**
 * Numbered heartbeat broadcasts. When a quorum has acknowledged a broadcast, this member was the leader when it *sent*
 * that broadcast, and its commit index covered everything that any client knew to be committed. Reads and
 * staleness rely on this proof (thesis §6.4).
 */

import type { Index } from "./types.ts";

/** How many unacknowledged broadcasts are kept. A leader that gets no replies steps down long before. */
const unconfirmedMax = 1024;

interface Broadcast {
  readonly number: number;
  readonly sentAtMs: number;
  readonly commitIndex: Index;
  /**
   * False while no entry of our term is committed, because until then we may not know of all committed
   * entries.
   */
  readonly isProof: boolean;
}

export class HeartbeatBroadcasts {
  #newest = 0;
  #confirmed = 0;
  /** Broadcasts that no quorum has acknowledged, oldest first. */
  #unconfirmed: Broadcast[] = [];
  #provenAtMs: number | null = null;

  get newest(): number {
    return this.#newest;
  }

  get confirmed(): number {
    return this.#confirmed;
  }

  /** When the newest broadcast was sent that a quorum acknowledged and that proves something; null before any. */
  get provenAtMs(): number | null {
    return this.#provenAtMs;
  }

  start(broadcast: Omit<Broadcast, "number">): number {
    this.#newest += 1;
    if (this.#unconfirmed.length === unconfirmedMax) this.#unconfirmed.shift();
    this.#unconfirmed.push({ ...broadcast, number: this.#newest });
    return this.#newest;
  }

  /** A quorum has acknowledged broadcasts up to `number`. Returns the newest proof among them, if there is news. */
  confirm(number: number): Broadcast | null {
    if (number <= this.#confirmed) return null;
    this.#confirmed = number;
    const proof =
      this.#unconfirmed.findLast((broadcast) => broadcast.number <= number && broadcast.isProof) ?? null;
    this.#unconfirmed = this.#unconfirmed.filter((broadcast) => broadcast.number > number);
    if (proof !== null) this.#provenAtMs = proof.sentAtMs;
    return proof;
  }
}
