/** What `test/guarantees/` leaves out: lists that a filter empties, and lists that come from the cache. */

import { expect, test, vi } from "vitest";
import { prometheusEndpoints } from "../../../src/protocols/prometheus/gateway.ts";
import { textEndpoints } from "../../../src/protocols/text/gateway.ts";
import { unknownStaleMs } from "../../../src/serving/member.ts";
import { serve } from "../../protocols/native/harness.ts";
import { serveConsul } from "../../protocols/consul/serve-consul.ts";

test.each(["/v1/services/web/instances", "/text/web", "/http_sd/web"])(
  "a starting member serves %s from its disk, but does not say that no instance has a tag",
  async (path) => {
    const { member, port, register } = await serve({ gateways: [...textEndpoints, ...prometheusEndpoints] });
    const get = (target: string) => fetch(`http://127.0.0.1:${port}${target}`);
    await register("a");
    member.stale = unknownStaleMs;
    expect([(await get(path)).status, (await get(`${path}?tag=new`)).status]).toEqual([200, 503]);
    member.stale = 0;
    expect((await get(`${path}?tag=new`)).status).toBe(200);
  },
);

test("a starting member does not tell Consul's clients that no instance has a tag", async () => {
  const { member, put, ask } = await serveConsul();
  await put("/agent/service/register", { Name: "web" });
  member.stale = unknownStaleMs;
  expect((await ask("GET", "/health/service/web?stale")).status).toBe(200);
  expect((await ask("GET", "/health/service/web?stale&tag=new")).text).toContain("since it started");
});

test("a Consul client is recorded as a consumer also when its list comes from the cache", async () => {
  const { core, put, read } = await serveConsul();
  await put("/agent/service/register", { Name: "web" });
  await read("/health/service/web");
  const reads = vi.spyOn(core.clients, "reads");
  await read("/health/service/web");
  expect(reads.mock.calls.map(([, consumed]) => consumed)).toEqual([
    { namespace: "default", service: "web" },
  ]);
});

test("an operator who looks at a service is not its consumer", async () => {
  const { core, get, register } = await serve();
  await register("a");
  for (const part of ["explain", "history", "settings", "instances/a"])
    expect((await get(`/v1/services/web/${part}`)).status).toBe(200);
  expect(core.clients.list({ namespace: "default", service: "web" })).toEqual([]);
});
