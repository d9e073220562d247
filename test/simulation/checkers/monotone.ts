/**
 * While a process runs, its term, commit index, applied index and revision never decrease. Its term never
 * decreases over restarts either. The invariants of src/cluster/raft/invariants.ts hold.
 */

import { checkInvariants } from "../../../src/cluster/raft/invariants.ts";
import type { Index, Term } from "../../../src/cluster/raft/types.ts";
import type { Violate } from "../violation.ts";
import type { SimMember } from "../world/member.ts";

interface Marks {
  term: Term;
  commit: Index;
  applied: Index;
  revision: number;
  lastIndex: Index;
}

/** Checking the invariants scans the whole log, so it is only done after every nth change. */
const scanEvery = 64;

export class Monotone {
  readonly #violate: Violate;
  /** By the member's number. */
  readonly #marks: (Marks | undefined)[] = [];
  #changes = 0;

  constructor(violate: Violate) {
    this.#violate = violate;
  }

  /** A process starts on a disk that holds this term. */
  started(member: SimMember, term: Term): void {
    this.#marks[member.number] = { term, commit: 0, applied: 0, revision: 0, lastIndex: 0 };
  }

  /** Returns whether anything has changed since the last call. */
  look(member: SimMember): boolean {
    const { replica, core } = member;
    const marks = this.#marks[member.number];
    if (replica === null || core === null || marks === undefined) return false;
    const { node } = core.view;
    const { term, log } = node;
    const { commitIndex, appliedIndex, lastIndex } = log;
    const { revision } = replica.registry;
    if (
      term === marks.term &&
      commitIndex === marks.commit &&
      appliedIndex === marks.applied &&
      revision === marks.revision &&
      lastIndex === marks.lastIndex
    )
      return false;
    if (term < marks.term) this.#fell(member, "term", marks.term, term);
    if (commitIndex < marks.commit) this.#fell(member, "commit index", marks.commit, commitIndex);
    if (appliedIndex < marks.applied) this.#fell(member, "applied index", marks.applied, appliedIndex);
    if (revision < marks.revision) this.#fell(member, "revision", marks.revision, revision);
    marks.term = term;
    marks.commit = commitIndex;
    marks.applied = appliedIndex;
    marks.revision = revision;
    marks.lastIndex = lastIndex;
    this.#changes += 1;
    if (this.#changes % scanEvery === 0) this.#scan(member);
    return true;
  }

  #scan(member: SimMember): void {
    try {
      checkInvariants(member.core!);
    } catch (error) {
      this.#violate("core invariants", `${member.id}: ${String(error)}`);
    }
  }

  #fell(member: SimMember, what: string, from: number, to: number): void {
    this.#violate("monotone", `the ${what} of ${member.id} decreased from ${from} to ${to}`);
  }
}
