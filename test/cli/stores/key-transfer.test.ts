// `keys export` and `keys import`, against what the clients of each protocol see.

import { execFile } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { keyPath, keyStoreNames, type KeyStoreName } from "../../../src/api/key-stores.ts";
import type { ExportedKey } from "../../../src/api/types.ts";
import { defaultConfig } from "../../../src/base/config/options.ts";
import { RollcallError } from "../../../src/base/lib/errors.ts";
import { encodeKeyFile } from "../../../src/cli/stores/key-file.ts";
import { startGateways } from "../../../src/member/gateways.ts";
import { storeEndpoints } from "../../../src/protocols/native/endpoints.ts";
import { digestIdentity } from "../../../src/protocols/zookeeper/access-lists.ts";
import { admin, aToken } from "../../guarantees/world.ts";
import { serve } from "../../protocols/native/harness.ts";
import { flags, ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";
import { rollcall } from "../commands.ts";
import { entryPoint } from "../real-process.ts";

/** Written by `consul kv export` of Consul 1.7.3. */
const ofConsul = readFileSync(new URL("../../fixtures/consul-kv-export.txt", import.meta.url), "utf8");

let file = "";
beforeEach(() => {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-keys-"));
  file = join(folder, "keys.json");
  return () => rmSync(folder, { recursive: true });
});

const entry = (key: string, value = "1"): ExportedKey => ({ key, valueBase64: btoa(value) });
/** More than one request takes. */
const many = (count = 300) => [
  entry("/a"),
  ...Array.from({ length: count }, (_, i) => entry(`/a/${10_000 + i}`)),
];

async function cluster() {
  const served = await serve({ gateways: storeEndpoints });
  const any = { host: "127.0.0.1", port: 0 };
  const config = { ...defaultConfig(), zookeeperListen: any, consulListen: any };
  const ports = await startGateways(config, served.core, served.server);
  const keys = (...args: string[]) => rollcall("keys", ...args, "-s", served.url, "--timeout", "2m");
  return {
    ...served,
    keys,
    load: (store: KeyStoreName, content: readonly ExportedKey[] | string | Buffer, ...args: string[]) => {
      const isRaw = typeof content === "string" || Buffer.isBuffer(content);
      writeFileSync(file, isRaw ? content : encodeKeyFile(store, content));
      return keys("import", store, file, ...args);
    },
    value: async (store: KeyStoreName, key: string) => (await served.get(keyPath(store, key))).json.value,
    zookeeper: async () => {
      const client = await new ZooKeeperClient(ports.get("zookeeper")![0]!).start(300_000);
      onTestFinished(() => client.disconnect());
      return client;
    },
    consul: async (method: string, path: string, body: string | null = null) =>
      (await fetch(`http://127.0.0.1:${ports.get("consul")![0]}/v1/${path}`, { method, body })).text(),
    requireTokens: () => served.core.setTokens([admin, aToken("team", { write: ["keys:a/"] })]),
  };
}

const failed = (status: number, words: string) => ({ status, noted: expect.stringContaining(words) });

test.each(keyStoreNames)(
  "any bytes of %s move to another cluster, and a second import writes nothing",
  async (store) => {
    const [from, to] = [await cluster(), await cluster()];
    const names = [
      "/a",
      "/a/ä 世",
      "/a/\\x5cx41",
      ...(store === "zookeeper" ? [] : ["/a/\\xff\\x00", "/a/\\xfe\\x00", "/a/\ufffd"]),
    ];
    const body = { valueBase64: Buffer.from([0, 255, 13, 10]).toString("base64") };
    for (const key of [...names, "/b"]) await from.ask("PUT", keyPath(store, key), { body });
    expect(await from.keys("export", store, "/a", file)).toMatchObject({ status: 0 });
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect((await to.keys("import", store, file)).printed).toContain(`${names.length} created`);
    for (const key of names) expect((await to.get(keyPath(store, key))).json).toMatchObject(body);
    const { revision } = to.member.registry;
    expect(await to.keys("import", store, file)).toMatchObject({ status: 0 });
    expect(to.member.registry.revision).toBe(revision);
  },
);

test("Consul's own file keeps all 64 bits of its flags, and is exported again byte for byte", async () => {
  const { load, keys, consul } = await cluster();
  await load("consul", ofConsul);
  expect(await consul("GET", "kv/shop/flags")).toContain('"Flags":18446744073709551615');
  expect((await keys("export", "consul", "--all")).printed).toBe(ofConsul);
  expect(await load("consul", ofConsul.replace("551615", "551614"))).toMatchObject(failed(4, "shop/flags"));
  const ofPowerShell = Buffer.from(`\ufeff${ofConsul.replaceAll("\n", "\r\n")}`, "utf16le");
  expect((await load("consul", ofPowerShell)).printed).toContain("0 created, 0 replaced");
});

test("a locked Consul key is exported unless it ends with its session, and a replaced one stays locked", async () => {
  const { keys, load, consul } = await cluster();
  for (const Behavior of ["release", "delete"]) {
    const { ID } = JSON.parse(await consul("PUT", "session/create", JSON.stringify({ Behavior })));
    await consul("PUT", `kv/${Behavior}?acquire=${ID}`, "1");
  }
  const { printed, noted } = await keys("export", "consul", "--all");
  expect(JSON.parse(printed)).toMatchObject([{ key: "release" }]);
  expect(noted).toContain("Left out: 1 ephemeral key.");
  await load("consul", [entry("release", "2")], "--if-present", "overwrite");
  expect(JSON.parse(await consul("GET", "kv/release"))).toMatchObject([
    { Value: btoa("2"), Session: expect.any(String) },
  ]);
});

test.each(["missing", "different"])(
  "%s nodes get their ACLs, null data, containers and queue order back",
  async (kind) => {
    const [from, to] = [await cluster(), await cluster()];
    const [before, after] = [await from.zookeeper(), await to.zookeeper()];
    const { id } = digestIdentity("ada:secret");
    for (const path of ["/a", "/another"]) await before.create(path);
    await before.createWith("/a/secret", "digest", id);
    await before.create("/a/locks", "", flags.container);
    await before.create("/a/gone", "", flags.ephemeral);
    await before.ask("create", (one) =>
      one.text("/a/null").int(-1).int(1).int(31).text("world").text("anyone").int(0),
    );
    const item = await before.create("/a/item-", "", flags.sequential);
    if (kind === "different") {
      await after.createWith("/a", "ip", "127.0.0.1");
      for (const name of ["secret", "locks", "null"]) await after.create(`/a/${name}`);
    }
    const { printed } = await from.keys("export", "zookeeper", "/a/");
    expect(printed).toContain('{"key":"/a/locks","valueBase64":"","isContainer":true}');
    expect(await to.load("zookeeper", printed, "--if-present", "overwrite")).toMatchObject({ status: 0 });
    expect((await to.keys("export", "zookeeper", "--all")).printed).toBe(printed);
    expect(await after.children("/a")).toEqual([item.slice(3), "locks", "null", "secret"]);
    await expect(after.data("/a/secret")).rejects.toThrow("noAuth");
    expect(await (await after.authenticate("ada:secret")).acl("/a/secret")).toEqual([`31 digest:${id}`]);
    expect(
      (await after.ask("getData", (one) => one.text("/a/null").boolean(false))).bufferOrNull(),
    ).toBeNull();
    expect((await after.create("/a/item-", "", flags.sequential)) > item).toBe(true);
  },
);

test.each(keyStoreNames)("a different key of %s is replaced only when told to", async (store) => {
  const { load, value, member } = await cluster();
  await load(store, [entry("/z", "new")]);
  const old = [...many(), entry("/z", "old")];
  expect(await load(store, old)).toMatchObject(failed(4, "\n  /z\nNothing was changed."));
  expect(await load(store, old, "--dry-run")).toMatchObject({ status: 4 });
  expect((await load(store, old, "--dry-run", "--if-present", "overwrite")).printed).toContain(
    "replaced   /z",
  );
  expect(member.registry.revision).toBe(1);
  expect(await load(store, old, "--if-present", "skip")).toMatchObject({ status: 0 });
  expect([await value(store, "/a"), await value(store, "/z")]).toEqual(["1", "new"]);
  await load(store, old, "--if-present", "overwrite");
  expect(await value(store, "/z")).toBe("old");
});

test("a key that a program writes during the import stays, and is reported", async () => {
  const { load, value, member } = await cluster();
  member.held = [];
  const ended = load("etcd", [entry("a"), entry("b")]);
  await expect.poll(() => member.held).toHaveLength(1);
  const put = { kind: "put", name: "etcd/a", value: Buffer.from("theirs") } as const;
  member.commit({ kind: "transaction", compare: [], success: [put], failure: [] });
  member.release();
  expect(await ended).toMatchObject(failed(4, "The other keys were imported."));
  expect([await value("etcd", "a"), await value("etcd", "b")]).toEqual(["theirs", "1"]);
});

test.each([
  ["stops if a write may have taken effect", "commit_timeout", "unknown", "old"],
  ["repeats a write that was certainly refused", "unavailable", "not_applied", "new"],
] as const)("an import that overwrites %s", async (_, code, outcome, expected) => {
  const { load, value, member } = await cluster();
  await load("etcd", [entry("a", "old")]);
  member.refusals.push(new RollcallError(code, "Not now.", { outcome }));
  const { noted } = await load("etcd", [entry("a", "new")], "--if-present", "overwrite");
  expect(noted.includes("may have taken effect")).toBe(outcome === "unknown");
  expect(await value("etcd", "a")).toBe(expected);
});

test("an import that stops halfway says so, and the next one completes it", async () => {
  const { load, member } = await cluster();
  const stop = member.onEvents(() => member.refusals.push(new RollcallError("storage_full", "Full.")));
  expect(await load("etcd", many())).toMatchObject(failed(1, "stopped after 250 of 301 keys"));
  stop();
  expect((await load("etcd", many())).printed).toContain("51 created, 0 replaced, 250 unchanged");
});

test.each<[string, ExportedKey, number]>([
  ["is not the path", entry("/z//y"), 8],
  ["given twice", entry("/\\x61"), 8],
  ["too large", entry("/z", "x".repeat(1_600_000)), 8],
  ["unknown scheme", { ...entry("/z"), acl: [{ permissions: 31, scheme: "auth", id: "" }] }, 8],
  ["must be empty", { ...entry("/z"), isNull: true }, 8],
  ["neither in the cluster nor in the file", entry("/z/y"), 4],
  ["cannot have children", entry("/held/child"), 4],
  ["never replaces", entry("/held"), 4],
])('a last node with the error "%s" changes nothing', async (words, last, status) => {
  const { load, member, zookeeper } = await cluster();
  await (await zookeeper()).create("/held", "1", flags.ephemeral);
  const { revision } = member.registry;
  expect(await load("zookeeper", [...many(), last], "--if-present", "overwrite")).toMatchObject(
    failed(status, words),
  );
  expect(member.registry.revision).toBe(revision);
});

test.each([
  ["a mistake in line 1", ""],
  ["is missing at the end", ofConsul.slice(0, -3)],
  ["nested too deeply", "[".repeat(100_000)],
  ["for the store etcd", '{"store": "etcd", "keys": []}'],
  ["line 2: key is missing", '[\n{"value": ""}]'],
  ["value must be a string in Base64", '[{"key": "a", "value": "my password"}]'],
  ['unknown field "vaule"', '[{"key": "a", "vaule": ""}]'],
  ["is repeated", '[{"key": "a", "value": "", "key": "b"}]'],
  ["at most 64 bits", ofConsul.replace("551615", "551616")],
  ["must have the form [{", '{"a": "b"}'],
  ['store must be "etcd" or "zookeeper"', '{"store": "ZOOKEEPER", "keys": []}'],
  ["Value must be a string in Base64", '[{"Key": "a", "Value": "db.example.com:5432"}]'],
  ["repeated in another case", '[{"key": "a", "Key": "b"}]'],
  ["name different keys", '[{"key": "a", "value": "", "keyBase64": "/w=="}]'],
])('a file with the error "%s" changes nothing', async (words, text) => {
  const { load, member } = await cluster();
  expect(await load("consul", text)).toMatchObject(failed(8, words));
  expect(member.submitted).toEqual([]);
});

test.each(keyStoreNames)("a team moves its own keys of %s, but no part of a wider prefix", async (store) => {
  const { load, keys, member, requireTokens } = await cluster();
  requireTokens();
  const own = many().slice(store === "zookeeper" ? 0 : 1);
  expect(await load(store, [...own, entry("/b")], "--token", "team")).toMatchObject(failed(7, "/b cannot"));
  expect(member.submitted).toEqual([]);
  expect(await load(store, own, "--token", "team")).toMatchObject({ status: 0 });
  expect((await keys("export", store, "/a/", "--token", "team")).printed).toBe(readFileSync(file, "utf8"));
  for (const prefix of ["--all", "/a"])
    expect(await keys("export", store, prefix, "--token", "team")).toMatchObject({ status: 7, printed: "" });
  // Not even a dry run confirms a guess of another team's value.
  await load(store, [entry("/b")], "--token", "admin");
  expect(await load(store, [entry("/b")], "--token", "team", "--dry-run")).toMatchObject({ status: 7 });
});

test.each([0, 1])(
  "an ACL that leaves a team the permissions %i stops its export and import",
  async (permissions) => {
    const { load, keys, requireTokens } = await cluster();
    requireTokens();
    const acl = [
      { permissions, scheme: "token", id: "team" },
      { permissions: 31, ...digestIdentity("a:b") },
    ];
    const nodes = [entry("/a"), { ...entry("/a/b"), acl }];
    expect(await load("zookeeper", nodes, "--token", "team")).toMatchObject(failed(7, "all permissions"));
    expect(await load("zookeeper", nodes, "--token", "admin")).toMatchObject({ status: 0 });
    expect(await keys("export", "zookeeper", "/a/", "--token", "team")).toMatchObject(
      failed(7, "ACL of /a/b"),
    );
    for (const key of ["/a/b", "/a/b/c"])
      expect(
        await load("zookeeper", [entry(key)], "--token", "team", "--if-present", "overwrite"),
      ).toMatchObject({ status: 7 });
  },
);

test.each(keyStoreNames)("many keys, long names and large values of %s go in parts (long)", async (store) => {
  const { load, keys } = await cluster();
  // A `LocalMember` has the limits of the oldest release until its first write.
  await load(store, [entry("/a")]);
  const large = ["w", "x".repeat(20_000), "y", "z"].map((name) => entry(`/a/${name}`, "x".repeat(1_500_000)));
  expect(await load(store, [...many(2_100), ...large])).toMatchObject({ status: 0 });
  expect((await keys("export", store, "/a")).printed === readFileSync(file, "utf8")).toBe(true);
  // The old values count towards the size of a transaction.
  const small = large.map(({ key }) => entry(key));
  expect((await load(store, small, "--if-present", "overwrite")).printed).toContain("4 replaced");
});

test("the files that consul kv import takes are imported", async () => {
  const { load, keys } = await cluster();
  const content = `[{"key": "folder/"}, {"key": "wrapped", "flags": null, "value": "YWJj\\nZGVm\\n"},
    {"LockIndex": 1, "Key": "read", "Flags": 18446744073709551615, "Value": "MQ==", "Session": "s", "CreateIndex": 7, "ModifyIndex": 7}]`;
  expect(await load("consul", content)).toMatchObject({ status: 0 });
  expect((await keys("export", "consul", "--all")).printed.replaceAll(/\s/g, "")).toBe(
    '[{"key":"folder/","flags":0,"value":""},{"key":"read","flags":18446744073709551615,"value":"MQ=="},{"key":"wrapped","flags":0,"value":"YWJjZGVm"}]',
  );
});

test("an export without keys creates no file, and none overwrites a file", async () => {
  const { keys } = await cluster();
  expect(await keys("export", "etcd", "a", file)).toMatchObject({ status: 3 });
  writeFileSync(file, "mine", { flag: "wx" });
  await keys("put", "etcd", "a", "1");
  expect(await keys("export", "etcd", "a", file)).toMatchObject(failed(4, "exists already"));
  expect(readFileSync(file, "utf8")).toBe("mine");
});

test("an export fails if the disk takes only a part of it (long)", async () => {
  const { keys, url } = await cluster();
  await keys("put", "etcd", "a", "x".repeat(10_000));
  await keys("put", "etcd", "b", "1");
  const run = (target: string, prefix = "a") =>
    promisify(execFile)("sh", [
      "-c",
      `ulimit -f 2; "${process.execPath}" "${entryPoint}" keys export etcd ${prefix} -s ${url} ${target}`,
    ]);
  const failure = { code: 1, stderr: expect.stringContaining("cannot be written") };
  await expect(run(file)).rejects.toMatchObject(failure);
  expect(existsSync(file)).toBe(false);
  await expect(run(`> ${file}`)).rejects.toMatchObject(failure);
  // The full file does not take the report either.
  await expect(run(`${file}.small >> ${file}`, "b")).rejects.toMatchObject(failure);
});

test("a member without the endpoint is not taken for an empty prefix", async () => {
  const { url } = await serve();
  expect(await rollcall("keys", "export", "etcd", "a", "-s", url)).toMatchObject(
    failed(1, "runs an older release"),
  );
});
