/** Logs one line when expiry begins to be held, and one when that ends. */

import { causesInWords, totalOf } from "../api/diagnosis/holds.ts";
import type { Json } from "../api/types.ts";
import type { Logger } from "../base/observability/logger.ts";

export const holdLogEveryMs = 1_000;

/** Late renewals leave a hold with nothing to keep for a moment. That is not its end. */
const emptyChecksMax = 5;

export class HoldLog {
  readonly #logger: Logger;
  #held: { instancesMax: number; emptyChecks: number } | null = null;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  check({ holds }: Json<"holds">): void {
    const held = this.#held;
    if (holds.length > 0) {
      const { instances, endsInMs, endsInMsMax } = totalOf(holds);
      this.#held = { instancesMax: Math.max(held?.instancesMax ?? 0, instances), emptyChecks: 0 };
      if (held === null)
        this.#logger.warn(
          { reason: causesInWords(holds), instances, endsInMs, endsInMsMax },
          "expiry is held",
        );
    } else if (held !== null && (held.emptyChecks += 1) >= emptyChecksMax) {
      this.#held = null;
      this.#logger.info({ instancesMax: held.instancesMax }, "expiry is no longer held");
    }
  }
}
