/**
 * Frees the memory that only the start of a member needed. V8 does not do that by itself while the member
 * allocates little. Resident memory 45 s after a start with 100,000 instances: 195 MiB, and 578 MiB without
 * this. With 500,000 instances: 400 MiB, and 1,020 MiB before it.
 */

import { collectGarbage } from "../cluster/runtime/memory.ts";

interface StartedMember {
  readonly isStarting: boolean;
  readonly isLeader: boolean;
  readonly status: { readonly membership: { readonly voters: readonly string[] } };
}

export class StartGarbage {
  readonly #member: StartedMember;
  readonly #collect: () => void;
  #isCollected = false;

  constructor(member: StartedMember, collect: () => void = collectGarbage) {
    this.#member = member;
    this.#collect = collect;
  }

  /**
   * Collects once, when the start is over. That blocks the member (0.11 s of CPU time for 100,000 instances,
   * 0.17 s for 500,000), so a leader waits until another member leads.
   */
  tick(): void {
    const { isStarting, isLeader, status } = this.#member;
    const leadsOthers = isLeader && status.membership.voters.length > 1;
    if (this.#isCollected || isStarting || leadsOthers) return;
    this.#isCollected = true;
    this.#collect();
  }
}
