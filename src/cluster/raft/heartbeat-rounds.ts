/**
 * Numbered heartbeat rounds. When a quorum has acknowledged a round, this member was the leader when it *sent*
 * that round, and its commit index covered everything that any client knew to be committed. Reads and
 * staleness rely on this proof (thesis §6.4).
 */

import type { Index } from "./types.ts";

/** How many unacknowledged rounds are kept. A leader that gets no replies steps down long before. */
const unconfirmedMax = 1024;

interface Round {
  readonly number: number;
  readonly sentAtMs: number;
  readonly commitIndex: Index;
  /**
   * False while no entry of our term is committed, because until then we may not know of all committed
   * entries.
   */
  readonly isProof: boolean;
}

export class HeartbeatRounds {
  #newest = 0;
  #confirmed = 0;
  /** Rounds that no quorum has acknowledged, oldest first. */
  #unconfirmed: Round[] = [];
  #provenAtMs: number | null = null;

  get newest(): number {
    return this.#newest;
  }

  get confirmed(): number {
    return this.#confirmed;
  }

  /** When the newest round was sent that a quorum acknowledged and that proves something; null before any. */
  get provenAtMs(): number | null {
    return this.#provenAtMs;
  }

  start(round: Omit<Round, "number">): number {
    this.#newest += 1;
    if (this.#unconfirmed.length === unconfirmedMax) this.#unconfirmed.shift();
    this.#unconfirmed.push({ ...round, number: this.#newest });
    return this.#newest;
  }

  /** A quorum has acknowledged rounds up to `number`. Returns the newest proof among them, if there is news. */
  confirm(number: number): Round | null {
    if (number <= this.#confirmed) return null;
    this.#confirmed = number;
    const proof = this.#unconfirmed.findLast((round) => round.number <= number && round.isProof) ?? null;
    this.#unconfirmed = this.#unconfirmed.filter((round) => round.number > number);
    if (proof !== null) this.#provenAtMs = proof.sentAtMs;
    return proof;
  }
}
