/** Logs one line when expiry begins to be held, and one when that ends: for the cluster, and for each namespace. */

import { causesInWords } from "../api/diagnosis/held.ts";
import { groupsOf, totalOf } from "../api/diagnosis/holds.ts";
import type { Json } from "../api/types.ts";
import type { Logger } from "../base/observability/logger.ts";

export const holdLogEveryMs = 1_000;

/** Late renewals leave a hold with nothing to keep for a moment. That is not its end. */
const emptyChecksMax = 5;

export class HoldLog {
  readonly #logger: Logger;
  /** By namespace; null for the cluster. */
  readonly #held = new Map<string | null, { instancesMax: number; emptyChecks: number }>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  check({ holds }: Json<"holds">): void {
    for (const held of this.#held.values()) held.emptyChecks += 1;
    for (const { namespace, holds: own } of groupsOf(holds)) {
      const { instances, endsInMs, endsInMsMax } = totalOf(own);
      const held = this.#held.get(namespace);
      this.#held.set(namespace, {
        instancesMax: Math.max(held?.instancesMax ?? 0, instances),
        emptyChecks: 0,
      });
      if (held !== undefined) continue;
      const reason = causesInWords(own);
      this.#logger.warn(
        { ...(namespace !== null && { namespace }), reason, instances, endsInMs, endsInMsMax },
        "expiry is held",
      );
    }
    for (const [namespace, { instancesMax, emptyChecks }] of this.#held) {
      if (emptyChecks < emptyChecksMax) continue;
      this.#held.delete(namespace);
      this.#logger.info(
        { ...(namespace !== null && { namespace }), instancesMax },
        "expiry is no longer held",
      );
    }
  }
}
