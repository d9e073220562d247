/**
 * Every read of the route tables, with parameters that lead to the sample data. A route is named here only if it needs
 * a request of its own.
 */

import { encode } from "dns-packet";
import { expect } from "vitest";
import { methods } from "../../src/protocols/etcd/methods.ts";
import { jsonPaths } from "../../src/protocols/etcd/pages.ts";
import { operations } from "../../src/protocols/zookeeper/operations.ts";
import { configurationRequests } from "../../src/protocols/nacos/grpc/configuration-requests.ts";
import { namingRequests } from "../../src/protocols/nacos/grpc/naming-requests.ts";
import type { Endpoint as OwnEndpoint, Route } from "../../src/serving/listeners/http/endpoint.ts";
import type { Policy } from "../../src/serving/policy.ts";
import { register } from "../support/values/commands.ts";
import type { LocalMember } from "../support/clusters/local-member.ts";
import { NacosClient } from "../support/clients/nacos-client.ts";
import { ZooKeeperClient } from "../support/clients/zookeeper-client.ts";
import { host, type Endpoint } from "./driver.ts";
import { admin, aToken, type Protocol, type Side } from "./world.ts";

export interface Reply {
  readonly status: number;
  readonly body: string;
  /** Whether it has any of the sample data. */
  readonly showsData: boolean;
  /** For a protocol without statuses. */
  readonly error?: Error;
}

export interface Read {
  /** Such as "consul /v1/agent/services". */
  readonly name: string;
  readonly protocol: Protocol;
  send(at: Endpoint): Promise<Reply>;
}

/** Only the sample data has these, and no request does. */
const [word, otherHost, otherLease] = ["kumquat", "10.9.8.7", "987654321"];
const base64 = (text: string): string => Buffer.from(text).toString("base64");
const otherHostInDns = String.fromCharCode(...otherHost.split(".").map(Number));
const sampleData = new RegExp([word, base64(word), otherHost, otherHostInDns, otherLease].join("|"), "i");

/** It writes the sample data. Its name is part of that data, in histories and in lists of clients. */
export const team = aToken(word, {
  read: ["services"],
  write: ["services:web", "keys:web", "configurations:web"],
});

/** Ids that the member has chosen. */
interface Made {
  readonly session: string;
  /** Of a version of the configuration. */
  readonly nid: string;
}

/** The values of the names in paths, and of parameters. */
const names = { service: "web", app: "web", vip: "web", node: "127.0.0.1", state: "any", store: "consul" };
const namesAboutMember = { page: "dc1/services", file: "index.html", code: "conflict", rest: "tokens" };
const parameters = {
  id: "first",
  key: "web-key",
  group: "DEFAULT_GROUP",
  dataId: "web-key",
  appid: "web",
  serviceName: "web",
  groupName: "DEFAULT_GROUP",
  ip: host,
  port: 1,
  pageNo: 1,
  pageSize: 10,
  stale: true,
  dns: encode({ questions: [{ type: "A", name: "web.service.consul" }] }).toString("base64url"),
};
const ofEtcd = {
  key: base64("web-key"),
  name: base64("web-election"),
  ID: 1,
  keys: true,
  serializable: true,
};

async function firstLineOf({ body }: Response): Promise<string> {
  let text = "";
  for await (const part of body!.pipeThrough(new TextDecoderStream())) {
    text += part;
    if (text.includes("\n")) break;
  }
  return text;
}

/** `path` is at the gateway's own port, if it has one. */
async function send(
  { url, ports, token }: Endpoint,
  method: string,
  path: string,
  body?: unknown,
  headers: Readonly<Record<string, string>> = {},
): Promise<Reply> {
  const response = await fetch((ports[0] === undefined ? url : `http://127.0.0.1:${ports[0]}`) + path, {
    method,
    headers: { Authorization: `Bearer ${token}`, ...headers },
    body: typeof body === "object" ? JSON.stringify(body) : ((body as string | undefined) ?? null),
  });
  const isStream = response.headers.get("Content-Type")?.includes("ndjson") === true;
  const text = await (isStream ? firstLineOf(response) : response.text());
  // The discovery protocol has its status in the body, and GeeRPC has its list in a header.
  const status = Number(/^\{"code":-(\d+)/.exec(text)?.[1] ?? response.status);
  const whole =
    text + (response.headers.get("X-rpc-Servers") ?? response.headers.get("X-Geerpc-Servers") ?? "");
  return { status, body: whole, showsData: sampleData.test(whole) };
}

/** Stores something of every kind, under names that begin with `web`. */
async function storeSamples(side: Side<LocalMember>): Promise<Made> {
  const write = async (
    protocol: Protocol,
    method: string,
    path: string,
    body?: unknown,
    token = team,
  ): Promise<string> => {
    const reply = await send(side.at(protocol, token.name), method, path, body);
    expect(reply.status, `${path}: ${reply.body}`).toBeLessThan(300);
    return reply.body;
  };
  const instance = { Name: "web", ID: parameters.id, Address: host, Port: 1, Meta: { word }, Tags: [word] };
  await write("consul", "PUT", "/v1/agent/service/register", {
    ...instance,
    Check: { Name: word, TTL: "10m", Status: "passing" },
  });
  const declared = { host: otherHost, port: 2, scheme: "tcp", ttlMs: 600_000 };
  for (const [namespace, service] of [
    ["default", "web"],
    ["default", `web-${word}`],
    ["default", "rpc"],
    [word, "web"],
  ] as const)
    expect(side.member.commit({ ...register(word, declared, service), namespace }).ok).toBe(true);
  await write(
    "nacos",
    "PUT",
    `/nacos/v1/ns/service?serviceName=web&protectThreshold=0&metadata=word%3D${word}`,
  );
  await write(
    "nacos",
    "POST",
    `/nacos/v1/console/namespaces?customNamespaceId=${word}&namespaceName=${word}`,
    "",
    admin,
  );
  await write(
    "native",
    "PUT",
    "/v1/anonymous",
    { grants: { read: [`keys:${word}-open/`] }, networks: ["127.0.0.0/8"] },
    admin,
  );
  await write("native", "PUT", `/v1/quotas/token/${word}`, { instances: 100 }, admin);
  await write(
    "native",
    "POST",
    "/v1/tokens",
    { name: `stored-${word}`, grants: { read: ["services"] } },
    admin,
  );
  side.member.wallClock = () => Date.now();
  const login = {
    digest: "a".repeat(64),
    token: `stored-${word}`,
    person: { id: `corp:${word}`, name: word },
  };
  expect(side.member.commit({ kind: "addLogin", ...login, lifetimeMs: 600_000 }).ok).toBe(true);
  await write("consul", "PUT", `/v1/event/fire/web-${word}`);
  for (const name of ["web-key", `web-${word}`]) {
    await write("consul", "PUT", `/v1/kv/${name}`, word);
    await write("nacos", "POST", `/nacos/v1/cs/configs?group=DEFAULT_GROUP&dataId=${name}&content=${word}`);
  }
  for (const ID of [1, otherLease]) await write("etcd", "POST", "/v3/lease/grant", { ID, TTL: 600 });
  await write("etcd", "POST", "/v3/kv/put", { key: ofEtcd.key, value: base64(word), lease: 1 });
  await write("etcd", "POST", "/v3/election/campaign", { name: ofEtcd.name, value: base64(word), lease: 1 });
  const zooKeeper = await withZooKeeper(side.at("zookeeper", team.name), async (client) => {
    await client.create("/web-key", word);
    return client.create(`/web-key/${word}`);
  });
  expect(zooKeeper.error).toBeUndefined();
  const session = await write("consul", "PUT", "/v1/session/create", { Name: word, Checks: [] });
  const history = await write("nacos", "GET", "/nacos/v2/cs/history/list?group=DEFAULT_GROUP&dataId=web-key");
  return { session: JSON.parse(session).ID, nid: JSON.parse(history).data.pageItems[0].id };
}

async function withZooKeeper(
  { ports, token }: Endpoint,
  ask: (client: ZooKeeperClient) => Promise<string>,
): Promise<Reply> {
  const client = new ZooKeeperClient(ports[0]!);
  try {
    await client.start(300_000);
    const body = await ask(await client.authenticate(`any:${token}`));
    return { status: 200, body, showsData: sampleData.test(body) };
  } catch (error) {
    return { status: 0, body: String(error), showsData: false, error: error as Error };
  } finally {
    client.disconnect();
  }
}

/** Leaves out writes, and what is about the member itself: probes, documentation, and the state of the cluster. */
function mayShowData({ right, scope, priority }: Policy, isWrite: boolean): boolean {
  if (right === "open" || (right === "read" && scope === "nothing" && priority === "high")) return false;
  return right === "read" || right === "any" || !isWrite;
}

/** Every path below /v1/services also exists below each namespace. */
function nameOf({ protocol = "native", method, path }: Route): string {
  return `${protocol} ${method === "GET" ? "" : `${method} `}${path.replace("/namespaces/{namespace}/", "/")}`;
}

function httpRead(route: Route, { session, nid }: Made): Read {
  const { path } = route;
  const protocol = (route.protocol ?? "native") as Protocol;
  const values: Record<string, unknown> = {
    ...names,
    ...namesAboutMember,
    ...parameters,
    namespace: "default",
    namespaceId: "public",
  };
  const filled = path.replaceAll(/\{(\w+)\*?\}/g, (_, name: string) => {
    if (!(name in values)) throw new Error(`there is no sample for {${name}} in ${path}`);
    return name === "id" && path.includes("session") ? session : String(values[name]);
  });
  // Our own endpoints refuse parameters that they do not know.
  const { query: known } = route as Partial<OwnEndpoint>;
  const subject = path.endsWith("/namespace/check") && { namespaceId: word };
  const given = Object.entries({
    ...parameters,
    nid,
    ...subject,
    ...(path === "/v1/kv" && { keys: true }),
  }).filter(([name]) => known === undefined || name in known);
  const query = given.map(([name, value]) => `${name}=${value}`).join("&");
  return { name: nameOf(route), protocol, send: (at) => send(at, "GET", `${filled}?${query}`) };
}

const etcdMethods = [...methods]
  .filter(([, { policy }]) => mayShowData(policy, true))
  .flatMap(([name, method]) => {
    const paths = Object.keys(jsonPaths).filter(
      (path) => path.startsWith("/v3/") && jsonPaths[path] === name,
    );
    return (paths.length > 0 ? paths : [name]).map((path) => ({ path, method }));
  });

const etcdReads = etcdMethods
  .filter(
    ({ path, method }) => path in jsonPaths && method.kind === "unary" && method.policy.right === "read",
  )
  .map(({ path }): Read => ({
    name: `etcd ${path}`,
    protocol: "etcd",
    send: (at) => send(at, "POST", path, ofEtcd),
  }));

const nacosReads = [...namingRequests, ...configurationRequests]
  .filter(([, { policy }]) => mayShowData(policy, true))
  .map(([type]): Read => ({
    name: `nacos ${type}`,
    protocol: "nacos",
    send: async ({ ports, token }) => {
      const client = new NacosClient(ports[1]!);
      client.accessToken = token;
      client.say("ConnectionSetupRequest", {});
      const listened = { listen: true, configListenContexts: [{ ...parameters, md5: "" }] };
      const [, fields] = await client.ask(type, { ...parameters, ...listened, subscribe: true });
      client.kill();
      const body = JSON.stringify(fields);
      return {
        status: fields.resultCode === 200 ? 200 : fields.errorCode,
        body,
        showsData: sampleData.test(body),
      };
    },
  }));

const zooKeeperReads = (
  ["exists", "getData", "getChildren", "getChildren2", "getAcl", "getAllChildrenNumber"] as const
).map((operation): Read => ({
  name: `zookeeper ${operation}`,
  protocol: "zookeeper",
  send: (at) =>
    withZooKeeper(at, async (client) => {
      // The flag for a watch is ignored where there is none.
      const answer = await client.ask(operation, (request) => request.text("/web-key").boolean(false));
      if (operation === "getData") return answer.text();
      return operation.startsWith("getChildren") ? answer.list(() => answer.text()).join() : "";
    }),
}));

const listening = encodeURIComponent(`${parameters.dataId}\u0002${parameters.group}\u0002\u0001`);

const otherReads: readonly Read[] = [
  {
    name: "native /v1/watch",
    protocol: "native",
    send: (at) => send(at, "GET", "/v1/watch?service=web", undefined, { Accept: "application/x-ndjson" }),
  },
  {
    name: "consul PUT /v1/txn",
    protocol: "consul",
    send: (at) => send(at, "PUT", "/v1/txn?stale", [{ KV: { Verb: "get-tree", Key: "web" } }]),
  },
  {
    name: "etcd /v3/kv/txn",
    protocol: "etcd",
    send: (at) => send(at, "POST", "/v3/kv/txn", { success: [{ request_range: ofEtcd }] }),
  },
  {
    name: "nacos POST /nacos/v1/cs/configs/listener",
    protocol: "nacos",
    send: (at) => send(at, "POST", `/nacos/v1/cs/configs/listener?Listening-Configs=${listening}`),
  },
];

/** The names of all routes that may show data, whether or not `everyRead` has a request for them. */
export function routesThatMayRead({ routes }: Side<LocalMember>): readonly string[] {
  return [
    ...routes.filter(({ kind, policy }) => mayShowData(policy, kind === "write")).map(nameOf),
    ...etcdMethods.map(({ path }) => `etcd ${path}`),
    ...nacosReads.map(({ name }) => name),
    // They have no policies.
    ...Object.keys(operations).map((name) => `zookeeper ${name}`),
  ];
}

/** Stores the sample data, and returns the GET routes that `everyRead` leaves out because of their policies. */
export async function readsAboutMember(side: Side<LocalMember>): Promise<readonly Read[]> {
  const made = await storeSamples(side);
  return side.routes
    .filter(({ method, kind, policy }) => method === "GET" && kind !== "write" && !mayShowData(policy, false))
    .map((route) => httpRead(route, made));
}

/** Stores the sample data at this member, which must serve all protocols. */
export async function everyRead(side: Side<LocalMember>): Promise<readonly Read[]> {
  const made = await storeSamples(side);
  const routes = side.routes.filter(({ kind, policy }) => kind === "read" && mayShowData(policy, false));
  return [
    ...routes.map((route) => httpRead(route, made)),
    ...etcdReads,
    ...nacosReads,
    ...zooKeeperReads,
    ...otherReads,
  ];
}
