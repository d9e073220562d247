/** Two teams with services on one node. Both have the grant on nodes. */

import { expect, test } from "vitest";
import { endFailedSessions } from "../../../../src/protocols/consul/keys/session-data.ts";
import { nodesPlace, statusOf } from "../../../../src/state/registry/model.ts";
import { aToken } from "../../../guarantees/world.ts";
import { serveConsul } from "../serve-consul.ts";

const node = "127.0.0.1";
const record = `/v1/namespaces/rollcall.consul/services/nodes/instances/${node}`;

const others = {
  cluster: { operate: ["cluster"] },
  operator: { operate: ["services"] },
  writer: { write: ["services"] },
  reader: { read: ["services", "cluster"] },
};

async function sharedNode() {
  const tokens = ["shop", "pay"].map((team) => {
    const own = [`services:${team}-`, "rollcall.consul/services:nodes"];
    return aToken(team, { read: ["services"], write: [...own, `keys:${team}/`], operate: own });
  });
  const consul = await serveConsul({
    tokens: [
      ...tokens,
      ...Object.entries(others).map(([name, grants]) => aToken(name, grants)),
      aToken("admin"),
      aToken("monitor", { write: ["rollcall.consul/services:nodes"] }),
    ],
  });
  const as = (team: string) => (path: string, body?: object) =>
    consul.put(path, body, { "X-Consul-Token": team });
  const [shop, pay, admin] = [as("shop"), as("pay"), as("admin")];
  expect(await shop("/agent/service/register", { Name: "shop-web", Port: 1 })).toBe(200);
  expect(await pay("/agent/service/register", { Name: "pay-web", Port: 2 })).toBe(200);
  const health = async (service: string) =>
    JSON.parse(
      (await consul.ask("GET", `/health/service/${service}`, undefined, { "X-Consul-Token": "pay" })).text,
    );
  return {
    shop,
    pay,
    admin,
    as,
    monitor: as("monitor"),
    health,
    member: consul.member,
    core: consul.core,
    native: async (method: string, path: string, body?: object, token = "shop") => {
      const init = {
        method,
        headers: { authorization: `Bearer ${token}` },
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

test("a team does anything with its own checks of a shared node, and they apply only to its own services", async () => {
  const { shop, statuses, health } = await sharedNode();
  const steps = [
    ["/agent/check/register", heartbeat, "up"],
    ["/agent/check/register", { ...heartbeat, TTL: "2h" }, "up"],
    ["/agent/check/warn/beat", undefined, "up"],
    ["/agent/check/fail/beat", undefined, "down"],
    ["/agent/check/deregister/beat", undefined, "up"],
    ["/agent/check/register", heartbeat, "up"],
    ["/catalog/register", inCatalog("critical"), "down"],
  ] as const;
  for (const [path, body, status] of steps) {
    expect([path, await shop(path, body), ...statuses()]).toEqual([
      path,
      200,
      "pay-web up",
      `shop-web ${status}`,
    ]);
    expect(await health("pay-web?passing")).toHaveLength(1);
  }
  expect(await health("shop-web?passing")).toEqual([]);
});

test.for(["pay", "admin"] as const)(
  "a team cannot change a check of a node that %s has registered",
  async (owner) => {
    const world = await sharedNode();
    const { shop, statuses } = world;
    await world[owner]("/agent/check/register", heartbeat);
    await world[owner]("/agent/check/fail/beat");
    const Service = { Service: "shop-db", Port: 3 };
    const responses = {
      report: await shop("/agent/check/pass/beat"),
      replacement: await shop("/agent/check/register", heartbeat),
      inCatalog: await shop("/catalog/register", {
        Node: node,
        Address: node,
        Service,
        Check: { Name: "beat" },
      }),
      removal: await shop("/agent/check/deregister/beat"),
      removalInCatalog: await shop("/catalog/deregister", { Node: node, CheckID: "beat" }),
      removalOfNode: await shop("/catalog/deregister", { Node: node }),
    };
    expect(Object.entries(responses).filter(([, status]) => status !== 403)).toEqual([]);
    expect(statuses()).toEqual(["pay-web down", `shop-web ${owner === "admin" ? "down" : "up"}`]);
  },
);

test("a team cannot fail another team's check on a node without services, which would end its sessions", async () => {
  const { shop, pay } = await sharedNode();
  const lockNode = (Status: string) => ({ Node: "locks", Address: "10.0.0.2", Check: { Name: "k", Status } });
  expect([
    await pay("/catalog/register", lockNode("passing")),
    await shop("/catalog/register", lockNode("critical")),
    await shop("/catalog/deregister", { Node: "locks" }),
    await pay("/catalog/deregister", { Node: "locks" }),
  ]).toEqual([200, 403, 403, 200]);
});

test("a check without an owner goes to the team that reports it", async () => {
  const { shop, admin, member, statuses } = await sharedNode();
  await admin("/agent/check/register", heartbeat);
  const { declared, checks } = member.registry.instance({ ...nodesPlace, id: node })!;
  const unowned = checks.map(({ definition: { reach: _, ...definition } }) => ({ definition }));
  const monitoring = { checks: unowned, hasLease: false, node: null };
  const command = {
    ...nodesPlace,
    id: node,
    declared,
    monitoring,
    session: null,
    ifAbsent: false,
    ifRevision: null,
  };
  await member.submit({ kind: "register", ...command }, { timeoutMs: 1_000, idempotencyKey: null, by: null });
  expect(await shop("/agent/check/fail/beat")).toBe(200);
  expect(statuses()).toEqual(["pay-web up", "shop-web down"]);
});

test("a team cannot write the record of a node through our own API", async () => {
  const { shop, native, statuses } = await sharedNode();
  await shop("/agent/check/register", heartbeat);
  expect([
    await native("PUT", record, { host: node, port: 0, status: "down" }),
    await native("PATCH", record, { status: "down" }),
    await native("PUT", `${record}/override`, { status: "down", reason: "test" }),
    await native("DELETE", record),
  ]).toEqual([403, 403, 403, 403]);
  expect(statuses()).toEqual(["pay-web up", "shop-web up"]);
});

test("a team adds metadata to another team's node, but changes neither its addresses nor its metadata", async () => {
  const { shop, pay, health } = await sharedNode();
  const db = { Node: "db", Address: "10.0.0.2" };
  const labels = { NodeMeta: { env: "prod" }, TaggedAddresses: { wan: "10.1.0.2" } };
  await pay("/catalog/register", { ...db, ...labels, Service: { Service: "pay-db" } });
  expect([
    await shop("/catalog/register", { ...db, NodeMeta: { rack: "7" }, Service: { Service: "shop-db" } }),
    await shop("/catalog/register", { ...db, NodeMeta: { env: "test" } }),
    await shop("/catalog/register", { ...db, TaggedAddresses: { wan: "10.6.6.6" } }),
    await shop("/catalog/register", { ...db, TaggedAddresses: { lan_ipv4: "10.6.6.6" } }),
    await shop("/catalog/register", { ...db, Address: "10.6.6.6" }),
  ]).toEqual([200, 403, 403, 403, 403]);
  const [{ Node }] = await health("pay-db");
  expect([Node.Address, Node.TaggedAddresses, Node.Meta]).toEqual([
    db.Address,
    labels.TaggedAddresses,
    { env: "prod", rack: "7" },
  ]);
});

test("a team that registers a node first does not choose the address of another team's service", async () => {
  const { shop, pay, health } = await sharedNode();
  expect(await shop("/catalog/register", { Node: "10.0.0.9", Address: "10.6.6.6" })).toBe(403);
  expect(await shop("/catalog/register", { Node: "db", Address: "10.6.6.6" })).toBe(200);
  const Service = { Service: "pay-db" };
  await pay("/catalog/register", { Node: "db", Address: "10.0.0.2", SkipNodeUpdate: true, Service });
  expect((await health("pay-db"))[0].Service.Address).toBe("10.0.0.2");
});

test("another team's checks with the id of a service's check take neither its heartbeats nor its session", async () => {
  const { shop, pay, member, core } = await sharedNode();
  endFailedSessions(core);
  const Check = { CheckID: "health", TTL: "1h", Status: "passing" };
  await pay("/agent/service/register", { Name: "pay-api", Port: 3, Check });
  await shop("/agent/service/register", { Name: "shop-api", Port: 4, Check });
  await shop("/agent/check/register", { ...heartbeat, Name: "health" });
  expect(await pay("/agent/check/pass/health")).toBe(200);
  for (const team of [pay, shop]) expect(await team("/session/create", { Checks: ["health"] })).toBe(200);
  const owners = () => member.registry.leases("consul/").map(({ owner }) => owner);
  await shop("/catalog/register", { Node: node, SkipNodeUpdate: true, Check: { Name: "health" } });
  await shop("/agent/check/fail/health");
  await expect.poll(owners).toEqual(["pay"]);
  await pay("/agent/check/fail/health");
  await expect.poll(owners).toEqual([]);
});

test("the checks of a token that writes only nodes apply to all teams, and it cannot touch a team's check", async () => {
  const { shop, monitor, statuses } = await sharedNode();
  await shop("/agent/check/register", { ...heartbeat, Name: "shop-beat" });
  expect([
    await monitor("/agent/check/register", heartbeat),
    await monitor("/agent/check/fail/beat"),
    await shop("/agent/check/pass/beat"),
    await monitor("/agent/check/deregister/shop-beat"),
  ]).toEqual([200, 200, 403, 403]);
  expect(statuses()).toEqual(["pay-web down", "shop-web down"]);
});

test("a service on another team's node neither keeps that team from moving the node, nor moves with it", async () => {
  const { shop, pay, health } = await sharedNode();
  const db = { Node: "db", Address: "10.0.0.2", NodeMeta: { role: "primary" } };
  await pay("/catalog/register", { ...db, Service: { Service: "pay-db" } });
  expect([
    await shop("/catalog/register", { Node: "db", SkipNodeUpdate: true, Service: { Service: "shop-a" } }),
    await shop("/catalog/register", { ...db, NodeMeta: { rack: "7" }, Service: { Service: "shop-b" } }),
    await pay("/catalog/register", { ...db, Address: "10.0.0.3", NodeMeta: { role: "replica" } }),
  ]).toEqual([200, 200, 200]);
  const addresses = [];
  for (const name of ["pay-db", "shop-a", "shop-b"]) {
    const [{ Node, Service }] = await health(name);
    addresses.push(Service.Address || Node.Address);
  }
  expect(addresses).toEqual(["10.0.0.3", "10.0.0.2", "10.0.0.2"]);
});

test("a team cannot pose as a link's copy, to show a check under the id of another team's service", async () => {
  const { native } = await sharedNode();
  const mark = { "rollcall.consul.copy": JSON.stringify({ facts: { id: "pay-web", node } }) };
  const [path, place] = ["/v1/services/shop-x/instances/a", { host: "10.0.0.6", port: 1 }];
  expect([
    await native("PUT", path, { ...place, metadata: mark }),
    await native("PUT", path, { ...place, metadata: { ...mark, "rollcall-origin": "shop-old" } }),
    await native("PUT", path, place),
    await native("PATCH", path, { metadata: mark }),
    await native("PATCH", path, { metadata: mark }, "admin"),
    await native("PATCH", path, { metadata: { ...mark, color: "blue" } }),
  ]).toEqual([403, 403, 201, 403, 200, 200]);
});

test("a team cannot give its instance the Consul id of another team's service through our own API", async () => {
  const { native } = await sharedNode();
  const facts = JSON.stringify({ id: "pay-web", node });
  const instance = "/v1/services/shop-x/instances/a";
  expect([
    await native("PUT", instance, {
      host: node,
      port: 1,
      metadata: { "rollcall.consul": "{}", "rollcall.consul.service": facts },
    }),
    await native("PUT", instance, { host: node, port: 1 }),
    await native("PATCH", instance, { metadata: { "rollcall.consul": "{}" } }),
    await native("PATCH", `/v1/services/shop-web/instances/shop-web@${node}`, {
      metadata: { "rollcall.consul.service": facts },
    }),
    await native("PATCH", `/v1/services/shop-web/instances/shop-web@${node}`, {
      metadata: { color: "blue" },
    }),
  ]).toEqual([403, 201, 403, 403, 200]);
});

test.for(["monitor", "writer", "operator", "cluster"])(
  "the token %s may maintain a node, and neither a team nor a reader may",
  async (name) => {
    const { as, statuses } = await sharedNode();
    const isDraining = (): boolean => statuses().includes("pay-web draining");
    for (const enable of [true, false]) {
      for (const other of ["shop", "reader", ""])
        expect(await as(other)(`/agent/maintenance?enable=${enable}`)).toBe(403);
      expect(isDraining()).toBe(!enable);
      expect(await as(name)(`/agent/maintenance?enable=${enable}`)).toBe(200);
      expect(isDraining()).toBe(enable);
    }
  },
);

test("operate on all services may end holds, but neither turn them off nor download a backup", async () => {
  const { native } = await sharedNode();
  const post = (change: string, token: string) => native("POST", `/v1/holds/${change}`, undefined, token);
  expect([await post("end", "operator"), await post("end", "cluster"), await post("end", "shop")]).toEqual([
    200, 200, 403,
  ]);
  expect(await post("off", "operator")).toBe(403);
  expect(await native("GET", "/v1/cluster/backup", undefined, "operator")).toBe(403);
});
