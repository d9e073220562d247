/** A link knows who is at its ends: the gateway is this cluster, and the URL is the registry that the name belongs to. */

import { expect, test } from "vitest";
import { silentLogger } from "../../src/base/observability/logger.ts";
import type { LinkContext } from "../../src/links/context.ts";
import { dryRun, removeLink } from "../../src/links/operations.ts";
import { readRecord } from "../../src/links/record.ts";
import { defaultSettings } from "../../src/links/settings.ts";
import { serveConsul } from "../protocols/consul/serve-consul.ts";
import { countRequests } from "./counting-proxy.ts";
import { linkContext, listed, startLink, statusOf } from "./in-process.ts";
import { serveKeys } from "./key-copies.ts";
import { relayTo } from "./relay.ts";

const { signal } = new AbortController();
const tryOut = (context: LinkContext, given: Parameters<typeof startLink>[1]) =>
  dryRun(context, { ...defaultSettings, ...given }, signal);
const recordOf = ({ registry, name }: LinkContext) => readRecord(registry, name, signal);
const inSync = (context: LinkContext) =>
  expect.poll(() => statusOf(context)).toMatchObject({ state: "in sync" });

/** Every HTTP port names its cluster, so Consul's also does for the check of a Nacos gateway. */
async function serveKind(kind: string) {
  if (kind === "etcd" || kind === "zookeeper") return serveKeys(kind);
  const served = await serveConsul();
  return { ...served, at: `127.0.0.1:${served.port}` };
}

test.for(["consul", "nacos", "etcd", "zookeeper"])(
  "a link to %s with one wrong host does not begin",
  async (kind) => {
    const [home, old] = await Promise.all([serveKind(kind), serveKind(kind)]);
    const stranger = await relayTo(old.at, (chunk) => chunk.toString().replaceAll(/rollcall/gi, "original"));
    const context = linkContext(home.url, "old");
    for (const [url, gateway, message] of [
      [old.at, `${home.at},${stranger.at}`, `The gateway ${stranger.at} does not respond as Rollcall does.`],
      [old.at, `${home.at},${old.at}`, `The gateway ${old.at} belongs to another Rollcall cluster.`],
      [`${old.at},${home.at}`, home.at, `${home.at} in the link's URL is this cluster itself.`],
    ]) {
      const settings = { url: `${kind}://${url}`, gateway: `${kind}://${gateway}`, keys: ["/config"] };
      await expect(tryOut(context, settings)).rejects.toThrow(message);
      await expect(startLink(context, settings).ended).rejects.toThrow(message);
    }
    expect(await recordOf(context)).toBeNull();
  },
);

test.for(["consul", "etcd", "zookeeper"])(
  "a link to %s fails while an end is switched over, and then goes on (long)",
  async (kind) => {
    const [home, old] = await Promise.all([serveKind(kind), serveKind(kind)]);
    const [gateway, url] = await Promise.all([relayTo(home.at), relayTo(old.at)]);
    const context = linkContext(home.url, "old");
    startLink(context, { url: `${kind}://${url.at}`, gateway: `${kind}://${gateway.at}`, keys: ["/config"] });
    await inSync(context);
    url.switchTo(home.at);
    gateway.switchTo(old.at);
    await expect
      .poll(async () => JSON.stringify((await statusOf(context))?.report?.failures))
      .toMatch(/(?=.*another Rollcall cluster).*this cluster itself/);
    url.switchTo(old.at);
    gateway.switchTo(home.at);
    await inSync(context);
  },
);

test.for(["etcd", "zookeeper"])(
  "the %s gateway is still this cluster after a restore has changed its id",
  async (kind) => {
    const [home, old] = await Promise.all([serveKind(kind), serveKind(kind)]);
    const context = linkContext(home.url, "old");
    for (const id of ["c-before", "c-restored"]) {
      home.member.clusterId = id;
      expect(await tryOut(context, { url: `${kind}://${old.at}`, gateway: `${kind}://${home.at}` })).toEqual(
        [],
      );
    }
  },
);

test("a Rollcall whose ZooKeeper port does not name its cluster is refused", async () => {
  const [home, old] = await Promise.all([serveKeys("zookeeper"), serveKeys("zookeeper")]);
  const nameless = (chunk: Buffer) => (chunk.includes("rollcall.cluster=") ? "Environment:\n" : chunk);
  const { at } = await relayTo(home.at, nameless);
  const ends = { url: `zookeeper://${old.at}`, gateway: `zookeeper://${at}` };
  await expect(tryOut(linkContext(home.url, "old"), ends)).rejects.toThrow("before 1.4.0");
});

/** The link `old` is in sync with `first`. `second` has other values under the same names. */
async function twoConsuls(content: "providers" | "keys" | "moved providers" = "providers") {
  const [home, first, second] = await Promise.all([serveConsul(), serveConsul(), serveConsul()]);
  for (const [i, consul] of [first, second].entries()) {
    if (content === "providers") await consul.put("/agent/service/register", { Name: "web", Port: i + 1 });
    if (content === "keys") await consul.ask("PUT", "/kv/database", `db${i}`);
  }
  if (content === "moved providers") await home.register("a1");
  const at = ({ port }: typeof home): string => `127.0.0.1:${port}`;
  const to = (hosts: string) => ({ url: `consul://${hosts}`, gateway: `consul://${at(home)}`, keys: [""] });
  const context = linkContext(home.url, "old");
  const relay = await relayTo(at(first));
  const link = startLink(context, to(relay.at));
  await inSync(context);
  const hosts = async () => (await recordOf(context))?.hosts;
  await expect.poll(hosts).toEqual([relay.at]);
  return { context, link, relay, to, hosts, home: at(home), first: at(first), second: at(second) };
}

test.for(["providers", "keys", "moved providers"] as const)(
  "another host of a link's registry is told from another registry by its %s (long)",
  async (content) => {
    const { context, relay, to, hosts, first, second } = await twoConsuls(content);
    await expect(tryOut(context, to(second))).rejects.toThrow(`--moved-from consul://${relay.at}`);
    startLink(context, to(first));
    await expect.poll(hosts).toEqual([relay.at, first]);
  },
);

test("an unknown host is taken for the link's registry only if it lists over half of the copied providers (long)", async () => {
  const [home, first, second] = await Promise.all([
    serveKind("consul"),
    serveKind("consul"),
    serveKind("consul"),
  ]);
  const provide = (consul: typeof first, port: number) => consul.register(`a${port}`, { port });
  for (const port of [1, 2, 3, 4]) await provide(first, port);
  const context = linkContext(home.url, "old");
  const link = startLink(context, { url: `consul://${first.at}` });
  await expect.poll(() => listed(context, "web")).toHaveLength(4);
  await expect.poll(async () => (await recordOf(context))?.hosts).toEqual([first.at]);
  await link.stop();

  const trySecond = () => tryOut(context, { url: `consul://${second.at}` });
  for (const port of [1, 2]) await provide(second, port);
  await expect(trySecond()).rejects.toThrow("does not list what the link has copied");
  await provide(second, 3);
  await expect(trySecond()).resolves.toBeDefined();
});

test("another registry takes over a link only when an operator says that it has moved (long)", async () => {
  const { context, link, relay, to, hosts, second } = await twoConsuls();
  await link.stop();
  const warnings: string[] = [];
  const warn = (_: object, message: string) => void warnings.push(message);
  const logger = Object.assign(Object.create(silentLogger) as typeof silentLogger, { warn });
  const stranger = startLink({ ...context, logger }, to(second));
  await expect.poll(() => warnings).toContain("registry is not recognized");
  expect(await listed(context, "web")).toEqual(["web@127.0.0.1 127.0.0.1:1 up"]);
  await stranger.stop();

  startLink(context, { ...to(second), movedFrom: `consul://${relay.at}` });
  await expect.poll(() => listed(context, "web")).toEqual(["web@127.0.0.1 127.0.0.1:2 up"]);
  await expect.poll(hosts).toEqual([second]);
});

test("a URL that never worked does not claim the name", async () => {
  const [home, old] = await Promise.all([serveKind("consul"), serveKind("consul")]);
  await old.register("a1");
  const context = linkContext(home.url, "old");
  const mistyped = await countRequests(old.at, undefined, () => [503, ""]);
  const first = startLink(context, { url: `consul://${mistyped.at}` });
  await expect.poll(() => first.process.sample().isWorking).toBe(true);
  await first.stop();
  startLink(context, { url: `consul://${old.at}` });
  await expect.poll(() => listed(context, "web")).toHaveLength(1);
});

test("a link whose URL has become this cluster is removed only with --here-only (long)", async () => {
  const { context, link, relay, home } = await twoConsuls();
  await link.stop();
  relay.switchTo(home);
  const record = (await recordOf(context))!;
  await expect(removeLink(context, record, { isHereOnly: false, signal })).rejects.toThrow("--here-only");
  expect(await removeLink(context, record, { isHereOnly: true, signal })).toBe(1);
});

test("a link says so if it may not watch all znodes", async () => {
  const [home, old] = await Promise.all([serveKeys("zookeeper"), serveKeys("zookeeper")]);
  // "No node" becomes the error for a watch beyond the limit, which would take 100,000 znodes.
  const full = await relayTo(old.at, (chunk) =>
    Buffer.from(chunk.toString("latin1").replaceAll("\xff\xff\xff\x9b", "\xff\xff\xff\x83"), "latin1"),
  );
  const context = linkContext(home.url, "old");
  startLink(context, {
    url: `zookeeper://${full.at}`,
    gateway: `zookeeper://${home.at}`,
    prefixes: ["/dubbo"],
  });
  await expect
    .poll(async () => JSON.stringify(await statusOf(context)))
    .toContain("/dubbo cannot be read: there are more znodes than one connection may watch");
});
