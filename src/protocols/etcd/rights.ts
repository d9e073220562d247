/** The rights that etcd's methods need. The caller checks the keys themselves, when they are read or written. */

import type { KeyRange } from "../../state/keyspace/model.ts";
import type { Caller } from "../../serving/contract.ts";
import { rangeResource } from "../../serving/access/key-resources.ts";
import { policies as shared, type Policy } from "../../serving/policy.ts";

export const policies = {
  /** A consumer needs no grant on keys: it sees the keys that announce the services that it may read. */
  read: { right: "read", scope: "nothing", priority: "read", shows: "data" },
  watch: { right: "read", scope: "nothing", priority: "list", shows: "nothing" },
  write: shared.writeKeys,
  /** A token that may only write compares keys too. */
  compare: { ...shared.writeKeys, shows: "data" },
  keep: shared.keepKeys,
  /** Until its operations are known. Then it is admitted as a read or a write. */
  transaction: shared.anyToken,
  operate: shared.operateCluster,
  inspect: shared.inspectMember,
  /** etcd responds to these without a token, and clients ask for the members before they log in. */
  members: { ...shared.inspectMember, tokenless: "unrecorded" },
  open: shared.probe,
} as const satisfies Record<string, Policy>;

/**
 * Throws `forbidden` unless the token covers all keys of the range. For requests whose response would be wrong, and not
 * only shorter, without the other keys.
 */
export function mustSeeRange(caller: Caller, range: KeyRange): void {
  const resource = caller.rights.isLimited ? rangeResource(range) : null;
  if (resource !== null) caller.must("see", resource);
}
