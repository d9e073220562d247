/** Before the rules `everythingCounts` and `poolShares`, no quota or share of its owner refused a lease. */

import { isInForce } from "../../common/versions.ts";
import type { KeyspaceContext } from "../../keyspace/keyspace.ts";

/** The name of the token as it was sent, also with the `-old` of a rotation. */
export function leaseOwnerBefore8({ state, envelope }: KeyspaceContext): string | null {
  return isInForce("leaseOwners", state.counters) ? envelope.by : null;
}
