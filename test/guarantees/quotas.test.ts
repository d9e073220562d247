/** A quota bounds what a token makes the cluster store, with every kind of write of every protocol. */

import { expect, onTestFinished, test } from "vitest";
import { seededRandom } from "../support/random.ts";
import { flags, ZooKeeperClient } from "../support/clients/zookeeper-client.ts";
import { allDrivers } from "./all-drivers.ts";
import { aToken, aWorld, type Protocol } from "./world.ts";

const quota = 16 * 1024;

/** See "Shares" in the manual's teams.md. */
const factor = 6;

/** The windows that count for no token: changes for watches with the histories, the audit trail, and Consul's events. */
const shared = /^(event|window|trail|trailblock)\/|^key\/members\//;

async function aCluster(protocols: readonly Protocol[]) {
  const { leader } = await aWorld(protocols, [aToken("shop"), aToken("pay")], { usualToken: "shop" });
  const limit = (bytes: number) => leader.ask("PUT", "/v1/quotas/token/shop", { bytes });
  await limit(quota);
  const records = new Map<string, number>();
  /** The size of the records that a snapshot would hold. */
  const storedBytes = (): number => {
    const { puts, deletes } = leader.member.registry.takeChanges();
    for (const key of deletes) records.delete(key);
    for (const [key, bytes] of puts) if (!shared.test(key)) records.set(key, key.length + bytes.length);
    return records.values().reduce((sum, bytes) => sum + bytes, 0);
  };
  /** Throws unless the request succeeds, or the quota refuses it. */
  const ask = async (protocol: Protocol, request: string, body?: object, by = "shop", key?: string) => {
    const { url, ports } = leader.at(protocol);
    const [method, path] = request.split(" ") as [string, string];
    const headers = { authorization: `Bearer ${by}`, ...(key !== undefined && { "idempotency-key": key }) };
    const response = await fetch((protocol === "native" ? url : `http://127.0.0.1:${ports[0]}`) + path, {
      method,
      headers,
      body: body === undefined ? null : JSON.stringify(body),
    });
    const text = await response.text();
    if (!response.ok && !/quota of token shop|space exceeded/.test(text))
      throw new Error(`${request}: ${text}`);
    return { isDone: response.ok, text };
  };
  const zookeeper = async (before?: ZooKeeperClient): Promise<ZooKeeperClient> => {
    const client = new ZooKeeperClient(leader.at("zookeeper").ports[0]!);
    onTestFinished(() => client.disconnect());
    return (await client.start(60_000, before)).authenticate("any:shop");
  };
  const at = (protocol: Protocol) => leader.at(protocol);
  return { member: leader.member, at, limit, storedBytes, ask, zookeeper };
}

type Cluster = Awaited<ReturnType<typeof aCluster>>;

/** `name` is new each time. `text` has 100 to 120 characters. */
type Write = (cluster: Cluster, name: string, text: string) => Promise<unknown>;

const address = { host: "10.0.0.1", port: 80 };
const configuration = (name: string): string => `/nacos/v1/cs/configs?tenant=${name}&group=G&dataId=app`;

/** For clients that show a refusal as an error. The test checks that the first writes were stored. */
const refused = (): void => {};

const writes: readonly (readonly [title: string, protocol: Protocol, write: Write])[] = [
  ...allDrivers.flatMap(({ protocol, driver: { title, provide, store } }) => {
    const register: Write = async ({ at }, name) =>
      "lacks" in provide || provide(at(protocol), name, 80).catch(refused);
    const put: Write = async ({ at }, name, text) =>
      "lacks" in store || store.put(at(protocol), name, text.repeat(10)).catch(refused);
    return [
      ...("lacks" in provide ? [] : [[`registrations by ${title}`, protocol, register] as const]),
      ...("lacks" in store ? [] : [[`values by ${title}`, protocol, put] as const]),
    ];
  }),
  [
    "settings",
    "native",
    ({ ask }, name) => ask("native", `PUT /v1/services/${name}/settings`, { protectionMinInstances: 9 }),
  ],
  [
    "instances that get an override and leave",
    "native",
    async ({ ask }, name, text) => {
      const path = `/v1/services/${name}/instances/a`;
      await ask("native", `PUT ${path}`, address);
      await ask("native", `PUT ${path}/override`, { reason: "test", tags: [text.repeat(10)] });
      await ask("native", `DELETE ${path}`);
    },
  ],
  [
    "writes with an idempotency key",
    "native",
    ({ ask }, name, text) =>
      ask(
        "native",
        "PUT /v1/services/web/instances/a",
        { ...address, tags: [text.repeat(10)] },
        "shop",
        name,
      ),
  ],
  ["etcd leases", "etcd", ({ ask }) => ask("etcd", "POST /v3/lease/grant", { TTL: 3_600 })],
  [
    "Consul sessions",
    "consul",
    ({ ask }, _, text) => ask("consul", "PUT /v1/session/create", { Name: text.repeat(10) }),
  ],
  [
    "Consul nodes",
    "consul",
    ({ ask }, Node) => ask("consul", "PUT /v1/catalog/register", { Node, Address: address.host }),
  ],
  ["ZooKeeper sessions", "zookeeper", ({ zookeeper }) => zookeeper().catch(refused)],
  [
    "ZooKeeper ACLs",
    "zookeeper",
    async ({ zookeeper }, name, text) => {
      const client = await zookeeper();
      await client.createWith(`/${name}`, "digest", `${text.repeat(30)}:x`).catch(refused);
      await client.ask("closeSession");
    },
  ],
  [
    "deleted configurations",
    "nacos",
    async ({ ask }, name, text) => {
      await ask("nacos", `POST ${configuration(name)}&content=${text.repeat(10)}`);
      await ask("nacos", `DELETE ${configuration(name)}`);
    },
  ],
  [
    "Nacos services",
    "nacos",
    ({ ask }, name, text) => ask("nacos", `POST /nacos/v1/ns/service?serviceName=${name}&metadata=a=${text}`),
  ],
  [
    "Nacos namespaces",
    "nacos",
    ({ ask }, name, text) =>
      ask(
        "nacos",
        `POST /nacos/v1/console/namespaces?customNamespaceId=${name}&namespaceName=n&namespaceDesc=${text}`,
      ),
  ],
];

function* freshValues(): Generator<readonly [name: string, text: string], never> {
  const random = seededRandom(1);
  for (let i = 100; ; i += 1) yield [`n${i}`, "x".repeat(100 + Math.floor(20 * random()))];
}

test.for(writes)("%s stop growing within the quota, and show in usage", async ([, protocol, write]) => {
  const cluster = await aCluster([protocol]);
  const values = freshValues();
  const growthBy = async (times: number): Promise<number> => {
    const before = cluster.storedBytes();
    for (let i = 0; i < times; i += 1) await write(cluster, ...values.next().value);
    return cluster.storedBytes() - before;
  };
  // Each write counts at least 400 bytes.
  const first = await growthBy(40);
  expect(first).toBeGreaterThan(0);
  expect(await growthBy(15)).toBeLessThan(first / 10);
  expect(first).toBeLessThan(2 * quota);
  const { tokens } = JSON.parse((await cluster.ask("native", "GET /v1/usage")).text);
  expect(tokens).toMatchObject([{ name: "shop" }]);
  expect(tokens[0].bytes).toBeGreaterThan(Math.max(first, quota / 2));
});

test(`all kinds of write together store at most ${factor} times the quota`, { timeout: 30_000 }, async () => {
  const cluster = await aCluster([...new Set(writes.map(([, protocol]) => protocol))]);
  const [values, random] = [freshValues(), seededRandom(2)];
  for (let i = 0; i < 400; i += 1) {
    const [, , write] = writes[Math.floor(random() * writes.length)]!;
    // With a full quota, the later steps of a write fail too.
    await write(cluster, ...values.next().value).catch(refused);
  }
  const { bytes } = cluster.member.registry.usage.of("token", "shop");
  expect(bytes).toBeGreaterThan(quota);
  expect(bytes).toBeLessThan(factor * quota);
  expect(cluster.storedBytes()).toBeLessThan(bytes);
  expect((await cluster.ask("etcd", "POST /v3/lease/grant", { TTL: 60 }, "pay")).isDone).toBe(true);
});

test("a token with a full quota keeps its ZooKeeper session, and gets another one to delete a node", async () => {
  const { limit, zookeeper } = await aCluster(["zookeeper"]);
  const first = await zookeeper();
  await first.create("/lasting");
  await first.create("/own", "", flags.ephemeral);
  await limit(1);
  await expect(first.create("/more")).rejects.toThrow("quotaExceeded");
  const [continued, second] = [await zookeeper(first), await zookeeper()];
  await second.delete("/lasting");
  expect(await continued.children("/")).toEqual(["own", "zookeeper"]);
});

test("a token with a full quota deletes a configuration, and can restore it later", async () => {
  const { ask, limit } = await aCluster([]);
  await ask("native", "PUT /v1/configurations/G/app", { content: "x" });
  await limit(1);
  expect((await ask("native", "DELETE /v1/configurations/G/app")).isDone).toBe(true);
  await limit(quota);
  expect((await ask("native", "POST /v1/configurations/G/app/restore")).isDone).toBe(true);
});

test("a token without a quota does not push out the deleted configuration of another", async () => {
  const { ask } = await aCluster([]);
  for (let i = 0; i <= 7; i += 1) {
    const [by, content] = i === 0 ? ["pay", "x"] : ["admin", "x".repeat(1_500_000)];
    await ask("native", `PUT /v1/configurations/G/${i}`, { content }, by);
    await ask("native", `DELETE /v1/configurations/G/${i}`, undefined, by);
  }
  const { configurations } = JSON.parse((await ask("native", "GET /v1/configurations?deleted=true")).text);
  expect(configurations.map(({ dataId }: { dataId: string }) => dataId).join("")).toBe("034567");
});

test("an instance that a member registers again for a Nacos client counts for the client's token", async () => {
  const { at, ask, member } = await aCluster(["nacos"]);
  const { provide } = allDrivers.find(({ driver }) => driver.title === "Nacos gRPC")!.driver;
  if ("lacks" in provide) throw new Error(provide.lacks);
  await provide(at("nacos"), "web", 80);
  const { id, incarnation } = member.registry.instances("default", "web")[0]!;
  await ask("native", `DELETE /v1/services/web/instances/${encodeURIComponent(id)}`, undefined, "admin");
  await expect
    .poll(() => member.registry.instances("default", "web")[0]?.incarnation)
    .toBeGreaterThan(incarnation);
  expect(member.registry.usage.of("token", "shop").instances).toBe(1);
});
