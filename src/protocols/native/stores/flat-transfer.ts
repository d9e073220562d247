/** Export and import of etcd's and Consul's keys. */

import { readBase64 } from "../../../base/lib/base64.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { needsOfProviderKey } from "../../../serving/access/command-rights.ts";
import { keyResource } from "../../../serving/access/key-resources.ts";
import { announcedBy } from "../../../serving/access/provider-keys.ts";
import type { Key } from "../../../state/keyspace/model.ts";
import { entryOf, packContent } from "../../consul/keys/entry.ts";
import { consulStore, etcdStore, putKeepingLease } from "./flat-stores.ts";
import type { Store } from "./store.ts";
import type { Content, Transfer } from "./transfer.ts";

function flatTransfer(
  store: Store,
  pack: (value: Uint8Array, content: Content, present: Key | null) => Uint8Array,
): Transfer {
  return {
    store,
    fields: [],
    ranges: (caller, prefix, after) => {
      caller.must("see", { ...keyResource(store.nameOf(prefix))!, isPrefix: true });
      return store.ranges(caller, prefix, after);
    },
    contentOf: (caller, stored) => {
      caller.must("see", keyResource(stored.name)!);
      return { valueBase64: Buffer.from(store.valueOf(stored)).toString("base64") };
    },
    write: (caller, key, content, present) => {
      const [name, value] = [store.nameOf(key), readBase64(content.valueBase64)!];
      const put = {
        ...putKeepingLease(caller, { name, key, value }, present),
        value: pack(value, content, present),
      };
      for (const right of ["see", "write"] as const) caller.must(right, keyResource(name)!);
      for (const need of needsOfProviderKey(caller, { ...put, instance: announcedBy(caller, put) }))
        caller.must(...need);
      return { operations: [put] };
    },
  };
}

export const etcdTransfer = flatTransfer(etcdStore, (value) => value);

/** A replaced key keeps its lock. */
const consulValues = flatTransfer(consulStore, (value, content, present) => {
  const flags = BigInt(content.flags ?? 0);
  if (flags >= 2n ** 64n) throw new RollcallError("invalid_argument", "Its flags have more than 64 bits.");
  return packContent({
    lockIndex: 0,
    lockDelayMs: 0,
    ...(present !== null && entryOf(present)),
    flags,
    value,
  });
});

export const consulTransfer: Transfer = {
  ...consulValues,
  fields: ["flags"],
  contentOf: (caller, stored) => {
    const { flags } = entryOf(stored);
    return { ...consulValues.contentOf(caller, stored), ...(flags !== 0n && { flags: String(flags) }) };
  },
};
