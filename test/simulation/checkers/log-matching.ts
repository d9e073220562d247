/**
 * Log matching: if two logs have an entry with the same index and term, they are equal up to it (paper §5.3).
 *
 * This is checked on durable entries: in all logs, each (index, term) has one content and one predecessor.
 */

import type { Index, Term } from "../../../src/cluster/raft/types.ts";
import type { Violate } from "../violation.ts";
import type { DurableEntry } from "./durable-log.ts";

export class LogMatching {
  readonly #violate: Violate;
  /** By index. There is mostly one entry each. */
  readonly #known: DurableEntry[][] = [];

  constructor(violate: Violate) {
    this.#violate = violate;
  }

  durable(member: string, entry: DurableEntry): void {
    const atIndex = (this.#known[entry.index] ??= []);
    const same = atIndex.find((each) => each.term === entry.term);
    if (same === undefined) {
      atIndex.push(entry);
      return;
    }
    if (same.previousTerm !== entry.previousTerm)
      this.#differ(
        member,
        entry.index,
        entry.term,
        `follows an entry of term ${entry.previousTerm}, but elsewhere one of term ${same.previousTerm}`,
      );
    else if (Buffer.compare(same.body, entry.body) !== 0)
      this.#differ(member, entry.index, entry.term, "differs from the same entry in another log");
  }

  #differ(member: string, index: Index, term: Term, how: string): void {
    this.#violate("log matching", `${index}@${term} in the log of ${member} ${how}`);
  }
}
