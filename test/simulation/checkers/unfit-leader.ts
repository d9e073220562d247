/**
 * A leader that has been unfit to lead for long, while others could lead, has tried to transfer its
 * leadership (src/cluster/replica/leadership/fitness.ts).
 */

import type { Term } from "../../../src/cluster/raft/types.ts";
import type { Violate } from "../violation.ts";
import type { SimMember } from "../world/member.ts";

export interface UnfitLeader {
  /** What makes it unfit. */
  readonly by: "lag" | "disk";
  /** The term that it led then. */
  readonly term: Term;
  /** A leader that has started a transfer since this time need not start another one. */
  readonly sinceMs: number;
}

/** Call this when the leader has been unfit for long enough. The transfer itself may fail. */
export function checkLetsOthersLead(
  leader: SimMember,
  { by, term, sinceMs }: UnfitLeader,
  violate: Violate,
): void {
  const view = leader.core?.view;
  const stillLeads = view?.role.role === "leader" && view.node.term === term;
  if (stillLeads && leader.unfitAtMs < sinceMs)
    violate(
      by,
      `${leader.id} is unfit to lead, and has not tried to transfer the leadership of term ${term}`,
    );
}
