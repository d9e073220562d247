/** What is special about the keys of each protocol. `move.ts` has what they share. */

import { expect, test } from "vitest";
import { keyEntry } from "../../src/links/keys.ts";
import { Ledger, secretOf } from "../../src/links/ledger.ts";
import { removeLink } from "../../src/links/operations.ts";
import { createRecord, readRecord, storePermanently } from "../../src/links/record.ts";
import { defaultSettings } from "../../src/links/settings.ts";
import { versionBefore } from "../../src/state/common/versions.ts";
import { aToken } from "../guarantees/world.ts";
import { serveConsul } from "../protocols/consul/serve-consul.ts";
import { serve } from "../protocols/native/harness.ts";
import { rollcall } from "../support/machine/command.ts";
import { flags, ZooKeeperClient } from "../support/clients/zookeeper-client.ts";
import { linkContext, startLink, statusOf } from "./in-process.ts";
import { serveKeys, zooKeeperAt } from "./key-copies.ts";
import { protocols } from "./protocols.ts";

async function serveBoth(protocol: "etcd" | "zookeeper", oldVersion?: number) {
  const [home, old] = await Promise.all([serveKeys(protocol), serveKeys(protocol, oldVersion)]);
  return { home, old, context: linkContext(home.url, "old") };
}

test("a link that starts again moves the znodes to its own session before the former one ends", async () => {
  const { home, old, context } = await serveBoth("zookeeper");
  const settings = { url: `zookeeper://${old.at}`, gateway: `zookeeper://${home.at}` };
  await protocols.zookeeper.provide(old.at, 1);
  const leases = () =>
    (home.member.registry.keys({ name: "", end: "\uffff" })?.keys ?? [])
      .filter(({ name }) => name.includes("/providers/dubbo") && !name.includes("#"))
      .map(({ lease }) => lease)
      .filter(Boolean);
  const first = startLink(context, settings);
  await expect.poll(leases).toHaveLength(1);
  const [before] = leases();
  await first.stop();
  startLink(context, settings);
  await expect.poll(leases).not.toEqual([before]);
  expect(leases()).toHaveLength(1);
  expect((await context.registry.discover("web")).instances).toMatchObject([
    { metadata: { "rollcall-origin": "old" } },
  ]);
});

test("Dubbo's mappings end up united on both sides, and a protected znode is reported", async () => {
  const { home, old, context } = await serveBoth("zookeeper");
  const [here, there] = await Promise.all(
    [home, old].map(({ port }) => new ZooKeeperClient(port).start(300_000)),
  );
  for (const [client, application] of [
    [here!, "new"],
    [there!, "old"],
  ] as const) {
    for (const path of ["/dubbo", "/dubbo/mapping", "/config"]) await client.create(path);
    await client.create("/dubbo/mapping/Greeter", application);
  }
  await there!.ask("create", (request) =>
    request
      .text("/config/read-only")
      .text("1")
      .list([1], (rights) => request.int(rights).text("world").text("anyone"))
      .int(flags.persistent),
  );
  startLink(context, { url: `zookeeper://${old.at}`, gateway: `zookeeper://${home.at}`, keys: ["/config"] });
  for (const client of [here!, there!])
    await expect
      .poll(async () => (await client.data("/dubbo/mapping/Greeter")).split(",").sort())
      .toEqual(["new", "old"]);
  await expect
    .poll(async () => (await statusOf(context))?.report?.notes.items)
    .toMatchObject([{ id: "/config/read-only", why: "it has an ACL, which a copy would not have" }]);
});

test("an instance that Rollcall only shows as a key is exported to etcd under a lease, and leaves again", async () => {
  const { home, old, context } = await serveBoth("etcd");
  const prefix = "kitex/registry-etcd/";
  const exported = async (): Promise<unknown> => {
    const body = JSON.stringify({ key: btoa(`${prefix}web/10.0.0.1:80`) });
    return (
      (await (await fetch(`http://${old.at}/v3/kv/range`, { method: "POST", body })).json()) as {
        kvs?: unknown;
      }
    ).kvs;
  };
  await home.register("a1", { host: "10.0.0.1", port: 80, scheme: "tcp" });
  startLink(context, {
    url: `etcd://${old.at}`,
    gateway: `etcd://${home.at}`,
    prefixes: [prefix],
    keys: [prefix],
  });
  await expect.poll(exported).toMatchObject([{ lease: expect.stringMatching(/^82/) }]);
  await home.ask("DELETE", "/v1/services/web/instances/a1");
  await expect.poll(exported).toBeUndefined();
});

test("a key of Consul keeps its bytes and all 64 bits of its flags", async () => {
  const [home, old] = await Promise.all([serveConsul(), serveConsul()]);
  const body = Uint8Array.of(0, 255, 254, 10);
  await fetch(`http://127.0.0.1:${old.port}/v1/kv/a%20b/c?flags=18446744073709551615`, {
    method: "PUT",
    body,
  });
  startLink(linkContext(home.url, "old"), {
    url: `consul://127.0.0.1:${old.port}`,
    gateway: `consul://127.0.0.1:${home.port}`,
    keys: [""],
  });
  const copied = async (): Promise<string> => (await home.ask("GET", "/kv/a%20b/c")).text;
  await expect.poll(copied).toContain('"Flags":18446744073709551615');
  expect(await copied()).toContain('"Value":"AP/+Cg=="');
});

/** A link that copies the key `password`. Its processes may use the tokens `first` and `second`. */
async function linkWithTokens() {
  const tokens = [aToken("first"), aToken("second")];
  const [home, old] = await Promise.all([serveConsul({ tokens }), serveConsul()]);
  const contextOf = (token: string) => linkContext(home.url, "old", { token });
  const { registry } = contextOf("first");
  const [url, gateway] = [`consul://127.0.0.1:${old.port}`, `consul://127.0.0.1:${home.port}`];
  const asFirst = { "X-Consul-Token": "first" };
  return {
    registry,
    start: (token: string) => startLink(contextOf(token), { url, gateway, keys: [""] }),
    write: (value: string) => old.ask("PUT", "/kv/password", value),
    writeCopy: (value: string) => home.ask("PUT", "/kv/password", value, asFirst),
    copy: async () => (await home.ask("GET", "/kv/password?raw", undefined, asFirst)).text,
    stored: () =>
      home.member.registry.instances("rollcall.links", "old:ledger").flatMap((page) => page.declared.tags),
  };
}

const password = (value: string) =>
  keyEntry(
    { name: "password", bytes: Buffer.from(value), facts: "0", isLeased: false },
    { version: "", mayAnnounce: false },
  );
const plainDigest = (value: string): string => password(value).digest;

test("the ledger confirms no guessed value, and a link that starts again with another token still knows its copies", async () => {
  const { start, write, copy, stored } = await linkWithTokens();
  await write("winter");
  const first = start("first");
  await expect.poll(copy).toBe("winter");
  expect(stored()).toEqual([expect.stringMatching(/^.{11}$/)]);
  expect(stored()).not.toContain(plainDigest("winter"));
  await first.stop();
  await write("spring");
  start("second");
  await expect.poll(copy).toBe("spring");
});

test("a ledger with plain digests causes no conflict, and loses them", async () => {
  const { registry, start, write, writeCopy, copy, stored } = await linkWithTokens();
  const { signal } = new AbortController();
  const page = { service: "old:ledger", id: `page-${plainDigest("winter")[0]}` };
  await storePermanently(registry, page, { tags: [plainDigest("winter")] }, { signal });
  expect(stored()).toEqual([plainDigest("winter")]);
  await Promise.all([writeCopy("winter"), write("spring")]);
  start("first");
  await expect.poll(copy).toBe("spring");
  await expect.poll(stored).toEqual([expect.stringMatching(/^.{11}$/)]);
  expect(stored()).not.toContain(plainDigest("winter"));
});

test("a value that the link has only sent counts in one direction, and a shared one in both", async () => {
  const { registry } = linkContext((await serve()).url, "old");
  const { signal } = new AbortController();
  const known = { shared: [plainDigest("winter")], expected: [plainDigest("spring")] };
  const writer = new Ledger(registry, "old", "in");
  const loaded = async (direction: "in" | "out") => {
    const ledger = new Ledger(registry, "old", direction);
    await ledger.load(signal);
    return ["winter", "spring"].filter((value) => ledger.has(password(value)));
  };
  await writer.store(known, { now: 0, isBusy: true, signal });
  expect(await loaded("in")).toContain("spring");
  await writer.store(known, { now: 0, signal });
  expect([await loaded("in"), await loaded("out")]).toEqual([["winter", "spring"], ["winter"]]);
});

test("only the tokens that may write a link's records get its secret, and the secret ends with the link", async () => {
  const tokens = [
    aToken("link", { write: ["rollcall.links/services:old", "services:shop-", "keys:shop/"] }),
    aToken("other-link", { read: ["rollcall.links/services"], write: ["rollcall.links/services:pay-"] }),
    aToken("monitor", { read: ["services", "cluster"] }),
    aToken("named", { write: ["rollcall.link-secrets/services"] }),
  ];
  const [home, old] = await Promise.all([serveConsul({ tokens }), serveConsul()]);
  const [url, gateway] = [`consul://127.0.0.1:${old.port}`, `consul://127.0.0.1:${home.port}`];
  await old.ask("PUT", "/kv/shop/color", "blue");
  const context = linkContext(home.url, "old", { token: "link" });
  const link = startLink(context, { url, gateway, keys: ["shop/"], services: ["shop-*"] });
  await expect.poll(async () => (await statusOf(context))?.state).toBe("in sync");
  const secret = home.member.registry.instance(secretOf("old"))!.declared.tags[0]!;
  const namespace = `${home.url}/v1/namespaces/rollcall.link-secrets`;
  const readers = [];
  for (const { name } of tokens)
    for (const path of [
      "services",
      "services/old:ledger/instances",
      "services/old:ledger/instances/secret",
    ]) {
      const response = await fetch(`${namespace}/${path}`, { headers: { authorization: `Bearer ${name}` } });
      if ((await response.text()).includes(secret)) readers.push(name);
    }
  expect(new Set(readers)).toEqual(new Set(["link"]));

  await link.stop();
  const { signal } = new AbortController();
  await removeLink(context, (await readRecord(context.registry, "old", signal))!, {
    isHereOnly: false,
    signal,
  });
  expect(home.member.registry.instance(secretOf("old"))).toBeNull();
});

test("a team's link needs a grant on its own records, and no other link opens to the team", async () => {
  const grants = { read: ["services"], write: ["services:shop-", "keys:shop/"] };
  const ownRecords = "rollcall.links/services:shop-consul";
  const withLink = { read: [...grants.read, ownRecords], write: [...grants.write, ownRecords] };
  const tokens = [aToken("shop", withLink), aToken("twin", grants), aToken("admin")];
  const [home, old] = await Promise.all([serveConsul({ tokens }), serveConsul()]);
  const contextOf = (token: string, name = "shop-consul") => linkContext(home.url, name, { token });
  const [url, gateway] = [`consul://127.0.0.1:${old.port}`, `consul://127.0.0.1:${home.port}`];
  const settings = { ...defaultSettings, url, gateway, keys: ["shop/"] };
  const record = { settings, mark: "shop-consul@c-test", keysDirection: "in", hasExported: false } as const;
  const { signal } = new AbortController();
  await createRecord(contextOf("shop").registry, "shop-consul", record, signal);
  await createRecord(contextOf("admin").registry, "shop-etcd", record, signal);
  await old.ask("PUT", "/kv/shop/color", "blue");

  const context = contextOf("shop");
  const link = startLink(context, settings);
  await expect.poll(async () => (await statusOf(context))?.state).toBe("in sync");
  expect((await home.ask("GET", "/kv/shop/color?raw", undefined, { "X-Consul-Token": "shop" })).text).toBe(
    "blue",
  );
  for (const { registry, name } of [contextOf("twin"), contextOf("shop", "shop-etcd")])
    await expect(readRecord(registry, name, signal)).rejects.toMatchObject({ status: 403 });

  await link.stop();
  await removeLink(context, record, { isHereOnly: false, signal });
});

/** Two registries with a queue at `from`. `copy` starts a link, and waits until `to` has the items. */
async function serveQueue(keysDirection: "in" | "out") {
  // As ZooKeeper does, this version only counts the children that were created.
  const { home, old, context } = await serveBoth("zookeeper", versionBefore("sequencesSkip"));
  const [here, there] = await Promise.all([zooKeeperAt(home.at), zooKeeperAt(old.at)]);
  const [from, to] = keysDirection === "in" ? [there, here] : [here, there];
  await from.create("/jobs");
  const settings = {
    ...defaultSettings,
    url: `zookeeper://${old.at}`,
    gateway: `zookeeper://${home.at}`,
    keys: ["/jobs"],
  };
  const record = { settings, mark: "old@c-test", keysDirection, hasExported: false };
  await createRecord(context.registry, "old", record, new AbortController().signal);
  const copy = async (): Promise<void> => {
    startLink(context, settings);
    await expect.poll(() => to.children("/jobs")).toEqual(await from.children("/jobs"));
  };
  return { home, from, to, context, copy };
}

test.each(["in", "out"] as const)("a queue that is copied %s goes on in order", async (keysDirection) => {
  const { from, to, copy } = await serveQueue(keysDirection);
  const add = (client: ZooKeeperClient) => client.create("/jobs/job-", "work", flags.sequential);
  const jobs = await Promise.all(Array.from({ length: 300 }, () => add(from)));
  await Promise.all(jobs.slice(0, -3).map((path) => from.delete(path)));
  await copy();
  expect(await add(to)).toBe("/jobs/job-0000000300");
});

test("a link is incomplete while a copied queue is too far ahead of ZooKeeper's counter", async () => {
  const { from, context, copy } = await serveQueue("out");
  for (const name of ["job-0000000007", "job-0000200000", "at-1790123456789"])
    await from.create(`/jobs/${name}`);
  await copy();
  const items = [{ id: "/jobs", why: expect.stringContaining("200000") as string }];
  await expect
    .poll(() => statusOf(context))
    .toMatchObject({ state: "incomplete", report: { notes: { items } } });
  await from.delete("/jobs/job-0000200000");
  await expect.poll(() => statusOf(context)).toMatchObject({ state: "in sync" });
});

test("`links reverse` warns of a queue that would not go on in order (long)", async () => {
  const { home, from, context, copy } = await serveQueue("out");
  await from.create("/jobs/job-0000200000");
  await copy();
  await expect
    .poll(() => statusOf(context))
    .toMatchObject({ state: "incomplete", report: { missingRights: [] } });
  const { status, stderr } = await rollcall(["links", "reverse", "old", "--server", home.url]);
  expect([status, stderr]).toEqual([0, expect.stringContaining("warning: /jobs: ")]);
});
