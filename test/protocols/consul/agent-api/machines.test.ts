/** In Consul an instance is a node and an id, and an agent knows only the services of its machine. */

import { expect, test } from "vitest";
import { linkMarks } from "../../../../src/base/lib/link-marks.ts";
import { migrationOf } from "../../../../src/cluster/replica/migration/check-migration.ts";
import { until } from "../../native/harness.ts";
import { aKey, register } from "../../../support/values/commands.ts";
import { serveConsul } from "../serve-consul.ts";

test("two machines that register the same id have an instance each, and beats and removals find their own", async () => {
  const { member, read, put, moveTo } = await serveConsul();
  const passing = async (): Promise<string[][]> =>
    // oxlint-disable-next-line typescript/no-explicit-any -- a test looks into it freely
    (await read("/health/service/web?passing")).body.map(({ Node, Service }: any) => [Node.Node, Service.ID]);
  const spring = { ID: "web-8080", Name: "web", Port: 8080, Check: { TTL: "10s", Status: "passing" } };
  for (const machine of ["10.0.0.1", "10.0.0.2"]) {
    moveTo(machine);
    expect(await put("/agent/service/register", spring)).toBe(200);
  }
  expect(await passing()).toEqual([
    ["10.0.0.1", "web-8080"],
    ["10.0.0.2", "web-8080"],
  ]);
  expect(Object.keys((await read("/agent/services")).body)).toEqual(["web-8080"]);
  member.advance(6_000);
  expect(await put("/agent/check/pass/service:web-8080")).toBe(200);
  member.advance(6_000);
  expect(await passing()).toEqual([["10.0.0.2", "web-8080"]]);
  expect(await put("/agent/service/deregister/web-8080")).toBe(200);
  expect(await put("/agent/service/deregister/web-8080")).toBe(404);
  moveTo("10.0.0.1");
  expect((await read("/agent/service/web-8080")).body).toMatchObject({ ID: "web-8080" });
  expect((await read("/catalog/service/web")).body).toMatchObject([{ Address: "10.0.0.1" }]);
});

test("the same check id on two machines is a check of each", async () => {
  const { member, read, put, moveTo } = await serveConsul();
  const check = { Name: "Service TTL check", TTL: "10s", Status: "passing" };
  for (const [machine, ID] of [
    ["10.0.0.1", "pay-a1"],
    ["10.0.0.2", "pay-b2"],
  ] as const) {
    moveTo(machine);
    await put("/agent/service/register", { ID, Name: "pay" });
    expect(await put("/agent/check/register", { ...check, ServiceID: ID })).toBe(200);
  }
  expect(Object.keys((await read("/agent/checks")).body)).toEqual(["Service TTL check"]);
  member.advance(6_000);
  moveTo("10.0.0.1");
  expect(await put("/agent/check/pass/Service%20TTL%20check")).toBe(200);
  member.advance(6_000);
  expect((await read("/health/service/pay?passing")).body).toMatchObject([{ Service: { ID: "pay-a1" } }]);
  await put("/agent/service/deregister/pay-a1");
  expect(await put("/agent/check/pass/Service%20TTL%20check")).toBe(404);
  moveTo("10.0.0.2");
  expect(await put("/agent/check/pass/Service%20TTL%20check")).toBe(200);
});

test("a check whose id names another service does not take over its beats", async () => {
  const { member, read, put } = await serveConsul();
  const Check = { TTL: "10s", Status: "passing" };
  await put("/agent/service/register", { ID: "db-1", Name: "db", Check });
  await put("/agent/service/register", {
    ID: "pay-1",
    Name: "pay",
    Check: { ...Check, CheckID: "service:db-1" },
  });
  member.advance(6_000);
  expect(await put("/agent/check/pass/service:db-1")).toBe(200);
  member.advance(6_000);
  expect((await read("/health/service/db?passing")).body).toHaveLength(1);
  await put("/agent/service/deregister/db-1");
  expect(await put("/agent/service/deregister/db-1")).toBe(404);
});

test.each([
  ["no check", {}],
  ["a check that has not passed", { Check: { TTL: "10s" } }],
])("one definition with a fixed id and %s is an instance on each machine", async (_, more) => {
  const { read, put, moveTo } = await serveConsul();
  for (const machine of ["10.0.0.1", "10.0.0.2"]) {
    moveTo(machine);
    expect(await put("/agent/service/deregister/db-main")).toBe(404);
    await put("/agent/service/register", { ID: "db-main", Name: "db", Port: 5432, ...more });
    expect(Object.keys((await read("/agent/services")).body)).toEqual(["db-main"]);
  }
  const { body } = await read("/catalog/service/db");
  expect(body).toMatchObject([{ Node: "10.0.0.1" }, { Node: "10.0.0.2" }]);
  expect(body[0].ID).not.toBe(body[1].ID);
  expect(await put("/agent/service/deregister/db-main@10.0.0.1")).toBe(200);
  expect((await read("/catalog/service/db")).body).toMatchObject([{ Node: "10.0.0.2" }]);
});

test("two machines that register one id at the same moment get an instance each", async () => {
  const { member, read, put, moveTo } = await serveConsul();
  const held: (() => void)[] = (member.held = []);
  const registrations: Promise<number>[] = [];
  for (const machine of ["10.0.0.1", "10.0.0.2"]) {
    moveTo(machine);
    registrations.push(put("/agent/service/register", { ID: "db-main", Name: "db" }));
    await until(() => held.length === registrations.length);
  }
  member.release();
  expect(await Promise.all(registrations)).toEqual([200, 200]);
  expect((await read("/catalog/service/db")).body).toHaveLength(2);
});

test("an agent's lists and its health have only the services of its machine", async () => {
  const { ask, read, put, moveTo } = await serveConsul();
  moveTo("10.0.0.1");
  await put("/agent/service/register", { ID: "task-1", Name: "shop", Check: { TTL: "10s" } });
  moveTo("10.0.0.2");
  await put("/agent/service/register", { ID: "task-2", Name: "shop" });
  expect(Object.keys((await read("/agent/services")).body)).toEqual(["task-2"]);
  expect((await read("/agent/checks")).body).toEqual({});
  expect((await ask("GET", "/agent/health/service/name/shop?format=text")).text).toBe("passing");
  expect((await read("/health/service/shop?near=_agent")).body[0].Service.ID).toBe("task-2");
});

test("a client behind several load balancers keeps one instance, if it gives its address and an id of its own", async () => {
  const { read, put, moveTo } = await serveConsul();
  const web = { ID: "web-7f3a", Name: "web", Address: "10.1.0.5", Port: 80, Check: { TTL: "10s" } };
  moveTo("10.0.0.1");
  await put("/agent/service/register", web);
  moveTo("10.0.0.2");
  expect(await put("/agent/check/pass/service:web-7f3a")).toBe(200);
  await put("/agent/service/register", web);
  expect((await read("/health/service/web?passing")).body).toHaveLength(1);
  moveTo("10.0.0.3");
  expect(await put("/agent/service/deregister/web-7f3a")).toBe(200);
  expect((await read("/health/service/web")).body).toEqual([]);
});

test("a provider that has moved here gets 404 for its copy, and then replaces the copy", async () => {
  const { member, get, put } = await serveConsul();
  member.commit(register("web-1", { metadata: [[linkMarks.copy, "digest"]] }));
  expect(await put("/agent/check/pass/service:web-1")).toBe(404);
  await put("/agent/service/register", { ID: "web-1", Name: "web", Port: 81 });
  expect((await get("/v1/services/web/instances")).json.instances).toMatchObject([{ id: "web-1", port: 81 }]);
});

test("a heartbeat waits until the leader has migrated its stored check, and an unknown check does not wait", async () => {
  const { member, read, put, moveTo } = await serveConsul();
  moveTo("10.0.0.1");
  const checks = [{ id: "beat", name: "", notes: "", type: "ttl", ttlMs: 5_000 }];
  const metadata = [
    ["rollcall.consul", "{}"],
    ["rollcall.consul.service", JSON.stringify({ id: "a", node: "10.0.0.1", checks })],
  ] as const;
  member.commit(register("a", { metadata, status: "starting" }));
  const readsBefore = member.reads;
  const beat = put("/agent/check/pass/beat");
  await until(() => member.reads > readsBefore);
  member.commit(migrationOf(member.registry.instance(aKey("a"))!));
  expect(await beat).toBe(200);
  expect((await read("/agent/checks")).body).toMatchObject({ beat: { Status: "passing" } });
  expect(await put("/agent/check/pass/other")).toBe(404);
});

test.each([
  ["service", { ID: "a", Name: "web", Address: "10.0.0.1", Port: 80, Check: { CheckID: "new", TTL: "5s" } }],
  ["check", { ID: "new", Name: "new", ServiceID: "a", TTL: "5s" }],
])("registering a %s waits for the migration, so the stored checks stay", async (kind, given) => {
  const { member, read, put, moveTo } = await serveConsul();
  moveTo("10.0.0.1");
  const checks = [{ id: "beat", name: "", notes: "", type: "ttl", ttlMs: 5_000 }];
  const metadata = [
    ["rollcall.consul", "{}"],
    ["rollcall.consul.service", JSON.stringify({ id: "a", node: "10.0.0.1", checks })],
  ] as const;
  member.commit(register("a", { metadata }));
  const readsBefore = member.reads;
  const migration = migrationOf(member.registry.instance(aKey("a"))!);
  const registered = put(`/agent/${kind}/register`, given);
  await until(() => member.reads > readsBefore || member.registry.untypedInstances.size === 0);
  if (member.registry.untypedInstances.size > 0) member.commit(migration);
  expect(await registered).toBe(200);
  expect((await read("/agent/checks")).body).toMatchObject({ beat: { Status: "passing" }, new: {} });
});
