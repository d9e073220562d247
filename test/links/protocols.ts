/** Providers, consumers and persistent keys in each protocol. The same code speaks to the old registry and to Rollcall. */

import { onTestFinished } from "vitest";
import { flags, ZooKeeperClient } from "../support/clients/zookeeper-client.ts";

export type ProtocolName = keyof typeof protocols;

/** `at`: `[TOKEN@]HOST:PORT` of a registry. A provider of the service `web` is known by its port. */
export interface Protocol {
  /** The keys and configurations that these functions write, as the resources of a grant. */
  readonly resources: readonly string[];
  /** Registers a provider, and returns how to deregister it. */
  provide(at: string, port: number): Promise<() => Promise<void>>;
  /** The providers that a consumer would call, sorted. */
  consume(at: string): Promise<readonly number[]>;
  readonly keys?: {
    /** For `--keys`. A name follows it. */
    readonly prefix: string;
    /** Null deletes the key. */
    write(at: string, name: string, value: string | null): Promise<void>;
    read(at: string, name: string): Promise<string | null>;
    /** Takes a lock, and returns how to release it. */
    lock?(at: string, name: string): Promise<() => Promise<void>>;
  };
}

// oxlint-disable-next-line typescript/no-explicit-any -- a test looks into it freely
export type Json = any;

const host = "10.0.0.1";

/** Null for 404. */
export async function ask(method: string, url: string, body?: object | string): Promise<string | null> {
  const isJson = typeof body === "object" && !(body instanceof URLSearchParams);
  const { username: token, origin, pathname, search } = new URL(`http://${url}`);
  const response = await fetch(origin + pathname + search, {
    method,
    headers: {
      accept: "application/json",
      ...(isJson && { "content-type": "application/json" }),
      ...(token !== "" && { authorization: `Bearer ${token}` }),
    },
    ...(body !== undefined && { body: isJson ? JSON.stringify(body) : body }),
  });
  const text = await response.text();
  if (!response.ok && response.status !== 404)
    throw new Error(`${method} ${url}: ${response.status} ${text}`);
  return response.ok ? text : null;
}

export const json = async (method: string, url: string, body?: object): Promise<Json> =>
  JSON.parse((await ask(method, url, body)) ?? "null");
const sorted = (ports: readonly number[]): number[] =>
  [...new Set(ports)].sort((left, right) => left - right);
const base64 = (text: string): string => Buffer.from(text).toString("base64");
const later = (work: () => Promise<unknown>) => async (): Promise<void> => {
  await work();
};

const consul: Protocol = {
  resources: ["keys:config/"],
  async provide(at, port) {
    const service = {
      ID: `web-${port}`,
      Name: "web",
      Address: host,
      Port: port,
      Check: { TTL: "10m", Status: "passing" },
    };
    await ask("PUT", `${at}/v1/agent/service/register`, service);
    return later(() => ask("PUT", `${at}/v1/agent/service/deregister/web-${port}`));
  },
  consume: async (at) =>
    sorted((await json("GET", `${at}/v1/health/service/web?passing`)).map((one: Json) => one.Service.Port)),
  keys: {
    prefix: "config/",
    write: async (at, name, value) => {
      await ask(value === null ? "DELETE" : "PUT", `${at}/v1/kv/config/${name}`, value ?? undefined);
    },
    read: (at, name) => ask("GET", `${at}/v1/kv/config/${name}?raw`),
    async lock(at, name) {
      const { ID } = await json("PUT", `${at}/v1/session/create`, { Behavior: "delete" });
      await ask("PUT", `${at}/v1/kv/config/${name}?acquire=${ID}`, "held");
      return later(() => ask("PUT", `${at}/v1/session/destroy/${ID}`));
    },
  },
};

const eureka: Protocol = {
  resources: [],
  async provide(at, port) {
    const instance = {
      instanceId: `${host}:web:${port}`,
      app: "WEB",
      hostName: host,
      ipAddr: host,
      vipAddress: "web",
      status: "UP",
      port: { $: port, "@enabled": "true" },
      dataCenterInfo: { "@class": "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo", name: "MyOwn" },
      leaseInfo: { durationInSecs: 600 },
      metadata: { "management.port": String(port) },
      lastDirtyTimestamp: String(Date.now()),
    };
    await ask("POST", `${at}/eureka/apps/WEB`, { instance });
    return later(() => ask("DELETE", `${at}/eureka/apps/WEB/${instance.instanceId}`));
  },
  async consume(at) {
    const { applications } = await json("GET", `${at}/eureka/apps`);
    const instances = applications.application.flatMap((app: Json) => app.instance);
    return sorted(
      instances
        .filter((one: Json) => one.vipAddress === "web" && one.status === "UP")
        .map((one: Json) => one.port.$),
    );
  },
};

const nacos: Protocol = {
  resources: ["default/configurations"],
  async provide(at, port) {
    const metadata = JSON.stringify({
      "preserved.heart.beat.timeout": "600000",
      "preserved.ip.delete.timeout": "600000",
    });
    const url = `${at}/nacos/v1/ns/instance?${new URLSearchParams({ serviceName: "web", ip: host, port: String(port), metadata }).toString()}`;
    await ask("POST", url);
    return later(() => ask("DELETE", url));
  },
  consume: async (at) =>
    sorted(
      (await json("GET", `${at}/nacos/v1/ns/instance/list?serviceName=web&healthyOnly=true`)).hosts.map(
        (one: Json) => one.port,
      ),
    ),
  keys: {
    prefix: "CONFIG/",
    async write(at, name, content) {
      const url = `${at}/nacos/v1/cs/configs?group=CONFIG&dataId=${name}`;
      await (content === null ? ask("DELETE", url) : ask("POST", url, new URLSearchParams({ content })));
    },
    read: (at, name) => ask("GET", `${at}/nacos/v1/cs/configs?group=CONFIG&dataId=${name}`),
  },
};

async function putWithLease(
  at: string,
  key: (lease: string) => string,
  value: string,
): Promise<() => Promise<void>> {
  const { ID } = await json("POST", `${at}/v3/lease/grant`, { TTL: 600 });
  await ask("POST", `${at}/v3/kv/put`, { key: base64(key(ID)), value: base64(value), lease: ID });
  return later(() => ask("POST", `${at}/v3/lease/revoke`, { ID }));
}

/** As go-zero. */
const etcd: Protocol = {
  resources: ["keys:web.rpc/", "keys:config/"],
  provide: (at, port) => putWithLease(at, (lease) => `web.rpc/${lease}`, `${host}:${port}`),
  async consume(at) {
    const { kvs = [] } = await json("POST", `${at}/v3/kv/range`, {
      key: base64("web.rpc/"),
      range_end: base64("web.rpc0"),
    });
    return sorted(kvs.map(({ value }: Json) => Number(atob(value).split(":")[1])));
  },
  keys: {
    prefix: "/config/",
    async write(at, name, value) {
      const key = base64(`/config/${name}`);
      await ask(
        "POST",
        `${at}/v3/kv/${value === null ? "deleterange" : "put"}`,
        value === null ? { key } : { key, value: base64(value) },
      );
    },
    async read(at, name) {
      const { kvs } = await json("POST", `${at}/v3/kv/range`, { key: base64(`/config/${name}`) });
      return kvs === undefined ? null : Buffer.from(kvs[0].value, "base64").toString();
    },
    lock: (at, name) => putWithLease(at, () => `/config/${name}`, "held"),
  },
};

async function openSession(at: string, timeoutMs?: number): Promise<ZooKeeperClient> {
  const { username: token, port } = new URL(`zookeeper://${at}`);
  const client = await new ZooKeeperClient(Number(port)).start(timeoutMs);
  return token === "" ? client : client.authenticate(`any:${token}`);
}

async function withSession<Result>(
  at: string,
  work: (client: ZooKeeperClient) => Promise<Result>,
): Promise<Result> {
  const client = await openSession(at);
  try {
    return await work(client);
  } finally {
    await client.ask("closeSession").catch(() => {});
    client.disconnect();
  }
}

async function createWithParents(
  client: ZooKeeperClient,
  path: string,
  data: string,
  flag: number,
): Promise<void> {
  for (const { index } of path.matchAll(/(?<=.)\//g))
    await client.create(path.slice(0, index)).catch(unless("nodeExists"));
  await client.create(path, data, flag);
}

const unless = (name: string) => (error: Error) => {
  if (error.message !== name) throw error;
  return null;
};

/** The session is long enough to need no pings. */
async function createEphemeral(at: string, path: string): Promise<() => Promise<void>> {
  const client = await openSession(at, 300_000);
  onTestFinished(() => client.disconnect());
  await createWithParents(client, path, "", flags.ephemeral);
  return later(() => client.ask("closeSession"));
}

/** As Dubbo, whose URLs differ from start to start. */
let starts = 0;
const zookeeper: Protocol = {
  resources: ["keys:dubbo/", "keys:config/"],
  provide: (at, port) =>
    createEphemeral(
      at,
      `/dubbo/web/providers/${encodeURIComponent(`dubbo://${host}:${port}/web?timestamp=${(starts += 1)}`)}`,
    ),
  async consume(at) {
    const names = await withSession(at, (client) =>
      client.children("/dubbo/web/providers").catch(unless("noNode")),
    );
    return sorted((names ?? []).map((name) => Number(new URL(decodeURIComponent(name)).port)));
  },
  keys: {
    prefix: "/config",
    write: (at, name, value) =>
      withSession(at, async (client) => {
        const path = `/config/${name}`;
        if (value === null) return client.delete(path);
        if ((await client.set(path, value).catch(unless("noNode"))) === null)
          await createWithParents(client, path, value, flags.persistent);
      }),
    read: (at, name) => withSession(at, (client) => client.data(`/config/${name}`).catch(unless("noNode"))),
    lock: (at, name) => createEphemeral(at, `/config/${name}`),
  },
};

export const protocols = { consul, eureka, nacos, etcd, zookeeper } as const;
