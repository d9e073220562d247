/** What it means when the state hashes of members differ. */

import type { ReadinessCheck } from "./member.ts";

export interface StateFacts {
  readonly id: string;
  /** The members whose hash differed from this member's when they were last compared. */
  readonly differing: readonly string[];
  /** Whether a quorum has this member's hash, or a quorum has another one. Null if neither is known. */
  readonly isWithMajority: boolean | null;
}

/** All members word a difference alike, so that `doctor` lists it once. */
export function stateChecks({ id, differing, isWithMajority }: StateFacts): readonly ReadinessCheck[] {
  const check = { name: "state", code: "state_differs" } as const;
  const odd = (member: string): string => `the state of ${member} differs from that of the majority`;
  if (isWithMajority === false) return [{ ...check, ok: false, detail: odd(id) }];
  return differing.map((member) =>
    isWithMajority === true
      ? { ...check, ok: true, detail: odd(member), member }
      : { ...check, ok: true, detail: `the states of ${[id, member].sort().join(" and ")} differ` },
  );
}
