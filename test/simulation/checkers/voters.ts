/**
 * A committed voter is able to vote. A voter that does not know its own membership refuses to vote. Only a
 * leader could tell it, but the others may be unable to elect one without this vote.
 *
 * Members that are down or recovering, or whose disk has failed, are not checked.
 */

import type { Membership, NodeId } from "../../../src/cluster/raft/types.ts";
import type { Violate } from "../violation.ts";
import type { SimMember } from "../world/member.ts";

export function checkVoters(
  { voters, outgoing, members }: Membership,
  memberOf: (id: NodeId) => SimMember | undefined,
  violate: Violate,
): void {
  for (const { id, incarnation } of members) {
    if (!voters.includes(id) && !outgoing.includes(id)) continue;
    const member = memberOf(id);
    // Its disk may have been replaced meanwhile. Then it is another member.
    if (member?.incarnation !== incarnation || member.core === null) continue;
    const { node } = member.core.view;
    if (node.mayVote || node.recovery.isRecovering || node.isStorageFailed) continue;
    violate("voters", `${id} is a voter and does not know it: its log ends at ${node.log.lastIndex}`);
  }
}
