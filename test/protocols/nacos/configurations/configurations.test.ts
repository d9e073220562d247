/** Configurations: what is stored, what survives a deletion, and how they are searched, imported and exported. */

import * as fc from "fast-check";
import { strFromU8, strToU8, unzipSync, zipSync } from "fflate";
import { expect, onTestFinished, test, vi } from "vitest";
import { readMetadata } from "../../../../src/protocols/nacos/configurations/archive-metadata.ts";
import { exportArchive, readArchive } from "../../../../src/protocols/nacos/configurations/archive.ts";
import {
  decoded,
  listConfigurations,
} from "../../../../src/protocols/nacos/configurations/configurations.ts";
import { configurationEndpoints } from "../../../../src/protocols/nacos/configurations/endpoints.ts";
import { filesInZip, unzip, zipTexts } from "../../../../src/protocols/nacos/configurations/zip.ts";
import { RollcallError } from "../../../../src/base/lib/errors.ts";
import { finish } from "../../../../src/base/lib/steps.ts";
import { turnMs } from "../../../../src/serving/overload/turns.ts";
import { policies } from "../../../../src/serving/policy.ts";
import { until } from "../../native/harness.ts";
import type { LocalMember } from "../../../support/clusters/local-member.ts";
import type { Fields } from "../../../support/clients/nacos-client.ts";
import { aRequest } from "../../../support/clusters/local-core.ts";
import { checkProperty, damaged } from "../../../support/property.ts";
import { serveHttp, token } from "../serve-nacos.ts";

const app = "dataId=app&group=G";

async function serveConfigurations(options: Parameters<typeof serveHttp>[0] = {}) {
  const served = await serveHttp({ gateways: configurationEndpoints, ...options });
  const publish = (content: string, more: Record<string, string> = {}) =>
    served.ask("POST", "cs/configs", { dataId: "app", group: "G", content, ...more });
  const read = async (query = app): Promise<string> => (await served.ask("GET", `cs/configs?${query}`)).text;
  const own = async (method: string, path: string, given?: object | Uint8Array, headers = {}) => {
    const body = given === undefined ? null : given instanceof Uint8Array ? given : JSON.stringify(given);
    const response = await fetch(`${served.url}/v1/configurations${path}`, { method, body, headers });
    const bytes = await response.bytes();
    const isJson = response.headers.get("content-type")?.includes("json") === true;
    return {
      status: response.status,
      bytes,
      json: (isJson ? JSON.parse(Buffer.from(bytes).toString()) : null) as Fields,
    };
  };
  const upload = (zip: Uint8Array, query = "") => {
    const form = new FormData();
    form.set("file", new Blob([Buffer.from(zip)]), "export.zip");
    return served.ask("POST", `cs/configs?import=true&${query}`, form);
  };
  return { ...served, publish, read, own, upload };
}

function store(member: LocalMember, value: string): void {
  const put = { kind: "put", name: "nacos/default/G/app", value: Buffer.from(value), lease: "" } as const;
  member.commit({ kind: "transaction", compare: [], success: [put], failure: [] });
}

function zipOf(files: Record<string, string>): Uint8Array {
  return zipSync(Object.fromEntries(Object.entries(files).map(([path, text]) => [path, strToU8(text)])));
}

/** As the release before this one stored it. */
const storedBefore = (content: string): string =>
  JSON.stringify({
    content,
    type: "yaml",
    encryptedDataKey: "",
    by: "ann",
    earlier: [{ content: "first", type: "text", encryptedDataKey: "", by: null, modifiedAt: 1_000 }],
  });

test("a publication of what a lagging member still has is written", async () => {
  const { member, publish, read } = await serveConfigurations();
  await publish("old");
  member.held = [];
  const rollback = publish("old");
  await until(() => member.held?.length === 1);
  store(member, storedBefore("new"));
  member.release();
  expect((await rollback).text).toBe("true");
  expect(await read()).toBe("old");
});

test("a member that cannot write does not acknowledge an unchanged publication", async () => {
  const { member, publish } = await serveConfigurations();
  await publish("old");
  member.refusals.push(new RollcallError("no_leader", "There is no leader."));
  expect((await publish("old")).status).toBe(503);
});

test("deleting a beta or a tag leaves the configuration", async () => {
  const { ask, connect, publish, read } = await serveConfigurations();
  await publish("live");
  for (const target of [
    `cs/configs?${app}&beta=true`,
    `cs/configs?${app}&tag=gray`,
    `v2/cs/config?${app}&tag=gray`,
  ])
    expect((await ask("DELETE", target)).status).toBe(200);
  await connect().ask("ConfigRemoveRequest", { dataId: "app", group: "G", tag: "gray" });
  expect((await ask("DELETE", `cs/configs?${app}&delType=ids&ids=1`)).status).toBe(400);
  expect(await read()).toBe("live");
  expect((await ask("GET", `cs/configs?${app}&tag=gray`)).status).toBe(404);
  expect((await ask("GET", `cs/configs?${app}&beta=true`)).json.data).toBeNull();
});

test("what a client publishes, it reads back unchanged (long)", async () => {
  const { ask, connect } = await serveConfigurations();
  const client = connect();
  const name = fc.stringMatching(/^[\w.:%/?&=+ 订-]{1,20}$/).filter((text) => !/^\.{1,2}$/.test(text));
  const text = fc.string({ unit: "binary", minLength: 1 });
  const input = fc.record({
    dataId: name,
    group: name,
    content: text,
    desc: text,
    appName: text,
    config_tags: text,
  });
  await checkProperty("nacos-configurations", 60, fc.tuple(input, fc.boolean()), async ([given, isGrpc]) => {
    const { dataId, group, content, config_tags: configTags, ...details } = given;
    if (isGrpc) await client.ask("ConfigPublishRequest", { dataId, group, content, additionMap: given });
    else await ask("POST", "cs/configs", given);
    const query = new URLSearchParams({ dataId, group }).toString();
    expect((await ask("GET", `cs/configs?${query}`)).text).toBe(content);
    expect((await client.ask("ConfigQueryRequest", { dataId, group }))[1].content).toBe(content);
    expect((await ask("GET", `cs/configs?${query}&show=all`)).json).toMatchObject({
      content,
      configTags,
      ...details,
    });
  });
});

test("an unescaped content in the query keeps its question mark and percent sign", async () => {
  const { ask, read } = await serveConfigurations();
  await ask("POST", `cs/configs?${app}&content=jdbc:mysql://db?load=100%&tenant=staging`);
  expect(await read(`${app}&tenant=staging`)).toBe("jdbc:mysql://db?load=100%");
});

test("a form in another charset is decoded if it says so, and refused otherwise", async () => {
  const { ask, read } = await serveConfigurations();
  const send = (content: string, charset: string) =>
    ask("POST", "cs/configs", Buffer.from(`${app}&content=${content}`), {
      "content-type": `application/x-www-form-urlencoded${charset}`,
    });
  const gbk = "%B6%A9%B5%A5";
  for (const charset of ["", ";charset=UTF-8", ";charset=nonsense"])
    expect((await send(gbk, charset)).status).toBe(400);
  await send(gbk, ";charset=GBK");
  expect(await read()).toBe("订单");
  // Some clients label UTF-8 as GBK, and Nacos reads it as UTF-8.
  await send(encodeURIComponent("服务"), ";charset=GBK");
  expect(await read()).toBe("服务");
});

test("the size of a content counts without the escapes of JSON", async () => {
  const { publish, read } = await serveConfigurations();
  await publish("small");
  const content = '{"a":"b"}\n'.repeat(150_000);
  expect((await publish(content)).text).toBe("true");
  expect((await read()) === content).toBe(true);
  expect((await publish("x".repeat(1_600_000))).status).toBe(413);
});

test("the data key is returned as a header, and a wrong casMd5 is a 500", async () => {
  const { ask, publish } = await serveConfigurations();
  await publish("secret", { encryptedDataKey: "a2V5" });
  expect((await ask("GET", `cs/configs?${app}`)).headers.get("encrypted-data-key")).toBe("a2V5");
  expect((await ask("POST", `cs/configs?${app}&content=x`, {}, { casMd5: "0" })).status).toBe(500);
  await publish("secret", { encryptedDataKey: "line\nbreak" });
  expect((await ask("GET", `cs/configs?${app}`)).status).toBe(200);
});

test("what the last release stored is read with its history, and that release can read what this one stores", async () => {
  const { member, own, publish } = await serveConfigurations();
  store(member, storedBefore("second"));
  await publish("third");
  const earlier = [
    { content: "second", by: "ann", type: "yaml" },
    { content: "first", modifiedAt: 1_000 },
  ];
  expect((await own("GET", "/G/app")).json).toMatchObject({ content: "third", earlier });
  const value = Buffer.from(member.registry.key("nacos/default/G/app")!.value).toString();
  expect(JSON.parse(value)).toMatchObject({
    content: "third",
    type: "text",
    encryptedDataKey: "",
    by: null,
    earlier,
  });
});

test.each(["", "{", "null", '{"content":1}'])(
  "a key with the value %j is no configuration, and can be replaced",
  async (value) => {
    const { ask, member, own, publish, read } = await serveConfigurations();
    store(member, value);
    expect((await ask("GET", `cs/configs?${app}`)).status).toBe(404);
    expect((await own("GET", "")).json.configurations).toEqual([]);
    await publish("mended");
    expect(await read()).toBe("mended");
  },
);

test("a deleted configuration keeps its history, names who deleted it, and can be restored", async () => {
  const tokens = [token("ann", ["read", "write"]), token("cleanup", ["write"])];
  const { ask, own, publish, read } = await serveConfigurations({ tokens });
  const asAnn = (method: string, path: string) =>
    own(method, path, undefined, { authorization: "Bearer ann" });
  for (const content of ["one", "two"]) await publish(content, { accessToken: "ann", desc: "orders" });
  await ask("DELETE", `cs/configs?${app}&accessToken=cleanup`);
  expect((await asAnn("GET", "/G/app")).status).toBe(404);
  expect((await asAnn("GET", "?deleted=true")).json.configurations).toMatchObject([
    { by: "ann", deleted: { by: "cleanup" } },
  ]);

  const history = `cs/history?${app}&accessToken=ann`;
  const { pageItems } = (await ask("GET", `${history}&search=accurate`)).json;
  expect(pageItems.map(({ opType, srcUser }: Fields) => `${opType} ${srcUser}`)).toEqual([
    "D cleanup",
    "U ann",
    "I ann",
  ]);
  expect((await ask("GET", `${history}&nid=${pageItems[1].id}`)).json.content).toBe("one");

  expect((await asAnn("POST", "/G/app/restore")).status).toBe(200);
  expect(await read(`${app}&accessToken=ann`)).toBe("two");
  expect((await asAnn("GET", "/G/app")).json).toMatchObject({
    description: "orders",
    earlier: [{ content: "two", deleted: { by: "cleanup" } }, { content: "one" }],
  });
  expect((await asAnn("POST", "/G/app/restore")).status).toBe(409);
  await asAnn("DELETE", "/G/app?purge=true");
  expect((await asAnn("POST", "/G/app/restore")).status).toBe(404);
});

test("the configurations that were deleted first are forgotten when the deleted ones take too much space (long)", async () => {
  const { own } = await serveConfigurations();
  for (let i = 1; i <= 7; i += 1) {
    await own("PUT", `/G/${i}`, { content: "x".repeat(1_500_000) });
    await own("DELETE", `/G/${i}`);
  }
  const { configurations } = (await own("GET", "?deleted=true")).json;
  expect(configurations.map(({ dataId }: Fields) => dataId as string)).toEqual(["3", "4", "5", "6", "7"]);
});

test("a full cluster still deletes a configuration", async () => {
  const { ask, member, publish } = await serveConfigurations();
  await publish("live");
  member.refusals.push(new RollcallError("storage_full", "The keyspace is full."));
  expect((await ask("DELETE", `cs/configs?${app}`)).text).toBe("true");
  expect(member.registry.keyBytes).toBe(0);
});

test("our API creates a configuration only if it is absent, when asked to", async () => {
  const { own } = await serveConfigurations();
  const create = async () => (await own("PUT", "/G/app", { content: "x", ifAbsent: true })).status;
  expect([await create(), await create()]).toEqual([200, 412]);
});

test("a search by content finds text that JSON escapes, and ignores earlier versions", async () => {
  const { ask, publish } = await serveConfigurations();
  await publish("former", { dataId: "a" });
  await publish('name: "Zoë"\n\tpath: C:\\temp', { dataId: "a" });
  await publish("name: other", { dataId: "b" });
  const count = async (pattern: string) =>
    (await ask("GET", `cs/configs?search=blur&config_detail=${encodeURIComponent(pattern)}`)).json
      .totalCount as number;
  const patterns = ['*"Zoë"\n\t*', "*C:\\temp", '*"*', "name: *", "*former*"];
  expect(await Promise.all(patterns.map(count))).toEqual([1, 1, 1, 2, 0]);
});

test("searches find configurations by name, pattern, application, tag, type and content", async () => {
  const { ask, publish } = await serveConfigurations();
  await publish("limit: 1", { dataId: "orders.yml", type: "yaml", appName: "shop", config_tags: "a,b" });
  await publish("limit=2", { dataId: "orders.properties" });
  await publish("x", { dataId: "pay.yml", group: "H" });
  await publish("x", { dataId: "orders.yml", tenant: "other" });
  const found = async (query: string, path = "cs/configs") =>
    (await ask("GET", `${path}?${query}`)).json.pageItems.map(({ dataId }: Fields) => dataId as string);
  expect(await found("search=accurate&dataId=&group=H")).toEqual(["pay.yml"]);
  expect(await found("search=accurate&dataId=orders*")).toEqual([]);
  expect(await found("search=blur&dataId=*.yml")).toEqual(["orders.yml", "pay.yml"]);
  expect(await found("search=blur&dataId=o*s*s")).toEqual(["orders.properties"]);
  for (const filter of ["appName=shop", "config_tags=b,c", "types=yaml"])
    expect(await found(`search=blur&${filter}`)).toEqual(["orders.yml"]);
  expect(await found("config_detail=*%3D2*", "v2/cs/config/searchDetail")).toEqual(["orders.properties"]);
  expect((await ask("GET", "cs/configs?search=blur&pageNo=2&pageSize=2")).json).toMatchObject({
    totalCount: 3,
    pageNumber: 2,
    pagesAvailable: 2,
    pageItems: [{ dataId: "pay.yml", group: "H", content: "x", tenant: "", type: "text" }],
  });
});

test("an export is imported into another namespace unchanged, through both APIs", async () => {
  const { ask, own, publish, upload } = await serveConfigurations();
  const fields = { type: "yaml", desc: "no\n# 订单: yes", appName: "on", encryptedDataKey: "a2V5" };
  const content = "\uFEFF# 订单\r\nlimit: 20\r\n";
  for (const dataId of ["1.10", "../a/b"]) await publish(content, { dataId, ...fields });
  const { bytes } = await ask("GET", "cs/configs?exportV2=true&tenant=&ids=");
  expect(Object.keys(unzipSync(bytes))).toEqual(["G/..%2Fa%2Fb", "G/1.10", ".metadata.yml"]);
  expect((await upload(bytes, "namespace=one")).json).toMatchObject({
    code: 200,
    data: { succCount: 2, skipCount: 0 },
  });
  const again = await own("POST", "/import?namespace=two", (await own("GET", "/export?namespace=one")).bytes);
  expect(again.json.imported).toHaveLength(2);
  for (const dataId of ["1.10", "../a/b"])
    expect((await ask("GET", `cs/configs?show=all&tenant=two&group=G&dataId=${dataId}`)).json).toMatchObject({
      content,
      ...fields,
    });
});

test("an export takes little memory for each file", () => {
  const files = Array.from({ length: 2_000 }, (_, i) => [`G/${i}`, `limit: ${i}`] as const);
  const before = process.memoryUsage().arrayBuffers;
  const zip = finish(zipTexts(files));
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(files.length * 32 * 1024);
  expect(Object.entries(unzipSync(zip)).map(([path, bytes]) => [path, strFromU8(bytes)])).toEqual(files);
});

test("an export of more configurations than a ZIP can count is refused", async () => {
  const { core, publish } = await serveConfigurations();
  await publish("1");
  const [one] = await listConfigurations(core.own, "default", () => true);
  const listed = Array.from({ length: 65_535 }, () => one!);
  await expect(exportArchive(core.own, listed, "current")).rejects.toThrow("can have 65534 configurations");
});

test("a new request begins while a long search decodes configurations", async () => {
  const { core, publish } = await serveConfigurations();
  await publish("1");
  const [one] = await listConfigurations(core.own, "default", () => true);
  const listed = Array.from({ length: 2_000 }, () => one!);
  const newCaller = () =>
    core.identify(aRequest({ destroyed: false, on: () => {} }), policies.writeConfigurations);
  let count = 0;
  const realNow = performance.now.bind(performance);
  // Each configuration takes a whole turn.
  const clock = vi.spyOn(performance, "now").mockImplementation(() => realNow() + count * turnMs);
  onTestFinished(() => clock.mockRestore());
  let countAtBeginning: Promise<number> | undefined;
  for await (const _ of decoded(newCaller(), listed))
    if ((count += 1) === 500)
      countAtBeginning = newCaller()
        .nextTurn()
        .then(() => count);
  expect(await countAtBeginning).toBeLessThan(1_000);
});

test("exports and imports stop when their client has gone", async () => {
  const { core, publish } = await serveConfigurations();
  await publish("1");
  const listed = await listConfigurations(core.own, "default", () => true);
  const caller = core.identify(aRequest({ destroyed: true, on: () => {} }), policies.writeConfigurations);
  await expect(exportArchive(caller, listed, "current")).rejects.toThrow("has disconnected");
  await expect(readArchive(caller, zipOf({ "G/a": "1" }), "default")).rejects.toThrow("has disconnected");
});

test("the metadata of an import may be larger than a configuration", async () => {
  const { upload } = await serveConfigurations();
  const comment = `# ${"x".repeat(2_000_000)}\n`;
  const zip = zipOf({ "G/a": "1", ".metadata.yml": `${comment}metadata:\n- {dataId: a, group: G}\n` });
  expect((await upload(zip)).json.data).toMatchObject({ succCount: 1 });
});

test("a line break in an application's name adds no line to an export in Nacos' older format", async () => {
  const { ask, publish } = await serveConfigurations();
  await publish("1", { dataId: "a", group: "G", appName: "shop\r\nG.b.app=other" });
  const { bytes } = await ask("GET", "cs/configs?export=true&tenant=&ids=");
  expect(strFromU8(unzipSync(bytes)[".meta.yml"]!)).toBe("G.a.app=shop\\u000d\\nG.b.app=other\r\n");
});

test("an import in Nacos' older format takes the type from the name, and follows its policy", async () => {
  const { ask, own, publish, read, upload } = await serveConfigurations();
  await publish("mine", { dataId: "b" });
  const zip = zipOf({
    "G/a.yml": "1",
    "G/b": "2",
    "G/c": "3",
    README: "x",
    ".meta.yml": "G.a~yml.app=shop\r\n",
  });
  expect((await own("POST", "/import", zip)).status).toBe(409);
  expect((await upload(zip)).json.data).toEqual({
    succCount: 1,
    skipCount: 1,
    failData: [{ dataId: "b", group: "G" }],
    skipData: [{ dataId: "c", group: "G" }],
    unrecognizedCount: 1,
    unrecognizedData: [{ itemName: "README" }],
  });
  expect((await ask("GET", "cs/configs?show=all&group=G&dataId=a.yml")).json).toMatchObject({
    type: "yaml",
    appName: "shop",
  });
  expect((await upload(zip, "policy=SKIP")).json.data).toMatchObject({ succCount: 1, skipCount: 2 });
  expect(await read("group=G&dataId=b")).toBe("mine");
  await upload(zip, "policy=OVERWRITE");
  expect(await read("group=G&dataId=b")).toBe("2");
});

test("the metadata of Nacos' own export is read, with folded lines and an indented list", async () => {
  const { ask, upload } = await serveConfigurations();
  const items =
    "- appName: ''\r\n  dataId: app\r\n  desc: one\r\n    - two\r\n  group: G\r\n  type: yaml\r\n- {dataId: gone, group: G}\r\n";
  for (const indent of ["", "  "]) {
    const zip = zipOf({
      "G/app": "1",
      ".metadata.yml": `metadata:\r\n${items.replaceAll(/^(?=.)/gm, indent)}`,
    });
    const { data } = (await upload(zip, "policy=OVERWRITE")).json;
    expect(data).toMatchObject({ succCount: 1, unrecognizedData: [{ itemName: "G/gone" }] });
    expect((await ask("GET", `cs/configs?${app}&show=all`)).json).toMatchObject({
      desc: "one - two",
      type: "yaml",
    });
  }
});

test.each([
  ["comments", "---\nmetadata: # all\n# first\n\n- dataId: '1.10'\n  # why\n  group: G\n# end\n"],
  ["nulls", "metadata:\n- dataId: 1.10\n  group: G\n  desc: null\n  type: ~\n  appName:\n"],
  ["the form of JSON", '{"metadata": [{"dataId": "1.10", "group": "G", "desc": null},\n]}'],
])("metadata with %s is read as YAML", async (_, metadata) => {
  const { ask, upload } = await serveConfigurations();
  const { json } = await upload(zipOf({ "G/1.10": "1", ".metadata.yml": metadata }));
  expect(json.data).toEqual({ succCount: 1, skipCount: 0 });
  expect((await ask("GET", "cs/configs?dataId=1.10&group=G&show=all")).json).toMatchObject({
    desc: "",
    type: "text",
  });
});

test.each([
  ["  - dataId: b\n", "error in line 4: an item needs a group"],
  ["- {dataId: b, group: G}\n", "error in line 4"],
  ["type: yaml\n", "error in line 4"],
  ["   type: yaml\n", "error in line 4"],
  ["    dataId: b\n", "error in line 4"],
  ["metadata:\n- {dataId: b, group: G}\n", "error in line 4"],
  ["---\nmetadata:\n- {dataId: b, group: G}\n", "error in line 5"],
  [`  - ${"[".repeat(50)}`, "nested too deeply"],
  ["  - {dataId: a, group: G, type: json}\n", "line 2 (G/a is repeated further down)"],
])("metadata that goes on with %j loses nothing silently", async (rest, says) => {
  const { upload } = await serveConfigurations();
  const zip = zipOf({ "G/a": "1", ".metadata.yml": `metadata:\n  - dataId: a\n    group: G\n${rest}` });
  expect((await upload(zip)).text).toContain(says);
});

test.each([
  ["block", (items: readonly string[]) => `metadata:\n- ${items.join("\n# next\n- ")}`],
  ["flow", (items: readonly string[]) => `{metadata: [${items.join(",\n")}]}`],
])("a long %s list of metadata is read to its end", (_, write) => {
  const ids = Array.from({ length: 2_000 }, (_, i) => `${i}`);
  const items = finish(readMetadata(write(ids.map((id) => `{dataId: ${id}, group: G}`))));
  expect(items.map(({ dataId }) => dataId)).toEqual(ids);
});

test("a ZIP that is too large, understates its size, or is not UTF-8 is refused whole", async () => {
  const { member, upload } = await serveConfigurations();
  const large = Buffer.from(zipOf({ "G/a": "1", "G/b": "x".repeat(2_000_000) }));
  expect((await upload(large)).status).toBe(413);
  // The size in the last entry of the directory.
  large.writeUInt32LE(10, large.lastIndexOf("PK\x01\x02") + 24);
  expect((await upload(large)).text).toContain("G/b has a wrong size");
  expect((await upload(zipSync({ "G/a": strToU8("1"), "G/b": Uint8Array.of(0xb6, 0xa9) }))).text).toContain(
    "G/b is not UTF-8",
  );
  expect((await upload(zipOf({ "G/a": "1", ".metadata.yml": "metadata: [" }))).status).toBe(400);
  expect((await upload(strToU8("no ZIP"))).status).toBe(400);
  expect(member.registry.keyBytes).toBe(0);
});

const exported = {
  ".metadata.yml": "metadata:\n- {dataId: app, group: G, desc: größe}\n",
  "G/app": "\ufeffa\r\n",
};
const moved = (files: Record<string, string>, move: (path: string) => string): Record<string, string> =>
  Object.fromEntries(Object.entries(files).map(([path, text]) => [move(path), text]));
const utf16 = Buffer.from(`\ufeff${exported[".metadata.yml"].replaceAll("\n", "\r\n")}`, "utf16le");
const [binary, content] = [Uint8Array.of(0, 0xff), strToU8(exported["G/app"])];

test.each([
  ["with its folder", zipOf(moved(exported, (path) => `Downloads/export/${path}`))],
  ["by PowerShell 5", zipOf(moved(exported, (path) => `export/${path}`.replaceAll("/", "\\")))],
  ["by tar", zipOf({ "./": "", ...moved(exported, (path) => `./${path}`) })],
  ["with a byte order mark", zipOf({ ...exported, ".metadata.yml": `\ufeff${exported[".metadata.yml"]}` })],
  ["with metadata in UTF-16", zipSync({ ".metadata.yml": utf16, "G/app": content })],
  [
    "on a Mac",
    zipSync({
      "export/.metadata.yml": strToU8(exported[".metadata.yml"]),
      "export/G/app": content,
      "export/G/.DS_Store": binary,
      "export/G/._app": binary,
      "__MACOSX/export/._.metadata.yml": binary,
    }),
  ],
])("an export that was packed again %s is imported as it was", async (_, zip) => {
  const { ask, upload } = await serveConfigurations();
  expect((await upload(zip)).json.data).toEqual({ succCount: 1, skipCount: 0 });
  expect((await ask("GET", `cs/configs?${app}&show=all`)).json).toMatchObject({
    content: exported["G/app"],
    desc: "größe",
  });
});

test("without metadata a folder around the groups is recognized, and a ZIP that may mean two things is refused", async () => {
  const { member, upload, read } = await serveConfigurations();
  const two = { ...moved(exported, (path) => `a/${path}`), ...moved(exported, (path) => `b/${path}`) };
  expect((await upload(zipOf(two))).text).toContain("one export in a/ and another in b/");
  expect((await upload(zipOf({ "a/notes": "", "a/G/app": "1" }))).text).toContain(
    "at its top and another in a/",
  );
  expect(member.registry.keyBytes).toBe(0);
  await upload(zipOf({ "export/G/app": "1", "export/.DS_Store": "" }));
  expect(await read()).toBe("1");
});

test("a configuration with the name of a system's file is imported if the metadata lists it", async () => {
  const { upload } = await serveConfigurations();
  const zip = zipOf({ ".metadata.yml": "metadata:\n- {dataId: ._a, group: G}\n", "G/._a": "1" });
  expect((await upload(zip)).json.data).toEqual({ succCount: 1, skipCount: 0 });
});

test("a changed byte, encryption, and a name in a code page are each named, and nothing is imported", async () => {
  const { member, upload } = await serveConfigurations();
  const refusalAfter = async (text: string, offset: number, byte: number): Promise<string> => {
    const zip = Buffer.from(zipSync({ "G/a": strToU8("1"), "G/b": strToU8("limit") }, { level: 0 }));
    zip[zip.lastIndexOf(text) + offset] = byte;
    return (await upload(zip)).text;
  };
  expect(await refusalAfter("limit", 0, 0x4c)).toContain("G/b is damaged: its CRC is wrong");
  expect(await refusalAfter("PK\x01\x02", 8, 1)).toContain("G/b is encrypted");
  expect(await refusalAfter("G/b", 2, 0x81)).toContain("the name G/\ufffd is not UTF-8");
  expect(member.registry.keyBytes).toBe(0);
});

test("a ZIP with bytes after its end is refused in a whole sentence", async () => {
  const { upload } = await serveConfigurations();
  const { text } = await upload(Buffer.concat([zipOf({ "G/a": "1" }), Buffer.from("more")]));
  expect(text).toMatch(/The ZIP cannot be read: .*extra bytes.*\w\./);
  expect(text).not.toContain("?.");
});

async function contentsOf(zip: Uint8Array): Promise<string[]> {
  return [...(await filesInZip(zip)).values()].map((file) => String(finish(unzip(file, 1_000))));
}

test.each([
  [
    "zip -X -fz FILE -",
    "UEsDBC0AAAAAAGdtml3O0kA2//////////8BABQALQEAEAAJAAAAAAAAAAkAAAAAAAAAbGltaXQ6IDIwUEsBAh4DLQAAAAAAZ22aXc7SQDYJAAAA/////wEADAAAAAAAAQAAAIARAAAAAC0BAAgACQAAAAAAAABQSwYGLAAAAAAAAAAeAy0AAAAAAAAAAAABAAAAAAAAAAEAAAAAAAAAOwAAAAAAAAA8AAAAAAAAAFBLBgcAAAAAdwAAAAAAAAABAAAAUEsFBgAAAAABAAEAOwAAAP////8AAA==",
  ],
  [
    "zip -X - -",
    "UEsDBC0ACAAIAGdtml0AAAAA//////////8BABQALQEAEAAAAAAAAAAAAAAAAAAAAAAAy8nMzSyxUjAyAABQSwcIztJANgsAAAAAAAAACQAAAAAAAABQSwECHgMtAAgACABnbZpdztJANgsAAAAJAAAAAQAAAAAAAAABAAAAgBEAAAAALVBLBQYAAAAAAQABAC8AAABWAAAAAAA=",
  ],
])("ZIP64, and sizes that follow their file, are read as `%s` writes them", async (_, zip) => {
  expect(await contentsOf(Buffer.from(zip, "base64"))).toEqual(["limit: 20"]);
});

test("a damaged ZIP is refused, or gives only contents that were packed", async () => {
  const texts = ["limit: 20\n".repeat(20), "b"];
  const valid = zipSync({ "G/a": strToU8(texts[0]!), "G/b": strToU8(texts[1]!) }, { mtime: "2026-01-01" });
  await checkProperty("nacos-configurations", 300, damaged(fc.constant(valid)), async (zip) => {
    const outcome = await contentsOf(zip).catch((error: unknown) => error);
    const read = outcome instanceof RollcallError ? [] : (outcome as string[]);
    expect(read.filter((text) => !texts.includes(text))).toEqual([]);
  });
});
