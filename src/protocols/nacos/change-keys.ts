/** Read, decide and write on keys, as one atomic step. */

import { writeIf, isUnchanged } from "../../serving/writes/update.ts";
import type { Operation } from "../../state/keyspace/model.ts";
import type { Caller, WriteLimits } from "../../serving/contract.ts";
import { timeouts } from "../../serving/limits.ts";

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
export function changeKeys<const Result>(
  { caller, options }: Writer,
  keys: readonly string[],
  decide: () => Decision<Result>,
): Promise<Result> {
  // Only the timeout: an idempotency key would give a second attempt the result of the first.
  const limits = { timeoutMs: options?.timeoutMs ?? timeouts.writeMsDefault };
  const attempt = async (): Promise<Result> => {
    const { operations, result } = decide();
    const compare = keys.map((name) => isUnchanged(caller.view, name));
    await writeIf(caller, compare, operations, limits);
    return result;
  };
  return caller.update(keys[0] ?? "", attempt, limits);
}
