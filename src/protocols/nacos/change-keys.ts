/** Read, decide and write on keys, as one atomic step. */

import { progressOf, writeOnceIf } from "../../serving/writes/repeats.ts";
import { isUnchanged } from "../../serving/writes/update.ts";
import type { Operation } from "../../state/keyspace/model.ts";
import type { Caller, WriteLimits } from "../../serving/contract.ts";
import { timeouts } from "../../serving/limits.ts";

/** A request. Only those of our own API have options. */
export interface Writer {
  readonly caller: Caller;
  readonly options?: Pick<WriteLimits, "timeoutMs">;
  /** From `repeatIdOf`. It stands for one change. */
  readonly repeatId?: string | null;
}

export interface Decision<Result> {
  readonly operations: readonly Operation[];
  readonly result: Result;
}

/**
 * Calls `decide`, and commits its operations if the keys are still as this member has them. Otherwise it decides
 * again. A decision without operations goes through the log too, because this member's copy may be stale.
 *
 * `success`: the result that is remembered under the writer's `repeatId`. After any other, a repeat decides again.
 */
export function changeKeys<const Result>(
  { caller, options, repeatId = null }: Writer,
  keys: readonly string[],
  decide: () => Decision<Result>,
  success?: NoInfer<Result>,
): Promise<Result> {
  const limits = { timeoutMs: options?.timeoutMs ?? timeouts.writeMsDefault };
  const attempt = async (): Promise<Result> => {
    const { revision, idempotencyKey } = progressOf(caller, repeatId);
    if (revision !== null && success !== undefined) return success;
    const { operations, result } = decide();
    const compare = keys.map((name) => isUnchanged(caller.view, name));
    await writeOnceIf(caller, compare, operations, {
      ...limits,
      idempotencyKey: result === success ? idempotencyKey : null,
    });
    return result;
  };
  return caller.update(keys[0] ?? "", attempt, limits);
}
