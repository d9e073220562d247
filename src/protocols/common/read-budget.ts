/** Bounds a request that has many reads, in every protocol. A few bytes can name the same large value again and again. */

import { RollcallError } from "../../base/lib/errors.ts";
import { keyspaceLimits } from "../../state/keyspace/limits.ts";

/** More would keep the member from its other work for too long. */
export const readLimits = { bytes: 32 * 1024 * 1024, visits: keyspaceLimits.keysVisited } as const;

type Limit = keyof typeof readLimits;

/**
 * A read is refused if the reads before it have used up the budget. So a request with one read always passes, and a
 * client can always get its data by splitting the request.
 */
export class ReadBudget {
  readonly #spent = { bytes: 0, visits: 0 };
  readonly #refusal: (detail: string, limit: Limit) => Error;

  /** `refusal`: for a protocol whose clients need another error than `too_large`. */
  constructor(refusal = (detail: string, _limit: Limit): Error => new RollcallError("too_large", detail)) {
    this.#refusal = refusal;
  }

  /** Call it once for each read, with the number of keys or instances that it has looked at. */
  visited(count: number): void {
    this.#spend("visits", count);
  }

  /** Call it once for each read, with the size of its result. */
  returned(bytes: number): void {
    this.#spend("bytes", bytes);
  }

  #spend(limit: Limit, amount: number): void {
    if (this.#spent[limit] > readLimits[limit]) {
      const unit = limit === "bytes" ? "bytes" : "keys or instances";
      const detail = `This request reads more than ${readLimits[limit]} ${unit}. Ask for less at a time.`;
      throw this.#refusal(detail, limit);
    }
    this.#spent[limit] += amount;
  }
}
