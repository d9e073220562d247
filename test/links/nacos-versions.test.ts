/** A link to each version of Nacos. The old registry is a second Rollcall, behind a proxy that hides a part of its API. */

import { expect, test } from "vitest";
import { storeKeysDirection } from "../../src/links/record.ts";
import { countRequests } from "./counting-proxy.ts";
import { linkContext, startLink, statusOf } from "./in-process.ts";
import { expectSoon, linkTo, NacosAt, standIn } from "./nacos-round-trip.ts";

type Hidden = readonly [paths: RegExp, status: number, body?: string];

const nacos2: Hidden = [/\/v3\//, 404];
const nacos30: Hidden = [/\/v1\/.*(catalog|history|show=all|search=|beta=)/, 410];
const nacos32: Hidden = [/\/v[12]\//, 404];
const name = { group: "APP", dataId: "a" };

async function linked(first: Hidden) {
  const { served, nacos: old } = await standIn("prod");
  const server = { hidden: first };
  const { at, requests } = await countRequests(`127.0.0.1:${served.httpPort}`, undefined, (path) => {
    if (server.hidden[0].test(path)) return [server.hidden[1], server.hidden[2] ?? "page not found"];
    return path.includes("/config/beta") ? [404, '{"code":20004,"data":"Config is not in beta."}'] : null;
  });
  return {
    old,
    oldMember: served.member,
    server,
    requests,
    ...(await linkTo(new NacosAt(at, "prod"), ["APP/"])),
  };
}

async function expectCopied(from: NacosAt, to: NacosAt, fields: Record<string, string>): Promise<void> {
  await from.ask("POST", "cs/configs", { ...name, ...fields });
  await expectSoon(() => to.configuration(name)).toMatchObject(fields);
}

test.for(["in", "out"] as const)("a link copies %s while Nacos is upgraded and downgraded", async (way) => {
  const { old, oldMember, home, served, server, context } = await linked(nacos2);
  const [from, to] = way === "in" ? [old, home] : [home, old];
  await expectSoon(() => statusOf(context)).toMatchObject({ state: "in sync" });
  await storeKeysDirection(context.registry, "old", way, new AbortController().signal);
  await expectCopied(from, to, { content: "0", use: "first" });
  for (const member of [oldMember, served.member]) member.advance(1);
  await from.ask("POST", "cs/configs", { ...name, content: "0", use: "kept" });
  // A new name makes the link look for changes other than contents at once.
  await from.ask("POST", "cs/configs", { ...name, dataId: "b", content: "0" });
  await expectSoon(() => to.configuration(name)).toMatchObject({ use: "kept" });

  for (const [i, hidden] of [nacos30, nacos32, nacos2].entries()) {
    server.hidden = hidden;
    const instance = { serviceName: "G@@web", ip: "127.0.0.1", port: i + 1 };
    await from.ask("POST", "ns/instance", instance);
    await expectSoon(() => to.instances("G@@web")).toMatchObject([instance]);
    for (const content of [`${i}a`, `${i}b`]) await expectCopied(from, to, { content, desc: content });
    await from.ask("DELETE", "ns/instance", instance);
    await expectSoon(() => to.instances("G@@web")).toEqual([]);
    expect(await to.configuration(name)).toMatchObject({ use: "kept" });
  }
  await expectSoon(() => statusOf(context)).toMatchObject({ state: "in sync" });
});

test("a link starts without version 1, and takes only Nacos' own 404 for a deletion", async () => {
  const { old, home, server, context } = await linked(nacos32);
  for (const dataId of ["b", "c"]) await old.ask("POST", "cs/configs", { ...name, dataId, content: "1" });
  await expectCopied(old, home, { content: "1" });

  server.hidden = [/\/v1\/|\/cs\/config\?/, 404];
  await old.ask("POST", "cs/configs", { ...name, content: "2" });
  await expectSoon(() => statusOf(context)).toMatchObject({ state: "stale" });
  expect(await home.configuration(name)).toMatchObject({ content: "1" });

  server.hidden = nacos32;
  await expectSoon(() => home.configuration(name)).toMatchObject({ content: "2" });
  await old.ask("DELETE", "cs/configs", name);
  await expectSoon(() => home.configuration(name)).toBeNull();
});

test.for([
  [404, "service nacos-server not found"],
  [404, "upstream cluster nacos is not found"],
  [200, ""],
] as const)("a proxy's response %i %j deletes no configuration", async ([status, body]) => {
  const { old, home, server, context } = await linked(nacos32);
  for (const dataId of ["b", "c"]) await old.ask("POST", "cs/configs", { ...name, dataId, content: "1" });
  await expectCopied(old, home, { content: "1" });

  server.hidden = [/\/v1\/|\/cs\/config\?.*dataId=a/, status, body];
  await old.ask("POST", "cs/configs", { ...name, content: "2" });
  await expectSoon(async () => [
    (await statusOf(context))?.state,
    await home.configuration(name),
  ]).toMatchObject(["stale", { content: "1" }]);
});

test.for([
  ["/v1/", nacos30],
  ["/v3/client/", nacos32],
] as const)(
  "copies are written through %s, because a Nacos cluster does not replicate admin writes",
  async ([api, hidden]) => {
    const { old, home, requests } = await linked(hidden);
    const instance = { serviceName: "G@@web", ip: "127.0.0.1", port: 1 };
    await home.ask("POST", "ns/instance", instance);
    await expectSoon(() => old.instances("G@@web")).toMatchObject([instance]);
    await home.ask("DELETE", "ns/instance", instance);
    await expectSoon(() => old.instances("G@@web")).toEqual([]);

    const served = requests.filter((path) => !hidden[0].test(path));
    const apis = served.flatMap((path) => /^\/nacos(.*)ns\/instance(?:$|\?|\/beat)/.exec(path)?.[1] ?? []);
    expect(new Set(apis)).toEqual(new Set([api]));
  },
);

test("a link names its credentials when Nacos 3 refuses a password with status 500", async () => {
  const { served } = await standIn("prod");
  const { at } = await countRequests(`127.0.0.1:${served.httpPort}`, undefined, () => [
    500,
    "Handle API Compatibility failed",
  ]);
  const credentials = { tls: {}, user: "nacos", secret: async () => "wrong" };
  const context = linkContext(served.url, "old", { credentials });
  startLink(context, { url: `nacos://${at}` });
  await expectSoon(async () => (await statusOf(context))?.report?.failures[0]?.reason).toMatch(
    "Check --remote-user",
  );
});

test("configurations are copied from a Nacos cluster whose database cannot read beta releases", async () => {
  const { old, home, notes } = await linked([
    /beta/,
    500,
    "IllegalArgumentException:RowMapper must not be null",
  ]);
  await expectCopied(old, home, { content: "1" });
  await expectSoon(notes).toMatchObject([
    { id: "APP/a", why: expect.stringContaining("cannot say whether") },
  ]);
});
