import { expect, test } from "vitest";
import { aToken } from "../../guarantees/world.ts";
import { serve } from "./harness.ts";

const as = (token: string): Record<string, string> => ({ Authorization: `Bearer ${token}` });

test("a consumer is subscribed while its long poll waits, and is then listed with its last read", async () => {
  const { get, register, member } = await serve();
  member.unreachable = ["n2"];
  const polled = get("/v1/services/web/instances?afterRevision=0");
  const consumers = async (): Promise<unknown> => (await get("/v1/services/web/consumers")).json;
  await expect.poll(consumers).toMatchObject({ clients: [{ subscribed: true }] });
  await register("a");
  await polled;
  expect(await consumers()).toMatchObject({
    clients: [{ protocol: "native", token: null, members: ["n1"], subscribed: false, reads: "service" }],
    total: 1,
    silentMembers: ["n2"],
  });
});

test("a team sees the consumers of the services that it may read, and not all clients", async () => {
  const tokens = [aToken("admin"), aToken("shop", { write: ["services:shop"], read: ["services:shop"] })];
  const { get } = await serve({ tokens });
  await get("/v1/services/shop/instances", as("admin"));
  const statusOf = async (path: string): Promise<number> => (await get(path, as("shop"))).status;
  expect([await statusOf("/v1/services/pay/consumers"), await statusOf("/v1/clients")]).toEqual([403, 403]);
  expect((await get("/v1/services/shop/consumers", as("shop"))).json.clients).toMatchObject([
    { token: "admin" },
  ]);
  expect((await get("/v1/clients?limit=1", as("admin"))).json).toMatchObject({
    clients: [{ token: "admin" }],
    total: 2,
  });
});

test("a token that may only write a service learns how many consumers a drain awaits, and not which", async () => {
  const tokens = [
    aToken("admin"),
    { ...aToken("web"), rights: ["write"] as const },
    aToken("shop", { write: ["services:shop"] }),
  ];
  const { ask, get } = await serve({ tokens });
  const path = "/v1/services/web/instances/a1";
  await ask("PUT", path, { body: { host: "10.0.0.1", port: 80 }, headers: as("web") });
  await get("/v1/services/web/instances", as("admin"));
  await ask("POST", `${path}/drain`, { headers: as("web") });
  expect((await get(`${path}/drain`, as("web"))).json).toMatchObject({ awaited: 1, consumers: [] });
  expect((await get(`${path}/drain`, as("shop"))).status).toBe(403);
});

test("a drain awaits a client between two long polls, however long the first one took", async () => {
  const { ask, get, register } = await serve();
  await register("a1");
  await get("/v1/services/web/instances?afterRevision=1&waitMs=600");
  const respondedMs = Date.now();
  const { polling } = (await ask("POST", "/v1/services/web/instances/a1/drain")).json;
  expect(polling.awaited).toBe(1);
  expect(Date.parse(polling.consumers[0].lastSeenAt)).toBeGreaterThan(respondedMs - 500);
});

test.each([
  ["the console", { "Rollcall-Console": "1" }],
  ["the rollcall command", { "User-Agent": "rollcall-client (rollcall command)" }],
  ["a tool that says that it observes", { "Rollcall-Observer": "true" }],
])("%s is a client, and no consumer of what it reads or waits for", async (_, headers) => {
  const { get, register } = await serve();
  const polled = get("/v1/services/web/instances?afterRevision=0", headers);
  await expect.poll(async () => (await get("/v1/clients")).json.clients[0].subscribed).toBe(true);
  expect((await get("/v1/services/web/consumers")).json.total).toBe(0);
  await register("a");
  await polled;
  await get("/v1/services/web/instances", headers);
  expect((await get("/v1/services/web/consumers")).json.total).toBe(0);
});
