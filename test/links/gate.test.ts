/** `links status` and `links reverse` say yes only after the link has looked, and a link says which rights it lacks. */

import { once } from "node:events";
import { createServer, request as forward } from "node:http";
import type { AddressInfo } from "node:net";
import { json, text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { remainsInSurvey } from "../../src/api/diagnosis/links.ts";
import { linksNamespace } from "../../src/base/lib/link-marks.ts";
import { removeCopiesOf } from "../../src/links/operations.ts";
import { readRecord, storeKeysDirection } from "../../src/links/record.ts";
import type { ConsulRule } from "../../src/links/rights.ts";
import { defaultSettings, type LinkSettings } from "../../src/links/settings.ts";
import { survey } from "../../src/links/survey.ts";
import { etcdServer } from "../../src/protocols/etcd/server.ts";
import { nacosRoutes } from "../../src/protocols/nacos/http/routes.ts";
import { zooKeeperServer } from "../../src/protocols/zookeeper/server.ts";
import { nameItself } from "../cli/served-member.ts";
import { aToken } from "../guarantees/world.ts";
import { serve } from "../protocols/native/harness.ts";
import { serveConsul } from "../protocols/consul/serve-consul.ts";
import { rollcall } from "../support/machine/command.ts";
import { compileCache } from "../support/clusters/member-process.ts";
import { flags, ZooKeeperClient } from "../support/clients/zookeeper-client.ts";
import { linkContext, listed, startLink, statusOf } from "./in-process.ts";
import { expectSoon, linkTo, standIn } from "./nacos-round-trip.ts";
import { protocols } from "./protocols.ts";

const { signal } = new AbortController();
const anyPort = { host: "127.0.0.1", port: 0 };

async function serveWith(kind: "etcd" | "zookeeper" | "nacos") {
  const { member, server, url } = await serve();
  member.commit({ kind: "expire" });
  const port = await (kind === "nacos"
    ? server.open(anyPort, nacosRoutes, "nacos")
    : server.openProtocol(anyPort, kind === "etcd" ? (shared) => etcdServer(shared, []) : zooKeeperServer));
  return { url, member, port, at: `127.0.0.1:${port}` };
}

async function surveyed(home: string, given: Partial<LinkSettings> & Pick<LinkSettings, "url">) {
  const settings = { ...defaultSettings, ...given };
  const record = { settings, mark: "old@c-test", keysDirection: "out", hasExported: false } as const;
  return survey(linkContext(home, "old"), record, signal);
}

const command = (server: string, ...args: string[]) =>
  rollcall([...args, "--server", server], { NODE_COMPILE_CACHE: compileCache });

test.for(["etcd", "zookeeper"] as const)(
  "a survey of %s finds what is outside the link's prefixes",
  async (kind) => {
    const [home, old] = await Promise.all([serveWith(kind), serveWith(kind)]);
    const { keys } = protocols[kind];
    await protocols[kind].provide(old.at, 1);
    await keys!.lock!(old.at, "lock");
    for (const name of ["equal", "different", "missing"]) await keys!.write(old.at, name, "one");
    await Promise.all([keys!.write(home.at, "equal", "one"), keys!.write(home.at, "different", "two")]);
    const settings = { url: `${kind}://${old.at}`, gateway: `${kind}://${home.at}`, prefixes: ["/other"] };
    expect(await surveyed(home.url, settings)).toMatchObject({
      left: {
        providers: 1,
        leased: { items: ["/config/lock"] },
        uncopied: { items: ["/config/different", "/config/missing"] },
      },
      unknown: [],
    });
  },
);

test("Dubbo's consumers are readers and no locks, and its folders are no persistent keys", async () => {
  const [home, old] = await Promise.all([serveWith("zookeeper"), serveWith("zookeeper")]);
  const client = await new ZooKeeperClient(old.port).start();
  onTestFinished(() => client.disconnect());
  for (const path of ["/dubbo", "/dubbo/web", "/dubbo/web/consumers"]) await client.create(path);
  // Curator's default data.
  for (const path of ["/dubbo/cart", "/dubbo/cart/routers", "/dubbo/metadata", "/database"])
    await client.create(path, "10.0.0.1");
  await client.create("/dubbo/web/consumers/consumer%3A%2F%2F10.0.0.1", "", flags.ephemeral);
  const found = await surveyed(home.url, { url: `zookeeper://${old.at}`, gateway: `zookeeper://${home.at}` });
  expect(found.left.uncopied.items).toEqual(["/database"]);
  expect(remainsInSurvey(found)).toEqual([
    "Still reading there: 1 consumer. They can move one by one.",
    expect.stringContaining("Only there: 1 persistent key"),
  ]);
});

test("a survey of Consul compares a key whose name looks like a mapping of Dubbo", async () => {
  const [home, old] = await Promise.all([serveConsul(), serveConsul()]);
  await old.ask("PUT", "/kv/mapping/users", "new");
  await home.ask("PUT", "/kv/mapping/users", "outdated");
  const [url, gateway] = [`consul://127.0.0.1:${old.port}`, `consul://127.0.0.1:${home.port}`];
  expect((await surveyed(home.url, { url, gateway })).left.uncopied.items).toEqual(["mapping/users"]);
});

test("a survey of Nacos finds the providers and configurations of every namespace, also without a gateway", async () => {
  const [home, old] = await Promise.all([serve(), serveWith("nacos")]);
  const post = (path: string) => fetch(`http://${old.at}/nacos/v1/${path}`, { method: "POST" });
  await post("ns/instance?serviceName=cart&ip=10.0.0.1&port=1&namespaceId=prod");
  await post("cs/configs?group=G&dataId=limit&content=1&tenant=test");
  await post("cs/configs?group=G&dataId=color&content=1");
  expect(await surveyed(home.url, { url: `nacos://${old.at}` })).toMatchObject({
    left: {
      services: { items: [["namespace prod: cart", 1]] },
      uncopied: { items: ["G/color", "namespace test: G/limit"] },
    },
    unknown: [],
  });
});

test("a survey of Nacos names a service's own settings, until this cluster has the same", async () => {
  const [home, old] = await Promise.all([serveWith("nacos"), serveWith("nacos")]);
  const protect = ({ at }: { at: string }) =>
    fetch(`http://${at}/nacos/v1/ns/service?serviceName=cart&protectThreshold=0.5`, { method: "POST" });
  const settings = { url: `nacos://${old.at}`, gateway: `nacos://${home.at}` };
  await protect(old);
  expect((await surveyed(home.url, settings)).left.uncopied.items).toEqual([
    "settings of the service DEFAULT_GROUP@@cart",
  ]);
  await protect(home);
  expect(remainsInSurvey(await surveyed(home.url, settings))).toEqual([]);
});

test("a survey finds a value that was written at the old registry just now, but not a copy that lags", async () => {
  const [home, old] = await Promise.all([serveWith("etcd"), serveWith("etcd")]);
  const { keys } = protocols.etcd;
  const settings = { url: `etcd://${old.at}`, gateway: `etcd://${home.at}`, keys: [keys!.prefix] };
  for (const name of ["lagging", "late"]) await keys!.write(old.at, name, "one");
  const context = linkContext(home.url, "old");
  const link = startLink(context, settings);
  await expect.poll(async () => (await statusOf(context))?.state).toBe("in sync");
  await link.stop();
  await Promise.all([keys!.write(home.at, "lagging", "two"), keys!.write(old.at, "late", "two")]);
  expect((await surveyed(home.url, settings)).left.uncopied.items).toEqual(["/config/late"]);
});

test("a reversed link keeps the copies of keys that its new token may not read", async () => {
  const narrow = aToken("narrow", { write: ["services", "rollcall.links/services", "configurations:seen"] });
  const [{ served, nacos: home }, { nacos: old }] = await Promise.all([
    standIn("prod", { tokens: [aToken("link"), narrow] }),
    standIn("prod"),
  ]);
  for (const dataId of ["hidden", "seen-1", "seen-2"])
    await old.ask("POST", "cs/configs", { group: "G", dataId, content: "1" });
  const settings = { url: old.url, namespace: "prod", gateway: home.url, keys: ["G/"], pollMs: 50 };
  const context = linkContext(served.url, "old", { token: "link" });
  const first = startLink(context, settings);
  await expectSoon(async () => (await statusOf(context))?.state).toBe("in sync");
  await first.stop();
  await storeKeysDirection(context.registry, "old", "out", signal);

  startLink(linkContext(served.url, "old", { token: "narrow" }), settings);
  await expectSoon(() => statusOf(context)).toMatchObject({
    state: "incomplete",
    report: {
      missingRights: ["The link's token for this cluster lacks the grant: --write prod/configurations"],
      notes: { items: [{ id: "G/hidden", why: "only the other registry lists it" }] },
    },
  });
  expect(await old.configuration({ group: "G", dataId: "hidden" })).not.toBeNull();
});

/** A Consul whose ACLs allow everything but these rules. `flagsFilters`: it says when it hides keys, as from 1.11 on. */
async function consulWithout(denied: readonly Partial<ConsulRule>[], flagsFilters = false) {
  const consul = await serveConsul();
  const isDenied = (rule: ConsulRule): boolean =>
    denied.some(({ Resource, Segment }) => Resource === rule.Resource && Segment === rule.Segment);
  const isShown = ({ Key }: { Key: string }): boolean =>
    !denied.some(({ Resource, Segment = "" }) => Resource === "key" && Key.startsWith(Segment));
  const proxy = createServer((request, response) => {
    const { url: path, method, headers } = request;
    if (path === "/v1/acl/token/self") return void response.end("{}");
    if (path === "/v1/internal/acl/authorize")
      return void json(request).then((rules) =>
        response.end(JSON.stringify((rules as ConsulRule[]).map((rule) => ({ Allow: !isDenied(rule) })))),
      );
    const passed = forward({ host: "127.0.0.1", port: consul.port, path, method, headers }, (reply) => {
      if (!path?.includes("recurse") || reply.statusCode !== 200)
        return void reply.pipe(response.writeHead(reply.statusCode!, reply.headers));
      void text(reply).then((body) => {
        const keys = JSON.parse(body) as { Key: string }[];
        response.setHeader("x-consul-index", reply.headers["x-consul-index"]!);
        if (flagsFilters && !keys.every(isShown))
          response.setHeader("x-consul-results-filtered-by-acls", "true");
        response.end(JSON.stringify(keys.filter(isShown)));
      });
    });
    request.pipe(passed.on("error", () => response.destroy()));
  });
  await once(proxy.listen(anyPort), "listening");
  onTestFinished(() => proxy.close().closeAllConnections());
  return { consul, url: `consul://127.0.0.1:${(proxy.address() as AddressInfo).port}` };
}

test("a survey of Consul finds sessions, keys and proxies, and names what the token may not read", async () => {
  const [home, { consul, url }] = await Promise.all([
    serve(),
    consulWithout([{ Resource: "session", Segment: "" }]),
  ]);
  await consul.ask("PUT", "/session/create", { Name: "billing" });
  await consul.ask("PUT", "/kv/outside", "1");
  await consul.put("/agent/service/register", { Name: "gateway", Kind: "mesh-gateway", Port: 1 });
  expect(await surveyed(home.url, { url })).toMatchObject({
    left: {
      services: { items: [["gateway", 1]] },
      leased: { items: [expect.stringContaining("(billing)")] },
      uncopied: { items: ["outside"] },
    },
    unknown: [expect.stringContaining('session_prefix "" { policy = "read" }')],
    caveats: [expect.stringContaining("deny rule")],
  });
});

test("a link names the rights that it lacks on both sides, is incomplete, and is not reversed", async () => {
  const tokens = [aToken("link", { write: ["rollcall.links/services", "services:shop-", "keys:shop/"] })];
  const [home, { url }] = await Promise.all([
    serveConsul({ tokens }),
    consulWithout([{ Resource: "key", Segment: "shop/" }]),
  ]);
  const context = linkContext(home.url, "old", { token: "link" });
  startLink(context, { url, gateway: `consul://127.0.0.1:${home.port}`, keys: ["shop/", "pay/"] });
  await expect.poll(async () => (await statusOf(context))?.state).toBe("incomplete");
  expect((await statusOf(context))?.report?.missingRights).toEqual([
    "The link's token for this cluster lacks the grant: --read default/services",
    "The link's token for this cluster lacks the grant: --write keys:pay/",
    `The link's token for Consul lacks the rule: key_prefix "shop/" { policy = "read" }`,
  ]);
  expect(home.member.registry.service("rollcall.links", "old").instances.starting).toBe(1);
  expect(await command(home.url, "link", "reverse", "old", "--token", "link")).toMatchObject({
    status: 4,
    stderr: expect.stringContaining("key_prefix"),
  });
});

test.for([
  [false, ["shop/b"]],
  [true, ["shop/(hidden keys)", "shop/b"]],
] as const)(
  "a deny rule deletes no copy, and stops no other deletion. Consul flags its filter: %s",
  async ([flagsFilters, reported]) => {
    const denied: Partial<ConsulRule>[] = [];
    const [home, { consul, url }] = await Promise.all([serveConsul(), consulWithout(denied, flagsFilters)]);
    const context = linkContext(home.url, "old");
    for (const name of "abcd") await consul.ask("PUT", `/kv/shop/${name}`, "1");
    startLink(context, { url, gateway: `consul://127.0.0.1:${home.port}`, keys: ["shop/"] });
    await expect.poll(async () => (await statusOf(context))?.state).toBe("in sync");
    denied.push({ Resource: "key", Segment: "shop/b" });
    await consul.ask("DELETE", "/kv/shop/a");
    await expect
      .poll(() => statusOf(context))
      .toMatchObject({ state: "incomplete", report: { notes: { items: reported.map((id) => ({ id })) } } });
    expect((await home.ask("GET", "/kv/shop/?keys")).json).toEqual(["shop/b", "shop/c", "shop/d"]);
  },
);

test("a link that is granted a missing right is in sync only when it has the keys (long)", async () => {
  const denied: Partial<ConsulRule>[] = [{ Resource: "key", Segment: "shop/" }];
  const [home, { consul, url }] = await Promise.all([serveConsul(), consulWithout(denied)]);
  const context = linkContext(home.url, "old");
  await consul.ask("PUT", "/kv/shop/a", "1");
  startLink(context, { url, gateway: `consul://127.0.0.1:${home.port}`, keys: ["shop/"] });
  await expect.poll(async () => (await statusOf(context))?.state).toBe("incomplete");
  denied.length = 0;
  await expectSoon(async () => (await statusOf(context))?.state).toBe("in sync");
  expect((await home.ask("GET", "/kv/shop/?keys")).json).toEqual(["shop/a"]);
});

test("`links status` exits with 0 only after a new look has found nothing, and not for a token that cannot ask", async () => {
  const tokens = [aToken("link"), aToken("reader", { read: ["rollcall.links/services"] })];
  const [home, old] = await Promise.all([serveConsul({ tokens }), serveConsul()]);
  const context = linkContext(home.url, "old", { token: "link" });
  startLink(context, { url: `consul://127.0.0.1:${old.port}` });
  await expect.poll(async () => (await statusOf(context))?.state).toBe("in sync");
  const status = (token: string) => command(home.url, "link", "status", "old", "--token", token);
  expect(await status("link")).toMatchObject({
    status: 0,
    stdout: expect.stringMatching(/can be switched off.*\n$/),
  });
  expect(await status("reader")).toMatchObject({ status: 1, stdout: expect.stringContaining("Not known") });
  await old.ask("PUT", "/kv/late", "1");
  expect(await status("link")).toMatchObject({ status: 1, stdout: expect.stringContaining("Only there") });
});

test("`links reverse` sees a write that the link has not polled yet", async () => {
  const [home, old] = await Promise.all([serveWith("nacos"), serveWith("nacos")]);
  const { keys } = protocols.nacos;
  const context = linkContext(home.url, "old");
  await keys!.write(old.at, "limit", "first");
  startLink(context, {
    url: `nacos://${old.at}`,
    gateway: `nacos://${home.at}`,
    keys: [keys!.prefix],
    pollMs: 600_000,
  });
  await expect.poll(() => keys!.read(home.at, "limit")).toBe("first");
  await keys!.write(old.at, "new", "last");
  const { status } = await command(home.url, "link", "reverse", "old");
  expect([status, await keys!.read(home.at, "new")]).toEqual([4, null]);
});

test("the copies of an earlier cluster are reported and can be removed, and those of this cluster cannot", async () => {
  const [earlier, home, old] = await Promise.all([serve(), serve(), serveConsul()]);
  const url = `consul://127.0.0.1:${old.port}`;
  const [before, context] = [linkContext(earlier.url, "trial"), linkContext(home.url, "old")];
  const passing = async () => (await old.read("/health/service/web?passing")).body;
  await earlier.register("a");
  const first = startLink(before, { url });
  await expect.poll(passing).toHaveLength(1);
  await first.stop();
  const { mark } = (await readRecord(before.registry, "trial", signal))!;

  startLink(context, { url });
  await expect.poll(async () => (await statusOf(context))?.report?.foreign?.items).toEqual([[mark, "web"]]);
  const record = (await readRecord(context.registry, "old", signal))!;
  await expect(removeCopiesOf(context, record, record.mark, signal)).rejects.toThrow("links remove old");
  await old.put("/catalog/register", {
    Node: "rollcall-1",
    Address: "10.0.0.1",
    Service: { Service: "db", Port: 1 },
  });
  expect(await removeCopiesOf(context, record, "1", signal)).toBe(0);
  expect((await old.read("/catalog/service/db")).body).toHaveLength(1);
  expect((await command(home.url, "link", "clean", "old", mark)).stdout).toContain("1 copy of");
  expect(await passing()).toEqual([]);
});

test("after an acknowledgement, only another service or reason makes a link incomplete, also after a restart", async () => {
  const { served, home, context, settings, link } = await linkTo((await standIn("prod")).nacos);
  const acknowledge = (...more: string[]) => command(served.url, "links", "acknowledge", "old", ...more);
  const heavy = {
    serviceName: "web",
    ip: "127.0.0.1",
    metadata: "preserved.heart.beat.timeout=600000,preserved.ip.delete.timeout=600000",
    port: 1,
    weight: 10_001,
  };
  const expectReport = (state: string, open: number, known: number) =>
    expectSoon(() => statusOf(context)).toMatchObject({
      state,
      report: { notes: { total: open }, acknowledged: { total: known } },
    });
  // The members raise the alert for a process that is starting.
  const alerting = async () =>
    (await listed(context, "old", linksNamespace)).filter((one) => one.endsWith("starting"));
  // More than a report lists.
  for (let i = 0; i < 70; i += 1)
    await home.ask("POST", "ns/instance", { ...heavy, serviceName: `web${i}`, port: 100 + i });
  await expectReport("incomplete", 70, 0);
  expect(await alerting()).toHaveLength(1);
  expect((await acknowledge()).stdout).toContain("70 acknowledged differences");
  expect(await alerting()).toEqual([]);

  await link.stop();
  expect((await acknowledge()).stderr).toContain("Nothing was acknowledged. No process");
  startLink(context, settings);
  await home.ask("POST", "ns/instance", { ...heavy, serviceName: "web0" });
  await expectReport("in sync", 0, 71);

  await home.ask("POST", "ns/instance", { ...heavy, port: 2 });
  await home.ask("POST", "ns/instance", { ...heavy, serviceName: "web0", port: 3, clusterName: "eu.west" });
  await expectReport("incomplete", 2, 71);
  await acknowledge("--clear");
  await expectReport("incomplete", 73, 0);
});

test("a key that differs is acknowledged by name and for its present values, and is never in sync", async () => {
  const [home, old] = await Promise.all([serveWith("etcd"), serveWith("etcd")]);
  await nameItself(home.member, home.url);
  const { keys } = protocols.etcd;
  await Promise.all([keys!.write(home.at, "limit", "one"), keys!.write(old.at, "limit", "two")]);
  const context = linkContext(home.url, "old");
  startLink(context, { url: `etcd://${old.at}`, gateway: `etcd://${home.at}`, keys: [keys!.prefix] });
  await expectSoon(() => statusOf(context)).toMatchObject({ state: "incomplete" });
  const acknowledge = (...names: string[]) => command(home.url, "links", "acknowledge", "old", ...names);
  expect(await acknowledge()).toMatchObject({ status: 4, stderr: expect.stringContaining("/config/limit") });
  expect((await acknowledge("/config/misspelt")).status).toBe(3);
  expect((await acknowledge("/config/limit")).status).toBe(0);

  expect((await command(home.url, "doctor")).stdout).toMatch(
    /Found no problem.*acknowledged keys that differ/s,
  );
  expect((await command(home.url, "links", "status", "old")).stdout).toMatch(
    /keys differ.*ACKNOWLEDGED.*\/config\/limit.*Not equal on both sides/s,
  );
  expect((await command(home.url, "links", "reverse", "old")).stderr).toContain("They have 1 difference");
  await keys!.write(old.at, "limit", "three");
  await expectSoon(() => statusOf(context)).toMatchObject({ state: "incomplete" });
});

test("a removed link does not run again until an operator allows it", async () => {
  const [home, old] = await Promise.all([serveWith("etcd"), serveWith("etcd")]);
  await nameItself(home.member, home.url);
  const context = linkContext(home.url, "old");
  const [url, gateway] = [`etcd://${old.at}`, `etcd://${home.at}`];
  const link = startLink(context, { url, gateway, keys: [""] });
  await expectSoon(() => statusOf(context)).toMatchObject({ state: "in sync" });
  await link.stop();
  expect((await command(home.url, "links", "remove", "old")).status).toBe(0);

  expect(
    await command(home.url, "links", "run", "old", url, "--gateway", gateway, "--all-keys"),
  ).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("links allow old"),
  });
  expect((await command(home.url, "doctor")).stdout).not.toContain("link");
  expect((await command(home.url, "links", "allow", "old")).status).toBe(0);
  startLink(context, { url, gateway, keys: [""] });
  await expectSoon(() => statusOf(context)).toMatchObject({ state: "in sync" });
});
