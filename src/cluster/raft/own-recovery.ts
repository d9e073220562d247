/**
 * How this member recovers after its disk may have lost acknowledged entries or a vote.
 *
 * Until then it does not vote or campaign, and its replies say so. It takes entries as a learner does. It has
 * recovered once it holds an entry that was proposed after its return and committed without it: the majority
 * that committed that entry does not depend on anything that was lost. Catching up with the present leader is
 * not enough, because the lost vote may have elected another one.
 */

import type { Index } from "./types.ts";

export class OwnRecovery {
  #isRecovering: boolean;
  /**
   * The index to reach, as the leader said; 0 before that. It is committed, so it stays valid under every
   * leader.
   */
  #goalIndex: Index = 0;
  /** The write that records the end of the recovery; null until then. */
  #recordedBySeq: number | null = null;

  constructor(isRecovering: boolean) {
    this.#isRecovering = isRecovering;
  }

  get isRecovering(): boolean {
    return this.#isRecovering;
  }

  /** The end of the recovery is being written. */
  get isBeingRecorded(): boolean {
    return this.#recordedBySeq !== null;
  }

  /** The loss was noticed while running. */
  begin(): void {
    this.#isRecovering = true;
    this.#goalIndex = 0;
    this.#recordedBySeq = null;
  }

  aimFor(index: Index): void {
    if (index > 0) this.#goalIndex = index;
  }

  /** Whether the end of the recovery is to be recorded now. */
  isGoalReached(marks: { readonly commitIndex: Index; readonly durableIndex: Index }): boolean {
    if (!this.#isRecovering || this.#recordedBySeq !== null || this.#goalIndex === 0) return false;
    return marks.commitIndex >= this.#goalIndex && marks.durableIndex >= this.#goalIndex;
  }

  recordedBy(seq: number): void {
    this.#recordedBySeq = seq;
  }

  /** Returns whether the record became durable with this, and the recovery is over. */
  stored(seq: number): boolean {
    if (!this.#isRecovering || this.#recordedBySeq === null || seq < this.#recordedBySeq) return false;
    this.#isRecovering = false;
    return true;
  }
}
