/** The header of every response: which member of which cluster responded, and at which revision. */

import { createHash } from "node:crypto";
import type { Caller } from "../../serving/contract.ts";
import type { Header } from "./messages.ts";

/** `revision`: by default the present one. */
export function headerOf({ member, view }: Caller, revision = view.revision): Header {
  return {
    clusterId: numberOf(member.clusterId),
    memberId: numberOf(member.id),
    revision,
    raftTerm: member.term(),
  };
}

const numbers = new Map<string, bigint>();

/** etcd identifies clusters and members by 64-bit numbers. */
export function numberOf(id: string): bigint {
  const known = numbers.get(id);
  if (known !== undefined) return known;
  const number = createHash("sha256").update(id).digest().readBigUInt64BE();
  numbers.set(id, number);
  return number;
}
