/** Listeners of configurations: which are served, how they are reminded, and who has which version. */

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { ListenerList } from "../../../../src/api/configurations.ts";
import { configurationEndpoints } from "../../../../src/protocols/nacos/configurations/endpoints.ts";
import { md5Of } from "../../../../src/protocols/nacos/configurations/stored-configuration.ts";
import { unknownStaleMs } from "../../../../src/serving/member.ts";
import { admin, aToken } from "../../../guarantees/world.ts";
import { serveHttp } from "../serve-nacos.ts";
import { advanceDuring, restoreClock, stopClock } from "../../../support/time/fake-clock.ts";

beforeEach(stopClock);
afterEach(restoreClock);

const tokens = [admin, aToken("shop", { write: ["configurations:shop"] })];
const java = { clientVersion: "Nacos-Java-Client:v3.2.1", labels: { AppName: "cart" } };
const python = { clientVersion: "Nacos-Python-Client:v3.2.0" };
const firstReminderMs = 1_000;

/** The content that a client has, by data id. */
type Contents = Record<string, string>;

async function serveListeners() {
  const served = await serveHttp({ tokens, gateways: configurationEndpoints });
  const publish = (dataId: string, content: string) =>
    served.ask("POST", "cs/configs", { dataId, group: "G", content, accessToken: "admin" });
  const connect = (accessToken = "shop", setup: object = java) => {
    const client = Object.assign(served.connect(setup), { accessToken });
    const listen = (has: Contents, isListening = true) =>
      client.ask("ConfigBatchListenRequest", {
        listen: isListening,
        configListenContexts: Object.entries(has).map(([dataId, content]) => ({
          dataId,
          group: "G",
          md5: md5Of(content),
        })),
      });
    return Object.assign(client, { listen });
  };
  const poll = (has: Contents, waitMs = 0) => {
    const lines = Object.entries(has).map(([id, content]) => `${id}\u0002G\u0002${md5Of(content)}\u0001`);
    const form = { "Listening-Configs": lines.join(""), accessToken: "shop" };
    return served.ask("POST", "cs/configs/listener", form, { "Long-Pulling-Timeout": String(waitMs) });
  };
  const own = (dataId: string) =>
    fetch(`${served.url}/v1/configurations/G/${dataId}/listeners`, {
      headers: { authorization: "Bearer shop" },
    });
  const list = async () => (await (await own("shop")).json()) as ListenerList;
  const backs = async () => (await list()).listeners.map(({ back }) => back);
  const get = (target: string) => served.ask("GET", target, undefined, { accessToken: "shop" });
  for (const dataId of ["shop", "pay"]) await publish(dataId, "one");
  return { ...served, publish, connect, poll, own, list, backs, get };
}

test.each(["pay", ""])("the refused listener %j does not stop the others of its request", async (refused) => {
  const { connect, poll, publish, backs } = await serveListeners();
  const client = connect();
  const has = { [refused]: "old", shop: "one" };
  expect((await client.listen(has))[1]).toMatchObject({ success: true, changedConfigs: [] });
  const polled = poll(has, 30_000);
  await expect.poll(backs).toEqual([0, 0]);
  for (const dataId of ["pay", "shop"]) await publish(dataId, "two");
  expect(await client.heard()).toMatchObject(["ConfigChangeNotifyRequest", { dataId: "shop" }]);
  expect((await polled).text).toBe("shop%02G%01");
  expect((await poll({ [refused]: "old" })).status).toBe(refused === "" ? 400 : 403);
});

test("a refusal has the type of the request's response, except for Go's client, which would hide it", async () => {
  const { connect } = await serveListeners();
  const refusal = { resultCode: 500, errorCode: 403, success: false };
  expect(await connect().listen({ pay: "one" })).toMatchObject(["ConfigChangeBatchListenResponse", refusal]);
  expect(await connect("wrong").ask("ConfigQueryRequest")).toMatchObject(["ConfigQueryResponse", refusal]);
  expect(await connect().ask("ServiceQueryRequest")).toMatchObject(["QueryServiceResponse", refusal]);
  const go = connect("shop", { clientVersion: "Nacos-Go-Client:v2.2.7" });
  expect(await go.ask("InstanceRequest")).toMatchObject(["ErrorResponse", refusal]);
});

test("a client that only acknowledges a push is still behind, and gets another push", async () => {
  const { connect, publish, backs } = await serveListeners();
  const client = connect("shop", python);
  await client.listen({ shop: "one" });
  await publish("shop", "two");
  const [, { requestId }] = await client.heard();
  client.say("ConfigChangeNotifyResponse", { requestId, resultCode: 200 });
  // A round trip on the same connection, so that the member reads the acknowledgement before the reminder is due.
  await client.ask("HealthCheckRequest");
  vi.advanceTimersByTime(firstReminderMs);
  expect(await client.heard()).toMatchObject(["ConfigChangeNotifyRequest", { dataId: "shop" }]);
  expect(await backs()).toEqual([1]);
  await client.listen({ shop: "two" });
  expect(await backs()).toEqual([0]);
});

test("Java's client is not reminded while it may still be reading", async () => {
  const { connect, publish } = await serveListeners();
  const [client, reminded] = [connect("admin"), connect("admin", python)];
  for (const one of [client, reminded]) await one.listen({ shop: "one", pay: "one" });
  await publish("shop", "two");
  const [, { requestId }] = await client.heard();
  client.say("ConfigChangeNotifyResponse", { requestId, resultCode: 200 });
  await reminded.heard();
  vi.advanceTimersByTime(firstReminderMs);
  await reminded.heard();
  await publish("pay", "two");
  expect((await client.heard())[1].dataId).toBe("pay");
});

test("Go's client is also told of a change whose push has crossed its request", async () => {
  const { connect, publish } = await serveListeners();
  const client = connect("admin", { clientVersion: "Nacos-Go-Client:v2.2.7" });
  await client.listen({ shop: "one", pay: "one" });
  await publish("pay", "two");
  await client.heard();
  expect((await client.listen({ shop: "one" }))[1].changedConfigs).toMatchObject([{ dataId: "pay" }]);
  expect((await client.listen({ pay: "two" }))[1].changedConfigs).toEqual([]);
});

test("a stopping member sends Go's client a push for each configuration, so that it listens again elsewhere", async () => {
  const { connect, server } = await serveListeners();
  const client = connect("admin", { clientVersion: "Nacos-Go-Client:v2.2.7" });
  await client.listen({ shop: "one", pay: "one" });
  const stopped = server.stop(10_000);
  for (const dataId of ["shop", "pay"])
    expect(await client.heard()).toMatchObject(["ConfigChangeNotifyRequest", { dataId }]);
  client.kill();
  await stopped;
});

test("a starting member accepts a listener at once, and tells it of a change later, even without a leader", async () => {
  const { connect, member } = await serveListeners();
  Object.assign(member, { starting: true, stale: unknownStaleMs, read: () => new Promise(() => {}) });
  const client = connect();
  expect((await client.listen({ shop: "old" }))[1].changedConfigs).toEqual([]);
  member.starting = false;
  vi.advanceTimersByTime(firstReminderMs);
  expect((await client.heard())[0]).toBe("ConfigChangeNotifyRequest");
  expect((await client.listen({ shop: "old" }))[1].changedConfigs).toMatchObject([{ dataId: "shop" }]);
});

test("a member that has just restarted delays the connections of Python's client, and no others", async () => {
  const { connect, member } = await serveListeners();
  member.starting = true;
  const client = connect();
  const order: string[] = [];
  const check = async (userAgent: string) => {
    await Object.assign(client, { userAgent }).ask("ServerCheckRequest");
    order.push(userAgent);
  };
  const delayed = check("grpc-python-asyncio/1.66.1");
  await check("grpc-go/1.56.3");
  await advanceDuring(delayed);
  expect(order).toEqual(["grpc-go/1.56.3", "grpc-python-asyncio/1.66.1"]);
});

test("each connection is listed with its version, until it stops listening or ends", async () => {
  const { connect, publish, list, backs } = await serveListeners();
  await publish("shop", "two");
  const [current, behind, strange] = [connect(), connect(), connect()];
  await current.listen({ shop: "two" });
  await behind.listen({ shop: "one" });
  await strange.listen({ shop: "other" });
  const named = { address: "127.0.0.1", application: "cart", client: java.clientVersion, token: "shop" };
  const listeners = [{ ...named, back: 1 }, { back: null }, { back: 0 }];
  expect(await list()).toMatchObject({ total: 3, current: 1, allCurrent: false, listeners });
  behind.kill();
  await strange.listen({ shop: "other" }, false);
  await expect.poll(backs).toEqual([0]);
  expect((await list()).allCurrent).toBe(true);
});

test("HTTP clients at one address stay listed between their polls, once each", async () => {
  const { poll, publish, backs } = await serveListeners();
  const both = [poll({ shop: "one" }, 30_000), poll({ shop: "one" }, 30_000)];
  await expect.poll(backs).toEqual([0, 0]);
  await publish("shop", "two");
  await Promise.all(both);
  expect(await backs()).toEqual([1, 1]);
  for (const shop of ["two", "two", "one", "two"]) await poll({ shop });
  expect(await backs()).toEqual([1, 0]);
});

test("Nacos' lists show the process that is behind, and only what the token covers", async () => {
  const { connect, get, own } = await serveListeners();
  for (const shop of ["one", "old", "one"]) await connect("admin").listen({ shop, pay: "one" });
  const md5 = md5Of("old");
  expect((await get("cs/configs/listener?dataId=shop&group=G")).json).toEqual({
    collectStatus: 200,
    lisentersGroupkeyStatus: { "127.0.0.1": md5 },
  });
  expect((await get("v3/admin/cs/config/listener?dataId=shop&groupName=G")).json.data).toEqual({
    queryType: "config",
    listenersStatus: { "127.0.0.1": md5 },
  });
  expect((await get("cs/listener?ip=127.0.0.1")).json.lisentersGroupkeyStatus).toEqual({ "shop+G": md5 });
  const at = async (query: string) => (await get(`v3/admin/cs/listener?${query}`)).json.data.listenersStatus;
  expect(await at("ip=127.0.0.1")).toEqual({ "shop+G+public": md5 });
  expect([await at("ip=127.0.0.2"), await at("ip=127.0.0.1&namespaceId=other")]).toEqual([{}, {}]);
  expect((await get("cs/configs/listener?dataId=pay&group=G")).status).toBe(403);
  expect([(await own("pay")).status, (await own("shop-typo")).status]).toEqual([403, 404]);
});

test("a silent member makes the result not known", async () => {
  const { connect, member, list, get } = await serveListeners();
  await connect().listen({ shop: "one" });
  member.unreachable = ["n2"];
  expect(await list()).toMatchObject({ total: 1, current: 1, allCurrent: null, silentMembers: ["n2"] });
  for (const target of ["cs/configs/listener?dataId=shop&group=G", "cs/listener?ip=127.0.0.1"])
    expect(await get(target)).toMatchObject({ status: 503, text: expect.stringContaining("n2 did not") });
});
