/** A valid write of every kind, in every protocol. Each list has subjects of its own, so the lists can run at once. */

import { operations } from "../../../../src/protocols/zookeeper/operations.ts";
import { agentHeader } from "../../../../src/base/lib/agent-protocol.ts";
import type { JuteWriter } from "../../../../src/base/lib/jute.ts";
import { recordedKeys } from "../../../protocols/common/keys/recorded-keys.ts";
import { loginWrites } from "./logins.ts";
import {
  http,
  nacosGrpc,
  sendValid,
  zooKeeper,
  type JuteFields,
  type Target,
  type Write,
} from "./senders.ts";
import { Fixed, Inner, type Field, type Fields } from "./variants.ts";

const host = "127.0.0.1";
/** Nothing listens at its port 1. */
const probedHost = new Fixed(host);

/** The JSON that the member responds with. */
async function responseTo<Json>(at: Target, write: Write): Promise<Json> {
  return JSON.parse((await sendValid(at, write)).text) as Json;
}

function instanceWrites(): readonly Write[] {
  const path = "/v1/services/{service}/instances/{id}";
  const names = { service: "own", id: "a" };
  const labels = { version: "v1", zone: "z1", weight: 2, tags: ["blue"], metadata: { team: "pay" } };
  const declared = { host, port: 2, scheme: "http", ...labels, status: "up", ttlMs: 600_000 };
  const register = http("native", `PUT ${path}`, {
    names,
    headers: { "Idempotency-Key": "first" },
    body: { ...declared, session: "s1" },
  });
  const present = http("native", `PUT ${path}`, { names, body: declared });
  const incarnation = async (at: Target): Promise<number> =>
    (await responseTo<{ instance: { incarnation: number } }>(at, present)).instance.incarnation;
  const override = http(
    "native",
    `PUT ${path}/override`,
    { names, body: { weight: 0, tags: ["red"], status: "down", reason: "why", endsInMs: 600_000 } },
    present,
  );
  const gone = { service: "own-gone", id: "a" };
  return [
    register,
    http("native", `PATCH ${path}`, { names, body: { ...declared, port: 3 } }, present),
    http("native", `POST ${path}/renew`, { names, body: { status: "up", load: 0.5 } }, present),
    http(
      "native",
      "POST /v1/services/{service}/release",
      { names: { service: names.service }, body: { ids: [names.id] } },
      present,
    ),
    http("native", `POST ${path}/drain`, { names, body: { reason: "why", waitMs: 0 } }, present),
    http("native", `DELETE ${path}/drain`, { names }, present),
    override,
    http("native", `PATCH ${path}/override`, { names, body: { weight: 2, reason: "why" } }, override),
    http("native", `DELETE ${path}/override`, { names }, override),
    http("native", `DELETE ${path}`, async (at) => ({
      names,
      query: { incarnation: await incarnation(at) },
    })),
    http("native", "POST /v1/renewals", async (at) => ({
      body: { renewals: [{ ...names, incarnation: await incarnation(at), load: 0.5 }] },
    })),
    http("native", "POST /v1/presence", async (at) => ({
      body: { instances: [{ ...names, incarnation: await incarnation(at) }], lingerMs: 60_000 },
    })),
    http("native", "POST /v1/batch", {
      body: {
        operations: [
          { op: "register", namespace: "team", ...names, host, port: 2, ifRevision: 0 },
          { op: "patch", ...names, weight: 3, incarnation: 1 },
          { op: "renew", ...names, status: "up" },
          { op: "deregister", ...gone },
        ],
      },
    }),
    http(
      "native",
      "DELETE /v1/services/{service}",
      { names: { service: gone.service } },
      http("native", `PUT ${path}`, { names: gone, body: { host, port: 2 } }),
      http("native", `DELETE ${path}`, { names: gone }),
    ),
  ];
}

function operatorWrites(): readonly Write[] {
  const times = { intervalMs: 60_000, timeoutMs: 1_000, deregisterAfterMs: 600_000 };
  const thresholds = { successesBeforePassing: 1, failuresBeforeWarning: 1, failuresBeforeCritical: 2 };
  const check = {
    kind: "http",
    port: 1,
    path: "/health",
    headers: { "x-key": "k" },
    ...times,
    ...thresholds,
  };
  const protection = { protectionMinInstances: 5, protectionMaxExpiredPercent: 50 };
  const protectionTimes = { protectionWindowMs: 30_000, protectionHoldMs: 300_000 };
  const token = { names: { name: "shop" } };
  const grants = { read: ["services"], write: ["services:shop-", "keys:shop/"] };
  const noToken = http("native", "DELETE /v1/tokens/{name}", token);
  const addToken = http(
    "native",
    "POST /v1/tokens",
    { body: { name: "shop", grants, lifetimeMs: 600_000 } },
    noToken,
  );
  const quota = { names: { scope: "token", name: "shop" } };
  const setQuota = http("native", "PUT /v1/quotas/{scope}/{name}", {
    ...quota,
    body: { instances: 5, bytes: 9_000 },
  });
  const key = { names: { store: "consul" }, query: { key: "own/key" } };
  const putKey = http("native", "PUT /v1/keys/{store}/value", { ...key, body: { value: "v1" } });
  const path = "/v1/configurations/{group}/{dataId}";
  const named = { names: { group: "own", dataId: "a.yaml" }, query: { namespace: "team" } };
  const content = { content: "a: 1", type: "yaml", encryptedDataKey: "k", description: "text" };
  const publish = http("native", `PUT ${path}`, { ...named, body: content });
  const unpublish = http("native", `DELETE ${path}`, named, publish);
  return [
    http("native", "PUT /v1/services/{service}/instances/{id}", {
      names: { service: "own-checked", id: "a" },
      body: {
        host: probedHost,
        port: 1,
        checks: [
          { id: "web", ...check },
          { kind: "grpc", grpcService: "greeter", tls: true, serverName: "shop.test" },
        ],
      },
    }),
    http("native", "PUT /v1/services/{service}/settings", {
      names: { service: "own-checked" },
      body: { ...protection, ...protectionTimes, trafficSplit: { v1: 95 }, check },
    }),
    addToken,
    http("native", "PATCH /v1/tokens/{name}", { ...token, body: { grants, lifetimeMs: 600_000 } }, addToken),
    http("native", "POST /v1/tokens/{name}/rotate", { ...token, body: { overlapMs: 1_000 } }, addToken),
    http("native", "DELETE /v1/tokens/{name}", token, addToken),
    ...loginWrites(),
    http("native", "PUT /v1/anonymous", { body: { grants, networks: ["192.0.2.0/24"] } }),
    http("native", "DELETE /v1/anonymous", {}),
    ...["end", "off", "on"].map((change) => http("native", `POST /v1/holds/${change}`, {})),
    setQuota,
    http("native", "DELETE /v1/quotas/{scope}/{name}", quota, setQuota),
    putKey,
    http("native", "DELETE /v1/keys/{store}/value", key, putKey),
    http("native", "POST /v1/keys/{store}/delete", { names: key.names, body: { keys: [key.query] } }, putKey),
    ...Object.entries({
      consul: { key: "own/imported", flags: "7" },
      zookeeper: { key: "/imported", acl: [{ permissions: 31, scheme: "ip", id: "127.0.0.1" }] },
    }).map(([store, fields]) =>
      http("native", "POST /v1/keys/{store}/import", {
        names: { store },
        query: { overwrite: "true" },
        body: { keys: [{ ...fields, valueBase64: "djE=" }] },
      }),
    ),
    publish,
    unpublish,
    http("native", `POST ${path}/restore`, named, unpublish),
  ];
}

function consulServiceWrites(): readonly Write[] {
  const register = "PUT /v1/agent/service/register";
  const labels = { Tags: ["blue"], Meta: { team: "pay" }, Weights: { Passing: 3, Warning: 2 } };
  const addresses = { Address: host, Port: 2, TaggedAddresses: { lan: { Address: host, Port: 3 } } };
  const more = { Locality: { Region: "r1", Zone: "z1" }, SocketPath: "" };
  const ttl = {
    CheckID: "beat",
    Name: "beat",
    Notes: "text",
    TTL: "600s",
    DeregisterCriticalServiceAfter: "90m",
  };
  const present = http("consul", register, { body: { Name: "agent", ID: "agent-a", Check: ttl } });
  // Without a host, a check goes to the machine that has registered it.
  const probe = { Interval: "60s", Timeout: "1s", SuccessBeforePassing: 1, FailuresBeforeCritical: 2 };
  const request = { HTTP: "http://:1/health", Method: "POST", Header: { "X-Key": ["k"] }, Body: "text" };
  const probes = [
    { ...request, ...probe, FailuresBeforeWarning: 1 },
    { TCP: ":1", Interval: 60_000_000_000 },
    { GRPC: ":1/greeter", GRPCUseTLS: true, TLSServerName: "shop.test" },
  ];
  const addCheck = http(
    "consul",
    "PUT /v1/agent/check/register",
    { body: { ID: "port", Name: "port", ServiceID: "agent-a", TCP: ":1", Interval: "60s" } },
    present,
  );
  const beat = { names: { check: "beat" } };
  const service = { names: { id: "agent-a" } };
  return [
    http("consul", register, {
      body: {
        Name: "agent",
        ID: "agent-b",
        ...addresses,
        ...labels,
        ...more,
        Check: { ...ttl, CheckID: "b" },
      },
    }),
    http("consul", register, { body: { Name: "agent", ID: "agent-c", Checks: probes } }),
    addCheck,
    http("consul", "PUT /v1/agent/check/deregister/{check*}", { names: { check: "port" } }, addCheck),
    ...["pass", "warn", "fail"].map((verb) =>
      http("consul", `PUT /v1/agent/check/${verb}/{check*}`, { ...beat, query: { note: "text" } }, present),
    ),
    http(
      "consul",
      "PUT /v1/agent/check/update/{check*}",
      { ...beat, body: { Status: "warning", Output: "disk" } },
      present,
    ),
    http(
      "consul",
      "PUT /v1/agent/service/maintenance/{id*}",
      { ...service, query: { enable: true, reason: "why" } },
      present,
    ),
    http("consul", "PUT /v1/agent/maintenance", { query: { enable: true, reason: "why" } }),
    http("consul", "PUT /v1/agent/service/deregister/{id*}", service, present),
  ];
}

function consulCatalogAndKeyWrites(): readonly Write[] {
  const node = {
    Node: "db",
    ID: "n-1",
    Address: "127.0.0.2",
    NodeMeta: { rack: "r1" },
    TaggedAddresses: { wan: host },
  };
  const Service = {
    ID: "db-a",
    Service: "db",
    Address: host,
    Port: 2,
    Tags: ["blue"],
    Meta: { team: "pay" },
  };
  const Check = {
    CheckID: "up",
    Name: "up",
    Notes: "text",
    Status: "passing",
    Output: "text",
    ServiceID: "db-a",
  };
  const register = http("consul", "PUT /v1/catalog/register", { body: { ...node, Service, Check } });
  const createSession = http("consul", "PUT /v1/session/create", {
    body: { Name: "leader", TTL: "600s", LockDelay: 1, Behavior: "delete" },
  });
  const session = async (at: Target): Promise<Fixed> =>
    new Fixed((await responseTo<{ ID: string }>(at, createSession)).ID);
  const names = { key: "shop/limit" };
  const put = http("consul", "PUT /v1/kv/{key*}", { names, query: { flags: 7, cas: 0 }, body: "20" });
  const KV = { Verb: "cas", Key: "shop/txn", Value: base64("20"), Flags: 7, Index: 0 };
  return [
    register,
    http(
      "consul",
      "PUT /v1/catalog/deregister",
      { body: { Node: "db", ServiceID: "db-a", CheckID: "" } },
      register,
    ),
    http("consul", "PUT /v1/event/fire/{event}", {
      names: { event: "deploy" },
      query: { node: "db", service: "db", tag: "blue" },
      body: "text",
    }),
    put,
    http("consul", "PUT /v1/kv/{key*}", async (at) => ({
      names,
      query: { acquire: await session(at), flags: 7 },
      body: "20",
    })),
    http("consul", "DELETE /v1/kv/{key*}", { names, query: { cas: 1 } }, put),
    http("consul", "PUT /v1/txn", { body: [{ KV }, { KV: { Verb: "delete", Key: "shop/txn" } }] }),
    createSession,
    ...["renew", "destroy"].map((verb) =>
      http("consul", `PUT /v1/session/${verb}/{id}`, async (at) => ({ names: { id: await session(at) } })),
    ),
  ];
}

function base64(field: Field): Inner {
  return new Inner(field, (text) => Buffer.from(text).toString("base64"));
}

/** One key of each framework that announces instances by keys, with the fields of its value. */
const frameworkKeys = [
  "rpcx",
  "kratos",
  "Curator",
  "gRPC's name resolver for etcd",
  "go-zero",
  "Kitex",
  "go-micro",
  "Dubbo with a group and a version",
  "Dubbo, by application",
]
  .map((name) => recordedKeys[name]!)
  .map(({ key, value }) => ({ key, value: value.startsWith("{") ? (JSON.parse(value) as Fields) : value }));

/** In JSON, which reaches the same handlers as gRPC. */
function etcdWrites(): readonly Write[] {
  const post = (path: string, body: Fields, ...before: Write[]): Write =>
    http("etcd", `POST /v3/${path}`, { body }, ...before);
  const revoke = post("lease/revoke", { ID: 8 });
  const grant = post("lease/grant", { ID: 8, TTL: 600 }, revoke);
  const lasting = post("lease/grant", { ID: 7, TTL: 600 });
  const key = base64("own/key");
  const put = post("kv/put", { key, value: base64("v1"), lease: 7 }, lasting);
  const range = { key, range_end: base64("own/kez") };
  const compare = [
    { key, target: "MOD", result: "GREATER", mod_revision: 1 },
    { key, target: "LEASE", result: "EQUAL", lease: 7 },
  ];
  const success = [
    { request_range: { ...range, limit: 1, revision: 0 } },
    { request_put: { key, value: base64("v2") } },
  ];
  // Revoking the lease frees what an earlier round holds, so that no call waits.
  const lock = post("lock/lock", { name: base64("lock"), lease: new Fixed(8) }, grant);
  const campaign = post(
    "election/campaign",
    { name: base64("vote"), lease: new Fixed(8), value: base64("me") },
    grant,
  );
  const leader = async (at: Target): Promise<Fields> => {
    const { leader: won } = await responseTo<{ leader: { key: string; rev: string } }>(at, campaign);
    return { name: base64("vote"), key: new Fixed(won.key), rev: Number(won.rev), lease: 8 };
  };
  return [
    grant,
    post("lease/keepalive", { ID: 7 }, lasting),
    post("lease/revoke", { ID: 8 }, grant),
    put,
    post("kv/txn", { compare, success, failure: [{ request_delete_range: range }] }, put),
    post("kv/deleterange", range, put),
    http("etcd", "POST /v3/kv/compaction", async (at) => ({
      body: {
        revision: Number((await responseTo<{ header: { revision: string } }>(at, put)).header.revision),
      },
    })),
    lock,
    post("lock/unlock", { key: base64("lock/8") }, lock),
    campaign,
    http("etcd", "POST /v3/election/proclaim", async (at) => ({
      body: { leader: await leader(at), value: base64("you") },
    })),
    http("etcd", "POST /v3/election/resign", async (at) => ({ body: { leader: await leader(at) } })),
    ...frameworkKeys.map(({ key: name, value }) =>
      post("kv/put", { key: base64(name), value: base64(value), lease: new Fixed(7) }),
    ),
  ];
}

function zooKeeperWrites(): readonly Write[] {
  const acl = { rights: 31, scheme: "world", id: "anyone" };
  const withAcl = (request: JuteWriter, { text, int }: JuteFields): JuteWriter =>
    request.int(1).int(int("rights")).text(text("scheme")).text(text("id"));
  const creation = (request: JuteWriter, fields: JuteFields): JuteWriter =>
    withAcl(request.text(fields.text("path")).text(fields.text("data")), fields).int(fields.int("flags"));
  const versioned = (request: JuteWriter, { text, int }: JuteFields): JuteWriter =>
    request.text(text("path")).int(int("version"));
  const node = { path: "/own", data: "v1", ...acl, flags: 0 };
  const any = { path: "/own", version: -1 };
  const present = zooKeeper("create", node, creation);
  const absent = zooKeeper("delete", any, versioned);
  const curator = {
    name: "arith",
    id: "a",
    address: host,
    port: 2,
    sslPort: 3,
    payload: { metadata: { team: "pay" } },
  };
  const provider = { ...node, path: "/arith/a", data: new Inner(curator), flags: 1 };
  return [
    zooKeeper("create", node, creation, absent),
    zooKeeper("create2", { ...node, path: "/queue-", flags: 3 }, creation),
    zooKeeper("createContainer", { ...node, flags: 4 }, creation, absent),
    zooKeeper(
      "create",
      provider,
      creation,
      zooKeeper("create", { ...node, path: "/arith" }, creation),
      zooKeeper("delete", { ...any, path: provider.path }, versioned),
    ),
    zooKeeper(
      "setData",
      { ...any, data: "v2" },
      (request, { text, int }) => request.text(text("path")).text(text("data")).int(int("version")),
      absent,
      present,
    ),
    zooKeeper("delete", any, versioned, present),
    zooKeeper(
      "multi",
      { ...node, ...any },
      (request, fields) => {
        creation(request.int(operations.create).boolean(false).int(-1), fields);
        versioned(request.int(operations.check).boolean(false).int(-1), fields);
        versioned(request.int(operations.delete).boolean(false).int(-1), fields);
        return request.int(-1).boolean(true).int(-1);
      },
      absent,
    ),
    // Last, because an odd ACL may lock the node.
    zooKeeper(
      "setAcl",
      { ...any, ...acl },
      (request, fields) => withAcl(request.text(fields.text("path")), fields).int(fields.int("version")),
      absent,
      present,
    ),
  ];
}

function nacosWrites(): readonly Write[] {
  const ask = (route: string, form: Fields, ...before: Write[]): Write =>
    http(
      "nacos",
      route.replace(" ", " /nacos/v1/"),
      route.startsWith("DELETE") ? { query: form } : { form },
      ...before,
    );
  const place = { serviceName: "naming", groupName: "shop", namespaceId: "team" };
  const address = { ...place, ip: host, port: 2 };
  const times = { "preserved.heart.beat.timeout": "600000", "preserved.ip.delete.timeout": "600000" };
  const metadata = new Inner({ team: "pay", ...times });
  const instance = { ...address, weight: 0.5, clusterName: "c1", metadata };
  const register = ask("POST ns/instance", instance);
  const batch = {
    ...place,
    metadata: new Inner({ team: "pay" }),
    instances: new Inner([{ ip: host, port: 2 }]),
  };
  const service = { serviceName: "empty", protectThreshold: 0.5, metadata: new Inner({ team: "pay" }) };
  const createService = ask("POST ns/service", service, ask("DELETE ns/service", { serviceName: "empty" }));
  const manual = { serviceName: "manual", clusterName: "c1", ip: probedHost, port: 1 };
  const registerManual = ask("POST ns/instance", { ...manual, ephemeral: false });
  const checker = { checkPort: 1, useInstancePort4Check: true, healthChecker: new Inner({ type: "NONE" }) };
  const byHand = ask(
    "PUT ns/cluster",
    { serviceName: "manual", clusterName: "c1", ...checker, metadata },
    registerManual,
  );
  const name = { dataId: "a.yaml", group: "shop", tenant: "team" };
  const details = { type: "yaml", desc: "text", appName: "shop", config_tags: "a,b", encryptedDataKey: "k" };
  const publish = ask("POST cs/configs", { ...name, content: "a: 1", ...details });
  const shown = { namespaceName: "Stage", namespaceDesc: "text" };
  const noNamespace = ask("DELETE console/namespaces", { namespaceId: "stage" });
  const createNamespace = ask(
    "POST console/namespaces",
    { customNamespaceId: "stage", ...shown },
    noNamespace,
  );
  return [
    register,
    ask("POST ns/instance", {
      serviceName: "persistent",
      ip: probedHost,
      port: 1,
      ephemeral: false,
      metadata,
    }),
    ask("PUT ns/instance", instance, register),
    ask("PATCH ns/instance", instance, register),
    ask("PUT ns/instance/beat", {
      ...place,
      beat: new Inner({ ip: host, port: 3, weight: 1, cluster: "c1", metadata: { team: "pay" } }),
    }),
    ask("PUT ns/instance/metadata/batch", batch, register),
    ask("DELETE ns/instance/metadata/batch", batch, register),
    ask("DELETE ns/instance", address, register),
    byHand,
    ask("PUT ns/health", { ...manual, healthy: true }, byHand, registerManual),
    ask("PUT ns/health/instance", { ...manual, healthy: false }, byHand, registerManual),
    createService,
    ask("PUT ns/service", service, createService),
    ask("DELETE ns/service", { serviceName: "empty" }, createService),
    publish,
    ask("DELETE cs/configs", name, publish),
    createNamespace,
    ask("PUT console/namespaces", { namespace: "stage", ...shown }, createNamespace),
    ask("DELETE console/namespaces", { namespaceId: "stage" }, createNamespace),
  ];
}

function nacosGrpcWrites(): readonly Write[] {
  const place = { namespace: "team", serviceName: "connected", groupName: "shop" };
  const instance = {
    ip: host,
    port: 2,
    instanceId: "a",
    weight: 0.5,
    clusterName: "c1",
    metadata: { team: "pay" },
  };
  const register = nacosGrpc("InstanceRequest", { ...place, type: "registerInstance", instance });
  const name = { dataId: "b.yaml", group: "shop", tenant: "team" };
  const publish = nacosGrpc("ConfigPublishRequest", {
    ...name,
    content: "a: 1",
    additionMap: { type: "yaml", desc: "text" },
  });
  return [
    register,
    nacosGrpc(
      "InstanceRequest",
      { ...place, type: "deregisterInstance", instance: { ip: host, port: 2 } },
      register,
    ),
    nacosGrpc("BatchInstanceRequest", { ...place, type: "batchRegisterInstance", instances: [instance] }),
    nacosGrpc("PersistentInstanceRequest", {
      serviceName: "persistent",
      type: "registerInstance",
      instance: { ...instance, ip: probedHost, port: 1 },
    }),
    publish,
    nacosGrpc("ConfigRemoveRequest", name, publish),
  ];
}

/** Eureka, the discovery protocol and GeeRPC. */
function otherWrites(): readonly Write[] {
  const path = "/eureka/apps/{app}/{id}";
  const names = { app: "SHOP", id: "a" };
  const instance = {
    instanceId: "a",
    hostName: host,
    ipAddr: host,
    appGroupName: "shops",
    homePageUrl: "http://shop.test:80/",
    vipAddress: "shop",
    secureVipAddress: "shop",
    countryId: 1,
    lastDirtyTimestamp: 1_760_000_000_000,
    status: "UP",
    port: { $: 2, "@enabled": true },
    securePort: 3,
    dataCenterInfo: { name: "Amazon", metadata: { "availability-zone": "z1" } },
    leaseInfo: { durationInSecs: 600, renewalIntervalInSecs: 30 },
    metadata: { team: "pay", weight: "2" },
  };
  const register = http("native", "POST /eureka/apps/{app}", {
    names: { app: names.app },
    body: { instance },
  });
  const status = { names, query: { value: "OUT_OF_SERVICE", lastDirtyTimestamp: 1 } };
  const provider = { appid: "brpc", hostname: "a", env: "prod" };
  const labels = { region: "r1", zone: "z1", version: "v1", status: 1, metadata: new Inner({ weight: "2" }) };
  const announce = http("native", "POST /discovery/register", {
    form: { ...provider, addrs: `grpc://${host}:2`, ...labels },
  });
  return [
    register,
    http("native", `PUT ${path}`, { names, query: { status: "UP", lastDirtyTimestamp: 1 } }, register),
    http("native", `PUT ${path}/metadata`, { names, query: { team: "shop" } }, register),
    http("native", `PUT ${path}/status`, status, register),
    http("native", `DELETE ${path}/status`, status, register),
    http("native", `DELETE ${path}`, { names }, register),
    announce,
    http("native", "POST /discovery/renew", { form: provider }, announce),
    http("native", "POST /discovery/cancel", { form: provider }, announce),
    http("native", "POST /_rpc_/registry/{service}", {
      names: { service: "gee" },
      headers: { "X-rpc-Server": `tcp@${host}:2` },
    }),
  ];
}

function agentWrites(): Write[] {
  const sender = { names: { node: "with-agent" }, headers: { [agentHeader]: `${"k".repeat(32)} ${host}` } };
  const ofAgent = (route: string, body: Fields, ...before: Write[]): Write =>
    http("consul", `PUT /v1/rollcall/${route}/{node}`, { ...sender, body }, ...before);
  const described = { Address: host, Meta: { rack: "r1" }, Maintenance: "repair" };
  const result = { CheckID: "disk", Status: "passing", Output: "fine" };
  const check = { ...result, Name: "Disk", Notes: "free space", Type: "script" };
  const claim = ofAgent("claim", {
    ...described,
    TaggedAddresses: { wan: host },
    Version: "1.0.0",
    Refused: 1,
  });
  const nodeCheck = ofAgent("check", check, claim);
  const changes = ofAgent(
    "changes",
    {
      Results: [{ ...result, ServiceID: "" }],
      RemovedServices: ["local-1"],
      RemovedChecks: ["load"],
      IsAlive: true,
    },
    nodeCheck,
  );
  const service = {
    ...described,
    ID: "local-1",
    Name: "local",
    Port: 80,
    Checks: [{ ...check, CheckID: "local-up" }],
  };
  const registration = ofAgent("service", service, claim);
  return [
    claim,
    ofAgent("reclaim", { ...described, Version: "1.0.0", Refused: 2 }, claim),
    registration,
    ofAgent("amend", { ID: service.ID, Maintenance: "disk", Checks: service.Checks }, registration),
    nodeCheck,
    changes,
    ofAgent("alive", {}, changes),
    ofAgent("leave", {}, claim),
  ];
}

export const writeLists: readonly (readonly Write[])[] = [
  instanceWrites(),
  operatorWrites(),
  consulServiceWrites(),
  consulCatalogAndKeyWrites(),
  agentWrites(),
  etcdWrites(),
  zooKeeperWrites(),
  nacosWrites(),
  nacosGrpcWrites(),
  otherWrites(),
];
