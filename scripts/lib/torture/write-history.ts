/**
 * What was acknowledged, and what the cluster may therefore show. Each writer changes instances of its own,
 * one change at a time, and each change has a version of its own. If the outcome of a change is unknown, its
 * instance is no longer used, since the change may still take effect.
 */

/** Null: the instance is not registered. */
export type Version = number | null;
export type Outcome = "acknowledged" | "unknown" | "refused";

/** The version of a value that nobody wrote. */
export const torn = Number.NaN;

interface Attempt {
  readonly version: Version;
  outcome: Outcome | "under way";
}

/**
 * The attempts to change one instance, in order. It begins with an acknowledged null: the instance was not
 * there.
 */
type Attempts = Attempt[];

export interface Change {
  readonly id: string;
  readonly attempt: Attempt;
  /** The highest revision that was acknowledged before it began. */
  readonly revisionBefore: number;
}

/** A read that may see the attempt at `from`, or a later one. */
export interface Read {
  readonly id: string;
  readonly from: number;
}

export interface Violations {
  /** Instances that are gone, or older than what was acknowledged. */
  readonly lost: readonly string[];
  /** Instances with a value that nobody wrote, or that was refused. */
  readonly wrong: readonly string[];
}

export class WriteHistory {
  readonly #attempts = new Map<string, Attempts>();
  readonly #revisions = new Set<number>();
  acknowledged = 0;
  /** The highest revision that was acknowledged. */
  revision = 0;

  get ids(): readonly string[] {
    return [...this.#attempts.keys()];
  }

  /** Call this before the change is sent. */
  begin(id: string, version: Version): Change {
    const attempts = this.#attempts.get(id) ?? [{ version: null, outcome: "acknowledged" }];
    this.#attempts.set(id, attempts);
    const attempt: Attempt = { version, outcome: "under way" };
    attempts.push(attempt);
    return { id, attempt, revisionBefore: this.revision };
  }

  /**
   * Returns what is wrong with the answer, or null. Each change has a revision of its own, higher than those
   * acknowledged before it began.
   */
  end(change: Change, outcome: Outcome, revision: number | null): string | null {
    change.attempt.outcome = outcome;
    if (outcome !== "acknowledged") return null;
    this.acknowledged += 1;
    const given = revision ?? torn;
    const isRight = given > change.revisionBefore && !this.#revisions.has(given);
    this.#revisions.add(given);
    this.revision = Math.max(this.revision, given);
    if (isRight) return null;
    return `${change.id}: acknowledged with revision ${given}, after ${change.revisionBefore} was acknowledged`;
  }

  /** Call this before a read that has to see everything acknowledged so far. */
  beginRead(id: string): Read {
    return { id, from: lastAcknowledged(this.#attempts.get(id) ?? []) };
  }

  /**
   * Returns null if the instance had this value at some time since the read began, and otherwise what is
   * wrong.
   */
  endRead({ id, from }: Read, found: Version): string | null {
    const attempts = this.#attempts.get(id) ?? [];
    return mayShow(attempts.slice(from), found) ? null : inWords(id, found, attempts[from]?.version ?? null);
  }

  /** Judges all instances that a member has. Call this while no change is under way. */
  judge(found: ReadonlyMap<string, number>): Violations {
    const lost: string[] = [];
    const wrong = [...found.keys()].filter((id) => !this.#attempts.has(id));
    for (const [id, attempts] of this.#attempts) {
      const version = found.get(id) ?? null;
      const from = lastAcknowledged(attempts);
      if (mayShow(attempts.slice(from), version)) continue;
      const fault = inWords(id, version, attempts[from]?.version ?? null);
      if (mayShow(attempts, version)) lost.push(fault);
      else wrong.push(fault);
    }
    return { lost, wrong };
  }
}

function lastAcknowledged(attempts: Attempts): number {
  return Math.max(
    0,
    attempts.findLastIndex(({ outcome }) => outcome === "acknowledged"),
  );
}

function mayShow(attempts: readonly Attempt[], version: Version): boolean {
  return attempts.some((attempt) => attempt.outcome !== "refused" && attempt.version === version);
}

function inWords(id: string, found: Version, acknowledged: Version): string {
  return `${id}: ${found ?? "absent"} instead of ${acknowledged ?? "absent"}`;
}
