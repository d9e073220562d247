/** What each protocol tells a client that is older than a restore. `real-clusters/restores/worst-day.test.ts` has the whole day. */

import { expect, onTestFinished, test } from "vitest";
import { firstLeaseOf, linkSessionsPath } from "../../src/base/lib/link-marks.ts";
import { continueAfterRestore } from "../../src/state/machine/restore.ts";
import { ask } from "../real-clusters/restores/worst-day/program.ts";
import { EtcdClient } from "../support/clients/etcd-client.ts";
import { flags, ZooKeeperClient } from "../support/clients/zookeeper-client.ts";
import { aWorld, type Protocol } from "./world.ts";

const ttlMs = 60_000;

async function aMember(protocol: Protocol) {
  const { leader } = await aWorld([protocol]);
  const { member } = leader;
  member.commit({ kind: "expire" });
  const { url, ports } = leader.at(protocol);
  const port = ports[0] ?? Number(new URL(url).port);
  return {
    member,
    port,
    http: (request: string, body?: object | string) =>
      ask(port, request, body, { authorization: "Bearer admin" }),
    listed: (service: string) => member.registry.instances("default", service).length,
    restore: () => {
      continueAfterRestore(member.registry, { term: 1, savedAtMs: 0, nowMs: 0 });
      member.advance(1);
    },
  };
}

async function withEtcd() {
  const served = await aMember("etcd");
  const client = new EtcdClient(`http://127.0.0.1:${served.port}`);
  client.headers["token"] = "admin";
  return {
    ...served,
    grant: (id: bigint) => client.ask("leaseGrant", { id, ttl: ttlMs / 1_000 }),
    put: (key: string, lease: bigint, value = "") =>
      client.ask("put", { key: Buffer.from(key), value: Buffer.from(value), lease }),
    has: async (key: string) => (await client.ask("range", { key: Buffer.from(key) })).count === 1,
    renews: async (id: bigint) => {
      const stream = client.keepAlive();
      stream.send({ id });
      return (await stream.next()).ttl > 0;
    },
  };
}

test("an etcd lease takes no write and no renewal, and its lock and its provider stay for the TTL", async () => {
  const { member, grant, put, has, renews, restore, listed } = await withEtcd();
  await grant(1n);
  await put("lock", 1n);
  await put("web.rpc/1", 1n, "10.0.0.1:80");
  restore();
  await expect(put("another lock", 1n)).rejects.toThrow("lease not found");
  expect(await renews(1n)).toBe(false);
  member.advance(ttlMs - 100);
  expect([await has("lock"), listed("web.rpc")]).toEqual([true, 1]);
  member.advance(200);
  expect([await has("lock"), listed("web.rpc")]).toEqual([false, 0]);
});

test("an etcd lease that is granted again with its id has no keys, and lasts until the next restore", async () => {
  const { grant, put, has, renews, restore } = await withEtcd();
  await grant(1n);
  await put("lock/1", 1n);
  restore();
  restore();
  await grant(1n);
  expect([await renews(1n), await has("lock/1")]).toEqual([true, false]);
  restore();
  expect(await renews(1n)).toBe(false);
});

test("the leases of links and of Kitex go on, but not one that has another key beside Kitex's", async () => {
  const { grant, put, renews, restore } = await withEtcd();
  const leases = [firstLeaseOf("old@c"), 1n, 2n];
  for (const id of leases) await grant(id);
  for (const id of [1n, 2n]) {
    const address = `10.0.0.${id}:80`;
    await put(`kitex/registry-etcd/web/${address}`, id, JSON.stringify({ network: "tcp", address }));
  }
  await put("lock", 2n);
  restore();
  expect(await Promise.all(leases.map(renews))).toEqual([true, true, false]);
});

const providerNode = "/rpcx/web/tcp@10.0.0.1:80";

/** The session `old` has a provider and a lock. */
async function withZooKeeper() {
  const served = await aMember("zookeeper");
  const connect = async (before?: ZooKeeperClient): Promise<ZooKeeperClient> => {
    const client = new ZooKeeperClient(served.port);
    onTestFinished(() => client.disconnect());
    await client.start(ttlMs, before);
    return client.session.timeoutMs === 0 ? client : client.authenticate("any:admin");
  };
  const old = await connect();
  for (const path of ["/rpcx", "/rpcx/web"]) await old.create(path);
  for (const path of [providerNode, "/lock"]) await old.create(path, "", flags.ephemeral);
  return { ...served, connect, old };
}

test("a ZooKeeper lock passes on once its holder is told, and its provider stays listed", async () => {
  const { connect, old, restore, listed } = await withZooKeeper();
  restore();
  const [next, stranger] = [await connect(), await connect()];
  stranger.session = { ...stranger.session, id: old.session.id };
  await connect(stranger);
  await expect(next.create("/lock", "", flags.ephemeral)).rejects.toThrow("nodeExists");
  expect((await connect(old)).session.timeoutMs).toBe(0);
  await next.create("/lock", "", flags.ephemeral);
  expect(listed("web")).toBe(1);
});

test("a ZooKeeper provider misses its node and creates it again, while consumers see no deletion", async () => {
  const { connect, restore, listed } = await withZooKeeper();
  restore();
  const [provider, consumer] = [await connect(), await connect()];
  const find = () => provider.ask("exists", (request) => request.text(providerNode).boolean(false));
  await expect(find()).rejects.toThrow("noNode");
  expect(await consumer.children("/rpcx/web")).toHaveLength(1);
  await consumer.data(providerNode, true);
  await provider.create(providerNode, "", flags.ephemeral);
  await find();
  await consumer.untilEvents(1);
  expect(consumer.events).not.toContain(`deleted ${providerNode}`);
  await expect(consumer.create(providerNode, "", flags.ephemeral)).rejects.toThrow("nodeExists");
  await provider.ask("closeSession");
  expect(listed("web")).toBe(0);
});

test("the node that marks a link's ZooKeeper session stays with its copies", async () => {
  const { connect, old, restore } = await withZooKeeper();
  await old.create(linkSessionsPath);
  await old.create(`${linkSessionsPath}/old@c-1`, "", flags.ephemeral);
  restore();
  expect((await connect(old)).session.timeoutMs).toBe(0);
  expect(await (await connect()).children(linkSessionsPath)).toEqual(["old@c-1"]);
});

test.each([
  ["60s", 120_000],
  ["", 30_000],
  ["0s", 30_000],
])(
  "the holder of a Consul lock with the TTL '%s' sees its loss, and the lock is free after %d ms",
  async (TTL, freeAfterMs) => {
    const { member, http, restore } = await aMember("consul");
    const id = (await http("PUT /v1/session/create", { TTL })).json.ID as string;
    await http(`PUT /v1/kv/lock?acquire=${id}`);
    const index = (await http("GET /v1/kv/lock")).headers.get("X-Consul-Index");
    restore();
    const holder = async (query = ""): Promise<unknown> =>
      (await http(`GET /v1/kv/lock${query}`)).json[0].Session;
    expect(await holder(`?index=${index}`)).not.toBe(id);
    await expect(http(`PUT /v1/kv/other?acquire=${id}`)).rejects.toThrow("invalid session");
    expect((await http(`PUT /v1/session/renew/${id}`)).isFound).toBe(false);
    member.advance(freeAfterMs - 100);
    expect(await holder()).toBeDefined();
    member.advance(200);
    expect(await holder()).toBeUndefined();
  },
);

test("a Consul query for a key that went back returns, and the next one waits for a change", async () => {
  const { member, http, restore } = await aMember("consul");
  await http("PUT /v1/kv/limit", "good");
  const lostIndex = member.registry.revision + 5;
  restore();
  const { text, headers } = await http(`GET /v1/kv/limit?raw&index=${lostIndex}`);
  expect(text).toBe("good");
  const waiting = http(`GET /v1/kv/limit?raw&index=${headers.get("X-Consul-Index")}`);
  await http(`GET /v1/kv/limit?raw&index=${lostIndex}`);
  await http("PUT /v1/kv/limit", "better");
  expect((await waiting).text).toBe("better");
});

const heartbeats = {
  native: (id: string) => ({
    register: [`PUT /v1/services/web/instances/${id}`, { host: id, port: 80, ttlMs }] as const,
    beat: `POST /v1/services/web/instances/${id}/renew`,
  }),
  consul: (ID: string) => ({
    register: [
      "PUT /v1/agent/service/register",
      { ID, Name: "web", Check: { TTL: "60s", Status: "passing" } },
    ] as const,
    beat: `PUT /v1/agent/check/pass/service:${ID}`,
  }),
};

test.each(["native", "consul"] as const)(
  "%s: only the first heartbeat of a restored instance asks for a registration, and it counts",
  async (protocol) => {
    const { member, http, restore } = await aMember(protocol);
    const register = (id: string) =>
      http(heartbeats[protocol](id).register[0], heartbeats[protocol](id).register[1]);
    const beats = async (id: string) => (await http(heartbeats[protocol](id).beat)).isFound;
    for (const id of ["old", "repeated"]) await register(id);
    expect(await beats("old")).toBe(true);
    restore();
    for (const id of ["new", "repeated"]) await register(id);
    member.advance(ttlMs - 100);
    expect(await Promise.all(["old", "repeated", "new"].map(beats))).toEqual([false, true, true]);
    member.advance(ttlMs - 100);
    expect(member.registry.service("default", "web").instances.up).toBe(3);
    expect(await beats("old")).toBe(true);
    restore();
    expect(await beats("new")).toBe(false);
  },
);

test("a Nacos heartbeat enables no restored instance", async () => {
  const { member, http, restore } = await aMember("nacos");
  const query = "accessToken=admin&serviceName=web&ip=10.0.0.1&port=80";
  await http(`POST /nacos/v1/ns/instance?${query}&enabled=false`);
  restore();
  const { json } = await http(`PUT /nacos/v1/ns/instance/beat?${query}&beat={"ip":"10.0.0.1","port":80}`);
  expect([json.code, member.registry.service("default", "web").instances.up]).toEqual([10_200, 0]);
});

test.each([
  ["goes on if its time is that of the restored registration", "1000", true],
  ["asks for a registration if its time is later", "2000", false],
  ["asks for a registration if it has no time", "0", false],
])("a Eureka heartbeat %s", async (_, time, goesOn) => {
  const { http, restore } = await aMember("native");
  const instance = { instanceId: "a", hostName: "10.0.0.1", port: 80, lastDirtyTimestamp: "1000" };
  await http("POST /eureka/apps/web", { instance });
  restore();
  const beats = async () => (await http(`PUT /eureka/apps/web/a?lastDirtyTimestamp=${time}`)).isFound;
  expect(await beats()).toBe(goesOn);
  await http("DELETE /eureka/apps/web/a");
  expect(await beats()).toBe(false);
});

test("a renewal in a batch asks for a registration too", async () => {
  const { http, restore } = await aMember("native");
  await http(...heartbeats.native("a").register);
  restore();
  const batch = { operations: [{ op: "renew", service: "web", id: "a" }] };
  for (const status of [404, 200])
    expect((await http("POST /v1/batch", batch)).json.results).toMatchObject([{ status }]);
});
