/** Before the rule `auditByToken`, the audit trail recorded fewer changes of keys, and all tokens shared one bound. */

import type { AgedMap } from "../../../base/lib/aged-map.ts";
import { administrationLimits } from "../../administration/commands.ts";
import type { AuditEntry } from "../../administration/view.ts";
import type { Key, KeyChange } from "../../keyspace/model.ts";
import { StoredKey } from "../../keyspace/stored-key.ts";

export function isAuditedBefore8({ before, after }: KeyChange, owner: string | null): boolean {
  const [was, is] = [isPersistentBefore8(before), isPersistentBefore8(after)];
  if (after === null) return was || (before instanceof StoredKey && before.owner !== owner);
  return (was || is) && after.value !== before?.value;
}

export function isPersistentBefore8(key: Key | null): boolean {
  return key !== null && key.lease === "";
}

/** The queue with the oldest entry of a pool that is too large. */
export function crowdedQueueBefore8<Queue extends AgedMap<number, { readonly entry: AuditEntry }>>(pool: {
  readonly size: number;
  readonly byToken: ReadonlyMap<string | null, Queue>;
}): Queue | null {
  if (pool.size <= administrationLimits.auditEntries) return null;
  const oldestOf = (queue: Queue): number => queue.oldest()!.entry.sequence;
  return pool.byToken.values().reduce((first, queue) => (oldestOf(queue) < oldestOf(first) ? queue : first));
}
