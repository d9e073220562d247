/**
 * Finds errors in a transaction that do not depend on the keys. Checked before it is encoded, because a transaction
 * could be nested deeper than the stack allows, and again when it is applied.
 */

import { failure, type Failure } from "../common/failure.ts";
import { keyspaceLimitsOf, type KeyspaceLimits } from "./limits.ts";
import type { Operation, TransactionParts } from "./model.ts";

/** `commandVersion`: the one in force. */
export function transactionFault(transaction: TransactionParts, commandVersion: number): Failure | null {
  const limits = keyspaceLimitsOf(commandVersion);
  const { branchesNested, operationsPerTransaction } = limits;
  let count = 0;
  let level: readonly TransactionParts[] = [transaction];
  for (let depth = 0; level.length > 0; depth += 1) {
    if (depth > branchesNested) return failure("too_large", `branches may be nested ${branchesNested} deep`);
    for (const { compare, success, failure } of level)
      count += compare.length + success.length + failure.length;
    if (count > operationsPerTransaction)
      return failure(
        "too_large",
        `a transaction may have ${operationsPerTransaction} comparisons and operations`,
      );
    const branches: TransactionParts[] = [];
    for (const { success, failure } of level) {
      for (const operation of success.concat(failure)) {
        const fault = operationFault(operation, limits);
        if (fault !== null) return fault;
        if (operation.kind === "branch") branches.push(operation);
      }
    }
    level = branches;
  }
  return null;
}

function operationFault(
  operation: Operation,
  { keyNameBytes, keyValueBytes }: KeyspaceLimits,
): Failure | null {
  if (operation.kind !== "put") return null;
  const { name, value } = operation;
  if (name.length > keyNameBytes)
    return failure("too_large", `the name of a key may have ${keyNameBytes} bytes`);
  if ((value?.length ?? 0) > keyValueBytes)
    return failure("too_large", `a value may have ${keyValueBytes} bytes`);
  return null;
}
