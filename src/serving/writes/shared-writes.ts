/**
 * Merges simultaneous changes of one record into one conditional write, for the attempts of `caller.update`. Written one
 * by one, each change would take a commit of its own.
 */

import { RollcallError } from "../../base/lib/errors.ts";
import { Conflict, SharedConflict } from "./update.ts";

interface Group<Change, Result> {
  readonly base: unknown;
  readonly changes: Change[];
  readonly written: Promise<Result>;
  /** Resolves when the next group may open. */
  readonly ended: Promise<unknown>;
  isSent: boolean;
  /** The requests that have joined it, or wait for its end. */
  requests: number;
}

/**
 * The leader learns of each commit first, so its groups would win every time. After a success among several requests, a
 * member therefore leaves the record to the other members for a few commits.
 */
const pause = { commits: 3, msMax: 500 } as const;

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
    group.requests += 1;
    if (group.isSent || group.base !== base) {
      await group.ended;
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
    const openedAtMs = performance.now();
    const letOthersWrite = async (): Promise<void> => {
      const ms = Math.min((performance.now() - openedAtMs) * pause.commits, pause.msMax);
      if (group.requests > 1) await new Promise((resolve) => setTimeout(resolve, ms));
      close();
    };
    const close = (): void => void this.#groups.delete(subject);
    const written = send();
    const ended = written.then(letOthersWrite, close);
    const group: Group<Change, Result> = { base, changes: [], written, ended, isSent: false, requests: 0 };
    this.#groups.set(subject, group);
    return group;
  }
}

function isOfCluster({ code, outcome }: RollcallError): boolean {
  return outcome === "unknown" || code === "no_leader" || code === "overloaded";
}
