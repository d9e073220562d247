/**
 * Discovery's filter: which instances match, and why others do not. Overrides are applied first.
 */

import { effective, type Declaration, type Instance } from "./model.ts";
import { statusCause } from "./status.ts";
import type { InstanceFilter } from "./view.ts";
import { versionOf, zoneOf } from "./labels.ts";

/** The conditions that a filter leaves out. */
export const noConditions: InstanceFilter = {
  statuses: null,
  tags: [],
  version: null,
  zone: null,
  metadata: [],
};

export function matches(instance: Instance, filter: InstanceFilter): boolean {
  const shown = effective(instance);
  return (
    (filter.statuses === null || filter.statuses.includes(shown.status)) &&
    (filter.version === null || filter.version === versionOf(shown)) &&
    (filter.zone === null || filter.zone === zoneOf(shown)) &&
    filter.tags.every((tag) => shown.tags.includes(tag)) &&
    filter.metadata.every((pair) => hasPair(shown, pair))
  );
}

function hasPair(shown: Declaration, [key, value]: readonly [string, string]): boolean {
  return valueOf(shown, key) === value;
}

function valueOf(shown: Declaration, key: string): string | null {
  return shown.metadata.find(([name]) => name === key)?.[1] ?? null;
}

/** One sentence for each condition that the instance does not meet. */
export function mismatches(instance: Instance, filter: InstanceFilter): readonly string[] {
  const shown = effective(instance);
  const reasons: string[] = [];
  if (filter.statuses !== null && !filter.statuses.includes(shown.status)) {
    const wanted = filter.statuses.join(" or ");
    const status = shown.status + statusOrigin(instance);
    reasons.push(wanted === "up" ? status : `status is ${status}, wanted ${wanted}`);
  }
  const labels = { version: versionOf(shown), zone: zoneOf(shown) };
  for (const name of ["version", "zone"] as const) {
    const wanted = filter[name];
    if (wanted !== null && wanted !== labels[name]) {
      reasons.push(`${name} is ${quote(labels[name])}, wanted ${quote(wanted)}`);
    }
  }
  for (const tag of filter.tags) {
    if (!shown.tags.includes(tag)) reasons.push(`it has no tag ${quote(tag)}`);
  }
  for (const [key, wanted] of filter.metadata) {
    const found = valueOf(shown, key);
    if (found !== wanted) {
      reasons.push(`metadata ${quote(key)} is ${quote(found)}, wanted ${quote(wanted)}`);
    }
  }
  return reasons;
}

function statusOrigin(instance: Instance): string {
  const cause = statusCause(instance);
  return cause === null ? "" : ` (${cause})`;
}

function quote(text: string | null): string {
  return text === null ? "not set" : JSON.stringify(text);
}
