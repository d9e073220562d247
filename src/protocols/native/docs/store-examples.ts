/** Examples of the endpoints for keys and configurations, which `protocols/native/endpoints.ts` lists. */

import { examples, type Example } from "./examples.ts";

const ofKey = { names: { store: "consul" }, query: "key=shop/limit" };
const key = {
  key: "shop/limit",
  bytes: 2,
  revision: 43,
  modifiedAt: "2026-03-01T12:00:00.000Z",
  hasLease: false,
};
const name = { group: "DEFAULT_GROUP", dataId: "shop.yaml" };
const published = { type: "yaml", by: null, modifiedAt: 1_772_366_400_000 };
const written = { revision: 43 };

export const allExamples: Readonly<Record<string, Example>> = {
  ...examples,
  putKey: { ...ofKey, body: { value: "20" }, response: written },
  getKey: { ...ofKey, response: { ...key, value: "20" } },
  deleteKey: { ...ofKey, response: written },
  listKeys: { ...ofKey, query: "prefix=shop/", response: { keys: [key] } },
  exportKeys: {
    ...ofKey,
    query: "prefix=shop/",
    response: { keys: [{ key: key.key, valueBase64: "MjA=" }], ephemeral: 0 },
  },
  deleteKeys: { names: ofKey.names, body: { keys: [{ key: "shop/limit" }] }, response: written },
  importKeys: {
    ...ofKey,
    query: "dryRun=true",
    body: { keys: [{ key: "shop/colour", valueBase64: "cmVk", flags: "42" }] },
    response: { results: [{ outcome: "created" }] },
  },
  listConfigurations: { query: "search=shop", response: { configurations: [{ ...name, ...published }] } },
  exportConfigurations: { saveAs: "configurations.zip", response: "" },
  importConfigurations: {
    query: "ifPresent=skip",
    headers: { "Content-Type": "application/zip" },
    upload: "configurations.zip",
    response: { imported: [], skipped: [name], unrecognized: [] },
  },
  getConfiguration: {
    names: name,
    response: {
      content: "limit: 20",
      md5: "6b2896af585623b1723e1bab2c8d9f34",
      ...published,
      revision: 43,
      isFirst: true,
      encryptedDataKey: "",
      description: "",
      appName: "",
      tags: "",
      use: "",
      effect: "",
      schema: "",
      earlier: [],
    },
  },
  listConfigurationListeners: {
    names: name,
    response: {
      md5: "6b2896af585623b1723e1bab2c8d9f34",
      total: 1,
      current: 1,
      allCurrent: true,
      silentMembers: [],
      listeners: [
        {
          address: "10.0.0.7",
          application: "cart",
          client: "Nacos-Java-Client:v3.2.1",
          token: null,
          member: "n2",
          md5: "6b2896af585623b1723e1bab2c8d9f34",
          back: 0,
          reportedAt: published.modifiedAt + 40,
        },
      ],
    },
  },
  putConfiguration: { names: name, body: { content: "limit: 20", type: "yaml" }, response: written },
  deleteConfiguration: { names: name, response: written },
  restoreConfiguration: { names: name, response: written },
};
