/**
 * Which members probe a check. Every member works this out by itself from the replicated state and the
 * voters that are up, so there is nothing to hand over when one fails.
 */

import { crc32 } from "node:zlib";
import { isConfirmed, type CheckResult } from "../../state/registry/checks.ts";
import type { InstanceKey } from "../../state/registry/model.ts";
import { keyText } from "../../state/registry/data/registration.ts";
import { mix } from "../../state/common/record-format.ts";

/** The same on every member. */
export function hashOf(instance: InstanceKey, checkId: string): number {
  return mix(crc32(checkId, crc32(keyText(instance)))) >>> 0;
}

/**
 * Usually one voter, chosen by rendezvous hashing, so that a voter that leaves moves only its own checks. A voter that
 * gets no response keeps trying, and the next in rank takes over. So all voters probe a target that none of them reaches.
 */
export function probersOf(hash: number, { silentFor }: CheckResult, voters: readonly string[]): string[] {
  const silent = silentFor.filter((id) => voters.includes(id));
  if (isConfirmed(silent, voters)) return silent;
  const score = (id: string): number => mix(hash ^ crc32(id));
  const others = voters.filter((id) => !silent.includes(id));
  return [...silent, others.reduce((first, id) => (score(id) < score(first) ? id : first))];
}
