/** The stores whose keys are one sorted list: etcd's and Consul's. */

import { keyRoots, prefixRange, type Key, type Put } from "../../../state/keyspace/model.ts";
import type { Caller } from "../../../serving/contract.ts";
import { entryOf, packContent, sameHeadAs } from "../../consul/keys/entry.ts";
import { describedInstance, etcdLeaseIn, instanceToPut } from "../../common/keys/described-instance.ts";
import { stillDrained } from "../../common/keys/drained-providers.ts";
import { rangeAfter, type Entry, type Store } from "./store.ts";

/** The key keeps its lease, and the instance that it announces follows the new value. */
export function putKeepingLease(
  caller: Caller,
  { name, key, value }: { readonly name: string; readonly key: string; readonly value: Uint8Array },
  present: Key | null,
): Put {
  const protocol = name.startsWith(keyRoots.etcd)
    ? "etcd"
    : name.startsWith(keyRoots.consul)
      ? "consul"
      : "zookeeper";
  const described = instanceToPut(protocol, key, value, etcdLeaseIn(present?.lease));
  return { kind: "put", name, value, instance: stillDrained(caller.view, name, described) };
}

/** Reads a few keys, and then continues after their last folder. So a large folder costs little. */
function* level(caller: Caller, root: string, prefix: string, after: string | null): Generator<Entry> {
  const folderOf = (key: string): string => key.slice(0, key.indexOf("/", prefix.length) + 1);
  const following = (key: string): string =>
    folderOf(key) === "" ? `${root}${key}\0` : prefixRange(root + folderOf(key)).end;
  const { name: first, end } = prefixRange(root + prefix);
  for (let from = after === null || after < prefix ? first : following(after); from < end;) {
    const { keys, count } = caller.view.keys({ name: from, end }, { limit: 100, stopsAtLimit: true })!;
    for (const stored of keys) {
      if (stored.name < from) continue;
      const key = stored.name.slice(root.length);
      const folder = folderOf(key);
      yield folder === "" ? { cursor: key, stored } : { cursor: folder, folder };
      from = following(key);
    }
    if (keys.length === count) return;
  }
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
    level: (caller, prefix, after) => level(caller, root, prefix, after),
    put: (caller, key, value, present) => {
      const put = putKeepingLease(caller, { name: root + key, key, value }, present);
      // Consul packs flags and locks into the value, and whether go-zero's key announces an instance depends on its lease.
      const compare = root === keyRoots.etcd ? [] : sameHeadAs(present);
      const isBlind = compare !== null && !/\/\d+$/.test(key) && describedInstance(key, value) === undefined;
      return { operations: [{ ...put, value: stored(value, present) }], compare: compare ?? [], isBlind };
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
