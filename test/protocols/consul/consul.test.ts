/** Consul's API, with the requests that the clients for Go and Node send. */

import { createHash } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import { Directory } from "../../../src/protocols/consul/services/directory.ts";
import type { AccessRight, AccessToken } from "../../../src/base/lib/access-token.ts";
import { dial, pauseProcess, statusesIn } from "../native/dial.ts";
import { until } from "../native/harness.ts";
import { register } from "../../support/values/commands.ts";
import { serveConsul } from "./serve-consul.ts";

const web = {
  ID: "web-1",
  Name: "web",
  Tags: ["v1"],
  Address: "10.0.0.5",
  Port: 8080,
  Meta: { zone: "z1" },
  Check: { TTL: "10s", DeregisterCriticalServiceAfter: "1m" },
  Checks: null,
};

test("a service passes after its first beat, is found by all, and is gone when it deregisters", async () => {
  const { read, put, get } = await serveConsul();
  expect(await put("/agent/service/register", web)).toBe(200);
  expect((await read("/health/service/web?passing=1")).body).toEqual([]);
  expect(await put("/agent/check/update/service:web-1", { Status: "passing", Output: "" })).toBe(200);
  const [entry] = (await read("/health/service/web?passing=1&tag=v1")).body;
  expect(entry).toMatchObject({
    Node: { Node: "127.0.0.1", Datacenter: "dc1" },
    Service: { ID: "web-1", Service: "web", Address: "10.0.0.5", Port: 8080, Meta: { zone: "z1" } },
    Checks: [
      { CheckID: "serfHealth", Status: "passing" },
      { CheckID: "service:web-1", Status: "passing" },
    ],
  });
  expect((await read("/catalog/services")).body).toEqual({ consul: [], web: ["v1"] });
  expect((await read("/catalog/service/web")).body).toMatchObject([
    { ServiceID: "web-1", ServicePort: 8080 },
  ]);
  expect(Object.keys((await read("/agent/services")).body)).toEqual(["web-1"]);
  expect((await get("/v1/services/web/instances")).json.instances).toMatchObject([
    { id: "web-1", status: "up" },
  ]);
  expect(await put("/agent/service/deregister/web-1")).toBe(200);
  expect((await read("/health/service/web")).body).toEqual([]);
});

test("a beat for a service that is gone gets 404, so that the client registers again", async () => {
  const { put } = await serveConsul();
  expect(await put("/agent/check/pass/service%3Aweb-1?note=fine")).toBe(404);
  expect(await put("/agent/service/deregister/web-1")).toBe(404);
});

test("a token comes in Consul's header, and is limited like for every other request", async () => {
  const secret = "of-the-web-team";
  const sha256 = createHash("sha256").update(secret).digest();
  const token = {
    name: "web",
    sha256,
    rights: ["read", "write"],
    namespace: null,
    servicePrefix: "web",
  } as const;
  const { put } = await serveConsul({ tokens: [token] });
  const withToken = { "X-Consul-Token": secret };
  const statuses = [
    await put("/agent/service/register", web),
    await put("/agent/service/register", web, withToken),
    await put("/agent/service/register", { ...web, ID: "api-1", Name: "api" }, withToken),
    await put("/agent/check/pass/service:web-1", undefined, withToken),
    await put("/agent/service/maintenance/web-1?enable=true", undefined, withToken),
  ];
  expect(statuses).toEqual([403, 200, 403, 200, 403]);
});

test("a write whose client gave up while the process was paused is not carried out", async () => {
  const { port, read, put } = await serveConsul();
  const { socket } = await dial(port);
  const body = JSON.stringify(web);
  socket.end(
    `PUT /v1/agent/service/register HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
  );
  pauseProcess(700);
  await put("/agent/service/register", { ...web, ID: "web-2" });
  expect(Object.keys((await read("/agent/services")).body)).toEqual(["web-2"]);
});

test("a connection outlives a request that was refused before its body was read", async () => {
  const sha256 = createHash("sha256").update("secret").digest();
  const token = { name: "a", sha256, rights: ["write"], namespace: null, servicePrefix: null } as const;
  const { port } = await serveConsul({ tokens: [token], timeouts: { bodyMs: 300 } });
  const refused = (sent: string): string =>
    `PUT /v1/agent/service/register HTTP/1.1\r\nHost: a\r\nContent-Length: 8\r\n\r\n${sent}`;
  const { socket, text } = await dial(port);
  socket.write(refused("nonsense"));
  await until(() => statusesIn(text()).length === 1);
  const { socket: unfinished } = await dial(port);
  const closed = new Promise((resolve) => unfinished.once("close", resolve));
  unfinished.write(refused("non"));
  await closed;
  socket.write(refused("nonsense"));
  await until(() => statusesIn(text()).length === 2);
  expect(statusesIn(text())).toEqual(["403", "403"]);
  socket.destroy();
});

test("an instance that registered through the HTTP API is found too", async () => {
  const { read, register } = await serveConsul();
  await register("a");
  const [entry] = (await read("/health/service/web?passing")).body;
  expect(entry.Service).toMatchObject({ ID: "web:a", Address: "10.0.0.1", Port: 8080, Tags: [], Meta: {} });
});

test("kratos registers with a TCP check beside the TTL check, and reads its endpoints from TaggedAddresses", async () => {
  const { read, put } = await serveConsul();
  const TaggedAddresses = { grpc: { Address: "grpc://10.0.0.5:9000", Port: 9000 } };
  const Checks = [
    { TCP: "10.0.0.5:9000", Interval: "10s", Timeout: "5s", DeregisterCriticalServiceAfter: "600s" },
    { CheckID: "service:web-1", TTL: "20s", DeregisterCriticalServiceAfter: "600s" },
  ];
  expect(await put("/agent/service/register", { ...web, TaggedAddresses, Check: null, Checks })).toBe(200);
  expect(await put("/agent/check/update/service:web-1", { Status: "passing", Output: "pass" })).toBe(200);
  const [entry] = (await read("/health/service/web?wait=55000ms")).body;
  expect(entry.Service.TaggedAddresses).toMatchObject(TaggedAddresses);
  expect(entry.Checks.slice(1)).toMatchObject([
    { Type: "tcp", Status: "critical" },
    { Type: "ttl", Status: "passing" },
  ]);
});

test("a leader whose node is deregistered keeps its id until its lease ends", async () => {
  const { put, url, member } = await serveConsul();
  const claim = JSON.stringify({ host: "10.0.0.7", port: 0, ttlMs: 10_000, session: "first" });
  await fetch(`${url}/v1/services/job:leader/instances/leader`, { method: "PUT", body: claim });
  expect(await put("/catalog/deregister", { Node: "10.0.0.7" })).toBe(200);
  expect(member.registry.instances("default", "job:leader")).toMatchObject([
    { declared: { status: "down" } },
  ]);
});

test("maintenance mode outlives beats and registrations", async () => {
  const { read, put } = await serveConsul();
  const passing = { ...web, Check: { TTL: "10s", Status: "passing" } };
  await put("/agent/service/register", passing);
  expect(await put("/agent/service/maintenance/web-1?enable=true&reason=repair")).toBe(200);
  await put("/agent/check/pass/service:web-1");
  await put("/agent/service/register", passing);
  expect((await read("/health/service/web?passing=1")).body).toEqual([]);
  expect((await read("/health/checks/web")).body[1]).toMatchObject({
    Name: "Service Maintenance Mode",
    Status: "critical",
    Notes: "repair",
  });
  await put("/agent/service/maintenance/web-1?enable=false");
  expect((await read("/health/service/web?passing=1")).body).toHaveLength(1);
});

test("the end of maintenance mode leaves an operator's override", async () => {
  const { ask, put, member } = await serveConsul();
  await put("/agent/service/register", web);
  const key = { namespace: "default", service: "web", id: "web-1" };
  const override = {
    status: "draining",
    weight: null,
    tags: null,
    reason: "bad disk",
    endsInMs: null,
  } as const;
  member.commit({ kind: "setOverride", ...key, override });
  const end = () => ask("PUT", "/agent/service/maintenance/web-1?enable=false");
  expect(await end()).toMatchObject({ status: 409, text: expect.stringContaining("override --clear") });
  expect(member.registry.instance(key)?.override).toMatchObject({ reason: "bad disk" });
  member.commit({ kind: "setOverride", ...key, override: null });
  expect((await end()).status).toBe(200);
});

test("a blocking query waits for a change of its own service, and one for all services for any", async () => {
  const { read, register } = await serveConsul();
  await register("a");
  const { index } = await read("/health/service/web");
  const order: string[] = [];
  const waitFor = async (path: string): Promise<void> => {
    await read(`${path}?index=${index}&wait=1m`);
    order.push(path);
  };
  const waiting = [waitFor("/health/service/web"), waitFor("/catalog/services")];
  await register("a", {}, "other");
  await waiting[1];
  await register("b");
  await Promise.all(waiting);
  expect(order).toEqual(["/catalog/services", "/health/service/web"]);
  expect((await read(`/health/service/web?index=1000&wait=1ms`)).body).toHaveLength(2);
});

test("a blocking query also wakes for the first change of a new cluster", async () => {
  const { member, read } = await serveConsul();
  const { index } = await read("/health/service/web");
  expect(index).toBe(1);
  member.commit(register("a"));
  expect((await read(`/health/service/web?index=${index}&wait=10m`)).body).toHaveLength(1);
});

test("a service without a check stays until it is deregistered", async () => {
  const { member, put, get } = await serveConsul();
  const { Check: _, ...unchecked } = web;
  expect(await put("/agent/service/register", unchecked)).toBe(200);
  member.advance(30 * 86_400_000);
  expect((await get("/v1/services/web/instances/web-1")).json.instance.status).toBe("up");
});

test("a service whose TTL runs out is critical, and is gone after DeregisterCriticalServiceAfter", async () => {
  const { member, read, put } = await serveConsul();
  await put("/agent/service/register", { ...web, Check: { ...web.Check, Status: "passing" } });
  member.advance(10_001);
  expect((await read("/health/service/web?passing")).body).toEqual([]);
  expect((await read("/health/checks/web")).body).toMatchObject([
    { Status: "critical", Output: "TTL expired" },
  ]);
  await put("/agent/check/pass/service:web-1");
  expect((await read("/health/service/web?passing")).body).toHaveLength(1);
  member.advance(70_002);
  expect((await read("/health/service/web")).body).toEqual([]);
});

test("a beat counts although the member did not know yet that the service was down", async () => {
  const { member, read, put } = await serveConsul();
  await put("/agent/service/register", { ...web, Check: { ...web.Check, Status: "passing" } });
  const held: (() => void)[] = (member.held = []);
  const beat = put("/agent/check/pass/service:web-1");
  await until(() => held.length === 1);
  member.advance(10_001);
  member.release();
  expect(await beat).toBe(200);
  expect((await read("/health/service/web?passing")).body).toHaveLength(1);
});

test("a check that opens connections needs the right for it", async () => {
  const tokenOf = (name: string, rights: readonly AccessRight[]): AccessToken => ({
    name,
    sha256: createHash("sha256").update(name).digest(),
    rights,
    namespace: null,
    servicePrefix: null,
  });
  const { put } = await serveConsul({
    tokens: [tokenOf("plain", ["write"]), tokenOf("checking", ["write", "check"])],
  });
  const checked = { ...web, Check: { HTTP: "http://10.0.0.5:8080/health", Interval: "10s" } };
  expect(await put("/agent/service/register", checked, { "X-Consul-Token": "plain" })).toBe(403);
  expect(await put("/agent/service/register", checked, { "X-Consul-Token": "checking" })).toBe(200);
});

test("checks that cannot work are refused, and say why", async () => {
  const { put } = await serveConsul();
  const wrong = [
    { Args: ["/bin/check"], Interval: "10s" },
    { HTTP: "file:///etc/passwd" },
    { HTTP: "nowhere" },
    { TCP: "10.0.0.5" },
    { HTTP: "http://web", Header: { "X-Two": ["lines\r\nHost: other"] } },
    { HTTP: `http://web/${"x".repeat(70_000)}` },
    { TCP: "10.0.0.5:1", FailuresBeforeWarning: 3, FailuresBeforeCritical: 2 },
    { TCP: "10.0.0.5:1", Interval: "soon" },
  ];
  for (const Check of wrong) expect(await put("/agent/service/register", { ...web, Check })).toBe(400);
});

test("an id that registers under a new name leaves the old service", async () => {
  const { put, read } = await serveConsul();
  await put("/agent/service/register", web);
  await put("/agent/service/register", { ...web, Name: "api" });
  expect((await read("/catalog/services")).body).toEqual({ consul: [], api: ["v1"] });
});

test("a check that is registered apart from its service has an id of its own", async () => {
  const { member, read, put } = await serveConsul();
  const check = { ID: "web-ttl", Name: "Beats", ServiceID: "web", TTL: "10s" };
  expect(await put("/agent/check/register", check)).toBe(404);
  await put("/agent/service/register", { Name: "web", Port: 8080 });
  expect(await put("/agent/check/register", check)).toBe(200);
  member.advance(10_001);
  expect((await read("/health/service/web?passing")).body).toEqual([]);
  expect(await put("/agent/check/update/web-ttl", { Status: "passing" })).toBe(200);
  expect((await read("/health/service/web?passing")).body).toHaveLength(1);
  expect(await put("/agent/check/deregister/web-ttl")).toBe(200);
  expect(await put("/agent/check/pass/web-ttl")).toBe(404);
  member.advance(10_001);
  expect((await read("/health/service/web?passing")).body).toHaveLength(1);
});

test("fields may be written in small letters, as the client for Python does", async () => {
  const { read, put } = await serveConsul();
  const check = { ttl: "10s", status: "passing", deregister_critical_service_after: "1m" };
  const meta = { ID: "5" };
  await put("/agent/service/register", {
    name: "web",
    id: "web-1",
    address: "10.0.0.5",
    port: 80,
    meta,
    check,
  });
  const [entry] = (await read("/health/service/web?passing")).body;
  expect(entry.Service).toMatchObject({ ID: "web-1", Address: "10.0.0.5", Port: 80, Meta: { ID: "5" } });
});

test("the lists of the agent are encoded once for each revision", async () => {
  const { read, put } = await serveConsul();
  await put("/agent/service/register", web);
  const listed = vi.spyOn(Directory.prototype, "on");
  onTestFinished(() => listed.mockRestore());
  for (const path of ["/agent/services", "/agent/checks"]) {
    listed.mockClear();
    expect((await read(path)).body).toEqual((await read(path)).body);
    expect(listed).toHaveBeenCalledTimes(1);
  }
  await put("/agent/service/register", { ...web, ID: "web-2" });
  expect(Object.keys((await read("/agent/services")).body)).toEqual(["web-1", "web-2"]);
});

test("a check that is registered or deregistered keeps what its service has registered meanwhile", async () => {
  const { member, put, get } = await serveConsul();
  await put("/agent/service/register", web);
  const key = { namespace: "default", service: "web", id: "web-1" };
  const changes = [
    () => put("/agent/check/register", { Name: "Beats", ServiceID: "web-1", TTL: "20s" }),
    () => put("/agent/check/deregister/Beats"),
  ];
  for (const [i, change] of changes.entries()) {
    const held: (() => void)[] = (member.held = []);
    const changed = change();
    await until(() => held.length === 1);
    member.commit({
      kind: "patch",
      ...key,
      changes: { port: 9_000 + i },
      incarnation: null,
      ifRevision: null,
    });
    member.release();
    expect(await changed).toBe(200);
    expect((await get("/v1/services/web/instances/web-1")).json.instance.port).toBe(9_000 + i);
  }
});

test.for(["/agent/service/register", "/catalog/register", "/session/create", "/txn"])(
  "a body for %s with too many objects or values is refused before they are read",
  async (path) => {
    const { ask } = await serveConsul();
    const refusalOf = async (length: number, item: unknown) =>
      (await ask("PUT", path, { Checks: Array.from({ length }, () => item) })).text;
    expect(await refusalOf(2_001, {})).toBe("The body has more than 2000 objects");
    expect(await refusalOf(20_001, null)).toBe("The body has more than 20000 values");
  },
);
