/** What Consul's clients find: checks with warnings, nodes, services of other machines, filters and events. */

import { migrationOf } from "../../../../src/cluster/replica/migration/check-migration.ts";
import { expect, test, vi } from "vitest";
import { register } from "../../../support/values/commands.ts";
import { serveConsul, type Consul } from "../serve-consul.ts";

const beats = { TTL: "10s", Status: "passing" };

/** By the id of the check. */
async function statuses({ read }: Consul, service: string): Promise<Record<string, string>> {
  const { body } = await read(`/health/checks/${service}`);
  return Object.fromEntries(
    (body as { CheckID: string; Status: string }[]).map(({ CheckID, Status }) => [CheckID, Status]),
  );
}

test("a service that registers again without its check keeps it", async () => {
  const consul = await serveConsul();
  const web = { ID: "web-1", Name: "web", Port: 80 };
  await consul.put("/agent/service/register", { ...web, Check: beats });
  await consul.put("/agent/service/register", { ...web, Port: 81 });
  expect(await consul.put("/agent/check/pass/service:web-1")).toBe(200);
  consul.member.advance(10_001);
  expect(await statuses(consul, "web")).toEqual({ "service:web-1": "critical" });
  await consul.put("/agent/service/register?replace-existing-checks", web);
  expect(await statuses(consul, "web")).toEqual({});
});

test("a check that warns is told apart from a critical one, and its service stays in DNS and lists", async () => {
  const consul = await serveConsul();
  const { read, put } = consul;
  const Checks = [
    { CheckID: "disk", ...beats },
    { CheckID: "queue", ...beats },
  ];
  await put("/agent/service/register", { Name: "web", Port: 80, Checks });
  expect(await put("/agent/check/warn/disk?note=90%25")).toBe(200);
  expect(await statuses(consul, "web")).toEqual({ disk: "warning", queue: "passing" });
  expect((await read("/health/state/warning")).body).toMatchObject([{ CheckID: "disk", Output: "90%" }]);
  expect((await read("/health/service/web?passing")).body).toEqual([]);
  expect((await read("/agent/health/service/name/web?format=text")).body).toBeNull();
  expect((await consul.ask("GET", "/agent/health/service/id/web")).status).toBe(429);
  expect(await put("/agent/check/update/queue", { Status: "critical", Output: "full" })).toBe(200);
  expect(await statuses(consul, "web")).toEqual({ disk: "warning", queue: "critical" });
  expect((await consul.ask("GET", "/agent/health/service/name/web?format=text")).text).toBe("critical");
  expect(await put("/agent/check/update/queue", { Status: "unwell" })).toBe(400);
});

test("a service that fails is removed after a minute at the earliest, and passes again before that", async () => {
  const consul = await serveConsul();
  const Check = { ...beats, DeregisterCriticalServiceAfter: "5s" };
  await consul.put("/agent/service/register", { Name: "web", Port: 80, Check });
  consul.member.advance(10_001);
  consul.member.advance(50_000);
  expect(await statuses(consul, "web")).toEqual({ "service:web": "critical" });
  await consul.put("/agent/check/pass/service:web");
  expect(await statuses(consul, "web")).toEqual({ "service:web": "passing" });
  consul.member.advance(10_001);
  consul.member.advance(60_001);
  expect((await consul.read("/health/service/web")).body).toEqual([]);
});

test("a service keeps what only Consul's clients read, and without an address it has that of its node", async () => {
  const { read, put, get } = await serveConsul();
  const Locality = { Region: "eu", Zone: "eu-1" };
  const web = { ID: "shelf/web/1", SocketPath: "/run/web", Locality, EnableTagOverride: true };
  await put("/agent/service/register", { ...web, Name: "web" });
  expect((await read("/health/service/web")).body).toMatchObject([
    { Node: { Address: "127.0.0.1" }, Service: { ...web, Address: "" } },
  ]);
  expect((await get("/v1/services/web/instances")).json.instances).toMatchObject([
    { host: "127.0.0.1", zone: "eu-1" },
  ]);
  // Clients for Go do not escape the slashes.
  expect(await put("/agent/service/deregister/shelf/web/1")).toBe(200);
  expect(await put("/agent/service/register", { ...web, Address: "0.0.0.0" })).toBe(400);
});

test("a client that knows one service by its hash waits for a change", async () => {
  const { read, put } = await serveConsul();
  await put("/agent/service/register", { Name: "web", Port: 80 });
  const { ContentHash } = (await read("/agent/service/web")).body;
  const changed = read(`/agent/service/web?hash=${ContentHash}&wait=10s`);
  await put("/agent/service/register", { Name: "web", Port: 81 });
  expect((await changed).body).toMatchObject({ Port: 81 });
});

test("names have no case", async () => {
  const { read, put } = await serveConsul();
  await put("/agent/service/register", { Name: "OrderService", Port: 80, Tags: ["Green"] });
  expect((await read("/health/service/orderservice?tag=green")).body).toHaveLength(1);
  const { index } = await read("/catalog/service/ORDERSERVICE");
  const changed = read(`/catalog/service/ORDERSERVICE?index=${index}`);
  await put("/agent/service/register", { Name: "OrderService", Port: 81 });
  expect((await changed).body).toMatchObject([{ ServicePort: 81 }]);
});

test("a service that an earlier release registered keeps its ids and its check", async () => {
  const consul = await serveConsul();
  const metadata = [
    ["rollcall.consul", "{}"],
    ["rollcall.consul.check", "Beats@127.0.0.1"],
  ] as const;
  consul.member.commit({
    ...register("web-80@127.0.0.1", { port: 80, metadata, ttlMs: 10_000 }),
    health: { keepDownMs: 60_000, checks: "" },
  });
  consul.member.commit(migrationOf(consul.member.registry.instances("default", "web")[0]!));
  expect((await consul.read("/health/service/web")).body).toMatchObject([{ Service: { ID: "web-80" } }]);
  expect(await consul.put("/agent/check/fail/Beats")).toBe(200);
  expect(await statuses(consul, "web")).toEqual({ Beats: "critical" });
  expect(await consul.put("/agent/service/deregister/web-80")).toBe(200);
});

test("somebody else can register services of another machine, and remove it with all of them", async () => {
  const { read, put } = await serveConsul();
  const Service = { Service: "db", Port: 5432 };
  const Check = { CheckID: "db:ping", Name: "ping", Status: "passing", ServiceID: "db" };
  const db = { Node: "db-1", Address: "10.0.0.7", NodeMeta: { rack: "7" }, Service, Check };
  expect(await put("/catalog/register", db)).toBe(200);
  expect(await put("/catalog/register", { Node: "db-2" })).toBe(400);
  expect((await read("/catalog/service/db?node-meta=rack:7")).body).toMatchObject([
    { Node: "db-1", Address: "10.0.0.7", ServiceID: "db", ServicePort: 5432, NodeMeta: { rack: "7" } },
  ]);
  expect((await read("/catalog/service/db?node-meta=rack:8")).body).toEqual([]);
  expect((await read("/catalog/nodes?node-meta=rack:7")).body).toMatchObject([{ Node: "db-1" }]);
  expect((await read("/health/state/any?node-meta=rack:7")).body).toMatchObject([{ CheckID: "db:ping" }]);
  expect((await read("/health/service/db?passing")).body).toHaveLength(1);
  expect((await read("/catalog/node/DB-1")).body).toMatchObject({ Services: { db: { Port: 5432 } } });
  // Whoever runs the checks registers each of them again with its result.
  const ofNode = { Node: "db-1", SkipNodeUpdate: true, Check: { CheckID: "disk", Status: "warning" } };
  expect(await put("/catalog/register", ofNode)).toBe(200);
  const slow = { ...Check, CheckID: "db:slow", Status: "warning", Output: "9 s" };
  expect(await put("/catalog/register", { ...db, SkipNodeUpdate: true, Check: slow })).toBe(200);
  expect((await read("/health/service/db?node-meta=rack:7")).body[0].Checks).toMatchObject([
    { CheckID: "disk", Status: "warning" },
    { CheckID: "db:ping", Status: "passing" },
    { CheckID: "db:slow", Status: "warning", Output: "9 s" },
  ]);
  await put("/catalog/register", { ...db, Check: { ...Check, Status: "critical" } });
  expect((await read("/health/service/db?passing")).body).toEqual([]);
  expect(await put("/catalog/deregister", { Node: "db-1" })).toBe(200);
  const gone = await read("/catalog/node/db-1");
  expect(gone.body).toBeNull();
  expect(gone.index).toBeGreaterThan(0);
});

test("maintenance of a machine takes all of its services out of the lists", async () => {
  const { read, put } = await serveConsul();
  await put("/agent/service/register", { Name: "web", Port: 80, Check: beats });
  expect(await put("/agent/maintenance?enable=true&reason=disk")).toBe(200);
  expect((await read("/health/service/web?passing")).body).toEqual([]);
  expect((await read("/health/node/127.0.0.1")).body).toMatchObject([
    { CheckID: "serfHealth" },
    { CheckID: "_node_maintenance", Notes: "disk" },
    { CheckID: "service:web" },
  ]);
  expect(await put("/agent/maintenance?enable=0")).toBe(200);
  expect((await read("/health/service/web?passing")).body).toHaveLength(1);
});

test("an event reaches those who wait for it", async () => {
  const { ask, port } = await serveConsul();
  // The index has more digits than a number can hold.
  const list = async (more = ""): Promise<{ readonly names: string[]; readonly index: string }> => {
    const response = await fetch(`http://127.0.0.1:${port}/v1/event/list?name=deploy${more}`);
    const events = (await response.json()) as { readonly Payload: string }[];
    const names = events.map(({ Payload }) => Buffer.from(Payload, "base64").toString());
    return { names, index: response.headers.get("X-Consul-Index") ?? "" };
  };
  expect((await ask("PUT", "/event/fire/deploy", "v1")).json).toMatchObject({ Name: "deploy" });
  const { names, index } = await list();
  expect(names).toEqual(["v1"]);
  const next = list(`&index=${index}&wait=10s`);
  await ask("PUT", "/event/fire/other", "x");
  await ask("PUT", "/event/fire/deploy", "v2");
  expect((await next).names).toEqual(["v1", "v2"]);
});

test("large events push old ones out, and never fill their key (long)", async () => {
  const { ask } = await serveConsul();
  for (let i = 0; i < 150; i += 1)
    expect((await ask("PUT", `/event/fire/e${i}`, "x".repeat(8_192))).status).toBe(200);
  expect((await ask("GET", "/event/list")).json.at(-1)).toMatchObject({ Name: "e149", LTime: 150 });
});

test("an event with filters reaches only the machines that match them", async () => {
  const { ask, put, moveTo } = await serveConsul();
  moveTo("10.0.0.1");
  await put("/agent/service/register", { Name: "web", Tags: ["blue"] });
  for (const event of ["all", "node?node=2$", "web?service=^web", "green?service=web&tag=green"])
    await ask("PUT", `/event/fire/${event}`);
  expect((await ask("PUT", "/event/fire/wrong?node=(")).status).toBe(400);
  expect((await ask("GET", "/event/list")).json).toMatchObject([{ Name: "all" }, { Name: "web" }]);
  moveTo("10.0.0.2");
  expect((await ask("GET", "/event/list")).json).toMatchObject([{ Name: "all" }, { Name: "node" }]);
});

test("a result for a service that the request does not register goes to that service, as consul-esm sends it", async () => {
  const { read, put } = await serveConsul();
  await put("/catalog/register", { Node: "db-1", Address: "10.0.0.7", Service: { Service: "db" } });
  const Definition = { TCP: "10.0.0.7:5432", Interval: "10s" };
  const Check = { CheckID: "ping", ServiceID: "db", Status: "warning", Definition };
  expect(await put("/catalog/register", { Node: "db-1", SkipNodeUpdate: true, Check })).toBe(200);
  expect((await read("/health/node/db-1")).body).toMatchObject([Check]);
  const other = { ...Check, ServiceID: "none" };
  expect(await put("/catalog/register", { Node: "db-1", SkipNodeUpdate: true, Check: other })).toBe(500);
});

test("a service without an address moves with its node, for every protocol", async () => {
  const { put, get } = await serveConsul();
  await put("/catalog/register", { Node: "db-1", Address: "10.0.0.7", Service: { Service: "db" } });
  await put("/catalog/register", { Node: "DB-1", Address: "10.0.0.8" });
  expect((await get("/v1/services/db/instances")).json.instances).toMatchObject([{ host: "10.0.0.8" }]);
});

test("the index of a service changes with its own nodes, and not with other nodes or with keys", async () => {
  const { ask, read, put } = await serveConsul();
  const node = { Node: "db-1", Address: "10.0.0.7" };
  await put("/catalog/register", { ...node, Service: { Service: "db" } });
  const { index } = await read("/health/service/db");
  await put("/catalog/register", { Node: "db-2", Address: "10.0.0.8" });
  expect((await read("/health/service/db")).index).toBe(index);
  const all = await read("/catalog/services");
  await ask("PUT", "/kv/a", "x");
  expect((await read("/catalog/services")).index).toBe(all.index);
  const changed = read(`/health/service/db?index=${index}`);
  await put("/catalog/register", { ...node, NodeMeta: { rack: "7" } });
  expect((await changed).body).toMatchObject([{ Node: { Meta: { rack: "7" } } }]);
});

test("no request for one service, check or node lists the registry", async () => {
  const { member, ask, put } = await serveConsul();
  await put("/agent/service/register", { Name: "first" });
  const scans = [vi.spyOn(member.registry, "services"), vi.spyOn(member.registry, "leases")];
  const db = { Node: "db-1", Address: "10.0.0.7" };
  await put("/catalog/register", { ...db, Service: { Service: "db" } });
  await put("/agent/service/register", { Name: "web", Check: beats });
  await put("/agent/check/pass/service:web");
  const { ID } = (await ask("PUT", "/session/create", { Node: "db-1" })).json;
  for (const path of [
    "agent/services",
    "agent/checks",
    "catalog/node/db-1",
    "health/node/db-1",
    `session/info/${ID}`,
  ])
    expect((await ask("GET", `/${path}`)).status).toBe(200);
  await put("/agent/service/deregister/web");
  await put("/catalog/deregister", { ...db, ServiceID: "db" });
  await put("/catalog/deregister", db);
  for (const scan of scans) expect(scan).not.toHaveBeenCalled();
});

test.each([
  ['{"id":"a","node":"b","checks":[null]}', "agent"],
  ['{"id":"a","node":"b","tagPositions":7,"definitions":[{}]}', '{"lan":{"Port":"x"}}'],
  ['{"id":{},"node":[],"warningWeight":"x"}', "[1]"],
  ["null", "null"],
])("forged facts in metadata break no list: %s", async (facts, addresses) => {
  const { member, ask } = await serveConsul();
  const metadata = [
    ["rollcall.consul", addresses],
    ["rollcall.consul.results", facts],
    ["rollcall.consul.service", facts],
  ] as const;
  member.commit(register("a", { metadata }));
  member.commit({ ...register("10.0.0.1", { metadata }), namespace: "rollcall.consul", service: "nodes" });
  for (const path of ["health/state/any", "catalog/nodes", "catalog/services", "agent/checks"])
    expect((await ask("GET", `/${path}`)).status, path).toBe(200);
  const [{ Service }] = (await ask("GET", "/health/service/web")).json;
  expect(Service).toMatchObject({ ID: "a", Tags: [], Weights: { Warning: 1 } });
  expect(Service.TaggedAddresses.lan).toBeUndefined();
});

test("monitors learn about the process and the machine, and where Prometheus finds more", async () => {
  const { read, ask } = await serveConsul();
  const { body: self } = await read("/agent/self");
  expect((await read("/agent/version")).body.HumanVersion).toBe(self.Config.Version);
  const { Memory, CPU, Host } = (await read("/agent/host")).body;
  expect(Memory.used).toBeLessThan(Memory.total);
  expect([CPU[0].cpu, Host.os]).toEqual([0, process.platform]);
  const { Gauges } = (await read("/agent/metrics")).body;
  expect(Gauges).toContainEqual({ Name: "consul.raft.last_index", Value: expect.any(Number), Labels: {} });
  expect(await ask("GET", "/agent/metrics?format=prometheus")).toMatchObject({
    status: 415,
    text: expect.stringContaining("/metrics of its HTTP API"),
  });
});

test("clients learn that there are no ACLs and no service mesh as from a Consul without them", async () => {
  const { ask } = await serveConsul();
  expect(await ask("PUT", "/acl/bootstrap")).toMatchObject({ status: 401, text: "ACL support disabled" });
  expect((await ask("GET", "/agent/connect/ca/roots")).text).toMatch(/^Connect must be enabled/);
  expect(await ask("GET", "/snapshot")).toMatchObject({
    status: 404,
    text: expect.stringMatching(/ backup$/),
  });
});

test("an unknown path is not explained by a page that this port does not have", async () => {
  const { ask } = await serveConsul();
  expect((await ask("GET", "/config/service-defaults")).text).not.toContain("/docs");
  expect((await ask("DELETE", "/agent/self")).text).not.toContain("/docs");
});

test.for([
  ["10.0.0.7", "10.0.0.7"],
  ["fd00::7", "fd00::7"],
  ["no address", "pod-1"],
])("with Eureka's ipAddr %s, every route shows the node of a host name at %s", async ([ipAddr, Address]) => {
  const consul = await serveConsul();
  await consul.register("plain", { host: "pod-1" }, "admin");
  await consul.register("a", { host: "pod-1", metadata: { "rollcall.eureka.ipAddr": ipAddr } });
  const read = async (path: string): Promise<unknown> => (await consul.read(path)).body;
  const Node = { Node: "pod-1", Address, TaggedAddresses: { lan: Address } };
  expect(await read("/health/service/web")).toMatchObject([{ Node, Service: { Address: "pod-1" } }]);
  expect(await read("/catalog/service/web")).toMatchObject([{ ...Node, ServiceAddress: "pod-1" }]);
  expect(await read('/catalog/nodes?filter=Node=="pod-1"')).toMatchObject([Node]);
  expect(await read("/catalog/node/pod-1")).toMatchObject({ Node });
  expect(await read("/catalog/node-services/pod-1")).toMatchObject({ Node });
});

test("another instance's ipAddr does not move a service that is reached at the address of its node", async () => {
  const consul = await serveConsul();
  await consul.register("a", { host: "box", metadata: { "rollcall.eureka.ipAddr": "10.0.0.7" } });
  consul.moveTo("box");
  await consul.put("/agent/service/register", { Name: "db" });
  consul.moveTo("10.0.0.9");
  expect((await consul.read("/health/service/db")).body[0].Node.Address).toBe("box");
  expect((await consul.read("/catalog/node/box")).body.Node.Address).toBe("box");
});

test("weights without Passing leave the instance in use", async () => {
  const { put, read } = await serveConsul();
  await put("/catalog/register", {
    Node: "n",
    Address: "10.0.0.1",
    Service: { Service: "web", Weights: { Warning: 2 } },
  });
  expect((await read("/health/service/web?passing")).body).toMatchObject([
    { Service: { Weights: { Passing: 1, Warning: 1 } } },
  ]);
});
