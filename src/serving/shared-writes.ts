/**
 * Merges simultaneous changes of one record into one conditional write, for the attempts of `caller.update`. Written one
 * by one, each change would take a commit of its own.
 */

import { RollcallError } from "../base/lib/errors.ts";
import { Conflict, SharedConflict } from "./update.ts";

interface Group<Change, Result> {
  readonly base: unknown;
  readonly changes: Change[];
  readonly written: Promise<Result>;
  isSent: boolean;
}

/** Extend it for each kind of record, and get that class with `core.shared`. */
export class SharedWrites<Change, Result> {
  readonly #groups = new Map<string, Group<Change, Result>>();

  /**
   * Writes the change together with the others of this moment.
   * @param subject The same for changes that can use each other's `write`.
   * @param base The record by which the request has decided. `write` must throw a Conflict if it is outdated.
   */
  async join(
    subject: string,
    base: unknown,
    change: Change,
    write: (changes: readonly Change[]) => Promise<Result>,
  ): Promise<Result> {
    const group = this.#groups.get(subject) ?? this.#open(subject, base, write);
    if (group.isSent || group.base !== base) {
      await group.written.catch(() => {});
      throw new SharedConflict();
    }
    group.changes.push(change);
    try {
      return await group.written;
    } catch (error) {
      if (group.changes.length === 1) throw error;
      if (error instanceof Conflict) throw new SharedConflict();
      if (!(error instanceof RollcallError) || isOfCluster(error)) throw error;
      // The refusal may be for the change of another request.
      return write([change]);
    }
  }

  #open(
    subject: string,
    base: unknown,
    write: (changes: readonly Change[]) => Promise<Result>,
  ): Group<Change, Result> {
    const send = async (): Promise<Result> => {
      // The requests that have waited for the last group join meanwhile.
      await new Promise(setImmediate);
      group.isSent = true;
      return write(group.changes);
    };
    const written = send().finally(() => this.#groups.delete(subject));
    const group: Group<Change, Result> = { base, changes: [], written, isSent: false };
    this.#groups.set(subject, group);
    return group;
  }
}

function isOfCluster({ code, outcome }: RollcallError): boolean {
  return outcome === "unknown" || code === "no_leader" || code === "overloaded";
}
