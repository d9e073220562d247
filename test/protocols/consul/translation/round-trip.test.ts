/** What a Consul client registers, it reads back unchanged. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { checkProperty } from "../../../support/property.ts";
import { serveConsul } from "../serve-consul.ts";

const file = "test/protocols/consul/translation/round-trip";
const text = fc.string({ unit: "grapheme", maxLength: 8 });
const name = fc.oneof(
  fc.stringMatching(/^[\w-]{1,8}$/),
  fc.constantFrom("a/b", "a@b", "订单", "a b", "50%", "a?b#c"),
);
const port = fc.oneof(fc.constant(0), fc.nat(65_535));
const pairs = <Value>(value: fc.Arbitrary<Value>): fc.Arbitrary<Record<string, Value>> =>
  fc.dictionary(fc.stringMatching(/^[a-z][\w-]{0,4}$/), value, { maxKeys: 3, noNullPrototype: true });
const address = fc.oneof(
  fc.domain(),
  fc.constantFrom(
    "",
    "10.0.0.5",
    "FD00:0:0::1",
    "[fd00::1]",
    "https://shop.example/a",
    "db:5432",
    "not a host",
  ),
);
const locality = fc.record({ Region: name, Zone: fc.oneof(fc.constant(""), name) });
const status = fc.constantFrom("passing", "warning", "critical");

const service = fc.record({
  ID: name,
  Tags: fc.array(fc.oneof(text, fc.constantFrom("", "v1")), { maxLength: 5 }),
  Address: address,
  Port: port,
  Meta: pairs(text),
  TaggedAddresses: pairs(fc.record({ Address: text, Port: port })),
  Weights: fc.record({ Passing: fc.integer({ min: 1, max: 65_535 }), Warning: port }),
  EnableTagOverride: fc.boolean(),
  Locality: locality,
  SocketPath: name,
  Kind: fc.constantFrom("connect-proxy", "mesh-gateway"),
  Proxy: fc.record({ DestinationServiceName: name, LocalServicePort: port }),
  Connect: fc.constant({ Native: true }),
});
const check = fc.record({ CheckID: name, Name: name, Notes: text, Status: status });

test("a service of an agent", async () => {
  const { ask } = await serveConsul();
  await checkProperty(file, 30, fc.tuple(name, service, check), async ([Name, given, Check]) => {
    await ask("PUT", "/catalog/deregister", { Node: "127.0.0.1" });
    const registration = { ...given, Name, Check: { ...Check, TTL: "10s" } };
    expect(await ask("PUT", "/agent/service/register", registration)).toMatchObject({ status: 200 });
    const { json } = await ask("GET", `/health/service/${encodeURIComponent(Name)}`);
    expect(json).toMatchObject([
      { Service: { ...given, Service: Name }, Checks: [{ CheckID: "serfHealth" }, Check] },
    ]);
    expect(json[0].Service.Meta).toEqual(given.Meta);
    const { [given.ID]: listed } = (await ask("GET", "/agent/services")).json;
    expect({ TaggedAddresses: {}, ...listed }).toMatchObject(given);
    expect((await ask("PUT", `/agent/service/deregister/${encodeURIComponent(given.ID)}`)).status).toBe(200);
  });
});

const node = fc.record({
  ID: fc.oneof(fc.constant(""), fc.uuid()),
  Node: name,
  Address: address.filter((given) => given !== ""),
  TaggedAddresses: pairs(text),
  Locality: locality,
});

test("a node and its service in the catalog", async () => {
  const { ask } = await serveConsul();
  const all = fc.tuple(node, pairs(text), name, service, check, text);
  await checkProperty(file, 30, all, async ([Node, NodeMeta, Name, given, result, Output]) => {
    const Service = { ...given, Service: Name };
    const Check = { ...result, Output, ServiceID: given.ID, Type: "http", Definition: { HTTP: "http://a" } };
    expect(await ask("PUT", "/catalog/register", { ...Node, NodeMeta, Service, Check })).toMatchObject({
      status: 200,
    });
    const { json } = await ask("GET", `/health/service/${encodeURIComponent(Name)}`);
    expect(json).toMatchObject([{ Node: { ...Node, Meta: NodeMeta }, Service, Checks: [Check] }]);
    expect(json[0].Service.TaggedAddresses).toEqual(given.TaggedAddresses);
    await ask("PUT", "/catalog/deregister", { Node: Node.Node });
  });
});

test("null stands for the zero value, and other protocols get the host of an address and each tag once", async () => {
  const { read, put, get } = await serveConsul();
  const given = {
    name: "wiki",
    address: "https://wiki.example/",
    tags: ["a", null, "a"],
    meta: { version: null },
  };
  expect(
    await put("/agent/service/register", { ...given, weights: { passing: 3 }, checks: [null, {}] }),
  ).toBe(200);
  expect((await read("/agent/service/wiki")).body).toMatchObject({
    Tags: ["a", "", "a"],
    Meta: { version: "" },
    Weights: { Passing: 3, Warning: 0 },
  });
  const { instances } = (await get("/v1/services/wiki/instances")).json;
  expect(instances).toMatchObject([{ host: "wiki.example", tags: ["a"] }]);
});

test.each([
  [{ Proxy: { Upstreams: [{ DestinationName: "db" }] } }, "Upstreams"],
  [{ connect: { sidecar_service: {} } }, "SidecarService"],
  [{ Partition: "other" }, "Partition"],
  [{ Meta: { "rollcall.permanent": "true" } }, "rollcall.permanent"],
])("%j is refused by name, and zero values of such fields are accepted", async (more, named) => {
  const { ask, put } = await serveConsul();
  const refused = await ask("PUT", "/agent/service/register", { Name: "web", ...more });
  expect(refused).toMatchObject({ status: 400, text: expect.stringContaining(named) });
  expect(refused.text).not.toContain("is missing");
  const zero = { Kind: "", Proxy: { MeshGateway: {}, Mode: "" }, Connect: {}, Partition: "" };
  expect(await put("/agent/service/register", { Name: "web", ...zero })).toBe(200);
});
