/** Short ways to write transactions in tests. */

import type { NewNode, Transaction } from "../../../src/state/keyspace/commands.ts";
import type { Comparison, Key, Operation, Put } from "../../../src/state/keyspace/model.ts";

export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

export function put(name: string, value: string, more: Partial<Put> = {}): Put {
  return { kind: "put", name, value: bytes(value), ...more };
}

export function transaction(
  success: readonly Operation[],
  compare: readonly Comparison[] = [],
  failure: readonly Operation[] = [],
): Transaction {
  return { kind: "transaction", compare, success, failure };
}

/** An open, persistent node of ZooKeeper. */
export function aNode(path: string, more: Partial<NewNode> = {}): NewNode {
  const kind = { isSequential: false, isEphemeral: false, isContainer: false };
  return {
    path,
    data: bytes(""),
    ...kind,
    accessList: null,
    replacesLease: null,
    instance: undefined,
    ...more,
  };
}

export const isMissing = (name: string): Comparison => ({ name, target: "version", is: "=", value: 0 });

export function inWords(keys: Iterable<Key>): string[] {
  return Array.from(keys, ({ name, value }) => `${name}=${new TextDecoder().decode(value)}`);
}
