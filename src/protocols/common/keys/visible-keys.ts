/**
 * A limited token sees the keys that its grants cover, and the keys that announce an instance of a service that
 * it may read. So a consumer discovers another team's service without any right on that team's keys.
 */

import type { Key } from "../../../state/keyspace/model.ts";
import { keyResource } from "../../../serving/access/key-resources.ts";
import { serviceResource, type Rights } from "../../../serving/access/rights.ts";
import { describedByKey } from "./described-instance.ts";
import type { ListChange } from "./drained-providers.ts";

export function seesService(rights: Rights, service: string): boolean {
  return rights.sees(serviceResource({ namespace: "default", service }));
}

/** It parses the key, because the instance may be gone by the time that a watch gets the change. */
export function announcesVisibleService(rights: Rights, key: Key): boolean {
  // A key that only looks like a provider has registered nothing.
  const isOrdinary = key.lease === "" || ("incarnation" in key && key.incarnation === 0);
  const described = isOrdinary ? undefined : describedByKey(key);
  return described !== undefined && seesService(rights, described.service);
}

/** A key that becomes visible counts as new, and one that becomes hidden as deleted. */
export function visibleChanges(rights: Rights, changes: readonly ListChange[]): readonly ListChange[] {
  const ifVisible = (key: Key | null): Key | null => {
    if (key === null) return null;
    const resource = keyResource(key.name);
    return resource === null || rights.sees(resource) || announcesVisibleService(rights, key) ? key : null;
  };
  return changes.flatMap((change) => {
    if (change.madeFor !== undefined) return seesService(rights, change.madeFor) ? [change] : [];
    const [before, after] = [ifVisible(change.before), ifVisible(change.after)];
    return before === null && after === null ? [] : [{ ...change, before, after }];
  });
}
