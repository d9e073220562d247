/** Stores one of everything that a cluster can keep, and reads it back, through the protocol that each came with. */

import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished } from "vitest";
import { EtcdClient } from "../support/clients/etcd-client.ts";
import { waitFor } from "../support/time/wait-for.ts";
import { flags, ZooKeeperClient } from "../support/clients/zookeeper-client.ts";

/** Where one member answers. */
export interface Addresses {
  readonly http: string;
  readonly consul: string;
  readonly etcd: string;
  readonly zookeeperPort: number;
  /** Null for the first release, which has neither Nacos nor traffic splits. */
  readonly nacos: string | null;
}

/** What has to live as long as what is stored. */
export interface Holders {
  /** A ZooKeeper session that holds a node. */
  readonly session: ZooKeeperClient;
  /** The leader connects to it again and again, to run the checks of Consul and Nacos clients. */
  readonly checked: Server;
}

/** Longer than the test takes. */
const longMs = 3_600_000;
const zookeeperSessionMs = 300_000;

const instances = "/v1/services/shop/instances";
/** A repeated request with this key gets the first answer. */
const removal = { path: `${instances}/removed`, headers: { "idempotency-key": "removal" } };

const bytes = (text: string): Uint8Array => Buffer.from(text);
const textOf = (value: Uint8Array): string => Buffer.from(value).toString();
const allKeys = { key: bytes("a"), rangeEnd: bytes("z") };

interface ConsulEntry {
  readonly Service: Readonly<Record<"ID" | "Tags" | "Address" | "Port" | "Meta", unknown>>;
  readonly Checks: readonly { readonly ServiceID: string; readonly Status: string }[];
}

type ConsulSession = Readonly<Record<"ID" | "Name" | "Behavior" | "LockDelay" | "TTL", unknown>>;

export async function ask(
  method: string,
  url: string,
  body?: object | string,
  headers: Readonly<Record<string, string>> = {},
): Promise<unknown> {
  const response = await fetch(url, {
    method,
    headers: {
      accept: "application/json",
      ...(typeof body === "object" ? { "content-type": "application/json" } : {}),
      ...headers,
    },
    ...(body === undefined ? {} : { body: typeof body === "string" ? body : JSON.stringify(body) }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${url}: ${response.status} ${text}`);
  return text === "" ? null : JSON.parse(text);
}

/** A healthy server for the checks. It ends with the test. */
export async function startChecked(port = 0): Promise<Server> {
  const server = createServer((_, response) => response.end()).listen(port, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return server;
}

export async function storeOneOfEach(
  { http, consul, etcd, zookeeperPort, nacos }: Addresses,
  given?: Server,
): Promise<Holders> {
  const full = {
    host: "10.0.0.1",
    port: 8443,
    scheme: "https",
    version: "2.1.0",
    zone: "eu-1a",
    weight: 7,
    tags: ["blue", "canary"],
    metadata: { owner: "payments", ünï: "cödé" },
    status: "starting",
    ttlMs: longMs,
    session: "first",
  };
  const plain = { host: "10.0.0.2", port: 80, ttlMs: longMs };
  await ask("PUT", `${http}${instances}/full`, full);
  await ask("PUT", `${http}/v1/namespaces/staging/services/shop/instances/other`, plain);
  await ask("PUT", `${http}/v1/services/database/instances/permanent`, {
    ...plain,
    metadata: { "rollcall.permanent": "true" },
    ttlMs: 86_400_000,
  });
  for (const id of ["overridden", "drained", "removed"]) await ask("PUT", `${http}${instances}/${id}`, plain);
  const override = { weight: 0, tags: ["old"], status: "down", reason: "repair", endsInMs: longMs };
  for (const id of ["overridden", "removed"])
    await ask("PUT", `${http}${instances}/${id}/override`, override);
  await ask("POST", `${http}${instances}/drained/drain`, { reason: "upgrade", waitMs: 0 });
  await ask("PATCH", `${http}${instances}/full`, { weight: 8 });
  await ask("DELETE", `${http}${removal.path}`, undefined, removal.headers);

  // Of six instances whose leases end together, protection keeps three.
  await ask("PUT", `${http}/v1/services/protected/settings`, { protectionHoldMs: longMs });
  const operations = Array.from({ length: 6 }, (_, i) => ({
    op: "register",
    service: "protected",
    id: `p${i}`,
    host: "10.0.0.3",
    // During a hold, as after a slow start, an instance would replace the one before it at the same address.
    port: 1 + i,
    ttlMs: 1_000,
  }));
  await ask("POST", `${http}/v1/batch`, { operations });
  await waitFor(
    async () => {
      const list = (await ask("GET", `${http}/v1/services/protected/instances`)) as { instances: object[] };
      return list.instances.length === 3;
    },
    { what: "protection keeps half of the instances" },
  );

  const { ID: lockHolder } = (await ask("PUT", `${consul}/v1/session/create`, {
    Name: "job",
    TTL: "1h",
  })) as {
    readonly ID: string;
  };
  await ask("PUT", `${consul}/v1/kv/jobs/lock?acquire=${lockHolder}&flags=42`, "held");
  await ask("PUT", `${consul}/v1/kv/settings/colour`, "blue");
  await ask("PUT", `${consul}/v1/agent/service/register`, {
    ID: "mail-1",
    Name: "mail",
    Tags: ["smtp"],
    Address: "10.0.0.4",
    Port: 25,
    Meta: { zone: "b" },
    Check: { CheckID: "beat", TTL: "1h", Status: "passing", DeregisterCriticalServiceAfter: "2h" },
  });

  const checked = given ?? (await startChecked());
  const { port } = checked.address() as AddressInfo;
  await ask("PUT", `${consul}/v1/agent/service/register`, {
    Name: "checked",
    Check: { TCP: `127.0.0.1:${port}`, Interval: "1s" },
  });

  await ask("POST", `${http}/eureka/apps/ORDERS`, {
    instance: {
      instanceId: "orders-1",
      app: "ORDERS",
      hostName: "10.0.0.5",
      ipAddr: "10.0.0.5",
      vipAddress: "orders",
      healthCheckUrl: "http://10.0.0.5:8080/health",
      statusPageUrl: "http://10.0.0.5:8080/info",
      status: "UP",
      port: { $: 8080, "@enabled": "true" },
      leaseInfo: { durationInSecs: longMs / 1_000 },
      metadata: { zone: "c" },
    },
  });
  await ask("POST", `${http}/_geerpc_/registry`, undefined, { "X-Geerpc-Server": "tcp@10.0.0.6:9999" });

  const client = new EtcdClient(etcd);
  const { id: lease } = await client.ask("leaseGrant", { ttl: longMs / 1_000 });
  await client.ask("put", { key: bytes("config/a"), value: bytes("1") });
  await client.ask("put", { key: bytes("config/a"), value: bytes("2") });
  await client.ask("put", { key: bytes("leased/a"), value: bytes("3"), lease });
  await client.ask("put", { key: bytes("/rpcx/Arith/tcp@10.0.0.7:8972"), value: bytes("weight=7"), lease });

  const session = await new ZooKeeperClient(zookeeperPort).start(zookeeperSessionMs);
  await session.create("/jobs", "list", flags.container);
  await session.create("/jobs/lock-", "mine", flags.ephemeralSequential);
  await session.create("/jobs/kept", "for ever");
  if (nacos !== null) await storeLaterKinds(http, nacos, port);
  return { session, checked };
}

const configuration = "/nacos/v1/cs/configs?tenant=staging&group=SHOP&dataId=app.yaml";
const nacosService = "serviceName=stock&groupName=SHOP";

/** Nacos answers with plain text. */
async function askNacos(method: string, url: string): Promise<string> {
  const response = await fetch(url, { method });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${url}: ${response.status} ${text}`);
  return text;
}

/** What came after the first release. */
async function storeLaterKinds(http: string, nacos: string, checkedPort: number): Promise<void> {
  await ask("PUT", `${http}/v1/services/shop/settings`, { trafficSplit: { "2.1.0": 10 } });
  for (const content of ["colour: red", "colour: grün"])
    await askNacos("POST", `${nacos}${configuration}&type=yaml&content=${encodeURIComponent(content)}`);
  const instance = `ip=127.0.0.1&port=${checkedPort}&weight=2.5&clusterName=east&ephemeral=false`;
  await askNacos("POST", `${nacos}/nacos/v1/ns/instance?${nacosService}&${instance}&metadata={"zone":"d"}`);
}

async function readLaterKinds(http: string, nacos: string): Promise<object> {
  const { hosts } = (await ask("GET", `${nacos}/nacos/v1/ns/instance/list?${nacosService}`)) as {
    readonly hosts: readonly Record<string, unknown>[];
  };
  const published = await fetch(nacos + configuration);
  return {
    split: ((await ask("GET", `${http}/v1/services/shop/instances`)) as { trafficSplit: object })
      .trafficSplit,
    configuration: [await published.text(), published.headers.get("config-type")],
    hosts: hosts.map(({ ip, port, weight, clusterName, ephemeral, healthy, metadata }) => ({
      ip,
      port,
      weight,
      clusterName,
      ephemeral,
      healthy,
      metadata,
    })),
  };
}

/** Everything that `storeOneOfEach` has stored, as this member shows it, without times that pass. */
export async function readAll(
  { http, consul, etcd, zookeeperPort, nacos }: Addresses,
  { session }: { readonly session?: Pick<ZooKeeperClient, "session" | "seen"> },
) {
  const read = async (url: string): Promise<unknown> => withoutTimes(await ask("GET", url));
  const list = async (path: string): Promise<object> => {
    const { protected: isProtected, instances } = (await read(http + path)) as Record<string, unknown>;
    return { isProtected, instances };
  };
  const client = new EtcdClient(etcd);
  const { kvs } = await client.ask("range", allKeys);
  const { leases } = await client.ask("leaseLeases", {});
  const lifetimes = leases.map(({ id }) => client.ask("leaseTimeToLive", { id, keys: true }));
  const zookeeper = await new ZooKeeperClient(zookeeperPort).start(zookeeperSessionMs, session);
  const jobs: unknown[] = [];
  for (const name of (await zookeeper.children("/jobs")).toSorted())
    jobs.push([name, await zookeeper.data(`/jobs/${name}`)]);
  const picture = {
    instances: await list(`${instances}?status=any`),
    history: await read(`${http}/v1/services/shop/history`),
    settings: ((await read(`${http}/v1/services/protected/settings`)) as { settings: object }).settings,
    protected: await list("/v1/services/protected/instances"),
    permanent: await read(`${http}/v1/services/database/instances/permanent`),
    otherNamespace: await list("/v1/namespaces/staging/services/shop/instances"),
    repeated: await ask("DELETE", `${http}${removal.path}`, undefined, removal.headers),
    later: nacos === null ? null : await readLaterKinds(http, nacos),
    rpcx: await list("/v1/services/Arith/instances"),
    eureka: await read(`${http}/eureka/apps/ORDERS`),
    headers: (await fetch(`${http}/_geerpc_/registry`)).headers.get("X-Geerpc-Servers"),
    consul: {
      keys: await read(`${consul}/v1/kv/?recurse`),
      sessions: ((await read(`${consul}/v1/session/list`)) as ConsulSession[]).map(
        ({ ID, Name, Behavior, LockDelay, TTL }) => ({ ID, Name, Behavior, LockDelay, TTL }),
      ),
      passing: ((await read(`${consul}/v1/health/service/mail?passing`)) as ConsulEntry[]).map(
        ({ Service: { ID, Tags, Address, Port, Meta }, Checks }) => ({
          ID,
          Tags,
          Address,
          Port,
          Meta,
          // Without those of its machine.
          checks: Checks.filter(({ ServiceID }) => ServiceID === ID).map(({ Status }) => Status),
        }),
      ),
    },
    etcd: {
      keys: kvs.map(({ key, value, ...numbers }) => ({ ...numbers, key: textOf(key), value: textOf(value) })),
      leases: (await Promise.all(lifetimes)).map(({ id, grantedTtl, keys }) => ({
        id,
        grantedTtl,
        keys: keys.map(textOf),
      })),
    },
    zookeeper: {
      session: zookeeper.session.id,
      jobs,
    },
  };
  zookeeper.disconnect();
  return picture;
}

/** What `readAll` must show after a restore: the same data, under stand-ins for the leases and sessions. */
export function withEndedSessions({
  consul,
  etcd,
  zookeeper,
  ...rest
}: Awaited<ReturnType<typeof readAll>>): object {
  const otherThan = (id: unknown): unknown =>
    expect.toSatisfy((found: unknown) => Boolean(found) && found !== id);
  return {
    ...rest,
    consul: {
      ...consul,
      keys: (consul.keys as readonly Readonly<{ Session?: string; ModifyIndex: number }>[]).map((key) =>
        key.Session
          ? { ...key, Session: otherThan(key.Session), ModifyIndex: otherThan(key.ModifyIndex) }
          : key,
      ),
      sessions: consul.sessions.map(({ ID, Behavior }) => ({
        ID: otherThan(ID),
        Name: "ended by a restore",
        Behavior,
      })),
    },
    etcd: {
      keys: etcd.keys.map((key) => (key.lease === 0n ? key : { ...key, lease: otherThan(key.lease) })),
      leases: etcd.leases.map((lease) => ({ ...lease, id: otherThan(lease.id) })),
    },
    zookeeper: { jobs: zookeeper.jobs },
  };
}

/** Looks at what only shows when something happens. Changes what is stored. */
export async function mustStillWork({ http, consul }: Addresses, { checked }: Holders): Promise<void> {
  let connections = 0;
  checked.on("connection", () => (connections += 1));
  await waitFor(() => connections > 0, { what: "the leader checks an instance" });
  await waitFor(
    async () => ((await ask("GET", `${consul}/v1/health/service/checked?passing`)) as object[]).length === 1,
    { what: "the instance that the leader checks is passing" },
  );
  const again = await ask("PUT", `${http}${removal.path}`, { host: "10.0.0.2", port: 80, ttlMs: longMs });
  expect(again, "the override waits for the next registration").toMatchObject({
    instance: { status: "down", override: { reason: "repair" } },
  });
}

export function withoutTimes(answer: unknown): unknown {
  return JSON.parse(JSON.stringify(answer), function (this: object, name, value: unknown) {
    // Cluster time stands still during an outage. A held instance then gets a later `leavesAt`, in a new revision.
    const isOfHold = name === "leavesAt" || (name === "revision" && "held" in this);
    return isOfHold || ["expiresInMs", "endsInMs"].includes(name) ? undefined : value;
  });
}
