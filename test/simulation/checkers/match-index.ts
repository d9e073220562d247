/**
 * A leader's match index names an entry that the follower's disk really had. This is not checked if the
 * follower is in a later term, because a later leader may have removed the entry.
 */

import { memberOf } from "../../../src/cluster/raft/membership.ts";
import type { EntryId, Member, Term } from "../../../src/cluster/raft/types.ts";
import type { Violate } from "../violation.ts";
import type { SimMember } from "../world/member.ts";

export function checkMatches(
  leader: SimMember,
  disks: {
    readonly hasHeld: (member: Member, entry: EntryId) => boolean;
    /** The latest term that was durable there. */
    readonly termOf: (member: Member) => Term;
  },
  violate: Violate,
): void {
  const view = leader.core?.view;
  if (view?.role.role !== "leader") return;
  const { log, term } = view.node;
  for (const { id, matchIndex: index } of view.role.replication.peers()) {
    const its = log.termAt(index);
    const peer = memberOf(log.membership, id);
    if (peer === undefined || index < log.firstIndex || its === null || disks.termOf(peer) > term) continue;
    if (disks.hasHeld(peer, { index, term: its })) continue;
    violate(
      "match index",
      `${leader.id} leads term ${term} and takes ${index}@${its} for durable at ${id}, which never had it`,
    );
  }
}
