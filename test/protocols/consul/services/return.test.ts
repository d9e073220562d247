/** A service that was removed only for silence returns with its next heartbeat. */

import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { serveConsul, type Consul } from "../serve-consul.ts";

const Check = { TTL: "10s", Status: "passing", DeregisterCriticalServiceAfter: "1m" };
const web = { ID: "web-80", Name: "web", Port: 80, Tags: ["blue"], Check };
const beat = "/agent/check/pass/service:web-80";
const Node = "10.0.0.9";

async function removed(before = beat): Promise<Consul> {
  const consul = await serveConsul();
  consul.moveTo(Node);
  await consul.put("/agent/service/register", web);
  await consul.put(before);
  consul.member.advance(1_000_000);
  expect((await consul.read("/health/service/web")).body).toEqual([]);
  return consul;
}

test("a heartbeat from its machine brings the service back, time and again", async () => {
  const { put, read, member, moveTo } = await removed();
  for (let i = 0; i < 5; i += 1) {
    moveTo("10.0.0.10");
    expect(await put(beat)).toBe(404);
    moveTo(Node);
    expect(await put(beat)).toBe(200);
    expect((await read("/health/service/web?passing")).body).toMatchObject([
      { Service: { ID: "web-80", Tags: ["blue"] } },
    ]);
    member.advance(100_000);
  }
  member.advance(3_600_000);
  expect(await put(beat)).toBe(404);
});

test("a service in maintenance returns in maintenance", async () => {
  const { put, member } = await removed("/agent/service/maintenance/web-80?enable=true");
  await put(beat);
  expect(member.registry.service("default", "web").instances.draining).toBe(1);
});

test.each(["/agent/check/fail/service:web-80", "/agent/service/deregister/web-80"])(
  "it does not return after %s",
  async (path) => {
    expect(await (await removed(path)).put(beat)).toBe(404);
  },
);

test.each([
  ["/agent/service/deregister/web-80", {}],
  ["/catalog/deregister", { Node, ServiceID: "web-80" }],
  ["/catalog/deregister", { Node }],
  ["/agent/service/register", { ID: "web-80", Name: "renamed", Port: 81 }],
  ["/agent/service/register", { Name: "next", Port: 80 }],
])("it does not return if %s %j follows its removal", async (path, body) => {
  const { put } = await removed();
  expect([await put(path, body), await put(beat)]).toEqual([200, 404]);
});

test("another team can neither bring it back nor deregister it", async () => {
  const tokens = ["web", "pay"].map((name) => ({
    name,
    sha256: createHash("sha256").update(name).digest(),
    rights: ["read", "write"] as const,
    namespace: null,
    servicePrefix: name,
  }));
  const { put, member } = await serveConsul({ tokens });
  const [own, other] = tokens.map(({ name }) => ({ "X-Consul-Token": name }));
  await put("/agent/service/register", web, own);
  member.advance(100_000);
  expect(await put(beat, {}, other)).toBe(403);
  expect(await put("/agent/service/deregister/web-80", {}, other)).toBe(403);
  expect(await put(beat, {}, own)).toBe(200);
});
