/** Who owns an instance of Nacos, what an update does to it, and that it is read back as it was registered. */

import * as fc from "fast-check";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { aWorld } from "../../../guarantees/world.ts";
import { until } from "../../native/harness.ts";
import type { LocalMember } from "../../../support/clusters/local-member.ts";
import { NacosClient, type Fields } from "../../../support/clients/nacos-client.ts";
import { checkProperty } from "../../../support/property.ts";
import { serveHttp } from "../serve-nacos.ts";
import { advanceDuring, advanceUntil, restoreClock, stopClock } from "../../../support/time/fake-clock.ts";

beforeEach(stopClock);
afterEach(restoreClock);

const one = "serviceName=web&ip=10.0.0.1&port=1";
const key = { namespace: "default", service: "web", id: "10.0.0.1:1" };

async function provide(client: NacosClient, fields: object = {}, type = "registerInstance"): Promise<void> {
  const instance = {
    ip: "10.0.0.1",
    port: 1,
    weight: 10,
    metadata: { lane: "blue", version: "1" },
    ...fields,
  };
  const [, answer] = await client.ask("InstanceRequest", { serviceName: "web", type, instance });
  expect(answer).toMatchObject({ success: true });
}

async function serveWeb() {
  const served = await serveHttp();
  const listed = async (): Promise<Fields> =>
    (await served.ask("GET", "ns/instance/list?serviceName=web")).json.hosts;
  const detail = async (): Promise<Fields> => (await served.ask("GET", `ns/instance?${one}`)).json;
  return { ...served, listed, detail };
}

/** Resolves when a connection's member has tried to remove the instance so often. */
function deregistrations(member: LocalMember, count: number): Promise<boolean> {
  return until(() => member.submitted.filter(({ command }) => command.kind === "deregister").length >= count);
}

const name = fc.stringMatching(/^[\w.:%/?&=+ 订é-]{1,20}$/).filter((text) => !/^\.{1,2}$/.test(text));
const anyText = fc.string({ unit: "grapheme", maxLength: 20 });
const metadataKey = fc.oneof(fc.constantFrom("version", "zone", "weight", "toString"), name);
const registered = fc.record({
  ip: fc.oneof(
    fc.ipV4(),
    fc.ipV6(),
    fc.ipV6().map((ip) => `[${ip.toUpperCase()}]`),
    fc.domain(),
  ),
  port: fc.nat(65_535),
  weight: fc.oneof(fc.nat(10_000), fc.double({ min: 0, max: 10_000, noNaN: true })),
  enabled: fc.boolean(),
  healthy: fc.boolean(),
  clusterName: fc.oneof(fc.constant("DEFAULT"), name),
  metadata: fc.dictionary(metadataKey, fc.oneof(anyText, fc.constant("v".repeat(200))), {
    noNullPrototype: true,
  }),
});

test("what a client registers, it reads back unchanged, over gRPC and over HTTP (long)", async () => {
  const { ask, connect } = await serveHttp();
  const client = connect();
  const place = fc.record({ serviceName: name, groupName: fc.oneof(fc.constant("DEFAULT_GROUP"), name) });
  const input = fc.record({
    place,
    instance: registered,
    instanceId: name,
    via: fc.constantFrom("grpc", "v1", "v2", "v3/client"),
  });
  let run = 0;
  await checkProperty("nacos-instances", 120, input, async ({ place, instance, instanceId, via }) => {
    const namespaceId = `run${(run += 1)}`;
    if (via === "grpc") {
      const request = {
        ...place,
        namespace: namespaceId,
        type: "registerInstance",
        instance: { ...instance, instanceId },
      };
      await client.ask("InstanceRequest", request);
    } else {
      const fields = Object.entries({
        ...place,
        namespaceId,
        ...instance,
        metadata: JSON.stringify(instance.metadata),
      });
      const form = Object.fromEntries(fields.map(([field, value]) => [field, String(value)]));
      await ask("POST", `${via}/ns/instance`, form);
    }
    const query = new URLSearchParams({
      ...place,
      namespaceId,
      ip: instance.ip,
      port: String(instance.port),
    });
    const { json: found } = await ask("GET", `ns/instance?${query.toString()}`);
    const serviceName = `${place.groupName}@@${place.serviceName}`;
    expect(found).toMatchObject({
      ...instance,
      serviceName,
      ephemeral: true,
      ...(via === "grpc" && { instanceId }),
    });
    expect(found.metadata).toEqual(instance.metadata);
    const [, { serviceInfo }] = await client.ask("ServiceQueryRequest", { ...place, namespace: namespaceId });
    expect(serviceInfo.hosts).toMatchObject(instance.enabled ? [instance] : []);
  });
});

test("an IPv6 address in brackets is kept alive and removed by that spelling", async () => {
  const { ask, listed } = await serveWeb();
  const address = "serviceName=web&ip=[2001:db8::1]&port=1";
  await ask("POST", `ns/instance?${address}`);
  expect((await ask("PUT", `ns/instance/beat?${address}`)).json.code).toBe(10_200);
  await ask("DELETE", `ns/instance?${address}`);
  expect(await listed()).toEqual([]);
});

test("numbers in metadata, pairs, a port as text and `cluster` are converted as Nacos converts them", async () => {
  const { ask, detail } = await serveWeb();
  await ask("POST", `ns/instance?${one}&cluster=BJ`, {
    metadata: '{"gRPC_port":9090,"version":1.10,"on":true}',
  });
  expect(await detail()).toMatchObject({
    clusterName: "BJ",
    metadata: { gRPC_port: "9090", version: "1.10", on: "true" },
  });
  await ask("POST", `ns/instance?${one}`, { metadata: "a=b,c=d" });
  expect((await detail()).metadata).toEqual({ a: "b", c: "d" });
  const beat = JSON.stringify({ ip: "10.0.0.1", port: "1", weight: "1.0" });
  expect((await ask("PUT", "ns/instance/beat?serviceName=web", { beat })).json.code).toBe(10_200);
});

test.each([
  "weight=-0.5",
  "weight=x",
  "enabled=maybe",
  "metadata=a",
  'metadata={"rollcall.nacos.weight":"1"}',
])("a registration with %s is refused by the name of the parameter", async (parameter) => {
  const { ask } = await serveHttp();
  const { status, text } = await ask("POST", `ns/instance?${one}&${parameter}`);
  expect([status, text]).toEqual([400, expect.stringContaining(parameter.split("=")[0]!)]);
});

test("facts that another protocol has written wrongly are ignored", async () => {
  const { register, detail, ask } = await serveWeb();
  const odd = ["weight", "brackets", "updated", "added.", "replaced.x", "shared"].map((fact) => [
    `rollcall.nacos.${fact}`,
    "{",
  ]);
  await register("a1", { port: 1, weight: 3, metadata: Object.fromEntries(odd) });
  expect(await detail()).toMatchObject({ ip: "10.0.0.1", weight: 3, metadata: {} });
  expect((await ask("PUT", `ns/instance?${one}&weight=2`)).text).toBe("ok");
  expect(await detail()).toMatchObject({ weight: 2 });
});

test("an update lays values over a connection's registration, and keeps its owner", async () => {
  const { ask, connect, detail, member } = await serveWeb();
  const client = connect();
  await provide(client);
  const before = member.registry.instance(key);
  await ask("PUT", `ns/instance?${one}&weight=0.5`, { metadata: '{"version":"2","canary":"yes"}' });
  expect(await detail()).toMatchObject({
    weight: 0.5,
    metadata: { lane: "blue", version: "2", canary: "yes" },
  });
  const { session, incarnation, declared } = member.registry.instance(key)!;
  expect([session, incarnation, declared.ttlMs, declared.version]).toEqual([
    before?.session,
    before?.incarnation,
    30_000,
    "2",
  ]);

  await provide(client, { metadata: { lane: "green", version: "3" } });
  expect(await detail()).toMatchObject({
    weight: 0.5,
    metadata: { lane: "green", version: "2", canary: "yes" },
  });
  // The next update replaces this one.
  await ask("PUT", `ns/instance?${one}&weight=5`);
  expect((await detail()).metadata).toEqual({ lane: "green", version: "3" });
  client.kill();
  await advanceUntil(() => member.registry.instanceCount === 0);
});

test("a disabled instance stays disabled if it returns within a minute", async () => {
  const { ask, connect, detail, listed, member } = await serveWeb();
  const restart = async (client: NacosClient, afterMs: number): Promise<NacosClient> => {
    client.kill();
    await advanceUntil(() => member.registry.instanceCount === 0);
    member.advance(afterMs);
    const next = connect();
    await provide(next);
    return next;
  };
  const first = connect();
  await provide(first);
  await ask("PUT", `ns/instance?${one}&enabled=false`);
  expect(await listed()).toEqual([]);
  const second = await restart(first, 50_000);
  expect(await detail()).toMatchObject({ enabled: false, healthy: true });
  await restart(second, 61_000);
  expect(await listed()).toMatchObject([{ weight: 10 }]);
});

test("an update enables an instance that registers as disabled, also after it registers again", async () => {
  const { ask, connect, listed } = await serveWeb();
  const client = connect();
  await provide(client, { enabled: false });
  expect((await ask("PUT", `v2/ns/instance?${one}&enabled=true`)).json).toEqual({
    code: 0,
    message: "success",
    data: "ok",
  });
  await provide(client, { enabled: false });
  expect(await listed()).toHaveLength(1);
});

test("a drained instance is disabled, and only an explicit enabled=true ends the drain", async () => {
  const { ask, connect, detail, member } = await serveWeb();
  await provide(connect());
  member.commit({ kind: "patch", ...key, changes: { drained: true }, incarnation: null, ifRevision: null });
  await ask("PUT", `ns/instance?${one}&weight=2`);
  expect(await detail()).toMatchObject({ enabled: false, healthy: true, weight: 2 });
  await ask("PUT", `ns/instance?${one}&enabled=true`);
  expect(await detail()).toMatchObject({ enabled: true });
});

test("an update creates no instance, and is refused for an unknown service", async () => {
  const { ask, listed } = await serveWeb();
  expect((await ask("PUT", `ns/instance?${one}`)).status).toBe(400);
  await ask("POST", `ns/instance?${one}&ephemeral=false`);
  expect((await ask("PUT", "ns/instance?serviceName=web&ip=10.0.0.2&port=1")).text).toBe("ok");
  expect((await ask("PATCH", "ns/instance?serviceName=web&ip=10.0.0.2&port=1")).status).toBe(404);
  await ask("PUT", `ns/instance?${one}&weight=2`);
  expect(await listed()).toMatchObject([{ ip: "10.0.0.1", weight: 2, ephemeral: false }]);
});

test("PATCH and the batch for metadata change only what they name", async () => {
  const { ask, connect, detail } = await serveWeb();
  await provide(connect());
  await ask("PATCH", `ns/instance?${one}&enabled=false`);
  const batch = (method: string, metadata: string) =>
    ask(method, "ns/instance/metadata/batch", { serviceName: "web", metadata });
  expect((await batch("PUT", "lane=red,a=b")).json).toEqual({
    updated: ["10.0.0.1:1:unknown:DEFAULT:ephemeral"],
  });
  expect(await detail()).toMatchObject({ weight: 10, enabled: false, metadata: { lane: "red", a: "b" } });
  await batch("DELETE", "lane=,version=");
  expect((await detail()).metadata).toEqual({ lane: "blue", a: "b", version: "1" });
});

test("a heartbeat makes an instance healthy, and never enables it", async () => {
  const { ask, detail, member } = await serveWeb();
  for (const enabled of [true, false]) {
    await ask("POST", `ns/instance?${one}&healthy=false&enabled=${enabled}`);
    await ask("PUT", `ns/instance/beat?${one}`);
    expect(await detail()).toMatchObject({ enabled, healthy: true });
    member.advance(16_000);
    expect(await detail()).toMatchObject({ enabled, healthy: false });
    await ask("POST", `v3/client/ns/instance?${one}&heartBeat=true`);
    expect(await detail()).toMatchObject({ enabled, healthy: true });
  }
  member.advance(31_000);
  expect((await ask("POST", `v3/client/ns/instance?${one}&heartBeat=true`)).json.code).toBe(21_003);
});

test("a client is told the heartbeat interval of its own metadata", async () => {
  const { ask, listed } = await serveWeb();
  const metadata = "preserved.heart.beat.interval=1000,preserved.heart.beat.timeout=3000";
  await ask("POST", `ns/instance?${one}`, { metadata });
  expect((await ask("PUT", `ns/instance/beat?${one}`)).json.clientBeatInterval).toBe(1_000);
  expect(await listed()).toMatchObject([
    { instanceHeartBeatInterval: 1_000, instanceHeartBeatTimeOut: 3_000 },
  ]);
});

test("a heartbeat for the copy of a link makes the provider register", async () => {
  const { ask, register } = await serveWeb();
  await register(key.id, { port: 1, metadata: { "rollcall.copy": "digest" } });
  expect((await ask("PUT", `ns/instance/beat?${one}`)).json.code).toBe(20_404);
});

test.each([
  ["the older", [0, 1, 2]],
  ["the newer", [2, 1, 0]],
])(
  "an address is listed without a gap while any connection provides it, if %s ends first",
  async (_, order) => {
    const { connect, member } = await serveWeb();
    const workers = [connect(), connect(), connect()];
    for (const worker of workers) await provide(worker);
    const { revision } = member.registry;
    for (const i of order.slice(0, -1)) await advanceDuring(provide(workers[i]!, {}, "deregisterInstance"));
    expect(member.registry.eventsSince(revision)?.filter(({ type }) => type === "delete")).toEqual([]);
    workers[order.at(-1)!]!.kill();
    await advanceUntil(() => member.registry.instanceCount === 0);
  },
);

test("a connection at another member takes over an address without a gap", async () => {
  const { leader, follower } = await aWorld(["nacos"]);
  const [older, newer] = [leader, follower].map((side) => {
    const client = new NacosClient(side.at("nacos").ports[1]!);
    client.accessToken = "admin";
    client.say("ConnectionSetupRequest", {});
    return client;
  });
  await provide(older!);
  await provide(newer!);
  const { registry } = leader.member;
  const { revision } = registry;
  newer!.kill();
  await deregistrations(leader.member, 1);
  await until(() => registry.revision > revision + 1);
  leader.member.advance(2_000);
  expect(registry.eventsSince(revision)?.map(({ type }) => type)).toEqual(["put", "put"]);
  expect(registry.instanceCount).toBe(1);
});

test("only its connection removes an instance, and it returns after an operator's deregistration", async () => {
  const { ask, askNative, connect, member } = await serveWeb();
  await provide(connect());
  const { revision } = member.registry;
  expect((await ask("DELETE", `ns/instance?${one}`)).text).toBe("ok");
  expect(member.registry.revision).toBe(revision);
  await askNative("DELETE", `/v1/services/web/instances/${key.id}`);
  await deregistrations(member, 1);
  await until(() => member.registry.instanceCount === 1);
});

test("a persistent instance comes over gRPC too, and outlives its connection", async () => {
  const { connect, listed } = await serveWeb();
  const request = { serviceName: "web", instance: { ip: "10.0.0.1", port: 1, ephemeral: false } };
  const first = connect();
  await first.ask("PersistentInstanceRequest", { ...request, type: "registerInstance" });
  first.kill();
  expect(await listed()).toMatchObject([{ ephemeral: false }]);
  await connect().ask("PersistentInstanceRequest", { ...request, type: "deregisterInstance" });
  expect(await listed()).toEqual([]);
});

test("a member without a leader gives a list the time of its data", async () => {
  const { ask, member } = await serveWeb();
  member.leaderId = null;
  member.stale = 60_000;
  const { lastRefTime } = (await ask("GET", "ns/instance/list?serviceName=web")).json;
  expect(lastRefTime).toBeLessThan(Date.now() - 50_000);
});

test("the time of lists does not go back when a follower's estimate of cluster time does", async () => {
  const { ask, member } = await serveWeb();
  const time = async (): Promise<number> =>
    (await ask("GET", "ns/instance/list?serviceName=web")).json.lastRefTime as number;
  await expect.poll(time).toBeGreaterThan(Date.now() + 2_000);
  const estimate = vi.spyOn(member, "clusterNow").mockReturnValue(member.clusterNow() + 900);
  const before = await time();
  estimate.mockRestore();
  expect(await time()).toBeGreaterThanOrEqual(before);
});

test("the time of lists does not go back with the wall clock", async () => {
  const { ask, member } = await serveWeb();
  const time = async (): Promise<number> =>
    (await ask("GET", "ns/instance/list?serviceName=web")).json.lastRefTime as number;
  const ahead = Date.now() + 8 * 3_600_000;
  const clock = vi.spyOn(Date, "now").mockReturnValue(ahead);
  expect(await time()).toBeGreaterThanOrEqual(ahead);
  const before = await time();
  clock.mockRestore();
  member.advance(1);
  expect(await time()).toBeGreaterThan(before);
});

test("a number in the metadata keeps its text over gRPC", async () => {
  const { connect, detail } = await serveWeb();
  const { rawJSON } = JSON as unknown as { readonly rawJSON: (text: string) => unknown };
  await provide(connect(), { weight: rawJSON("2.0"), metadata: { version: rawJSON("1.10") } });
  expect(await detail()).toMatchObject({ weight: 2, metadata: { version: "1.10" } });
});
