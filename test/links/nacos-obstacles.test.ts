/** One entry that Nacos refuses stops no other. A proxy before a second Rollcall sends the responses of Nacos 2.5.1. */

import { expect, test } from "vitest";
import { parseAddress } from "../../src/links/address.ts";
import { foreignEntry } from "../../src/links/instances.ts";
import { keyEntry, type KeyEntry } from "../../src/links/keys.ts";
import { NacosConfigurationsSide } from "../../src/links/sides/nacos-configurations.ts";
import { NacosSide } from "../../src/links/sides/nacos.ts";
import { defaultSettings } from "../../src/links/settings.ts";
import { recordFor } from "../../src/links/record.ts";
import { survey } from "../../src/links/survey.ts";
import { untilFirstEnds } from "../../src/links/tasks.ts";
import { freePorts } from "../support/machine/free-ports.ts";
import { countRequests } from "./counting-proxy.ts";
import { expectSoon, linkTo, NacosAt, standIn } from "./nacos-round-trip.ts";

const illegal = "Param 'dataId' is illegal, illegal characters should not appear in the param.";
const everything = { pollMs: 20, isHome: false, isRead: () => true };

async function refusing(paths: RegExp, status: number, body: string) {
  const { served, nacos: old } = await standIn("prod");
  const obstacle = { isThere: true };
  const { at, requests } = await countRequests(`127.0.0.1:${served.httpPort}`, undefined, (path) =>
    obstacle.isThere && paths.test(path) ? [status, body] : null,
  );
  const proxy = new NacosAt(at, "prod");
  // Its second host is down.
  const [closed] = await freePorts(1);
  const remote = {
    address: parseAddress(`nacos://${at},127.0.0.1:${closed}/prod`),
    tls: {},
    user: "",
    secret: async () => null,
  };
  const publish = (dataId: string) => old.ask("POST", "cs/configs", { group: "G", dataId, content: "1" });
  return { old, proxy, remote, obstacle, requests, publish };
}

test.for([
  [400, illegal],
  [403, "authorization failed!"],
  [500, ""],
  [200, ""],
] as const)(
  "a configuration is listed as unreadable while its read gets status %i",
  async ([status, body], context) => {
    const { old, remote, obstacle, publish } = await refusing(/dataId=odd/, status, body);
    for (const dataId of ["odd", "plain"]) await publish(dataId);
    const side = new NacosConfigurationsSide(remote, everything);
    context.onTestFinished(() => side.close());
    let values = {};
    const listed = (entries: readonly KeyEntry[]): void => {
      values = Object.fromEntries(
        entries.map(({ id, value }) => [id, value.isUnreadable ? null : String(value.bytes)]),
      );
    };
    await untilFirstEnds(context.signal, [
      (over) => side.follow({ listed, changed() {}, failed() {} }, over),
      async () => {
        await expectSoon(async () => values).toEqual({ "G/odd": null, "G/plain": "1" });
        obstacle.isThere = false;
        await old.ask("DELETE", "cs/configs", { group: "G", dataId: "plain" });
        await expectSoon(async () => values).toEqual({ "G/odd": "1" });
      },
    ]);
  },
);

test("a name that Nacos refuses stops no other write, and does not count as deleted", async ({
  signal,
  onTestFinished,
}) => {
  const side = new NacosConfigurationsSide((await refusing(/dataId=odd/, 400, illegal)).remote, everything);
  onTestFinished(() => side.close());
  const puts = ["G/odd", "G/plain"].map((name) => ({
    copy: keyEntry(
      { name, bytes: Buffer.from("1"), facts: "text", isLeased: false },
      { version: "", mayAnnounce: false },
    ),
    present: undefined,
  }));
  expect(await side.put(puts, signal)).toEqual([expect.stringContaining(illegal), null]);
  const lacking = ["G/odd", "G/plain", "G/none"].map((name) => side.lacks(name, signal));
  expect(await Promise.all(lacking)).toEqual([false, false, true]);
});

test("a failed look for a beta release is reported, although it has status 200", async () => {
  const { proxy, publish } = await refusing(/dataId=odd.*beta=/, 200, '{"code":500,"data":null}');
  for (const dataId of ["odd", "plain"]) await publish(dataId);
  const { notes } = await linkTo(proxy, ["G/"]);
  await expectSoon(notes).toMatchObject([
    { id: "G/odd", why: expect.stringContaining("cannot say whether") },
  ]);
});

test.for([400, 403])("a service whose details get status %i is copied from the catalog", async (status) => {
  const { old, proxy, requests } = await refusing(/catalog\/instances.*odd/, status, "");
  await old.ask("POST", "ns/instance", { serviceName: "odd", ip: "127.0.0.1", port: 1 });
  const { home } = await linkTo(proxy);
  await expectSoon(() => home.instances("odd")).toHaveLength(1);
  expect(requests.filter((path) => /catalog\/instances.*odd/.test(path))).toHaveLength(1);
});

test("a failed heartbeat stops no other, and is the only one to be repeated", async ({
  signal,
  onTestFinished,
}) => {
  const { remote, requests } = await refusing(
    /port=1&/,
    500,
    "java.net.ConnectException: Connection refused",
  );
  const side = new NacosSide(remote, "old@c-test", 20);
  onTestFinished(() => side.close());
  const web = {
    service: "web",
    id: "",
    host: "127.0.0.1",
    weight: 1,
    tags: [],
    metadata: {},
    status: "up",
  } as const;
  const copies = Array.from({ length: 30 }, (_, i) => side.fit({ ...web, port: i + 1 })).map(
    ({ id, value }) => foreignEntry(id, value, "old@c-test"),
  );
  await side.keepAlive(copies, signal);
  await side.keepAlive(copies, signal);
  expect(requests.slice(30)).toEqual([expect.stringContaining("port=1&")]);
});

test("a write that Nacos could not forward is repeated soon", async () => {
  const failure = "org.apache.http.conn.HttpHostConnectException: Connection refused";
  const { old, proxy, obstacle, requests } = await refusing(/ns\/instance\?.*port=1/, 500, failure);
  const { home } = await linkTo(proxy);
  const web = { serviceName: "web", ip: "127.0.0.1", port: 1 };
  await home.ask("POST", "ns/instance", web);
  await expectSoon(() => old.instances("web")).toHaveLength(1);
  await home.ask("DELETE", "ns/instance", web);
  await expectSoon(async () => requests).toContainEqual(expect.stringContaining("ns/instance?"));
  obstacle.isThere = false;
  await expectSoon(() => old.instances("web")).toEqual([]);
});

test("a survey does not take the namespace with the id default for public", async ({ signal }) => {
  const { proxy, obstacle } = await refusing(
    /namespaces$/,
    200,
    '{"code":200,"data":[{"namespace":"default"}]}',
  );
  const { context, settings } = await linkTo(proxy);
  const record = await recordFor(context.registry, "old", { ...defaultSettings, ...settings }, signal);
  const unknown = async () => (await survey(context, record, signal)).unknown;
  expect(await unknown()).toEqual([expect.stringContaining("whose id is default")]);
  obstacle.isThere = false;
  expect(await unknown()).toEqual([]);
});
