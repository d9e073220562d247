/** Read, decide and write on keys, as one atomic step. */

import type { Operation } from "../../state/keyspace/model.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import type { Caller, WriteLimits } from "../../serving/contract.ts";
import { timeouts } from "../../serving/timeouts.ts";
import { isUnchanged } from "./records.ts";

/** A request. Only those of our own API have options. */
export interface Writer {
  readonly caller: Caller;
  readonly options?: Pick<WriteLimits, "timeoutMs">;
}

export interface Decision<Result> {
  readonly operations: readonly Operation[];
  readonly result: Result;
}

/**
 * Calls `decide`, and commits its operations if the keys are still as this member has them. Otherwise it decides
 * again. A decision without operations goes through the log too, because this member's copy may be stale.
 */
export async function changeKeys<const Result>(
  { caller, options }: Writer,
  keys: readonly string[],
  decide: () => Decision<Result>,
): Promise<Result> {
  const timeoutMs = options?.timeoutMs ?? timeouts.writeMsDefault;
  const endsAtMs = performance.now() + timeoutMs;
  do {
    const { operations: success, result } = decide();
    const compare = keys.map((name) => isUnchanged(caller.view, name));
    const { succeeded } = await caller.write(
      { kind: "transaction", compare, success, failure: [] },
      { timeoutMs },
    );
    if (succeeded) return result;
  } while (performance.now() < endsAtMs);
  throw new RollcallError("overloaded", "Too many clients change this at the same time. Try again.");
}
