/** Two teams with services on one node. Both have the grant on nodes. */

import { expect, test } from "vitest";
import { statusOf } from "../../src/state/registry/model.ts";
import { aToken } from "../guarantees/world.ts";
import { serveConsul } from "./serve-consul.ts";

const node = "127.0.0.1";
const record = `/v1/namespaces/rollcall.consul/services/nodes/instances/${node}`;

async function sharedNode() {
  const tokens = ["shop", "pay"].map((team) => {
    const own = [`services:${team}-`, "rollcall.consul/services:nodes"];
    return aToken(team, { read: ["services"], write: own, operate: own });
  });
  const consul = await serveConsul({ tokens });
  const as = (team: string) => (path: string, body?: object) =>
    consul.put(path, body, { "X-Consul-Token": team });
  const [shop, pay] = [as("shop"), as("pay")];
  expect(await shop("/agent/service/register", { Name: "shop-web", Port: 1 })).toBe(200);
  return {
    shop,
    payArrives: async () =>
      expect(await pay("/agent/service/register", { Name: "pay-web", Port: 2 })).toBe(200),
    native: async (method: string, path: string, body?: object) => {
      const init = {
        method,
        headers: { authorization: "Bearer shop" },
        ...(body && { body: JSON.stringify(body) }),
      };
      return (await fetch(consul.url + path, init)).status;
    },
    statuses: () =>
      consul.member.registry
        .instancesOn(node)
        .map((one) => `${one.service} ${statusOf(one)}`)
        .sort(),
  };
}

const inCatalog = (Status: string) => ({ Node: node, Address: node, Check: { Name: "disk", Status } });
const heartbeat = { Name: "beat", TTL: "1h", Status: "passing" };

test("a team cannot take down or remove a node that has another team's service", async () => {
  const { shop, payArrives, native, statuses } = await sharedNode();
  expect(await shop("/agent/check/register", heartbeat)).toBe(200);
  await payArrives();
  const Service = { Service: "shop-db", Port: 3 };
  const responses = {
    criticalCheck: await shop("/catalog/register", { ...inCatalog("critical"), Service }),
    newTtlCheck: await shop("/agent/check/register", { ...heartbeat, Name: "other" }),
    shorterTtl: await shop("/agent/check/register", { ...heartbeat, TTL: "1s" }),
    failure: await shop("/agent/check/fail/beat"),
    deregistration: await shop("/catalog/deregister", { Node: node }),
    registration: await native("PUT", record, { host: node, port: 0, status: "down" }),
    patch: await native("PATCH", record, { status: "down" }),
    override: await native("PUT", `${record}/override`, { status: "down", reason: "test" }),
    removal: await native("DELETE", record),
  };
  expect(Object.entries(responses).filter(([, status]) => status !== 403)).toEqual([]);
  expect(statuses()).toEqual(["pay-web up", "shop-web up"]);
});

test("a team on a shared node keeps its checks, and adds checks that take nobody else down", async () => {
  const { shop, payArrives, statuses } = await sharedNode();
  await shop("/agent/check/register", heartbeat);
  await payArrives();
  expect([
    await shop("/agent/check/register", heartbeat),
    await shop("/agent/check/pass/beat"),
    await shop("/catalog/register", inCatalog("passing")),
    await shop("/agent/check/deregister/beat"),
    await shop("/agent/check/register", { Name: "own", TTL: "1h", ServiceID: "shop-web" }),
  ]).toEqual([200, 200, 200, 200, 200]);
  expect(statuses()).toEqual(["pay-web up", "shop-web starting"]);
});

test("a team can take down a node that has only its own services", async () => {
  const { shop, statuses } = await sharedNode();
  expect(await shop("/catalog/register", inCatalog("critical"))).toBe(200);
  expect(statuses()).toEqual(["shop-web down"]);
});
