/** The endpoints of `rollcall keys export` and `keys import`. */

import { importedKeysMax, keyStoreNames, type KeyStoreName } from "../../../api/key-stores.ts";
import { aclEntry, exportedKey, keyExport, keyImport } from "../../../api/schemas.ts";
import { base64Text, listOf, oneOf, strict, text } from "../../../serving/input/schema-parts.ts";
import { body, bodySizes } from "../../../serving/listeners/http/body.ts";
import { read, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { flagParameter } from "../../../serving/listeners/http/parameters.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { policies } from "../../../serving/policy.ts";
import { consulTransfer, etcdTransfer } from "./flat-transfer.ts";
import { keyChars, keyFromText } from "../../../api/key-text.ts";
import { exportPage, importKeys, type Transfer } from "./transfer.ts";
import { zookeeperTransfer } from "./zookeeper-transfer.ts";

const transfers: Readonly<Record<KeyStoreName, Transfer>> = {
  etcd: etcdTransfer,
  zookeeper: zookeeperTransfer,
  consul: consulTransfer,
};

const params = { store: oneOf(keyStoreNames) };

/** The fields of an exported key. Unlike a response, a request may have no others. */
const keyToImport = strict({
  ...exportedKey.shape,
  valueBase64: base64Text.describe(exportedKey.shape.valueBase64.description!),
  acl: strict(aclEntry.shape)
    .meta({ id: "AclEntryToImport" })
    .array()
    .min(1, "must not be empty")
    .optional()
    .describe(exportedKey.shape.acl.description!),
}).meta({ id: "KeyToImport" });

export const transferEndpoints: readonly Endpoint[] = [
  read({
    id: "exportKeys",
    policy: { ...policies.readKeys, priority: "list" },
    path: "/v1/keys/{store}/export",
    summary:
      "The persistent keys that begin with a prefix, with their values, flags and ACLs. The token must be allowed to read all of them.",
    params,
    query: {
      prefix: text(keyChars, 0)
        .default("")
        .describe("Only keys with this prefix. In ZooKeeper's store, `/shop/` includes the node `/shop`."),
      cursor: text(keyChars).optional().describe("The `next` of the previous page."),
    },
    responses: [{ status: 200, description: "One page.", schema: keyExport }],
    handle: ({ caller, params, query: { prefix, cursor } }) => {
      const after = cursor === undefined ? null : keyFromText(cursor);
      return json(200, exportPage(caller, transfers[params.store], keyFromText(prefix), after));
    },
  }),
  write({
    id: "importKeys",
    policy: policies.writeKeys,
    method: "POST",
    path: "/v1/keys/{store}/import",
    summary:
      "Create exported keys. If one is invalid or forbidden, none is written. After another error, some may be written, and the request can be repeated.",
    params,
    query: {
      overwrite: flagParameter.describe("Also replace the persistent keys that are different."),
      dryRun: flagParameter.describe("Only say what would happen."),
    },
    keepsResult: false,
    body: body(
      strict({
        keys: listOf(keyToImport, 1, importedKeysMax).describe(
          "The keys. A ZooKeeper node must follow its parent.",
        ),
      }).meta({ id: "KeysToImport" }),
      { bytesMax: bodySizes.bulkBytesMax },
    ),
    responses: [{ status: 200, description: "What happened to each key.", schema: keyImport }],
    errors: ["conflict", "storage_full"],
    handle: async ({ caller, params, query, body: { keys }, options: { timeoutMs } }) =>
      json(200, {
        results: await importKeys(caller, transfers[params.store], { keys, ...query, timeoutMs }),
      }),
  }),
];
