/**
 * Which members probe a check, and how often. Every member works this out by itself from the replicated state and the
 * voters that are up, so there is nothing to hand over when one fails.
 */

import { crc32 } from "node:zlib";
import { isFailing, type Check, type CheckResult, type ProbeCheck } from "../../state/registry/checks.ts";
import type { InstanceKey } from "../../state/registry/model.ts";
import { keyText } from "../../state/registry/data/registration.ts";
import { mix } from "../../state/common/record-format.ts";

/** The same on every member. */
export function hashOf(instance: InstanceKey, checkId: string): number {
  return mix(crc32(checkId, crc32(keyText(instance)))) >>> 0;
}

/**
 * Usually one voter, chosen by rendezvous hashing, so that a voter that leaves moves only its own checks. A voter that
 * gets no response keeps trying, and the next in rank joins it: either to confirm the silence, or to take over.
 */
export function probersOf(hash: number, voters: readonly string[], { silentFor }: CheckResult): string[] {
  const silent = silentFor.filter((id) => voters.includes(id));
  if (silent.length >= 2) return silent;
  const score = (id: string): number => mix(hash ^ crc32(id));
  const [first] = voters
    .filter((id) => !silent.includes(id))
    .sort((left, right) => score(left) - score(right));
  return first === undefined ? silent : [...silent, first];
}

const slowestIntervalMs = 60_000;

/** The interval of a failing check grows to a thirtieth of its time in failure, so that long-dead instances cost little. */
export function intervalOf(check: Check & { readonly definition: ProbeCheck }, clusterTime: number): number {
  const { intervalMs } = check.definition;
  const failedMs = isFailing(check) ? clusterTime - check.result.since : 0;
  // Whole multiples keep the check at its place within the interval.
  return intervalMs * Math.max(1, Math.floor(Math.min(failedMs / 30, slowestIntervalMs) / intervalMs));
}
