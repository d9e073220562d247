/** What it means when the state hashes of members differ. */

import type { ReadinessCheck } from "../types.ts";
import { rollcall } from "../../base/lib/own-command.ts";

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

/** `odd`: the member that differs from the majority, if there is a majority. */
export function adviceOnDifference(odd: string | undefined): string {
  const recover = `stop all members, and continue from one data folder: ${rollcall} recover --help`;
  if (odd === undefined) return `If no majority agrees, ${recover}`;
  return `${odd} serves nothing for this reason. If it has led, it may hold acknowledged writes that the others lack, so its next start keeps its data in wrong-state.N, inside its data folder. To continue with the majority's data, start ${odd} unless it runs (with an empty folder if it has version 1.0.0 or earlier), then: ${rollcall} members replace ${odd}. To continue with the data of ${odd}, ${recover}`;
}
