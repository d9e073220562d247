/** Finds the instances that were stored before the rule `typedChecks`, and that the leader must register again. */

import { consulMark, consulServiceMark, markOf, permanentMark } from "../../../base/lib/reserved.ts";
import type { Instance } from "../../registry/model.ts";

/**
 * Then every instance had a lease. The leader's probes renewed it, or the TTL checks of a Consul service. A Consul service
 * without such checks was marked as permanent.
 */
export function isUntyped({ hasLease, health, declared }: Instance): boolean {
  if (!hasLease) return false;
  if (health !== null && health.checks !== "") return true;
  if (markOf(declared, consulMark) === undefined) return false;
  const listsChecks = markOf(declared, consulServiceMark)?.includes('"checks":[{') === true;
  return health !== null || listsChecks || markOf(declared, permanentMark[0]) !== undefined;
}
