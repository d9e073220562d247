/**
 * What happened while members installed snapshots. Installing takes many turns, and bad moments are among
 * them.
 */

import type { Index, Term } from "../../../src/cluster/raft/types.ts";
import type { SimMember } from "./member.ts";
import type { SimProcess } from "./process.ts";

interface Installation {
  readonly process: SimProcess | null;
  readonly term: Term;
  readonly appliedIndex: Index;
}

export class Installations {
  readonly #open = new Map<SimMember, Installation>();

  /** The member has a complete snapshot. */
  received(member: SimMember): void {
    const { core, process } = member;
    if (core === null) return;
    this.#open.set(member, { process, term: core.term, appliedIndex: member.appliedIndex });
  }

  /** Call this when the member has installed it. Returns whether a new term began meanwhile. */
  installed(member: SimMember): boolean {
    return (member.core?.term ?? 0) > (this.#end(member)?.term ?? Infinity);
  }

  /** Call this before the member's process ends. Returns whether an installation was interrupted. */
  crashing(member: SimMember): boolean {
    return this.#end(member)?.appliedIndex === member.appliedIndex;
  }

  /** Null if no installation is running in the present process. */
  #end(member: SimMember): Installation | null {
    const begun = this.#open.get(member);
    this.#open.delete(member);
    return begun?.process === member.process ? (begun ?? null) : null;
  }
}
