// /v1/keys, against what the clients of each protocol see.

import { setImmediate } from "node:timers/promises";
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { defaultConfig } from "../../../src/base/config/options.ts";
import { storeEndpoints } from "../../../src/protocols/native/endpoints.ts";
import { etcdStore } from "../../../src/protocols/native/stores/flat-stores.ts";
import { keyAsText, keyFromText } from "../../../src/api/key-text.ts";
import {
  digestIdentity,
  permissions,
  writeAccessList,
} from "../../../src/protocols/zookeeper/access-lists.ts";
import { keyPath, keyStoreNames, type KeyStoreName } from "../../../src/api/key-stores.ts";
import { startGateways } from "../../../src/member/gateways.ts";
import { admin, aToken } from "../../guarantees/world.ts";
import { serve, type Reply } from "./harness.ts";
import { checkProperty } from "../../support/property.ts";
import { flags, ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";

const team = aToken("team", { write: ["keys:a"] });
const reader = aToken("reader", { read: ["keys"] });

async function setUp() {
  const served = await serve({ gateways: storeEndpoints });
  const any = { host: "127.0.0.1", port: 0 };
  const config = { ...defaultConfig(), zookeeperListen: any, consulListen: any };
  const ports = await startGateways(config, served.core, served.server);
  const as = (token: string) => {
    const ask = (method: string, path: string, body?: object): Promise<Reply> =>
      served.ask(method, path, { body, headers: { Authorization: `Bearer ${token}` } });
    return {
      ask,
      put: (store: KeyStoreName, key: string, body: object = { value: "" }) =>
        ask("PUT", keyPath(store, key), body),
      get: (store: KeyStoreName, key: string) => ask("GET", keyPath(store, key)),
      remove: (store: KeyStoreName, key: string, more = "") => ask("DELETE", keyPath(store, key) + more),
      /** In pages of two. Folders are in brackets. */
      list: async (store: KeyStoreName, prefix = "", folders = "false", more = {}): Promise<string[]> => {
        const keys: string[] = [];
        for (let query: Record<string, string> | null = {}; query !== null;) {
          const { json } = await ask(
            "GET",
            `/v1/keys/${store}?${new URLSearchParams({ prefix, folders, limit: "2", ...more, ...query }).toString()}`,
          );
          keys.push(...json.keys.map(({ key }: { key: string }) => key));
          keys.push(...(json.folders ?? []).map((folder: string) => `[${folder}]`));
          query = json.next === undefined ? null : { cursor: json.next };
        }
        return keys;
      },
    };
  };
  const zookeeper = async (): Promise<ZooKeeperClient> => {
    const client = await new ZooKeeperClient(ports.get("zookeeper")![0]!).start();
    onTestFinished(() => client.disconnect());
    return client;
  };
  const consul = (method: string, path: string, body?: string): Promise<Response> =>
    fetch(`http://127.0.0.1:${ports.get("consul")![0]}/v1/${path}`, { method, body: body ?? null });
  const requireTokens = (): void => served.core.setTokens([admin, team, reader]);
  return { ...served, ...as(admin.name), as, zookeeper, consul, requireTokens };
}

test("any bytes are a text that gives them back", async () => {
  const parts = fc.array(
    fc.constantFrom("\\", "x", "5c", "\0", "\n", "\xff", "\xc3\xa4", "\xef\xbb\xbf", "a"),
  );
  await checkProperty("native/stores", 300, parts, (bytes) => {
    expect(keyFromText(keyAsText(bytes.join("")))).toBe(bytes.join(""));
  });
  expect(["\xc3\xa4\\n", "\xe4\0"].map(keyAsText)).toEqual(["ä\\n", "\\xe4\\x00"]);
});

test.each(keyStoreNames)(
  "a key of %s is written, read and deleted, and a stale revision changes nothing",
  async (store) => {
    const { put, get, remove } = await setUp();
    const { revision } = (await put(store, "/ä b", { value: "één", ifRevision: 0 })).json;
    expect((await get(store, "/ä b")).json).toMatchObject({ key: "/ä b", value: "één", bytes: 5, revision });
    expect((await put(store, "/ä b", { value: "2", ifRevision: 0 })).json).toMatchObject({
      status: 412,
      currentRevision: revision,
    });
    expect((await put(store, "/ä b", { valueBase64: "/wA=", ifRevision: revision })).status).toBe(200);
    expect((await remove(store, "/ä b", `&ifRevision=${revision}`)).status).toBe(412);
    expect((await get(store, "/ä b")).json).toMatchObject({ valueBase64: "/wA=" });
    expect((await remove(store, "/ä b")).status).toBe(200);
    expect([(await get(store, "/ä b")).status, (await remove(store, "/ä b")).status]).toEqual([404, 404]);
  },
);

test("a request without exactly one value, or with a path that no node can have, is refused", async () => {
  const { put } = await setUp();
  for (const body of [{}, { value: "a", valueBase64: "YQ==" }, { valueBase64: "?" }])
    expect((await put("etcd", "a", body)).status).toBe(400);
  for (const path of ["/", "a", "/a/", "/a/../b", "/\\xff", "/\\x00"])
    expect((await put("zookeeper", path)).status, path).toBe(400);
});

test("lists come in pages, have only their own store, and ZooKeeper's shallower nodes first", async () => {
  const { put, list } = await setUp();
  const keys = ["/a", "/a/x", "/a/x/y", "/a/z", "/ab", "/b"];
  for (const store of keyStoreNames) for (const key of keys) await put(store, key);
  await put("etcd", "\\xff");
  expect(await list("etcd")).toEqual([...keys, "\\xff"]);
  expect(await list("etcd", "\\xff")).toEqual(["\\xff"]);
  expect(await list("consul", "/a/")).toEqual(["/a/x", "/a/x/y", "/a/z"]);
  expect(await list("zookeeper")).toEqual(["/a", "/ab", "/b", "/a/x", "/a/z", "/a/x/y"]);
  expect(await list("zookeeper", "/a/x")).toEqual(["/a/x", "/a/x/y"]);
});

test.each(keyStoreNames)("a search of %s finds a part of a name in every folder, in pages", async (store) => {
  const { put, list, ask } = await setUp();
  for (const key of ["/a", "/b", "/needle", "/a/NeEdLes", "/a/x", "/b/ä-needle"]) await put(store, key);
  const found = async (contains: string, prefix = "") =>
    (await list(store, prefix, "false", { contains })).toSorted();
  expect(await found("Needle")).toEqual(["/a/NeEdLes", "/b/ä-needle", "/needle"]);
  expect(await found("needle", "/a/")).toEqual(["/a/NeEdLes"]);
  expect(await found("ä")).toEqual(["/b/ä-needle"]);
  expect(await found("hay")).toEqual([]);
  expect((await ask("GET", `/v1/keys/${store}?contains=a&folders=true`)).status).toBe(400);
});

test("a search of 100,000 keys leaves turns of the event loop to other work (long)", async () => {
  const { ask } = await setUp();
  for (let folder = 0; folder < 400; folder += 1) {
    const keys = Array.from({ length: 250 }, (_, i) => ({ key: `f${folder}/k${i}`, valueBase64: "" }));
    expect((await ask("POST", "/v1/keys/etcd/import", { keys })).status).toBe(200);
  }
  const names = vi.spyOn(etcdStore, "keyOf");
  onTestFinished(() => names.mockRestore());
  const search = ask("GET", "/v1/keys/etcd?contains=f399/k249");
  const readInTurns: number[] = [];
  for (let reply: Reply | null = null; reply === null;) {
    reply = await Promise.race([search, setImmediate(null)]);
    readInTurns.push(names.mock.calls.length);
    names.mockClear();
  }
  expect((await search).json.keys).toMatchObject([{ key: "f399/k249" }]);
  expect(readInTurns.reduce((sum, count) => sum + count)).toBeGreaterThanOrEqual(100_000);
  expect(Math.max(...readInTurns)).toBeLessThan(50_000);
});

test.each(["etcd", "consul"] as const)(
  "one level of %s has each folder once, however many keys are in it (long)",
  async (store) => {
    const { put, list, ask } = await setUp();
    const many = Array.from({ length: 250 }, (_, i) => `a/many/${i}`);
    await Promise.all(
      ["/r", "a", "a/", "a/x", "a/z/1", "a0", "b//c", "\\xff/y", ...many].map((key) => put(store, key)),
    );
    const level = async (prefix: string): Promise<string[]> => (await list(store, prefix, "true")).toSorted();
    expect(await level("")).toEqual(["[/]", "[\\xff/]", "[a/]", "[b/]", "a", "a0"]);
    expect(await level("a/")).toEqual(["[a/many/]", "[a/z/]", "a/", "a/x"]);
    expect(await level("a/m")).toEqual(["[a/many/]"]);
    expect(await level("b/")).toEqual(["[b//]"]);
    expect(await level("a/many/")).toEqual(many.toSorted());
    const after = async (cursor: string): Promise<unknown> =>
      (await ask("GET", `/v1/keys/${store}?prefix=b/&folders=true&cursor=${cursor}`)).json.folders;
    expect([await after("a"), await after("c")]).toEqual([["b//"], []]);
  },
);

test("in one level of ZooKeeper, a node with children is a key and a folder", async () => {
  const { put, list } = await setUp();
  for (const key of ["/a", "/a/x", "/a/x/y", "/a/z", "/ab", "/b"]) await put("zookeeper", key);
  expect(await list("zookeeper", "", "true")).toEqual(["/a", "/ab", "[/a/]", "/b"]);
  expect(await list("zookeeper", "/a/", "true")).toEqual(["/a/x", "/a/z", "[/a/x/]"]);
  expect(await list("zookeeper", "//", "true")).toEqual([]);
});

test.each(keyStoreNames)("a token gets only the folders of %s that lead to its keys", async (store) => {
  const { put, as, core } = await setUp();
  for (const key of ["/a", "/a/b", "/a/b/c", "/a/b/c/d", "/a/x", "/a/x/y", "/z", "/z/y"])
    await put(store, key);
  core.setTokens([aToken("deep", { read: ["keys:a/b/"] })]);
  const level = (prefix: string): Promise<string[]> => as("deep").list(store, prefix, "true");
  expect([await level("/"), await level("/a/"), await level("/z/")]).toEqual([["[/a/]"], ["[/a/b/]"], []]);
});

test("a cursor before the prefix does not widen a list", async () => {
  const { put, ask } = await setUp();
  for (const key of ["b", "c"]) await put("etcd", key);
  expect((await ask("GET", "/v1/keys/etcd?prefix=c&cursor=a")).json.keys).toMatchObject([{ key: "c" }]);
});

test("ZooKeeper clients see the changes, and the rules of the tree hold", async () => {
  const { put, remove, zookeeper } = await setUp();
  const client = await zookeeper();
  expect((await put("zookeeper", "/a/b")).json.detail).toBe("The node /a does not exist. Create it first.");
  await client.create("/a");
  await client.children("/a", true);
  await put("zookeeper", "/a/b", { value: "1" });
  expect(await client.data("/a/b")).toBe("1");
  await expect.poll(() => client.events).toEqual(["children changed /a"]);
  expect(await client.create("/a/n", "", flags.ephemeralSequential)).toBe("/a/n0000000001");
  expect((await put("zookeeper", "/a/n0000000001/c")).json.detail).toContain("is ephemeral");
  expect((await remove("zookeeper", "/a")).json.detail).toContain("has children");
});

test("a Consul key keeps its flags and its lock", async () => {
  const { put, consul } = await setUp();
  const { ID } = (await (await consul("PUT", "session/create", '{"TTL":"30s"}')).json()) as { ID: string };
  await consul("PUT", `kv/a?flags=7&acquire=${ID}`, "1");
  await put("consul", "a", { value: "2" });
  expect(await (await consul("GET", "kv/a")).json()).toMatchObject([
    { Flags: 7, Session: ID, LockIndex: 1, Value: btoa("2") },
  ]);
});

test("the instance that a key announces stays when the key is changed, and goes with it", async () => {
  const { put, remove, zookeeper, member } = await setUp();
  const client = await zookeeper();
  for (const path of ["/rpcx", "/rpcx/Arith"]) await client.create(path);
  const key = await client.create("/rpcx/Arith/tcp@10.0.0.7:80", "weight=1", flags.ephemeral);
  await put("zookeeper", key, { value: "weight=5" });
  expect(member.registry.instances("default", "Arith")).toMatchObject([{ declared: { weight: 5 } }]);
  await remove("zookeeper", key);
  expect(member.registry.instanceCount).toBe(0);
});

test.each(keyStoreNames)("a limited token sees and changes only its own keys of %s", async (store) => {
  const { put, as, requireTokens } = await setUp();
  requireTokens();
  await put(store, "/b");
  const limited = as(team.name);
  for (const key of ["/a", "/a/x"]) expect((await limited.put(store, key)).status).toBe(200);
  expect(await limited.list(store)).toEqual(["/a", "/a/x"]);
  expect(await limited.list(store, "", "false", { contains: "/" })).toEqual(["/a", "/a/x"]);
  const refused = [
    limited.get(store, "/b"),
    limited.put(store, "/b"),
    limited.put(store, "/b/x"),
    limited.remove(store, "/b"),
    as(reader.name).put(store, "/a"),
  ];
  expect((await Promise.all(refused)).map(({ status }) => status)).toEqual([403, 403, 403, 403, 403]);
  expect((await limited.remove(store, "/a/x")).status).toBe(200);
});

test("ZooKeeper's ACLs hold for every token but an operator's", async () => {
  const { get, list, as, zookeeper, requireTokens } = await setUp();
  const client = await zookeeper();
  for (const path of ["/a", "/a/x"]) await client.create(path, "secret");
  const acl = [{ ...digestIdentity("b:password"), permissions: permissions.all }];
  await client.ask("setAcl", (request) => writeAccessList(request.text("/a"), acl).int(-1));
  requireTokens();
  const limited = as(team.name);
  const refused = [
    limited.get("zookeeper", "/a"),
    limited.put("zookeeper", "/a"),
    limited.put("zookeeper", "/a/y"),
    limited.remove("zookeeper", "/a/x"),
  ];
  expect((await Promise.all(refused)).map(({ status }) => status)).toEqual([403, 403, 403, 403]);
  expect(await limited.list("zookeeper")).toEqual(["/a"]);
  expect(await limited.list("zookeeper", "", "true")).toEqual(["/a"]);
  expect(await limited.list("zookeeper", "", "false", { contains: "x" })).toEqual([]);
  expect(await limited.list("zookeeper", "/a/", "true")).toEqual([]);
  expect((await get("zookeeper", "/a")).json.value).toBe("secret");
  expect(await list("zookeeper")).toEqual(["/a", "/a/x"]);
});

test("without a leader, keys and configurations are read only if the request accepts a stale read", async () => {
  const { ask, member } = await serve({ gateways: storeEndpoints });
  member.leaderId = null;
  const statusOf = async (path: string): Promise<number> => (await ask("GET", path)).status;
  for (const path of ["/v1/keys/etcd", "/v1/configurations"]) {
    const queries = ["", "?consistency=local", "?minRevision=0"];
    expect(await Promise.all(queries.map((query) => statusOf(path + query)))).toEqual([503, 200, 200]);
  }
  expect(await statusOf("/v1/services")).toBe(200);
});
