import { expect, test } from "vitest";
import { aToken } from "../../guarantees/world.ts";
import { serve } from "./harness.ts";

test("without rates nothing is limited, and no header says so", async () => {
  const { get } = await serve();
  expect((await get("/v1/services/web/instances")).headers).not.toHaveProperty("ratelimit");
});

test("reads and writes have limits of their own, which the headers tell", async () => {
  const { ask, get, register } = await serve({ rates: { reads: 0.2, writes: 0.1 } });
  await register("a1");
  const first = await get("/v1/services/web/instances");
  expect(first.headers).toMatchObject({ "ratelimit-policy": '"reads";q=2;w=10' });
  expect(first.headers["ratelimit"]).toMatch(/^"reads";r=1;t=(?:\d|10)$/);
  expect((await get("/v1/services/web/instances")).status).toBe(200);
  const refused = await get("/v1/services/web/instances");
  expect([refused.status, refused.json.code]).toEqual([429, "rate_limited"]);
  expect(refused.headers["ratelimit"]).toMatch(/^"reads";r=0;/);
  expect(Number(refused.headers["retry-after"])).toBeGreaterThan(0);
  const write = await ask("PUT", "/v1/services/web/instances/a2", { body: { host: "h", port: 1 } });
  expect(write.status).toBe(429);
});

test("an operator's change counts as a write", async () => {
  const { ask, register } = await serve({ rates: { reads: 0, writes: 0.1 } });
  await register("a1");
  const body = { weight: 0, reason: "canary" };
  expect((await ask("PUT", "/v1/services/web/instances/a1/override", { body })).status).toBe(429);
});

test("renewals, deregistrations and health checks are never limited", async () => {
  const { ask, get, register } = await serve({ rates: { reads: 0.1, writes: 0.1 } });
  await register("a1");
  for (let i = 0; i < 5; i += 1) {
    expect((await ask("POST", "/v1/services/web/instances/a1/renew")).status).toBe(200);
    expect((await get("/readyz")).status).toBe(200);
  }
  expect((await ask("DELETE", "/v1/services/web/instances/a1")).status).toBe(200);
});

test("two tokens at one address have limits of their own", async () => {
  const { get } = await serve({
    rates: { reads: 0.1, writes: 0.1 },
    tokens: [aToken("shop"), aToken("pay")],
  });
  const read = async (token: string): Promise<number> =>
    (await get("/v1/services/web/instances", { authorization: `Bearer ${token}` })).status;
  expect([await read("shop"), await read("shop"), await read("pay")]).toEqual([200, 429, 200]);
});
