/** A traffic split in the weights that Nacos, Consul and DNS list. */

import { Resolver } from "node:dns/promises";
import * as fc from "fast-check";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { leftoversInWords, sharesOf } from "../../src/api/diagnosis/split.ts";
import { finish } from "../../src/base/lib/steps.ts";
import { scaleFor } from "../../src/base/lib/split-scale.ts";
import type { fromConsul } from "../../src/protocols/consul/translation/copies.ts";
import { consulRoutes } from "../../src/protocols/consul/routes.ts";
import { openDnsPort } from "../../src/protocols/dns/server.ts";
import type { Host } from "../../src/protocols/nacos/naming/instances.ts";
import { linkContext, startLink } from "../links/in-process.ts";
import { serve } from "./native/harness.ts";
import { listen, serveHttp } from "./nacos/serve-nacos.ts";
import { checkProperty } from "../support/property.ts";
import { pollFor } from "../support/time/running-time.ts";

const host = "10.0.0.1";

interface Entry {
  readonly Node: Parameters<typeof fromConsul>[0];
  readonly Service: {
    readonly ID: string;
    readonly Port: number;
    readonly Meta: object;
    readonly Weights: { readonly Passing: number };
  };
}

/** `web` has v1 at the ports 1 to 3, and v2 at port 4. */
async function serveWeb() {
  const served = await serveHttp();
  const { url, server, core, ask } = served;
  const consulUrl = `http://127.0.0.1:${await server.open(listen, consulRoutes("dc1"))}/v1`;
  const dns = await openDnsPort({ core, listen, domains: ["consul"], datacenter: "dc1" });
  onTestFinished(() => dns.close());
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${dns.port}`]);
  const put = async (target: string, body: object): Promise<void> => {
    const response = await fetch(target, { method: "PUT", body: JSON.stringify(body) });
    expect(response.ok, await response.text()).toBe(true);
  };
  for (const port of [1, 2, 3]) await served.register(`a${port}`, { host, port, version: "v1" });
  const consul = async (query = ""): Promise<Entry[]> =>
    (await fetch(`${consulUrl}/health/service/web?${query}`)).json() as Promise<Entry[]>;
  const nacos = async (): Promise<Host[]> =>
    (await ask("GET", "ns/instance/list?serviceName=web")).json["hosts"] as Host[];
  return {
    ...served,
    consulUrl,
    put,
    consul,
    nacos,
    resolver,
    split: (trafficSplit: object) => put(`${url}/v1/services/web/settings`, { trafficSplit }),
    addToConsul: (Weights?: object) =>
      put(`${consulUrl}/agent/service/register`, {
        ID: "b",
        Name: "web",
        Address: host,
        Port: 4,
        Meta: { version: "v2" },
        Weights,
      }),
  };
}

const weightsOf = (listed: readonly { readonly port: number; readonly weight: number }[]): number[] =>
  listed.toSorted((left, right) => left.port - right.port).map(({ weight }) => weight);
const passingOf = (entries: readonly Entry[]): number[] =>
  entries.map(({ Service }) => Service.Weights.Passing);

test("Nacos, Consul and SRV list weights that follow a split, and the stored ones after its end", async () => {
  const { url, consulUrl, nacos, consul, resolver, split, addToConsul } = await serveWeb();
  await addToConsul();
  await split({ v2: 5 });
  const scaled = [253, 253, 253, 40];
  expect(weightsOf(await nacos())).toEqual(scaled);
  expect(passingOf(await consul("passing"))).toEqual(scaled);
  expect(await (await fetch(`${consulUrl}/catalog/service/web`)).json()).toMatchObject(
    scaled.map((Passing) => ({ ServiceWeights: { Passing } })),
  );
  expect(weightsOf(await resolver.resolveSrv("web.service.consul"))).toEqual(scaled.map((one) => one * 256));
  expect(await (await fetch(`${url}/v1/services/web/instances`)).json()).toMatchObject({
    instances: scaled.map(() => ({ weight: 1 })),
  });

  await split({});
  expect(weightsOf(await nacos())).toEqual([1, 1, 1, 1]);
  expect(passingOf(await consul())).toEqual([1, 1, 1, 1]);
  expect(weightsOf(await resolver.resolveSrv("web.service.consul"))).toEqual([1, 1, 1, 1]);
});

test("a new split is pushed to Nacos' subscribers", async () => {
  const { connect, split, addToConsul } = await serveWeb();
  await addToConsul();
  const client = connect();
  await client.ask("SubscribeServiceRequest", { serviceName: "web", subscribe: true });
  await split({ v2: 5 });
  expect(JSON.stringify(await client.heard())).toContain('"port":4,"weight":40,');
});

test("a version without a share stays listed with the weight 1, unless a filter leaves no other", async () => {
  const { nacos, consul, split, addToConsul } = await serveWeb();
  await addToConsul();
  await split({ v2: 0 });
  expect(weightsOf(await nacos())).toEqual([255, 255, 255, 1]);
  expect(passingOf(await consul("filter=Service.Meta.version==v2"))).toEqual([255]);
});

test("the share of an instance that is down goes to the others of its version", async () => {
  const { register, nacos, split, addToConsul } = await serveWeb();
  await addToConsul();
  await register("a3", { host, port: 3, version: "v1", status: "down" });
  await split({ v2: 50 });
  expect(weightsOf(await nacos())).toEqual([127, 127, 127, 254]);
});

test.each(["POST", "PUT", "PATCH"])(
  "Nacos' %s of a listed weight keeps the stored weight, and any other weight is stored",
  async (method) => {
    const { ask, register, split } = await serveWeb();
    await register("near", { host, port: 5, version: "v1", zone: "east" });
    const address = { serviceName: "web", ip: host, port: "4", clusterName: "east", metadata: "version=v2" };
    await ask("POST", "ns/instance", { ...address, weight: "0.5" });
    await split({ v2: 5 });
    const write = async (weight: number, enabled = true): Promise<unknown> => {
      await ask(method, "ns/instance", { ...address, weight: String(weight), enabled: String(enabled) });
      return (await ask("GET", `ns/instance?serviceName=web&ip=${host}&port=4`)).json["weight"];
    };
    for (const [clusters, listed] of [
      ["", 53],
      ["east", 13],
    ] as const) {
      const { json } = await ask("GET", `ns/instance/list?serviceName=web&clusters=${clusters}`);
      expect(json["hosts"]).toContainEqual(expect.objectContaining({ port: 4, weight: listed }));
      expect([await write(listed, false), await write(listed)]).toEqual([0.5, 0.5]);
    }
    expect(await write(54)).toBe(54);
    await split({});
    expect(await write(53)).toBe(53);
  },
);

test("a gRPC registration of a listed weight keeps the stored weight", async () => {
  const { connect, core, split } = await serveWeb();
  const client = connect();
  const write = async (weight: number): Promise<number | undefined> => {
    const instance = { ip: host, port: 4, weight, metadata: { version: "v2" } };
    await client.ask("InstanceRequest", { serviceName: "web", type: "registerInstance", instance });
    return core.own.view.instance({ namespace: "default", service: "web", id: `${host}:4` })?.declared.weight;
  };
  await write(2);
  await split({ v2: 5 });
  expect([await write(40), await write(41)]).toEqual([2, 41]);
});

test.each([
  ["agent/service/register", 5, ""],
  ["agent/service/register", 0, ""],
  ["agent/service/register", 5, "tag=blue"],
  ["catalog/register", 5, ""],
])(
  "Consul's %s of listed weights keeps the stored ones, and others are stored (v2=%i %s)",
  async (path, v2, query) => {
    const { consulUrl, put, consul, register, split } = await serveWeb();
    await register("a1", { host, port: 1, version: "v1", tags: ["blue"] });
    const write = async (Weights: object): Promise<unknown> => {
      const service = { ID: "b", Address: host, Port: 4, Tags: ["blue"], Meta: { version: "v2" }, Weights };
      await put(
        `${consulUrl}/${path}`,
        path === "catalog/register"
          ? { Node: "far", Address: host, Service: { ...service, Service: "web" } }
          : { ...service, Name: "web" },
      );
      await split({});
      const stored = (await consul()).at(-1)!.Service.Weights;
      await split({ v2 });
      return stored;
    };
    const stored = await write({ Passing: 6, Warning: 2 });
    const { Weights } = (await consul(query)).at(-1)!.Service;
    expect(Weights).not.toEqual(stored);
    expect(await write(Weights)).toEqual({ Passing: 6, Warning: 2 });
    expect(await write({ ...Weights, Passing: 7 })).toEqual({ Passing: 7, Warning: 2 });
  },
);

test("a Consul registration that repeats empty weights does not read the other instances", async () => {
  const { core, addToConsul, split } = await serveWeb();
  // Go's client sends this to the catalog for a service without weights.
  const empty = { Passing: 0, Warning: 0 };
  await addToConsul(empty);
  await split({ v2: 5 });
  const instances = vi.spyOn(core.own.view, "instances");
  await addToConsul(empty);
  expect(instances).not.toHaveBeenCalledWith("default", "web");
});

test("a Nacos registration under an updated weight does not read the other instances", async () => {
  const { ask, connect, core, split } = await serveWeb();
  const address = { serviceName: "web", ip: host, port: "4", metadata: "version=v2" };
  await ask("POST", "ns/instance", { ...address, weight: "1" });
  await ask("PUT", "ns/instance", { ...address, weight: "3" });
  await split({ v2: 5 });
  const instances = vi.spyOn(core.own.view, "instances");
  await ask("POST", "ns/instance", { ...address, weight: "1" });
  const instance = { ip: host, port: 4, weight: 1, metadata: { version: "v2" } };
  await connect().ask("InstanceRequest", { serviceName: "web", type: "registerInstance", instance });
  expect(instances).not.toHaveBeenCalledWith("default", "web");
  expect((await ask("GET", `ns/instance?serviceName=web&ip=${host}&port=4`)).json["weight"]).toBe(3);
});

test("a new version at the same address gets its own weight, even if the old version was listed with it", async () => {
  const { ask, consulUrl, put, nacos, split } = await serveWeb();
  const deploy = async (version: string, weight: number): Promise<void> => {
    const instance = { ip: host, port: "4", weight: String(weight), metadata: `version=${version}` };
    await ask("POST", "ns/instance", { serviceName: "web", ...instance });
    const service = { ID: "b", Name: "web", Address: host, Port: 5, Meta: { version } };
    await put(`${consulUrl}/agent/service/register`, {
      ...service,
      Weights: { Passing: weight, Warning: 1 },
    });
  };
  await deploy("v2", 6);
  await split({ v1: 100 });
  expect(weightsOf(await nacos())).toEqual([255, 255, 255, 1, 1]);
  await deploy("v1", 1);
  await split({});
  expect(weightsOf(await nacos())).toEqual([1, 1, 1, 1, 1]);
});

test.each(["consul", "nacos"])(
  "a link that reads a split service through %s copies the stored weights",
  async (protocol) => {
    const { consulUrl, httpPort, split, addToConsul } = await serveWeb();
    await addToConsul({ Passing: 6, Warning: 2 });
    await split({ v2: 5 });
    const context = linkContext((await serve()).url, "old");
    startLink(context, {
      url: `${protocol}://127.0.0.1:${protocol === "consul" ? new URL(consulUrl).port : httpPort}`,
    });
    const copies = async () => (await context.registry.discover("web")).instances;
    await pollFor(10_000, copies).toHaveLength(4);
    expect(weightsOf(await copies())).toEqual([1, 1, 1, 6]);
  },
);

test("whole weights give a version its share within a hundredth of it, with up to 100 instances of each", () => {
  const counts = [1, 2, 3, 11, 50, 100];
  for (const percent of [1, 5, 33, 50, 99])
    for (const [old, fresh] of counts.flatMap((one) => counts.map((other) => [one, other] as const))) {
      const [v1, v2] = [
        { version: "v1", weight: 1 },
        { version: "v2", weight: 3 },
      ] as const;
      const all = Array.from({ length: old + fresh }, (_, i) => (i < old ? v1 : v2));
      const scale = finish(scaleFor([["v2", percent]], all));
      const share = (100 * fresh * scale(v2)) / (fresh * scale(v2) + old * scale(v1));
      expect(Math.abs(share / percent - 1), `${percent} % for ${fresh} of ${all.length}`).toBeLessThan(0.01);
    }
});

test("an override with the weight 0 is a critical check in Consul's lists, until it ends", async () => {
  const { url, put, consul } = await serveWeb();
  const override = `${url}/v1/services/web/instances/a1/override`;
  await put(override, { weight: 0, reason: "slow" });
  expect((await consul())[0]).toMatchObject({
    Service: { Weights: { Passing: 1 } },
    Checks: [{ Status: "passing" }, { Status: "critical", Notes: "Its weight is 0." }],
  });
  expect(await consul("passing")).toHaveLength(2);
  await fetch(override, { method: "DELETE" });
  expect(await consul("passing")).toHaveLength(3);
});

test("a Consul service that is read singly has the weight to write back, also while its weight is 0", async () => {
  const { url, consulUrl, put, addToConsul, core } = await serveWeb();
  const read = async (): Promise<unknown> => (await fetch(`${consulUrl}/agent/service/b`)).json();
  await addToConsul({ Passing: 0, Warning: 1 });
  expect(await read()).toMatchObject({ Weights: { Passing: 0 } });
  await addToConsul({ Passing: 7, Warning: 1 });
  const { id } = core.own.view.instances("default", "web").find(({ declared }) => declared.port === 4)!;
  await put(`${url}/v1/services/web/instances/${id}/override`, { weight: 0, reason: "slow" });
  expect(await read()).toMatchObject({ Weights: { Passing: 7 } });
});

test("a script that reads the list once, and then disables and enables several instances, keeps their weights", async () => {
  const { ask, nacos, split } = await serveWeb();
  const write = (method: string, port: number, fields: object) =>
    ask(method, "ns/instance", {
      serviceName: "web",
      ip: host,
      port: String(port),
      metadata: "version=v2",
      ...fields,
    });
  for (const port of [4, 5, 6]) await write("POST", port, {});
  await split({ v2: 5 });
  const listed = (await nacos()).filter(({ port }) => port >= 4);
  for (const enabled of ["false", "true"])
    for (const { port, weight } of listed) await write("PUT", port, { weight: String(weight), enabled });
  await split({});
  expect(weightsOf(await nacos())).toEqual([1, 1, 1, 1, 1, 1]);
});

// ------------------------------------------------------------------ random fleets and shares

const versions = ["v1", "v2", "constructor"];

const fleets = fc
  .array(
    fc.record({
      version: fc.constantFrom(...versions, undefined),
      weight: fc.constantFrom(0, 1, 1, 2, 10, 100),
      status: fc.constantFrom("up", "up", "up", "down"),
      zone: fc.constantFrom("east", "west"),
    }),
    { minLength: 3, maxLength: 9 },
  )
  .map((fleet) => fleet.map((one, i) => ({ ...one, id: `a${i + 1}`, port: i + 1 })));

const splits = fc
  .dictionary(fc.constantFrom(...versions), fc.constantFrom(0, 1, 5, 50, 95, 100), {
    minKeys: 1,
    noNullPrototype: true,
  })
  .filter((split) => sum(Object.values(split)) <= 100);

function sum(numbers: readonly number[]): number {
  return numbers.reduce((all, one) => all + one, 0);
}

const samples = await fc.sample(fc.record({ fleet: fleets, shares: splits }), { seed: 1, numRuns: 20 });

describe.each(samples.map((sample, i) => ({ ...sample, tier: i < 4 ? "" : " (long)" })))(
  "random fleet %#",
  ({ fleet, shares, tier }) => {
    async function serveFleet() {
      const served = await serveWeb();
      for (const { id, ...instance } of fleet) await served.register(id, { host, ...instance });
      return served;
    }
    const callable = fleet
      .filter(({ status, weight }) => status === "up" && weight > 0)
      .map(({ port }) => port);

    test(`lists have legal weights, the same callable instances and the same metadata, with and without a split${tier}`, async () => {
      const { nacos, consul, resolver, split } = await serveFleet();
      const look = async (inDns: readonly number[]): Promise<object> => {
        const [hosts, entries] = [await nacos(), await consul()];
        for (const weight of passingOf(entries))
          expect(weight).toSatisfy((one) => Number.isInteger(one) && one >= 1 && one <= 65_535);
        expect(Math.max(...weightsOf(hosts))).toBeLessThanOrEqual(10_000);
        const records = callable.length === 0 ? [] : await resolver.resolveSrv("web.service.consul");
        const portsOf = (listed: readonly { port: number; weight: number }[]): number[] =>
          listed
            .flatMap(({ port, weight }) => (weight > 0 ? port : []))
            .toSorted((left, right) => left - right);
        expect(portsOf(hosts.filter(({ healthy }) => healthy))).toEqual(callable);
        expect(portsOf(records)).toEqual(inDns);
        expect((await consul("passing")).map(({ Service }) => Service.Port)).toEqual(callable);
        return [hosts.map(({ metadata }) => metadata), entries.map(({ Service }) => Service.Meta)];
      };
      const before = await look(callable);
      await split(shares);
      const withShare = callable.filter(
        (port) =>
          (new Map(Object.entries(shares)).get(fleet[port - 1]!.version ?? "") ??
            100 - sum(Object.values(shares))) !== 0,
      );
      expect(await look(withShare.length > 0 ? withShare : callable)).toEqual(before);
    });

    test(`a listed weight that is written back changes nothing, and the weight 0 is stored${tier}`, async () => {
      const { ask, url, put } = await serveWeb();
      const write = async (
        method: string,
        { port, zone, version, status }: (typeof fleet)[number],
        weight: number,
      ) => {
        const metadata = JSON.stringify({ version });
        const fields = {
          clusterName: zone,
          healthy: String(status === "up"),
          weight: String(weight),
          metadata,
        };
        await ask(method, "ns/instance", { serviceName: "cart", ip: host, port: String(port), ...fields });
        return (await ask("GET", `ns/instance?serviceName=cart&ip=${host}&port=${port}&cluster=${zone}`))
          .json["weight"];
      };
      for (const one of fleet) await write("POST", one, one.weight);
      await put(`${url}/v1/services/cart/settings`, { trafficSplit: shares });
      const listed = weightsOf(
        (await ask("GET", "ns/instance/list?serviceName=cart")).json["hosts"] as Host[],
      );
      const methods = ["POST", "PUT", "PATCH"];
      for (const [i, one] of fleet.entries())
        expect(await write(methods[i % 3]!, one, listed[i]!)).toBe(one.weight);
      for (const [i, one] of fleet.entries()) expect(await write(methods[i % 3]!, one, 0)).toBe(0);
    });
  },
);

test("each version gets its share, less the calls that `split` reports for the versions without one", async () => {
  await checkProperty("split-weights", 1_000, fc.tuple(fleets, splits), ([fleet, shares]) => {
    const up = fleet
      .filter(({ status }) => status === "up")
      .map(({ version = null, weight }) => ({ version, weight }));
    const scale = finish(scaleFor(Object.entries(shares), up));
    const total = sum(up.map(scale)) || 1;
    const found = sharesOf(shares, fleet).map(({ version, callsPercent }) => ({
      target: callsPercent,
      percent: (100 * sum(up.filter((one) => one.version === version).map(scale))) / total,
    }));
    const leftovers = found.flatMap(({ target, percent }) => (target === 0 && percent > 0 ? percent : []));
    const reported = leftoversInWords({ namespace: "default", name: "web" }, shares, fleet);
    expect(reported.map((text) => Number(/([\d.]+)%/.exec(text)![1]))).toEqual(
      leftovers.map((one) => expect.closeTo(one, 1)),
    );
    for (const { target, percent } of found.filter((one) => one.target > 0))
      expect(percent).toBeCloseTo(target * (1 - sum(leftovers) / 100), 0);
  });
});
