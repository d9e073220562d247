/** Clients of Nacos 2 and 3. The messages are those that `nacos-sdk-go` 2.3.2 and `nacos-client` 3.2.1 send. */

import { createHash } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { Writable } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { gunzipSync } from "node:zlib";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { defaultAdmissionLimits } from "../../../src/serving/overload/admission.ts";
import { pressureMax } from "../../../src/serving/overload/pressure.ts";
import { placeOf } from "../../../src/protocols/nacos/names.ts";
import { Client, leaseMs } from "../../../src/protocols/nacos/grpc/client.ts";
import { declarationOf } from "../../../src/protocols/nacos/naming/instances.ts";
import { configurationEndpoints } from "../../../src/protocols/nacos/configurations/endpoints.ts";
import type { PayloadStream } from "../../../src/protocols/nacos/grpc/payload.ts";
import { nacosRoutes } from "../../../src/protocols/nacos/http/routes.ts";
import { notificationOf, Pushes } from "../../../src/protocols/nacos/grpc/pushes.ts";
import { RollcallError, type ErrorCode } from "../../../src/base/lib/errors.ts";
import { eventLoop } from "../../../src/cluster/runtime/event-loop.ts";
import { policies } from "../../../src/serving/policy.ts";
import { serve, until } from "../native/harness.ts";
import { aRequest, localCore } from "../../support/clusters/local-core.ts";
import type { Fields, NacosClient } from "../../support/clients/nacos-client.ts";
import { listen, serveHttp, serveNacos, token } from "./serve-nacos.ts";
import { advanceDuring, advanceUntil, restoreClock, stopClock } from "../../support/time/fake-clock.ts";

afterEach(restoreClock);

const web = {
  requestId: "",
  namespace: "public",
  serviceName: "web",
  groupName: "DEFAULT_GROUP",
  module: "naming",
};

function instance(port: number, changes: object = {}): object {
  return {
    instanceId: "",
    ip: "10.0.0.1",
    port,
    weight: 10,
    healthy: true,
    enabled: true,
    ephemeral: true,
    clusterName: "",
    serviceName: "",
    metadata: { zone: "z1" },
    instanceHeartBeatInterval: 0,
    ...changes,
  };
}

/** As Go's client deregisters: most fields are empty. */
const gone = { weight: 0, healthy: false, enabled: false, metadata: null };

function register(client: NacosClient, given: object, service: object = web) {
  return client.ask("InstanceRequest", { ...service, type: "registerInstance", instance: given });
}

function subscribe(client: NacosClient, service: object = web) {
  return client.ask("SubscribeServiceRequest", { ...service, subscribe: true, clusters: "" });
}

const portsOf = ({ serviceInfo }: Fields): readonly number[] =>
  serviceInfo.hosts.map(({ port }: Fields) => port as number);

/** Acknowledges lists until one has these ports. */
async function hears(client: NacosClient, ports: readonly number[]): Promise<Fields> {
  for (;;) {
    const [type, fields] = await advanceDuring(client.heard());
    expect(type).toBe("NotifySubscriberRequest");
    // As Go's client does.
    const answer = { resultCode: 200, errorCode: 0, success: false, requestId: fields.requestId as string };
    client.say("NotifySubscriberResponse", answer);
    if (JSON.stringify(portsOf(fields)) === JSON.stringify(ports)) return fields.serviceInfo;
  }
}

test("providers come, change and go, and a subscriber gets each list", async () => {
  stopClock();
  const { connect, get } = await serveNacos();
  const [one, two, caller] = [connect(), connect(), connect()];
  expect(await one.ask("ServerCheckRequest")).toMatchObject([
    "ServerCheckResponse",
    { resultCode: 200, success: true, connectionId: expect.stringContaining("127.0.0.1") as string },
  ]);
  expect(await register(one, instance(8081))).toEqual([
    "InstanceResponse",
    { resultCode: 200, errorCode: 0, success: true, type: "registerInstance" },
  ]);
  const [type, { serviceInfo }] = await subscribe(caller);
  expect(type).toBe("SubscribeServiceResponse");
  expect(serviceInfo).toEqual({
    name: "web",
    groupName: "DEFAULT_GROUP",
    clusters: "",
    cacheMillis: 10_000,
    hosts: [
      {
        instanceId: "10.0.0.1#8081#DEFAULT#DEFAULT_GROUP@@web",
        ip: "10.0.0.1",
        port: 8081,
        weight: 10,
        healthy: true,
        enabled: true,
        ephemeral: true,
        clusterName: "DEFAULT",
        serviceName: "DEFAULT_GROUP@@web",
        metadata: { zone: "z1" },
        instanceHeartBeatInterval: 5_000,
        instanceHeartBeatTimeOut: 15_000,
        ipDeleteTimeout: 30_000,
      },
    ],
    lastRefTime: expect.any(Number) as number,
    checksum: "",
    allIPs: false,
    reachProtectionThreshold: false,
    valid: true,
  });

  await register(two, instance(8082));
  const both = await hears(caller, [8081, 8082]);
  expect(both.lastRefTime).toBeGreaterThan(serviceInfo.lastRefTime as number);
  const { json } = await get("/v1/services/web/instances");
  expect(json.instances).toMatchObject([{ id: "10.0.0.1:8081", weight: 10 }, { id: "10.0.0.1:8082" }]);

  // A client has one instance in a service, so this one takes the place of 8082.
  await register(two, instance(8083, { weight: 0.5 }));
  expect((await hears(caller, [8081, 8083])).hosts).toMatchObject([{ weight: 10 }, { weight: 0.5 }]);
  // Whatever address it names.
  await two.ask("InstanceRequest", { ...web, type: "deregisterInstance", instance: instance(1, gone) });
  await hears(caller, [8081]);
  one.kill();
  expect((await hears(caller, [])).hosts).toEqual([]);
});

test("a connection that repeats its registration causes no write, unless something differs", async () => {
  const { connect, member } = await serveNacos();
  const client = connect();
  const writes = (): number => member.submitted.filter(({ command }) => command.kind === "register").length;
  await Promise.all([register(client, instance(8081)), register(client, instance(8081))]);
  expect(writes()).toBe(1);
  await register(client, instance(8081, { weight: 5 }));
  expect(writes()).toBe(2);
});

test("the instances of one service leave when their clients die, however many", async () => {
  stopClock();
  const { connect, member } = await serveNacos();
  const clients = Array.from({ length: 10 }, connect);
  await Promise.all(clients.map((client, i) => register(client, instance(8000 + i))));
  expect(member.registry.instanceCount).toBe(10);
  for (const client of clients) client.kill();
  await advanceUntil(() => member.registry.instanceCount === 0);
});

test("instances stay while their clients go from a member that stops to another one", async () => {
  const { connect, member, server } = await serveNacos();
  const client = connect();
  await register(client, instance(8081));
  await server.stop(1_000);
  await expect(client.heard()).rejects.toThrow("the stream has ended");
  expect(member.registry.instanceCount).toBe(1);
  member.advance(31_000);
  expect(member.registry.instanceCount).toBe(0);
});

/** What happens to a client's second registration, and whether its instance stays if it disconnects then. */
const experiences: readonly (readonly [string, boolean, (scene: Scene) => Promise<unknown>])[] = [
  ["a quick response", false, ({ ask }) => ask()],
  ["a short wait without a response", false, ({ wait }) => wait(1_200)],
  ["a long wait without a response", true, ({ wait }) => wait(3_000)],
  ["a late response", true, async ({ wait }) => (await wait(3_000))()],
  ["a refusal for lack of a leader", true, ({ ask }) => ask("no_leader")],
  ["a refusal of the request itself", false, ({ ask }) => ask("too_large")],
  ["a short pause of the member", false, async ({ pause }) => pause(1_000)],
  ["a long pause of the member", true, async ({ pause }) => pause(3_000)],
  ["a long turn that serves many other clients", true, async ({ work }) => work(3_000)],
  ["a long turn long ago", false, async ({ work, pass }) => (work(3_000), pass(4_000))],
  ["a long pause long ago", false, async ({ pause, pass }) => (pause(3_000), pass(4_000))],
  ["a refusal long ago", false, ({ ask, pass }) => ask("no_leader").then(() => pass(4_000))],
];

interface Scene {
  readonly ask: (refusal?: ErrorCode) => Promise<unknown>;
  /** Resolves with how to let the response come. */
  readonly wait: (ms: number) => Promise<() => Promise<unknown>>;
  readonly pass: (ms: number) => Promise<void>;
  /** Time passes within one turn of the event loop. */
  readonly work: (ms: number) => void;
  readonly pause: (ms: number) => void;
}

test.each(experiences)(
  "a client that disconnects after %s is expected at another member: %s",
  async (_, stays, experience) => {
    let nowMs = performance.now();
    vi.spyOn(performance, "now").mockImplementation(() => nowMs);
    const { connect, member, core } = await serveNacos();
    const client = connect();
    await register(client, instance(8081));
    const again = () => register(client, instance(8081, { weight: 5 })).catch(() => {});
    const pause = (ms: number): void => {
      nowMs += ms;
      eventLoop.check();
    };
    const work = (ms: number): void => {
      for (let passedMs = 0; passedMs < ms; passedMs += 100) pause(100);
    };
    const pass = async (ms: number): Promise<void> => {
      for (let passedMs = 0; passedMs < ms; passedMs += 100) await nextTurn(pause(100));
    };
    await experience({
      ask(refusal) {
        if (refusal !== undefined) member.refusals.push(new RollcallError(refusal, "refused"));
        return again();
      },
      async wait(ms) {
        member.held = [];
        const response = again();
        await until(() => member.held?.length === 1);
        await pass(ms);
        return () => (member.release(), response);
      },
      pass,
      work,
      pause,
    });
    client.kill();
    await until(async () => /^rollcall_subscriptions\{.*\} 0$/m.test(await core.metrics.render()));
    member.release();
    // A removal would come before this registration.
    await register(connect(), instance(8082));
    member.advance(500);
    expect(member.registry.instanceCount).toBe(stays ? 2 : 1);
  },
);

test("a member that refuses queries under overload still takes the subscription of a client that reconnects", async () => {
  stopClock();
  const admissionLimits = { ...defaultAdmissionLimits, servedAnyway: 0 };
  const { connect, member, core } = await serveNacos({ admissionLimits });
  member.writeWait = Number.POSITIVE_INFINITY;
  await advanceUntil(() => core.overload.pressure.level === pressureMax);
  const client = connect();
  await register(client, instance(8081));
  const query = client.ask("ServiceQueryRequest", web);
  const [type, fields] = await subscribe(client);
  expect([type, portsOf(fields)]).toEqual(["SubscribeServiceResponse", [8081]]);
  await advanceUntil(() => core.overload.waiting.count === 1);
  core.overload.waiting.stop();
  expect(await query).toMatchObject(["ErrorResponse", { errorCode: 503 }]);
});

test("subscriptions count against the rate limit for reads", async () => {
  stopClock();
  const { connect } = await serveNacos({ rates: { reads: 0.2, writes: 0 } });
  const client = connect();
  await register(client, instance(8081));
  const startMs = performance.now();
  for (let i = 0; i < 2; i += 1) expect((await subscribe(client))[0]).toBe("SubscribeServiceResponse");
  expect((await advanceDuring(subscribe(client)))[0]).toBe("SubscribeServiceResponse");
  expect(performance.now() - startMs).toBeGreaterThanOrEqual(10_000);
});

test("a batch replaces all instances that the client had in the service", async () => {
  const { connect } = await serveNacos();
  const client = connect();
  const batch = (...instances: readonly object[]) =>
    client.ask("BatchInstanceRequest", { ...web, type: "batchRegisterInstance", instances });
  const listed = async () => portsOf((await client.ask("ServiceQueryRequest", { ...web, cluster: "" }))[1]);
  expect(await batch(instance(1), instance(2))).toMatchObject(["BatchInstanceResponse", { success: true }]);
  expect(await listed()).toEqual([1, 2]);
  await batch(instance(2), instance(3));
  expect(await listed()).toEqual([2, 3]);
});

test.for([
  [20, 0],
  [1_000, 50],
] as const)(
  "a batch of %i instances waits for %i turns, and so does the end of its connection",
  async ([count, turns]) => {
    const { connect, core, get } = await serveNacos();
    const client = connect();
    const nextPart = vi.spyOn(core.overload, "nextPart");
    const listed = async () => (await get("/v1/services/web/instances?status=any")).json.instances;
    const instances = Array.from({ length: count }, (_, i) => instance(1 + i));
    await client.ask("BatchInstanceRequest", { ...web, type: "batchRegisterInstance", instances });
    expect(nextPart).toHaveBeenCalledTimes(turns);
    expect(await listed()).toHaveLength(count);

    nextPart.mockClear();
    client.leave();
    await expect.poll(listed).toEqual([]);
    // The first of them was for the large message.
    expect(nextPart).toHaveBeenCalledTimes(Math.max(0, turns - 1));
  },
);

function registerBatch(client: NacosClient, count: number) {
  const instances = Array.from({ length: count }, (_, i) => instance(1 + i));
  return client.ask("BatchInstanceRequest", { ...web, type: "batchRegisterInstance", instances });
}

test("a batch does not wait behind the requests of lower priority", async () => {
  const { connect, core } = await serveNacos();
  vi.spyOn(core.overload.turns, "resume").mockImplementation((priority) =>
    priority === "high" ? undefined : new Promise(() => {}),
  );
  expect((await registerBatch(connect(), 200))[0]).toBe("BatchInstanceResponse");
});

test("a small request does not overtake a large batch of its connection", async () => {
  const { connect, core } = await serveNacos();
  const client = connect();
  const turn = Promise.withResolvers<void>();
  const nextPart = vi.spyOn(core.overload, "nextPart").mockReturnValue(turn.promise);
  const batch = registerBatch(client, 200);
  await until(() => nextPart.mock.calls.length > 0);
  const single = register(client, instance(8081));
  await client.ask("HealthCheckRequest");
  turn.resolve();
  await Promise.all([batch, single]);
  expect(core.own.view.instances("default", "web").map(({ id }) => id)).toEqual(["10.0.0.1:8081"]);
});

test("the rest of a batch is dropped when its connection ends", async () => {
  const { connect, core } = await serveNacos();
  const client = connect();
  const turn = Promise.withResolvers<void>();
  vi.spyOn(core.overload, "nextPart").mockReturnValue(turn.promise);
  const leave = vi.spyOn(Client.prototype, "leave");
  onTestFinished(() => leave.mockRestore());
  const batch = registerBatch(client, 50);
  await until(() => core.own.view.instances("default", "web").length === 20);
  client.leave();
  await until(() => leave.mock.calls.length > 0);
  turn.resolve();
  expect(await batch).toMatchObject(["ErrorResponse", { errorCode: 503 }]);
  expect(await leave.mock.results[0]!.value).toBe(20);
});

test("the services of a connection leave in several turns", async () => {
  const { connect, core } = await serveNacos();
  const client = connect();
  const names = Array.from({ length: 60 }, (_, i) => `job${i}`);
  await Promise.all(names.map((serviceName) => register(client, instance(1), { ...web, serviceName })));
  const nextPart = vi.spyOn(core.overload, "nextPart");
  client.leave();
  await until(() => names.every((name) => core.own.view.instances("default", name).length === 0));
  expect(nextPart).toHaveBeenCalledTimes(2);
});

test("groups are told apart, and clusters are zones", async () => {
  const { connect, register: registerOwn, get } = await serveNacos();
  const client = connect();
  const orders = { ...web, groupName: "ORDERS" };
  await register(client, instance(1, { clusterName: "east" }), orders);
  await registerOwn("own", { port: 2, zone: "west", version: "1.2" });
  await registerOwn("drained", { port: 3, status: "draining" });
  await registerOwn("down", { port: 4, status: "down" });

  const query = async (service: object, more: object = {}) =>
    (await client.ask("ServiceQueryRequest", { ...service, cluster: "", ...more }))[1];
  const { hosts } = (await query(web)).serviceInfo;
  expect(hosts).toMatchObject([
    { port: 4, healthy: false },
    { port: 2, healthy: true, clusterName: "west", metadata: { version: "1.2" } },
  ]);
  expect(portsOf(await query(web, { healthyOnly: true }))).toEqual([2]);
  expect(portsOf(await query(web, { cluster: "east,DEFAULT" }))).toEqual([4]);
  expect(portsOf(await query(orders, { cluster: "east" }))).toEqual([1]);
  expect((await get("/v1/services/ORDERS@@web/instances")).json.instances).toMatchObject([{ zone: "east" }]);

  // Spring asks for all services like this.
  const page = { ...web, serviceName: "", pageNo: 1, pageSize: 2_147_483_647 };
  const names = async (more: object) => (await client.ask("ServiceListRequest", { ...page, ...more }))[1];
  expect(await names({})).toMatchObject({ count: 1, serviceNames: ["web"] });
  expect(await names({ groupName: "ORDERS" })).toMatchObject({ count: 1, serviceNames: ["web"] });
  expect(await names({ pageNo: 2, pageSize: 1 })).toMatchObject({ count: 1, serviceNames: [] });
  expect(await names({ namespace: "other" })).toMatchObject({ count: 0, serviceNames: [] });
});

test("what cannot be answered is an error with Nacos' code", async () => {
  const { connect } = await serveNacos();
  const client = connect();
  const codeOf = async (type: string, fields: object = {}) => {
    const [answer, { resultCode, errorCode }] = await client.ask(type, fields);
    return [answer, resultCode, errorCode];
  };
  expect(await codeOf("LockOperationRequest")).toEqual(["ErrorResponse", 500, 302]);
  expect(await codeOf("InstanceRequest", { ...web, type: "x" })).toEqual(["ErrorResponse", 500, 400]);
  expect(await codeOf("InstanceRequest", [])).toEqual(["ErrorResponse", 500, 400]);
  expect((await register(client, instance(70_000)))[1]).toMatchObject({ errorCode: 400 });
  expect(await codeOf("HealthCheckRequest")).toEqual(["HealthCheckResponse", 200, 0]);
  // From now on nobody is behind this connection.
  client.leave();
  await until(async () => (await codeOf("HealthCheckRequest"))[2] === 301);
});

test("a client logs in with any name, and a token as the password", async () => {
  const tokens = [token("all", ["read", "write"]), token("limited", ["read"], "pay")];
  const { connect, server, member } = await serveNacos({ tokens });
  const port = await server.open(listen, nacosRoutes, "nacos");
  const logIn = async (password: string) => {
    const body = new URLSearchParams({ username: "nacos", password });
    return fetch(`http://127.0.0.1:${port}/nacos/v1/auth/users/login`, { method: "POST", body });
  };
  expect((await logIn("wrong")).status).toBe(403);
  const client = connect();
  expect((await register(client, instance(1)))[1]).toMatchObject({ errorCode: 403 });
  const { accessToken, tokenTtl } = (await (await logIn("all")).json()) as Fields;
  expect(tokenTtl).toBeGreaterThan(0);
  client.accessToken = accessToken as string;
  expect((await register(client, instance(1)))[1]).toMatchObject({ success: true });
  expect(member.submitted.at(-1)?.options.by).toBe("all");

  client.accessToken = "limited";
  expect((await register(client, instance(2)))[1]).toMatchObject({ errorCode: 403 });
  expect((await subscribe(client))[1]).toMatchObject({ errorCode: 403 });
  expect((await subscribe(client, { ...web, serviceName: "payments" }))[1]).toMatchObject({ success: true });
});

/** What npm `nacos` 2.6.3 sends, and Nacos 2.5.1 answers. */
test("clients of Nacos 1 keep their instances by heartbeats", async () => {
  const { member, ask } = await serveHttp();
  const web1 = "namespaceId=public&serviceName=DEFAULT_GROUP%40%40web";
  const fields =
    "clusterName=DEFAULT&ip=10.0.0.1&port=1&weight=7&enable=true&healthy=true&ephemeral=true&metadata=%7B%22zone%22%3A%22z1%22%7D";
  const list = async () =>
    (await ask("GET", `ns/instance/list?${web1}&clusters=&udpPort=0&clientIP=&healthyOnly=false`)).json;
  const beat = { ip: "10.0.0.1", port: 1, cluster: "DEFAULT", weight: 7, metadata: { zone: "z1" } };
  const sendBeat = async () =>
    (await ask("PUT", `ns/instance/beat?beat=${encodeURIComponent(JSON.stringify(beat))}&${web1}`)).json;

  expect((await ask("GET", "ns/operator/metrics?namespaceId=public")).json).toEqual({ status: "UP" });
  expect((await list()).hosts).toEqual([]);
  expect((await ask("POST", `ns/instance?${web1}&groupName=DEFAULT_GROUP&${fields}`)).text).toBe("ok");
  expect(await list()).toMatchObject({
    name: "DEFAULT_GROUP@@web",
    groupName: "DEFAULT_GROUP",
    hosts: [{ port: 1, weight: 7, healthy: true, ephemeral: true, metadata: { zone: "z1" } }],
  });

  member.advance(14_000);
  const answer = { clientBeatInterval: 5_000, code: 10_200, lightBeatEnabled: true };
  expect(await sendBeat()).toEqual(answer);
  member.advance(16_000);
  expect((await list()).hosts).toMatchObject([{ healthy: false }]);
  await sendBeat();
  expect((await list()).hosts).toMatchObject([{ healthy: true }]);
  member.advance(31_000);
  expect((await list()).hosts).toEqual([]);

  // A heartbeat registers, unless it is too light for that.
  expect((await ask("PUT", `ns/instance/beat?${web1}&ip=10.0.0.1&port=1`)).json.code).toBe(20_404);
  expect(await sendBeat()).toEqual(answer);
  expect((await ask("GET", "ns/service/list?pageNo=1&pageSize=10")).json).toEqual({
    count: 1,
    doms: ["web"],
  });
  for (let i = 0; i < 2; i += 1)
    expect((await ask("DELETE", `ns/instance?${web1}&ip=10.0.0.1&port=1&ephemeral=true`)).text).toBe("ok");
  expect((await list()).hosts).toEqual([]);
  expect((await ask("POST", `ns/instance?${web1}&ip=10.0.0.1&port=x`)).status).toBe(400);
});

test("clients for Python write True, and ask for one instance", async () => {
  const { ask } = await serveHttp();
  const one = "ns/instance?serviceName=web&ip=10.0.0.1&port=1";
  expect((await ask("GET", one)).status).toBe(404);
  expect((await ask("POST", `${one}&enable=True&healthy=True&ephemeral=True`)).text).toBe("ok");
  expect((await ask("GET", one)).json).toMatchObject({
    service: "DEFAULT_GROUP@@web",
    port: 1,
    healthy: true,
    ephemeral: true,
  });
});

test("clients of Nacos 1 that name a UDP port hear of changes there", async () => {
  const { ask } = await serveHttp();
  const socket = createSocket("udp4");
  onTestFinished(() => void socket.close());
  socket.bind(0, "127.0.0.1");
  await once(socket, "listening");
  const { port } = socket.address();
  const list = () => ask("GET", `ns/instance/list?serviceName=web&clusters=DEFAULT&udpPort=${port}`);
  const push = async (): Promise<Fields> => {
    const [packet] = (await once(socket, "message")) as [Buffer];
    const isCompressed = packet[0] === 0x1f;
    const { type, data } = JSON.parse((isCompressed ? gunzipSync(packet) : packet).toString()) as Fields;
    return { type, info: JSON.parse(data as string), isCompressed };
  };
  expect((await list()).json.hosts).toEqual([]);
  const first = push();
  await ask("POST", "ns/instance?serviceName=web&ip=10.0.0.1&port=1");
  const names = { name: "DEFAULT_GROUP@@web", groupName: "DEFAULT_GROUP", clusters: "DEFAULT" };
  const hosts = [{ ip: "10.0.0.1", port: 1, healthy: true }];
  expect(await first).toMatchObject({ type: "dom", info: { ...names, hosts }, isCompressed: false });
  await list();
  const second = push();
  const metadata = encodeURIComponent(JSON.stringify({ about: "x".repeat(2_000) }));
  await ask("POST", `ns/instance?serviceName=web&ip=10.0.0.1&port=2&metadata=${metadata}`);
  const { info, isCompressed } = await second;
  expect([info.hosts.length, isCompressed]).toEqual([2, true]);
});

test("under overload, lists are refused before what keeps instances", async () => {
  stopClock();
  // No place for anything but requests of high priority.
  const { connect, core } = await serveNacos({
    admissionLimits: { requestsMax: 10, reserved: 10, servedAnyway: 0 },
  });
  const client = connect();
  expect(await client.ask("HealthCheckRequest")).toMatchObject(["HealthCheckResponse", { success: true }]);
  expect((await register(client, instance(1)))[1]).toMatchObject({ success: true });
  const query = client.ask("ServiceQueryRequest", { ...web, cluster: "" });
  await advanceUntil(() => core.overload.waiting.count === 1);
  core.overload.waiting.stop();
  expect(await query).toMatchObject([
    "ErrorResponse",
    { message: expect.stringContaining("overloaded") as string },
  ]);
});

test("a persistent instance has a TCP check instead of a lease, which needs a right of its own", async () => {
  const tokens = [token("writer", ["read", "write"]), token("checker", ["read", "write", "check"])];
  const { member, ask } = await serveHttp({ tokens });
  await ask("POST", "ns/instance?serviceName=web&ip=10.0.0.1&port=1&accessToken=writer");
  const instance1 = "ns/instance?serviceName=db&ip=10.0.0.1&port=5432&ephemeral=false";
  expect((await ask("POST", `${instance1}&accessToken=writer`)).status).toBe(403);
  expect((await ask("POST", `${instance1}&accessToken=checker`)).status).toBe(200);
  const hosts = async () =>
    (await ask("GET", "ns/instance/list?serviceName=db&accessToken=writer")).json.hosts;
  expect(await hosts()).toMatchObject([{ healthy: true, ephemeral: false }]);
  const key = { namespace: "default", service: "db", id: "10.0.0.1:5432" };
  const report = { ...key, incarnation: null, check: "tcp", outcome: "critical", output: "refused" } as const;
  member.commit({ kind: "reportChecks", reports: [report], voters: ["n1"] });
  member.advance(7 * 86_400_000);
  expect(await hosts()).toMatchObject([{ healthy: false, ephemeral: false }]);
});

const ofDb = "serviceName=db&ip=10.0.0.1&port=53";
const checker = (type: string, ports = "checkPort=80&useInstancePort4Check=true"): string =>
  `ns/cluster?serviceName=db&clusterName=DEFAULT&${ports}&healthChecker={"type":"${type}"}`;

test("with the checker NONE, the health of persistent instances is set by hand", async () => {
  const { member, ask } = await serveHttp();
  const healths = async () =>
    (await ask("GET", "ns/instance/list?serviceName=db")).json.hosts.map(({ healthy }: Fields) => healthy);
  const checks = () =>
    member.registry.instances("default", "db").map((one) => one.checks.map(({ definition }) => definition));
  const thresholds = { successesBeforePassing: 3, failuresBeforeCritical: 3, failsAtRefusal: true };
  // The first entry brings the newest rules into force.
  member.commit({ kind: "expire" });
  await ask("POST", `ns/instance?${ofDb}&ephemeral=false&healthy=false`);
  await ask("POST", `ns/instance?${ofDb}0&ephemeral=false&clusterName=other`);
  await ask("POST", `ns/instance?${ofDb}1`);
  expect(checks()).toMatchObject([[thresholds], [thresholds], []]);
  expect(await ask("PUT", `ns/health/instance?${ofDb}&healthy=true`)).toMatchObject({ status: 400 });

  expect(await ask("PUT", checker("NONE"))).toMatchObject({ status: 200 });
  await ask("PUT", "ns/service?serviceName=db&protectThreshold=0");
  await ask("POST", `ns/instance?${ofDb}2&ephemeral=false`);
  expect(checks()).toMatchObject([[{ kind: "external" }], [thresholds], [], [{ kind: "external" }]]);
  expect((await ask("GET", "ns/service?serviceName=db")).json.clusters).toMatchObject([
    { name: "DEFAULT", healthChecker: { type: "NONE" } },
    { name: "other", healthChecker: { type: "TCP" } },
  ]);
  expect(await healths()).toEqual([false, true, true, true]);
  await ask("PUT", `ns/health/instance?${ofDb}&healthy=true`);
  expect((await ask("PUT", `../v2/ns/health/instance?${ofDb}2&healthy=false`)).json).toMatchObject({
    data: "ok",
  });
  // Neither an instance with heartbeats nor an unknown one is changed.
  for (const port of [1, 9])
    expect((await ask("PUT", `ns/health?${ofDb}${port}&valid=false`)).status).toBe(200);
  member.advance(1_000);
  expect(await healths()).toEqual([true, true, true, false]);

  await ask("PUT", checker("TCP", "checkPort=22&useInstancePort4Check=false"));
  expect(checks()).toMatchObject([[{ port: 22 }], [{ port: null }], [], [{ port: 22 }]]);
  expect(await healths()).toEqual([true, true, true, false]);
});

test("a checker needs a known type, a port, a service, and the right to check", async () => {
  const tokens = [token("writer", ["read", "write"]), token("checker", ["read", "write", "check"])];
  const { ask } = await serveHttp({ tokens });
  const statusOf = async (path: string, name = "checker") =>
    (await ask("PUT", `${path}&accessToken=${name}`)).status;
  await ask("POST", "ns/instance?serviceName=web&ip=10.0.0.1&port=1&accessToken=writer");
  expect(await statusOf(checker("NONE"))).toBe(400);
  await ask("POST", `ns/instance?${ofDb}&accessToken=writer`);
  expect(await statusOf(checker("NONE"), "writer")).toBe(403);
  expect(await statusOf(checker("MYSQL"))).toBe(400);
  expect(await statusOf(checker("TCP", "checkPort=0&useInstancePort4Check=false"))).toBe(400);
  expect(await statusOf(checker("NONE"))).toBe(200);
});

const yaml = { requestId: "", group: "APP", dataId: "app.yaml", tenant: "", module: "config" };
const md5Of = (text: string): string => createHash("md5").update(text).digest("hex");

test("configurations are published, compared, listened to and removed", async () => {
  const { connect, member } = await serveNacos();
  const [writer, reader] = [connect(), connect()];
  const publish = (content: string, casMd5 = "", more: object = {}) => {
    const additionMap = {
      appName: "",
      betaIps: "",
      config_tags: "",
      encryptedDataKey: "",
      type: "yaml",
      ...more,
    };
    return writer.ask("ConfigPublishRequest", { ...yaml, content, casMd5, additionMap });
  };
  const query = () => reader.ask("ConfigQueryRequest", { ...yaml, tag: "" });
  const listen = async (md5: string, tenant: string) => {
    const configListenContexts = [{ group: "APP", dataId: "app.yaml", tenant, md5 }];
    const [type, answer] = await reader.ask("ConfigBatchListenRequest", {
      listen: true,
      configListenContexts,
    });
    expect(type).toBe("ConfigChangeBatchListenResponse");
    return answer.changedConfigs as unknown;
  };

  const missing = { resultCode: 500, errorCode: 300, success: false, message: "config data not exist" };
  expect(await query()).toEqual(["ConfigQueryResponse", { ...missing, lastModified: 0, beta: false }]);
  expect(await listen("", "public")).toEqual([]);
  const [one, two] = ["a: 1\nname: Zoë\n", "a: 2\n"];
  // Dubbo sends this where nothing is stored.
  expect((await publish(one, "0"))[1]).toMatchObject({ resultCode: 200, success: true });
  const [type, notification] = await reader.heard();
  expect(type).toBe("ConfigChangeNotifyRequest");
  // As Java 3 names the default namespace. It would not find it by another name.
  const named = { dataId: "app.yaml", group: "APP", tenant: "public" };
  expect(notification).toMatchObject(named);
  reader.say("ConfigChangeNotifyResponse", { resultCode: 200, requestId: notification.requestId });
  expect(await listen("", "public")).toEqual([named]);
  expect((await query())[1]).toMatchObject({
    content: one,
    contentType: "yaml",
    md5: md5Of(one),
    lastModified: expect.any(Number) as number,
  });
  expect(await listen(md5Of(one), "public")).toEqual([]);

  expect(await publish(two, md5Of(two))).toMatchObject(["ConfigPublishResponse", { success: false }]);
  expect((await publish(two, md5Of(one)))[1]).toMatchObject({ success: true });
  expect((await reader.heard())[0]).toBe("ConfigChangeNotifyRequest");
  expect((await publish(one, "", { betaIps: "10.0.0.1" }))[1]).toMatchObject({ errorCode: 400 });
  expect((await query())[1]).toMatchObject({ content: two });
  expect(member.registry.keys({ name: "nacos/", end: "nacos0" })?.count).toBe(1);
  expect((await writer.ask("ConfigRemoveRequest", yaml))[1]).toMatchObject({ success: true });
  expect((await query())[1]).toMatchObject({ errorCode: 300 });
});

test("clients of Nacos 1 wait for a change of a configuration with a request", async () => {
  const { ask, member } = await serveHttp();
  const target = "cs/configs?dataId=app&group=APP&tenant=";
  const publish = (content: string) =>
    ask("POST", "cs/configs", { dataId: "app", group: "APP", content, type: "" });
  const listen = (md5: string, headers: Record<string, string>) =>
    ask("POST", "cs/configs/listener", { "Listening-Configs": `app\u0002APP\u0002${md5}\u0001` }, headers);
  expect((await ask("GET", target)).status).toBe(404);
  const content = "a: 1\nname: Zoë & 100%\n";
  expect((await publish(content)).text).toBe("true");
  const found = await ask("GET", target);
  expect(found.text).toBe(content);
  expect(found.headers.get("content-md5")).toBe(md5Of(content));
  expect(found.headers.get("config-type")).toBe("text");

  expect((await listen("", { "Long-Pulling-Timeout": "30000" })).text).toBe("app%02APP%01");
  expect((await listen(md5Of(content), { "Long-Pulling-Timeout": "600" })).text).toBe("");
  expect((await listen(md5Of(content), { "Long-Pulling-Timeout-No-Hangup": "true" })).text).toBe("");
  const waiting = listen(md5Of(content), { "Long-Pulling-Timeout": "30000" });
  const { revision } = member.registry;
  await publish("a: 2\n");
  expect((await waiting).text).toBe("app%02APP%01");
  expect(member.registry.revision).toBe(revision + 1);
  expect((await ask("DELETE", target)).text).toBe("true");
  expect((await ask("GET", target)).status).toBe(404);
});

test("what is too much to listen to is refused, and so are namespaces that nobody can have", async () => {
  const { ask } = await serveHttp();
  const listen = async (count: number) => {
    const form = { "Listening-Configs": "a\u0002b\u0001".repeat(count) };
    return (await ask("POST", "cs/configs/listener", form)).status;
  };
  expect(await listen(10_000)).toBe(200);
  expect(await listen(10_001)).toBe(413);
  const given = { dataId: "app", group: "APP", content: "x" };
  expect((await ask("POST", "cs/configs", { ...given, tenant: "team-a" })).status).toBe(200);
  expect((await ask("POST", "cs/configs", { ...given, tenant: "team a" })).status).toBe(400);
});

test("large forms are read only for a known token", async () => {
  const { ask } = await serveHttp({ tokens: [token("writer", ["read", "write"])] });
  const publish = async (query: string, length: number, more: Record<string, string> = {}) => {
    const form = { dataId: "app", group: "APP", content: "x".repeat(length), ...more };
    return (await ask("POST", `cs/configs?${query}`, form)).status;
  };
  expect(await publish("accessToken=writer", 1_000_000)).toBe(200);
  expect(await publish("accessToken=wrong", 1_000_000)).toBe(403);
  expect(await publish("", 1_000_000)).toBe(413);
  expect(await publish("", 100_000)).toBe(403);
  // Clients for Java have it in the form.
  expect(await publish("", 100_000, { accessToken: "writer" })).toBe(200);
});

test("people search configurations, and change what nobody else has changed", async () => {
  const { url } = await serve({ gateways: configurationEndpoints });
  const ask = async (path: string, body?: object, method = body === undefined ? "GET" : "PUT") => {
    const headers = { "content-type": "application/json" };
    const init = body === undefined ? { method } : { method, headers, body: JSON.stringify(body) };
    const response = await fetch(`${url}/v1/configurations${path}`, init);
    return { status: response.status, json: (await response.json()) as Fields };
  };
  expect((await ask("/APP/a%2Fb.yaml")).status).toBe(404);
  for (const content of ["1", "2", "2"])
    expect((await ask("/APP/a%2Fb.yaml", { content, type: "yaml" })).status).toBe(200);
  await ask("/OTHER/b", { content: "x" });
  await ask("/APP/c?namespace=team", { content: "x" });
  const { json: found } = await ask("/APP/a%2Fb.yaml");
  expect(found).toMatchObject({ content: "2", md5: md5Of("2"), earlier: [{ content: "1", type: "yaml" }] });
  expect((await ask("/APP/a%2Fb.yaml", { content: "3", ifMd5: md5Of("1") })).status).toBe(412);
  expect((await ask("/APP/absent", { content: "3", ifMd5: md5Of("1") })).status).toBe(412);
  for (const condition of [{ ifMd5: "" }, { ifMd5: md5Of("1"), ifAbsent: true }])
    expect((await ask("/APP/absent", { content: "3", ...condition })).status).toBe(400);
  expect((await ask("/OTHER/b?purge=true&ifMd5=", undefined, "DELETE")).status).toBe(400);
  const remove = async (md5: string) => (await ask(`/OTHER/b?ifMd5=${md5}`, undefined, "DELETE")).status;
  expect([await remove(md5Of("y")), await remove(md5Of("x"))]).toEqual([412, 200]);
  expect((await ask("/OTHER/b")).status).toBe(404);
  await ask("/OTHER/b", { content: "x" });
  // As much as clients can publish.
  expect((await ask("/APP/large?namespace=team", { content: "x".repeat(1_500_000) })).status).toBe(200);
  const namesOf = async (search: string) =>
    (await ask(`?search=${search}`)).json.configurations.map(({ dataId }: Fields) => dataId as string);
  expect(await namesOf("")).toEqual(["a/b.yaml", "b"]);
  expect(await namesOf("app+YAML")).toEqual(["a/b.yaml"]);
});

test("services that a client no longer provides do not count against its limit", async () => {
  const output = new Writable();
  const caller = localCore().core.identify(aRequest(output), policies.probe);
  const client = new Client(caller.subscribe(), { output, end: () => {} } as unknown as PayloadStream, {
    application: "",
    client: "",
  });
  const provide = (i: number) => client.provide(caller, placeOf(caller, "", `job${i}`, ""), []);
  for (let i = 0; i < 10_000; i += 1) await provide(i);
  await expect(provide(10_000)).resolves.toBeUndefined();
});

test("a connection renews its address after an update, and after another connection's member has died", async () => {
  vi.useFakeTimers();
  const { core, member } = localCore();
  const [first, second] = [0, 1].map(() => {
    const output = new Writable();
    const caller = core.identify(aRequest(output), policies.keepInstance);
    return {
      caller,
      client: new Client(caller.subscribe(), { output, end: () => {} } as unknown as PayloadStream, {
        application: "",
        client: "",
      }),
    };
  });
  const declared = declarationOf({ ip: "10.0.0.1", port: 1 }, leaseMs);
  for (const { client, caller } of [first!, second!]) {
    const provided = client.provide(caller, placeOf(caller, "", "web", ""), [declared]);
    await vi.advanceTimersByTimeAsync(1);
    await provided;
  }
  const key = { namespace: "default", service: "web", id: "10.0.0.1:1" };
  member.commit({ kind: "patch", ...key, changes: { weight: 5 }, incarnation: null, ifRevision: null });
  second!.client.disconnect("its member has died");
  const { revision } = member.registry;
  for (let seconds = 0; seconds < 60; seconds += 5) {
    first!.client.presence.heard();
    second!.client.presence.heard();
    member.advance(5_000);
    await vi.advanceTimersByTimeAsync(5_000);
  }
  expect(member.registry.instance(key)?.declared.weight).toBe(5);
  expect(member.registry.revision).toBe(revision);
});

test("a client whose list cannot be built is disconnected, and gets the list when it comes back", async () => {
  stopClock();
  const { connect, member, register: provide } = await serveNacos();
  const client = connect();
  await subscribe(client);
  await hears(client, []);
  vi.spyOn(member.registry, "instances").mockImplementationOnce(() => {
    throw new Error("planted");
  });
  await provide("a1", { port: 1 });
  await expect(advanceDuring(client.heard())).rejects.toThrow("the stream has ended");
  expect(portsOf((await subscribe(connect()))[1])).toEqual([1]);
});

test("subscribers get a new list when the protection threshold changes", async () => {
  stopClock();
  const { ask, connect, register: provide } = await serveHttp();
  await provide("a1", { port: 1, status: "down" });
  const client = connect();
  await subscribe(client);
  await hears(client, [1]);
  await ask("PUT", "ns/service?serviceName=web&protectThreshold=0.5");
  expect(await hears(client, [1])).toMatchObject({ reachProtectionThreshold: true });
});

test("gRPC requests are measured by their type and their real outcome", async () => {
  const { connect, core } = await serveNacos();
  const client = connect();
  await client.ask("ConfigQueryRequest", yaml);
  await register(client, instance(70_000));
  await client.ask("MadeUpRequest");
  const counted = async () =>
    (await core.metrics.render()).split("\n").filter((line) => line.includes("_seconds_count{"));
  for (const labels of [
    /route="ConfigQueryRequest".*status="4/,
    /route="InstanceRequest".*status="4/,
    /route="other"/,
  ])
    await expect.poll(counted).toContainEqual(expect.stringMatching(labels));
});

afterEach(() => void vi.useRealTimers());

test("what is not acknowledged is sent again, as it is then", () => {
  vi.useFakeTimers();
  const sent: unknown[] = [];
  const output = { writableNeedDrain: false };
  const pushes = new Pushes({
    output,
    sendFrame: (frame: unknown) => sent.push(frame),
  } as unknown as PayloadStream);
  const [first, second] = [notificationOf("first", {}), notificationOf("second", {})];
  pushes.push("web", first);
  const mark = pushes.mark();
  pushes.push("web", second);
  pushes.acknowledged(first.id);
  // It reads nothing for a while.
  output.writableNeedDrain = true;
  vi.advanceTimersByTime(6_000);
  output.writableNeedDrain = false;
  expect(sent).toEqual([first.frame, second.frame]);
  vi.advanceTimersByTime(6_000);
  expect(sent).toEqual([first.frame, second.frame, second.frame]);
  expect(pushes.hasFlushed(mark)).toBe(false);
  pushes.acknowledged(second.id);
  expect(pushes.hasFlushed(mark)).toBe(true);
  vi.advanceTimersByTime(60_000);
  expect(sent).toHaveLength(3);
});

test("the namespace `default` is refused, because it would be the same as `public`", async () => {
  const { ask } = await serveHttp();
  const configuration = "cs/configs?dataId=db&group=G";
  expect((await ask("POST", `${configuration}&content=one&tenant=public`)).text).toBe("true");
  for (const path of [
    `${configuration}&content=two&tenant=default`,
    "ns/instance?serviceName=web&ip=10.0.0.1&port=1&namespaceId=default",
  ])
    expect(await ask("POST", path)).toMatchObject({ status: 400, text: expect.stringContaining("public") });
  expect((await ask("GET", configuration)).text).toBe("one");
});

test("a namespace under the wrong parameter is refused, and does not reach `public`", async () => {
  const { ask } = await serveHttp();
  const configuration = "cs/configs?dataId=db&group=G";
  expect((await ask("POST", `${configuration}&content=one&namespaceId=public`)).text).toBe("true");
  expect((await ask("POST", `${configuration}&content=two&tenant=blue&namespaceId=blue`)).text).toBe("true");
  for (const path of [
    `${configuration}&content=two&namespaceId=blue`,
    "ns/instance?serviceName=web&ip=10.0.0.1&port=1&tenant=blue",
  ])
    expect(await ask("POST", path)).toMatchObject({
      status: 400,
      text: expect.stringContaining("not known"),
    });
  expect((await ask("GET", configuration)).text).toBe("one");
});
