/**
 * A leader stays leader as long as a majority hears it. A member that comes back, or that has lost its link
 * to the leader, does not depose it (thesis §4.2.3 and §9.6).
 *
 * The check ends when one of the listeners stops hearing the leader, or when the leader steps down or
 * transfers its leadership. It is skipped if a member has asked for votes in a later term before, because
 * replies may still be under way.
 */

import type { Membership, Term } from "../../../src/cluster/raft/types.ts";
import type { Violate } from "../violation.ts";
import type { SimMember } from "../world/member.ts";
import type { Elections } from "./elections.ts";

const checker = "stable leader";

export class StableLeader {
  readonly #leader: SimMember;
  /** The members that hear the leader. Together with it they are a majority of the voters. */
  readonly #listeners: readonly SimMember[];
  readonly #elections: Elections;
  readonly #violate: Violate;
  readonly #term: Term;
  readonly #membership: Membership | undefined;
  #isOver = false;

  /** `others`: the voters that may lose their link. At the start all members follow the leader. */
  constructor(options: {
    readonly leader: SimMember;
    readonly listeners: readonly SimMember[];
    readonly others: readonly SimMember[];
    readonly elections: Elections;
    readonly violate: Violate;
  }) {
    this.#leader = options.leader;
    this.#listeners = options.listeners;
    this.#elections = options.elections;
    this.#violate = options.violate;
    this.#term = options.leader.core?.term ?? 0;
    this.#membership = options.leader.core?.membership;
    const voters = [...options.listeners, ...options.others];
    const agree = voters.every((voter) => goesBy(voter) === goesBy(options.leader));
    this.#isOver = !agree || options.elections.latestAsked > this.#term;
  }

  /** Call this after every step of a member. Returns whether the check is over. */
  look(): boolean {
    if (this.#isOver) return true;
    const deposed = [this.#leader, ...this.#listeners].find(({ core }) => (core?.term ?? 0) > this.#term);
    this.#isOver = deposed !== undefined || !this.#isHeardByAll;
    if (deposed !== undefined && this.#elections.latestTransfer < this.#term)
      this.#violate(
        checker,
        `${this.#leader.id} leads term ${this.#term}, and [${this.#listeners.map(({ id }) => id).join(", ")}] heard it all the time, but ${deposed.id} is in term ${deposed.core?.term} now`,
      );
    return this.#isOver;
  }

  get #isHeardByAll(): boolean {
    const { core } = this.#leader;
    return (
      core?.view.role.role === "leader" &&
      core.membership === this.#membership &&
      this.#elections.latestTransfer < this.#term &&
      this.#listeners.every((listener) => this.#isHeardBy(listener))
    );
  }

  /** If the event loop is delayed, a member may hear the leader, lose it and vote in one turn. */
  #isHeardBy({ core, process }: SimMember): boolean {
    return core?.leader === this.#leader.id && core.view.node.hearsLeader && process?.soonMs === 0;
  }
}

/** The membership without its term: a member no longer knows the term once the entry is compacted. */
function goesBy({ core }: SimMember): string {
  return JSON.stringify([core?.membershipId.index, core?.membership]);
}
