/** Eureka's statuses, and the registry's. */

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
