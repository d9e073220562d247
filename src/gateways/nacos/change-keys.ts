/** Read, decide and write on keys, as one atomic step. */

import { submit } from "../../serving/submit.ts";
import type { Operation } from "../../keyspace/model.ts";
import { RollcallError } from "../../lib/errors.ts";
import type { RegistryMember, WriteOptions } from "../../replica/registry-member.ts";
import { timeouts } from "../../serving/timeouts.ts";
import { isUnchanged } from "./records.ts";

export interface Writer {
  readonly member: RegistryMember;
  readonly options: WriteOptions;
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
  { member, options }: Writer,
  keys: readonly string[],
  decide: () => Decision<Result>,
): Promise<Result> {
  // With an idempotency key, every attempt would get the result of the first.
  const writer = { member, options: { ...options, idempotencyKey: null } };
  const endsAtMs = performance.now() + options.timeoutMs;
  do {
    const { operations, result } = decide();
    const compare = keys.map((name) => isUnchanged(member.registry, name));
    const { succeeded } = await submit(writer, {
      kind: "transaction",
      compare,
      success: operations,
      failure: [],
    });
    if (succeeded) return result;
  } while (performance.now() < endsAtMs);
  throw new RollcallError("overloaded", "Too many clients change this at the same time. Try again.");
}

/** For writes that the member makes without a request. */
export function ownWriter(member: RegistryMember): Writer {
  return { member, options: { timeoutMs: timeouts.writeMsMax, idempotencyKey: null, by: null } };
}
