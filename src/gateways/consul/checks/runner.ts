/** The right to register checks that members run. */

import type { GatewayCall } from "../../call.ts";

/** Members open connections for these checks, so they need a right of their own. */
export function mayRunChecks({ grant }: Pick<GatewayCall, "grant">, _present: unknown): void {
  grant.mustHave("check");
}
