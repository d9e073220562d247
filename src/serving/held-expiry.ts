/** The holds that keep something now, for the API, the metrics and the log. It names no service and no token. */

import type { Json } from "../api/types.ts";
import { isInForce } from "../state/common/versions.ts";
import type { HoldInEffect } from "../state/registry/data/holds.ts";
import type { Core } from "./contract.ts";

/** A search looks at every lease, so all callers within this time share one. */
function searchEveryMs(instances: number): number {
  return Math.max(1_000, instances / 20);
}

export class HeldExpiry {
  readonly #core: Core;
  #found: readonly HoldInEffect[] = [];
  /** Cluster time. */
  #searchedAt = -Infinity;

  constructor(core: Core) {
    this.#core = core;
  }

  report(): Json<"holds"> {
    const { view, member } = this.#core.own;
    const { expiry } = view;
    const now = Math.floor(member.clusterNow());
    // An operator's change shows at once.
    if (!expiry.mayHold) [this.#found, this.#searchedAt] = [[], -Infinity];
    else if (Math.abs(now - this.#searchedAt) >= searchEveryMs(view.instanceCount))
      [this.#found, this.#searchedAt] = [expiry.holdsInEffect(now), now];
    return {
      mode: !isInForce("holds", view) ? "unavailable" : expiry.mayHold ? "on" : "off",
      holds: this.#found
        .filter(({ since }) => since > expiry.endedAt)
        .map((hold) => ({
          cause: hold.cause,
          member: hold.member,
          instances: hold.instances,
          ageMs: Math.max(0, now - hold.since),
          endsInMs: Math.max(0, hold.until - now),
          endsInMsMax: Math.max(0, hold.latestEnd - now),
        })),
    };
  }
}
