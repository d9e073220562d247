/** What Consul's and Eureka's consumers read from copies, and what the link asks of the old registry for that. */

import { expect, test } from "vitest";
import { removeCopiesOf } from "../../src/links/operations.ts";
import { defaultSettings } from "../../src/links/settings.ts";
import { consulNodeOf } from "../../src/links/sides/consul.ts";
import { foreignMarks } from "../../src/links/instances.ts";
import { serveConsul } from "../protocols/consul/serve-consul.ts";
import { countRequests } from "./counting-proxy.ts";
import { linkContext, listed, startLink, statusOf } from "./in-process.ts";
import { protocols } from "./protocols.ts";
import {
  expectConsulRoundTrip,
  expectEurekaRoundTrip,
  expectRegionRoundTrip,
  serveEureka,
} from "./round-trip.ts";

test("a Consul consumer reads from a copy what it reads from the original", async () => {
  await expectConsulRoundTrip("links/copies", `127.0.0.1:${(await serveConsul()).port}`);
});

test("a Eureka consumer reads from a copy what it reads from the original", async () => {
  await expectEurekaRoundTrip("links/copies", (await serveEureka()).at);
});

test("a consumer in another region reads from a copy what it reads from the original", async () => {
  await expectRegionRoundTrip("links/copies");
});

const rack = { Node: "n1", Address: "10.0.0.1", NodeMeta: { rack: "7" } };

async function linkedConsuls() {
  const [home, old] = await Promise.all([serveConsul(), serveConsul()]);
  const context = linkContext(home.url, "old");
  startLink(context, { url: `consul://127.0.0.1:${old.port}` });
  return { home, old, context };
}

test("consumers choose a copy by the metadata of its original's node", async () => {
  const { home, old, context } = await linkedConsuls();
  await old.put("/catalog/register", { ...rack, Service: { Service: "web", Port: 1 } });
  await expect.poll(() => listed(context, "web")).toHaveLength(1);
  const count = async (path: string) => Object.keys((await home.read(path)).body).length;
  for (const list of ["health/service/web", "catalog/service/web", "catalog/services", "catalog/nodes"])
    expect(
      [await count(`/${list}?node-meta=rack:7`), await count(`/${list}?node-meta=rack:8`)],
      list,
    ).toEqual([1, 0]);
});

test("the labels of a node in Rollcall and mesh proxies are reported", async () => {
  const { home, old, context } = await linkedConsuls();
  await home.put("/catalog/register", { ...rack, Service: { Service: "db", Port: 1 } });
  const proxy = { Kind: "connect-proxy", Port: 2, Proxy: { DestinationServiceName: "web" } };
  await old.put("/agent/service/register", { Name: "web-proxy", ...proxy });
  await home.put("/agent/service/register", { Name: "db-proxy", ...proxy });
  const reasons = async () => (await statusOf(context))?.report?.notes.items.map(({ why }) => why).sort();
  await expect
    .poll(reasons)
    .toEqual([
      "a proxy or gateway of Consul's service mesh is not copied",
      "a proxy or gateway of Consul's service mesh is not copied",
      "the copy lacks the metadata and the tagged addresses of its node",
    ]);
  expect([await listed(context, "web-proxy"), (await old.read("/catalog/service/db-proxy")).body]).toEqual([
    [],
    [],
  ]);
});

test("a Consul consumer finds the tagged addresses of a provider in another region", async () => {
  const [east, west] = await Promise.all([serveConsul(), serveConsul()]);
  const TaggedAddresses = { grpc: { Address: "grpc://10.0.0.1:1", Port: 1 } };
  await west.put("/agent/service/register", { Name: "web", Port: 1, TaggedAddresses });
  startLink(linkContext(east.url, "west"), {
    url: west.url.replace("http", "rollcall"),
    failover: { web: 1 },
  });
  await expect
    .poll(async () => (await east.read("/health/service/web?passing")).body)
    .toMatchObject([{ Service: { TaggedAddresses } }]);
});

test("a Eureka link reads the whole list once, and then only the changes", async () => {
  const [home, old] = await Promise.all([serveConsul(), serveEureka()]);
  await protocols.eureka.provide(old.at, 1);
  const { at, requests } = await countRequests(old.at);
  const context = linkContext(home.url, "old");
  startLink(context, { url: `eureka://${at}`, pollMs: 50 });
  await expect.poll(() => listed(context, "web")).toHaveLength(1);
  const stop = await protocols.eureka.provide(old.at, 2);
  await expect.poll(() => listed(context, "web")).toHaveLength(2);
  await stop();
  await expect.poll(() => listed(context, "web")).toHaveLength(1);
  expect(requests.filter((path) => path === "/eureka/apps")).toHaveLength(1);
});

test("the removal of copies does not read the catalog again after its own changes", async () => {
  const [home, old] = await Promise.all([serveConsul(), serveConsul()]);
  const [mark, copies] = ["gone@earlier", 300];
  const node = { Node: consulNodeOf(mark), Address: "10.0.0.1" };
  for (let i = 0; i < copies; i += 1) {
    const Service = { Service: "web", ID: `a${i}`, Port: i, Meta: foreignMarks(mark, "digest") };
    await old.put("/catalog/register", { ...node, Service });
  }
  const { at, requests } = await countRequests(`127.0.0.1:${old.port}`);
  const settings = { ...defaultSettings, url: `consul://${at}` };
  const record = { settings, mark: "old@now", keysDirection: "in", hasExported: false } as const;
  const { signal } = new AbortController();
  expect(await removeCopiesOf(linkContext(home.url, "old"), record, mark, signal)).toBe(copies);
  // The last reads of the list may overlap the first removals.
  expect(new Set(requests.slice(50 - copies))).toEqual(new Set(["/v1/catalog/deregister"]));
});

test.for([
  ["has no leader", { "x-consul-knownleader": "false" }],
  ["has not heard from its leader", { "x-consul-lastcontact": "9000" }],
  ["is behind the last response", { "x-consul-index": "1" }],
] as const)("a Consul link asks the leader if the server that responds %s", async ([, headers]) => {
  const [home, old] = await Promise.all([serveConsul(), serveConsul()]);
  await protocols.consul.provide(`127.0.0.1:${old.port}`, 1);
  const { at, requests } = await countRequests(`127.0.0.1:${old.port}`, (path, response) => {
    if (path.includes("stale")) Object.assign(response.headers, headers);
  });
  const context = linkContext(home.url, "old");
  startLink(context, { url: `consul://${at}` });
  const isAsked = (path: string): boolean => path.startsWith("/v1/catalog/services?");
  await expect.poll(() => requests.find(isAsked)).toContain("stale");
  const before = requests.length;
  await protocols.consul.provide(`127.0.0.1:${old.port}`, 2);
  await expect.poll(() => listed(context, "web")).toHaveLength(2);
  await expect.poll(() => requests.slice(before)).toContain("/v1/catalog/services");
  // A link that has failed starts again with this request.
  expect(requests.filter((path) => path.includes("ui/nodes"))).toHaveLength(1);
});
