/**
 * A member that has the newest committed membership, and belongs to it, is not refused by members with an
 * older one. It may be the only member from which they can learn the newer one.
 */

import { isAtLeast } from "../../../src/cluster/raft/entry.ts";
import type { EntryId, NodeId } from "../../../src/cluster/raft/types.ts";
import type { Violate } from "../violation.ts";
import type { MembershipEntry } from "./committed-log.ts";

interface Party {
  readonly id: NodeId;
  readonly incarnation: string;
  /** The log position of the membership that the member uses. */
  readonly membershipAt: EntryId;
}

/**
 * Call this when `judge` refuses a connection because of who `other` is. `newest`: the newest committed
 * membership.
 */
export function checkRefusal(
  judge: Party,
  other: Party,
  newest: MembershipEntry | null,
  violate: Violate,
): void {
  if (newest === null || isAtLeast(judge.membershipAt, newest)) return;
  const { term, index } = other.membershipAt;
  const isNamed = newest.membership.members.some(
    ({ id, incarnation }) => id === other.id && incarnation === other.incarnation,
  );
  if (!isNamed || term !== newest.term || index !== newest.index) return;
  violate(
    "refusals",
    `${judge.id}, with the membership of index ${judge.membershipAt.index}, refuses ${other.id} ${other.incarnation}, which belongs to the committed membership of index ${index}`,
  );
}
