/** A registry in HTTP headers, used as GeeRPC's provider and client use it. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { permanentMark } from "../../../src/base/lib/reserved.ts";
import { gatewayRoutes } from "../../../src/member/gateways.ts";
import { defaultConfig } from "../../../src/base/config/options.ts";
import { serve, type Served } from "../native/harness.ts";
import { checkProperty } from "../../support/property.ts";

const rpc = { path: "/_rpc_/registry", headers: "X-rpc" };
const geeRpc = { path: "/_geerpc_/registry", headers: "X-Geerpc" };

async function serveGateways(headerTtlMs = defaultConfig().headerTtlMs): Promise<Served> {
  return serve({ gateways: await gatewayRoutes({ ...defaultConfig(), headerTtlMs }) });
}

/** What GeeRPC's provider does every four minutes. */
function beat(
  { ask }: Served,
  address: string,
  { path, headers } = rpc,
): Promise<{ readonly status: number }> {
  return ask("POST", path, { headers: { [`${headers}-Server`]: address } });
}

/** What GeeRPC's client does before a call. */
async function list({ get }: Served, { path, headers } = rpc): Promise<string[]> {
  const reply = await get(path);
  const servers = String(reply.headers[`${headers}-Servers`.toLowerCase()]).split(",");
  return servers.map((server) => server.trim()).filter((server) => server !== "");
}

test("a heartbeat registers an address, and every registry in headers lists it as it was sent", async () => {
  const served = await serveGateways();
  expect(await list(served)).toEqual([]);
  const addresses = ["127.0.0.1:9999", "http@web.example:80", "tcp@127.0.0.1:9999", "tcp@[::]:9999"];
  for (const address of addresses) expect((await beat(served, address, geeRpc)).status).toBe(200);
  expect((await list(served, rpc)).toSorted()).toEqual(addresses);
  expect((await list(served, geeRpc)).toSorted()).toEqual(addresses);
});

test("the instance is like every other one, and is found through the HTTP API", async () => {
  const served = await serveGateways();
  await beat(served, "tcp@127.0.0.1:9999");
  const { json } = await served.get("/v1/services/rpc/instances/tcp@127.0.0.1:9999");
  expect(json.instance).toMatchObject({ host: "127.0.0.1", port: 9999, scheme: "tcp", ttlMs: 300_000 });
  await served.register("native", { host: "10.0.0.7", port: 80, scheme: "tcp" }, "rpc");
  expect(await list(served)).toContain("tcp@10.0.0.7:80");
});

test("the path can name another service, and the query a namespace", async () => {
  const served = await serveGateways();
  const pay = { path: "/_rpc_/registry/pay?namespace=shop", headers: "X-rpc" };
  await beat(served, "tcp@127.0.0.1:9999", pay);
  expect(await list(served, pay)).toEqual(["tcp@127.0.0.1:9999"]);
  expect(await list(served)).toEqual([]);
  expect((await served.get("/v1/namespaces/shop/services/pay/instances")).json.instances).toHaveLength(1);
});

test("a further heartbeat only renews, so that a drained instance stays drained", async () => {
  const served = await serveGateways();
  await beat(served, "tcp@127.0.0.1:9999");
  await served.ask("POST", "/v1/services/rpc/instances/tcp@127.0.0.1:9999/drain");
  await beat(served, "tcp@127.0.0.1:9999");
  expect(await list(served)).toEqual([]);
});

test("with a TTL of 0 the members keep the instance", async () => {
  const served = await serveGateways(0);
  await beat(served, "tcp@127.0.0.1:9999");
  const { json } = await served.get("/v1/services/rpc/instances/tcp@127.0.0.1:9999");
  expect(json.instance.metadata).toEqual(Object.fromEntries([permanentMark]));
});

test("a heartbeat without the header gets 500, and other methods get 405", async () => {
  const { url } = await serveGateways();
  const statusOf = async (method: string): Promise<number> =>
    (await fetch(`${url}/_rpc_/registry`, { method })).status;
  expect([await statusOf("POST"), await statusOf("PUT"), await statusOf("DELETE")]).toEqual([500, 405, 405]);
});

test.each([
  "nonsense",
  "tcp@127.0.0.1",
  "tcp@127.0.0.1:09999",
  "tcp@127.0.0.1:99999",
  "a:1,b:2",
  "tcp@::1:80",
])("%s is refused, because it would not come back as it was sent", async (address) => {
  expect((await beat(await serveGateways(), address)).status).toBe(400);
});

test("any address is listed exactly as it was sent", async () => {
  const served = await serveGateways();
  const address = fc
    .tuple(
      fc.constantFrom("", "tcp@", "HTTP@", "a+b.c@"),
      fc.oneof(
        fc.domain(),
        fc.constant("Web_1."),
        fc.ipV4(),
        fc.ipV6().map((ip) => `[${ip}]`),
      ),
      fc.integer({ min: 0, max: 65_535 }),
    )
    .map(([scheme, host, port]) => `${scheme}${host}:${port}`);
  let run = 0;
  await checkProperty("gateways/header", 100, address, async (sent) => {
    run += 1;
    const service = { ...rpc, path: `${rpc.path}/service-${run}` };
    expect((await beat(served, sent, service)).status).toBe(200);
    expect(await list(served, service)).toEqual([sent]);
  });
});
