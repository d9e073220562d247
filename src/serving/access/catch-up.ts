/**
 * Brings this member up to date before it calls a token wrong, because the token may be new. Anybody can cause this, so
 * all such requests share one linearizable read, and the leader gets a bounded number of these.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { RollcallError } from "../../base/lib/errors.ts";
import type { RegistryMember } from "../../cluster/replica/registry-member.ts";

/** `pauseMs`: between two reads. `waitingMax` is small, because each waiting request holds a slot. */
export const catchUpLimits = { pauseMs: 50, waitMs: 1_000, waitingMax: 256 } as const;

export class CatchUp {
  readonly #member: RegistryMember;
  /** The read that has not begun yet. One that is under way may have begun before the token was made. */
  #next: Promise<boolean> | null = null;
  #mayBegin: Promise<unknown> = Promise.resolve();
  #waiting = 0;

  constructor(member: RegistryMember) {
    this.#member = member;
  }

  /** Resolves with true when this member has applied all that was acknowledged before the call, or with false soon. */
  async attempt(): Promise<boolean> {
    if (this.#member.leader() === null || this.#waiting >= catchUpLimits.waitingMax) return false;
    if (this.#next === null) {
      const pause = () => sleep(catchUpLimits.pauseMs);
      this.#next = this.#mayBegin.then(() => this.#read());
      this.#mayBegin = this.#next.then(pause, pause);
    }
    this.#waiting += 1;
    return this.#next.finally(() => (this.#waiting -= 1));
  }

  async #read(): Promise<boolean> {
    this.#next = null;
    const { waitMs } = catchUpLimits;
    try {
      await this.#member.read({ consistency: "linearizable", minRevision: null, waitMs, maxStaleMs: null });
      return true;
    } catch (error) {
      if (error instanceof RollcallError) return false;
      throw error;
    }
  }
}
