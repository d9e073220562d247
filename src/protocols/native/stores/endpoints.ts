/** The keys of etcd, ZooKeeper and Consul clients in our own API. They work without the ports of those protocols. */

import { isUtf8 } from "node:buffer";
import { readBase64 } from "../../../base/lib/base64.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import type { ListedKey } from "../../../api/types.ts";
import { keyChanged, keyPage, keyWithValue } from "../../../api/schemas.ts";
import { keyspaceLimits } from "../../../state/keyspace/limits.ts";
import type { Key } from "../../../state/keyspace/model.ts";
import { deletedKeysMax, keyStoreNames, type KeyStoreName } from "../../../api/key-stores.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { body, bodySizes, noBody } from "../../../serving/listeners/http/body.ts";
import { read, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import {
  flagParameter,
  integerParameter,
  pageParameters,
} from "../../../serving/listeners/http/parameters.ts";
import { base64Text, integer, listOf, oneOf, strict, text } from "../../../serving/input/schema-parts.ts";
import type { Caller } from "../../../serving/contract.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";
import { policies } from "../../../serving/policy.ts";
import { repeatIdOf } from "../../../serving/writes/repeats.ts";
import { consulStore, etcdStore } from "./flat-stores.ts";
import { keyAsText, keyChars, keyFromText } from "../../../api/key-text.ts";
import {
  changeKeys,
  listKeys,
  noSuchKey,
  searchKeys,
  type Entry,
  type KeyToChange,
  type Store,
} from "./store.ts";
import { transferEndpoints } from "./transfer-endpoints.ts";
import { zookeeperStore } from "./zookeeper-store.ts";

const stores: Readonly<Record<KeyStoreName, Store>> = {
  etcd: etcdStore,
  zookeeper: zookeeperStore,
  consul: consulStore,
};

const path = "/v1/keys/{store}/value";
const params = { store: oneOf(keyStoreNames) };
const key = text(keyChars).describe("The key, or the path of a ZooKeeper node. `\\xNN` stands for a byte.");
const ifRevision = "Only if this is the `revision` of the key.";

const written = {
  status: 200,
  description: "The change is committed.",
  schema: keyChanged,
};

function listedKey(store: Store, stored: Key): ListedKey {
  return {
    key: keyAsText(store.keyOf(stored.name)),
    bytes: store.valueOf(stored).length,
    revision: stored.modRevision,
    modifiedAt: new Date(stored.modifiedAt).toISOString(),
    hasLease: stored.lease !== "",
  };
}

function removal(
  caller: Caller,
  storeName: KeyStoreName,
  given: { readonly key: string; readonly ifRevision?: number | undefined },
): KeyToChange {
  const [store, key] = [stores[storeName], keyFromText(given.key)];
  return {
    name: store.nameOf(key),
    ifRevision: given.ifRevision,
    decide: (present) => {
      if (present === null) throw noSuchKey(key);
      return store.remove(caller, key);
    },
  };
}

export const keyEndpoints: readonly Endpoint[] = [
  write({
    id: "putKey",
    policy: policies.writeKeys,
    method: "PUT",
    path,
    summary:
      "Create or change a key. `store` is `etcd`, `zookeeper` or `consul`. An existing key keeps its lease, flags and ACL. The parent of a ZooKeeper node must exist.",
    params,
    query: { key },
    body: body(
      strict({
        value: text(keyspaceLimits.keyValueBytes, 0).optional().describe("The value, stored as UTF-8."),
        valueBase64: base64Text.optional().describe("Instead of `value`, for any bytes."),
        ifRevision: integer(0, Number.MAX_SAFE_INTEGER)
          .optional()
          .describe(`${ifRevision} With 0, only if the key does not exist.`),
      })
        .refine(({ value, valueBase64 }) => (value === undefined) !== (valueBase64 === undefined), {
          error: "must have either value or valueBase64",
        })
        .meta({ id: "KeyValue" }),
      // Escapes make a value longer in JSON.
      { bytesMax: 4 * 1024 * 1024 },
    ),
    responses: [written],
    errors: ["precondition_failed", "conflict", "storage_full"],
    handle: async (call) => {
      const { caller, params, query, options } = call;
      const { value, valueBase64 = "", ifRevision } = call.body;
      const [store, key] = [stores[params.store], keyFromText(query.key)];
      const bytes = value === undefined ? readBase64(valueBase64)! : Buffer.from(value);
      const decide = (present: Key | null) => store.put(caller, key, bytes, present);
      const limits = { timeoutMs: options.timeoutMs, repeatId: repeatIdOf(call) };
      const revision = await changeKeys(caller, [{ name: store.nameOf(key), ifRevision, decide }], limits);
      return json(200, { revision });
    },
  }),
  read({
    id: "getKey",
    policy: policies.readKeys,
    path,
    summary: "One key with its value. A value that is not UTF-8 comes as `valueBase64`.",
    params,
    query: { key },
    responses: [
      {
        status: 200,
        description: "The key.",
        schema: keyWithValue,
      },
    ],
    errors: ["not_found"],
    handle: ({ caller, params, query }) => {
      const [store, key] = [stores[params.store], keyFromText(query.key)];
      const stored = caller.view.key(store.nameOf(key));
      if (stored === null) throw noSuchKey(key);
      store.mustBeReadable?.(caller, key);
      const bytes = Buffer.from(store.valueOf(stored));
      const value = isUtf8(bytes) ? { value: bytes.toString() } : { valueBase64: bytes.toString("base64") };
      return json(200, { ...listedKey(store, stored), ...value });
    },
  }),
  write({
    id: "deleteKey",
    policy: policies.writeKeys,
    method: "DELETE",
    path,
    summary: "Delete a key. A ZooKeeper node must have no children.",
    params,
    query: { key, ifRevision: integerParameter(1, Number.MAX_SAFE_INTEGER).optional().describe(ifRevision) },
    body: noBody,
    responses: [written],
    errors: ["not_found", "precondition_failed", "conflict"],
    handle: async (call) => {
      const { caller, params, query, options } = call;
      const limits = { timeoutMs: options.timeoutMs, repeatId: repeatIdOf(call) };
      return json(200, {
        revision: await changeKeys(caller, [removal(caller, params.store, query)], limits),
      });
    },
  }),
  write({
    id: "deleteKeys",
    policy: policies.writeKeys,
    method: "POST",
    path: "/v1/keys/{store}/delete",
    summary:
      "Delete several keys: all of them, or none. A ZooKeeper node must have no children before the request.",
    params,
    query: {},
    body: body(
      strict({
        keys: listOf(
          strict({
            key,
            ifRevision: integer(1, Number.MAX_SAFE_INTEGER).optional().describe(ifRevision),
          }).meta({ id: "KeyToDelete" }),
          1,
          deletedKeysMax,
        ).describe("The keys."),
      }).meta({ id: "KeysToDelete" }),
      { bytesMax: bodySizes.bulkBytesMax },
    ),
    responses: [written],
    errors: ["not_found", "precondition_failed", "conflict"],
    handle: async (call) => {
      const { caller, params, options } = call;
      const removals = call.body.keys.map((one) => removal(caller, params.store, one));
      const limits = { timeoutMs: options.timeoutMs, repeatId: repeatIdOf(call) };
      return json(200, { revision: await changeKeys(caller, removals, limits) });
    },
  }),
  read({
    id: "listKeys",
    policy: { ...policies.readKeys, priority: "list" },
    path: "/v1/keys/{store}",
    summary:
      "The keys that begin with a prefix, without their values. They are sorted by name, and ZooKeeper's nodes by depth first.",
    params,
    query: {
      prefix: text(keyChars, 0).default("").describe("Only keys with this prefix."),
      contains: text(keyChars)
        .optional()
        .describe(
          "Only keys with this text anywhere in their name. The case of A to Z is ignored. Not with `folders`.",
        ),
      folders: flagParameter.describe(
        "List one level. Keys with another `/` after the prefix are left out, and `folders` has their prefixes.",
      ),
      limit: pageParameters.limit,
      cursor: text(keyChars).optional().describe("The `next` of the previous page."),
    },
    responses: [
      {
        status: 200,
        description: "One page.",
        schema: keyPage,
      },
    ],
    handle: async ({ caller, params, query: { prefix: given, contains, folders, limit, cursor } }) => {
      if (folders && contains !== undefined)
        throw new RollcallError("invalid_argument", "Give either contains or folders, not both.");
      const store = stores[params.store];
      const after = cursor === undefined ? null : keyFromText(cursor);
      const prefix = keyFromText(given);
      // One extra item shows whether there is a next page.
      const wanted = { prefix, after, limit: limit + 1 };
      const entryOf = (stored: Key): Entry => ({ cursor: store.keyOf(stored.name), stored });
      const found = folders
        ? store.level(caller, prefix, after).take(wanted.limit).toArray()
        : contains === undefined
          ? listKeys(caller, store, wanted).map(entryOf)
          : (await inTurns(searchKeys(caller, store, wanted, keyFromText(contains)), caller)).map(entryOf);
      if (found.length === 0) caller.requireCaughtUp();
      const page = firstThatFit(found.slice(0, limit));
      const last = found.length > page.length ? page.at(-1) : undefined;
      return json(200, {
        keys: page.flatMap(({ stored }) => (stored === undefined ? [] : listedKey(store, stored))),
        ...(folders && { folders: page.flatMap(({ folder }) => folder ?? []).map(keyAsText) }),
        next: last && keyAsText(last.cursor),
      });
    },
  }),
  ...transferEndpoints,
];

/** A name can have a megabyte. */
const pageNameBytes = 4 * 1024 * 1024;

function firstThatFit(entries: readonly Entry[]): readonly Entry[] {
  let bytes = 0;
  return entries.filter(({ cursor }) => (bytes += cursor.length) <= pageNameBytes);
}
