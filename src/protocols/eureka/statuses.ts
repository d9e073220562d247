/** Eureka's statuses, and the registry's. */

import { compareText } from "../../base/lib/names.ts";
import type { InstanceStatus } from "../../state/registry/model.ts";

export const statusNames = {
  up: "UP",
  starting: "STARTING",
  draining: "OUT_OF_SERVICE",
  down: "DOWN",
} as const satisfies Record<InstanceStatus, string>;

/** Null for `UNKNOWN`, and for any text that is not a status. */
export function statusFrom(text: string): InstanceStatus | null {
  const found = Object.entries(statusNames).find(([, name]) => name === text.toUpperCase());
  return (found?.[0] as InstanceStatus | undefined) ?? null;
}

/** `counts`: how many instances have each status. */
export function hashcodeOfCounts(counts: ReadonlyMap<string, number>): string {
  return [...counts]
    .filter(([, instances]) => instances > 0)
    .toSorted(([left], [right]) => compareText(left, right))
    .map(([status, instances]) => `${status}_${instances}_`)
    .join("");
}
