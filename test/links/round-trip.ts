/**
 * A copy is the original: random providers register on both sides of a link, and a consumer must read the same on both.
 * The old registry is a real server, or a second Rollcall.
 */

import * as fc from "fast-check";
import { expect } from "vitest";
import { defaultConfig } from "../../src/base/config/options.ts";
import { gatewayRoutes } from "../../src/member/gateways.ts";
import { serve } from "../protocols/native/harness.ts";
import { checkProperty } from "../support/property.ts";
import { serveConsul } from "../protocols/consul/serve-consul.ts";
import { linkContext, startLink, statusOf } from "./in-process.ts";
import { ask, json, type Json } from "./protocols.ts";

const word = fc.stringMatching(/^[a-z][a-z0-9]{0,5}$/);
const text = fc.oneof(word, fc.constantFrom("één", "a b", 'q"<&>', "a=b,c"));
const host = fc.constantFrom("10.0.0.1", "10.0.0.2", "web.example", "fd00::1");
const port = fc.integer({ min: 1, max: 65_535 });
const url = fc.tuple(word, port).map(([path, at]) => `https://10.0.0.1:${at}/${path}`);
const mapOf = <Value>(value: fc.Arbitrary<Value>, key = word) =>
  fc.dictionary(key, value, { maxKeys: 3, noNullPrototype: true });
export const someOf = (
  fields: Record<string, fc.Arbitrary<unknown>>,
  ...requiredKeys: string[]
): fc.Arbitrary<Json> => fc.record(fields, { requiredKeys, noNullPrototype: true });

interface Trip {
  readonly link: ReturnType<typeof linkContext>;
  readonly sides: Readonly<Record<Side, string>>;
  readonly provider: fc.Arbitrary<Json>;
  register(side: Side, name: string, provider: Json): Promise<unknown>;
  /** What a consumer reads of the service, without the marks. `from`: where its provider has registered. */
  read(at: string, name: string, from: Side): Promise<readonly Json[]>;
}

type Side = "old" | "home";

async function holds(file: string, { link, sides, provider, ...trip }: Trip): Promise<void> {
  let services = 0;
  // Many at once, because a real registry takes seconds to show one.
  const providers = fc.noShrink(fc.array(provider, { minLength: 30, maxLength: 30 }));
  await checkProperty(file, 1, providers, async (all) => {
    const registered = [];
    for (const one of all)
      for (const from of ["old", "home"] as const) {
        const name = `s${(services += 1)}`;
        await trip.register(from, name, one);
        registered.push({ name, from });
      }
    for (const { name, from } of registered) {
      await expect.poll(() => trip.read(sides[from], name, from)).toHaveLength(1);
      const original = await trip.read(sides[from], name, from);
      const copy = () => trip.read(sides[from === "old" ? "home" : "old"], name, from);
      await expect.poll(copy, { message: `${name} from ${from}` }).toEqual(original);
    }
  });
  await expect.poll(async () => (await statusOf(link))?.report?.notes.items).toEqual([]);
}

/** Every field that a provider can declare through Rollcall's own API, but its address. */
export const ownFields = {
  scheme: word,
  version: text,
  zone: text,
  weight: fc.constantFrom(0, 1, 7, 65_535),
  tags: fc.uniqueArray(text, { maxLength: 3 }),
  metadata: mapOf(text, fc.oneof(word, fc.constant("management.port"))),
  status: fc.constantFrom("up", "up", "down", "starting", "draining"),
};

/** Random providers register in the region west. A consumer in the east must read the same in `default@west`. */
export async function expectRegionRoundTrip(file: string): Promise<void> {
  const [east, west] = await Promise.all([serve(), serve()]);
  const [link, there] = [linkContext(east.url, "west"), linkContext(west.url, "east")];
  startLink(link, { url: west.url.replace("http", "rollcall") });
  const fields = { host, port, ...ownFields };
  const read = async ({ registry }: typeof link, namespace: string) =>
    (await registry.discover("web", { namespace, status: "any" })).instances.map((instance: Json) => ({
      ...Object.fromEntries(Object.keys(fields).map((field) => [field, instance[field]])),
      metadata: withoutMarks(instance.metadata),
    }));
  await checkProperty(file, 30, someOf(fields, "host", "port"), async (provider) => {
    await west.register("w1", { ...provider, ttlMs: 600_000 });
    const original = await read(there, "default");
    expect(original).toMatchObject([provider]);
    await expect.poll(() => read(link, "default@west")).toEqual(original);
  });
}

function withoutMarks({
  "rollcall-origin": _,
  "rollcall-digest": __,
  "rollcall.copy": ___,
  "@class": ____,
  ...metadata
}: Json): Json {
  return metadata;
}

/** `unknownFields`: the fields of a service that the old Consul is too old for. */
export async function expectConsulRoundTrip(
  file: string,
  old: string,
  unknownFields: readonly string[] = [],
): Promise<void> {
  const home = await serveConsul();
  const sides = { old, home: `127.0.0.1:${home.port}` };
  const link = linkContext(home.url, "old");
  startLink(link, { url: `consul://${old}` });
  const known = (service: Json): Json =>
    Object.fromEntries(Object.entries(service).filter(([field]) => !unknownFields.includes(field)));
  const service = someOf({
    Address: fc.oneof(host, url),
    Port: port,
    Tags: fc.array(fc.constantFrom("a", "b", "", "version=één"), { maxLength: 5 }),
    Meta: mapOf(text),
    TaggedAddresses: mapOf(fc.record({ Address: fc.oneof(host, url), Port: port })),
    Weights: fc.record({ Passing: port, Warning: fc.nat(9) }),
    EnableTagOverride: fc.boolean(),
    Connect: fc.record({ Native: fc.boolean() }),
    Locality: someOf({ Region: word, Zone: word }),
    SocketPath: word.map((name) => `/run/${name}`),
  });
  const labels = someOf({ NodeMeta: mapOf(text), TaggedAddresses: mapOf(host) });
  await holds(file, {
    link,
    sides,
    provider: fc.record({
      service,
      Status: fc.constantFrom("passing", "warning", "critical"),
      node: fc.option(fc.record({ Address: host, labels })),
    }),
    register(side, name, { service: given, Status, node }) {
      const fields = { ...(side === "old" ? known(given) : given), ID: `${name}-id` };
      const v1 = `${sides[side]}/v1`;
      if (node === null)
        return ask("PUT", `${v1}/agent/service/register`, {
          ...fields,
          Name: name,
          Check: { TTL: "1h", Status },
        });
      return ask("PUT", `${v1}/catalog/register`, {
        Node: `node-${name}`,
        Address: node.Address,
        // Those of a node in Rollcall are reported, and not copied.
        ...(side === "old" && node.labels),
        Service: { ...fields, Service: name },
        Check: { Name: "check", ServiceID: fields.ID, Status },
      });
    },
    async read(at, name, from) {
      const entries: Json[] = await json("GET", `${at}/v1/health/service/${name}`);
      return entries.map(({ Node, Service, Checks }) => {
        const { CreateIndex: _, ModifyIndex: __, Proxy: ___, ID, Address, ...fields } = Service;
        const { CreateIndex: ____, ModifyIndex: _____, ...node } = Node;
        return {
          ...known(fields),
          // Go writes an empty list or map as null, or leaves it out.
          Tags: fields.Tags ?? [],
          TaggedAddresses: fields.TaggedAddresses ?? {},
          Meta: withoutMarks(fields.Meta ?? {}),
          Connect: fields.Connect ?? {},
          status: ["critical", "warning"].find((bad) => Checks.some(({ Status }: Json) => Status === bad)),
          // In Consul, all copies share one node.
          ...(from === "home"
            ? { Address: Address || Node.Address }
            : {
                ID,
                Address,
                Node: { ...node, Meta: node.Meta ?? {}, TaggedAddresses: node.TaggedAddresses ?? {} },
              }),
        };
      });
    },
  });
}

export async function serveEureka(): Promise<{ readonly url: string; readonly at: string }> {
  const { url } = await serve({ gateways: await gatewayRoutes(defaultConfig()) });
  return { url, at: new URL(url).host };
}

export async function expectEurekaRoundTrip(file: string, old: string): Promise<void> {
  const home = await serveEureka();
  const sides = { old, home: home.at };
  const link = linkContext(home.url, "old");
  startLink(link, { url: `eureka://${old}`, pollMs: 200 });
  const somePort = fc.record({ $: port, "@enabled": fc.constantFrom("true", "false") });
  const dataCenterInfo = fc.oneof(
    fc.constant({ "@class": "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo", name: "MyOwn" }),
    fc.record({
      "@class": fc.constant("com.netflix.appinfo.AmazonInfo"),
      name: fc.constant("Amazon"),
      metadata: fc.record({ "instance-id": word, "availability-zone": word }),
    }),
  );
  const keys = fc.oneof(word, fc.constantFrom("zone", "version", "management.port", "rollcall.permanent"));
  const fields = {
    instanceId: word,
    hostName: host,
    ipAddr: host,
    sid: word,
    appGroupName: word.map((name) => name.toUpperCase()),
    asgName: word,
    homePageUrl: url,
    statusPageUrl: url,
    healthCheckUrl: url,
    secureHealthCheckUrl: url,
    vipAddress: text,
    secureVipAddress: text,
    countryId: fc.nat(300),
    status: fc.constantFrom("UP", "UP", "DOWN", "STARTING", "OUT_OF_SERVICE", "UNKNOWN"),
    port: somePort,
    securePort: somePort,
    dataCenterInfo,
    leaseInfo: fc.record({
      durationInSecs: fc.constantFrom(600, 900),
      renewalIntervalInSecs: fc.constant(7),
    }),
    metadata: mapOf(text, keys),
  };
  await holds(file, {
    link,
    sides,
    provider: someOf(fields, "hostName", "ipAddr", "dataCenterInfo", "leaseInfo", "status"),
    register: (side, name, instance) =>
      ask("POST", `${sides[side]}/eureka/apps/${name.toUpperCase()}`, {
        instance: { ...instance, app: name.toUpperCase() },
      }),
    async read(at, name, from) {
      const listed = await json("GET", `${at}/eureka/apps/${name.toUpperCase()}`);
      return (listed?.application.instance ?? []).map((instance: Json) => {
        const { leaseInfo: _, lastUpdatedTimestamp: __, lastDirtyTimestamp: ___, ...shown } = instance;
        const status = from === "home" ? shown.status === "UP" : shown.status;
        return { ...shown, status, metadata: withoutMarks(shown.metadata) };
      });
    },
  });
}
