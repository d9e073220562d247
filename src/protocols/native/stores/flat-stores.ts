/** The stores whose keys are one sorted list: etcd's and Consul's. */

import { keyRoots, prefixRange, type Key, type Put } from "../../../state/keyspace/model.ts";
import type { Caller } from "../../../serving/contract.ts";
import { entryOf, packContent } from "../../consul/keys/entry.ts";
import { describedInstance } from "../../common/keys/described-instance.ts";
import { stillDrained } from "../../common/keys/drained-providers.ts";
import { rangeAfter, type Store } from "./store.ts";

/** The key keeps its lease, and the instance that it announces follows the new value. */
export function putKeepingLease(
  caller: Caller,
  { name, key, value }: { readonly name: string; readonly key: string; readonly value: Uint8Array },
  present: Key | null,
): Put {
  const described = describedInstance(key, value, Boolean(present?.lease));
  return { kind: "put", name, value, instance: stillDrained(caller.view, name, described) };
}

function flatStore(
  root: string,
  valueOf: Store["valueOf"],
  stored: (value: Uint8Array, present: Key | null) => Uint8Array,
): Store {
  return {
    nameOf: (key) => root + key,
    keyOf: (name) => name.slice(root.length),
    valueOf,
    ranges: (_caller, prefix, after) => {
      const range = prefixRange(root + prefix);
      return [after === null ? range : rangeAfter(range, root + after)];
    },
    put: (caller, key, value, present) => {
      const put = putKeepingLease(caller, { name: root + key, key, value }, present);
      // Consul packs flags and locks into the value, and whether a key announces an instance depends on its lease.
      const isBlind = root === keyRoots.etcd && describedInstance(key, value, true) === undefined;
      return { operations: [{ ...put, value: stored(value, present) }], isBlind };
    },
    remove: (_caller, key) => ({ operations: [{ kind: "delete", name: root + key }] }),
  };
}

export const etcdStore = flatStore(
  keyRoots.etcd,
  ({ value }) => value,
  (value) => value,
);

/** A key keeps its flags and its lock. */
export const consulStore = flatStore(
  keyRoots.consul,
  (stored) => entryOf(stored).value,
  (value, present) =>
    packContent({
      flags: 0n,
      lockIndex: 0,
      lockDelayMs: 0,
      ...(present !== null && entryOf(present)),
      value,
    }),
);
