/** A traffic split in the weights that Nacos, Consul and DNS list. */

import { Resolver } from "node:dns/promises";
import { expect, onTestFinished, test } from "vitest";
import { finish } from "../../src/base/lib/steps.ts";
import { scaleFor, splitOf } from "../../src/protocols/common/split-weights.ts";
import { fromConsul } from "../../src/protocols/consul/copies.ts";
import { consulRoutes } from "../../src/protocols/consul/routes.ts";
import { openDnsPort } from "../../src/protocols/dns/server.ts";
import type { Host } from "../../src/protocols/nacos/instances.ts";
import { versionBefore } from "../../src/state/common/versions.ts";
import type { MachineView } from "../../src/state/machine/view.ts";
import { listen, serveHttp } from "./nacos/serve-nacos.ts";

const host = "10.0.0.1";

interface Entry {
  readonly Node: Parameters<typeof fromConsul>[0];
  readonly Service: { readonly ID: string; readonly Weights: { readonly Passing: number } };
}

/** `web` has v1 at the ports 1 to 3, and v2 at port 4. */
async function serveWeb() {
  const served = await serveHttp();
  const { url, server, core, member, ask } = served;
  // Brings the newest rules into force, as a leader does.
  member.commit({ kind: "expire" });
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

test("a version without a share stays listed with the weight 0, unless a filter leaves no other", async () => {
  const { nacos, consul, split, addToConsul } = await serveWeb();
  await addToConsul();
  await split({ v2: 0 });
  expect(weightsOf(await nacos())).toEqual([255, 255, 255, 0]);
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
  "a listed instance that Nacos' %s writes back keeps its stored weight, unless the program has changed it",
  async (method) => {
    const { ask, nacos, split } = await serveWeb();
    const address = { serviceName: "web", ip: host, port: "4" };
    await ask("POST", "ns/instance", { ...address, weight: "0.5", metadata: "version=v2" });
    await split({ v2: 5 });
    const find = async (): Promise<Host> => (await nacos()).find(({ port }) => port === 4)!;
    const { weight, metadata } = await find();
    await split({});
    const writeBack = { ...address, metadata: JSON.stringify(metadata) };
    await ask(method, "ns/instance", { ...writeBack, weight: String(weight) });
    expect([(await find()).weight, (await find()).metadata]).toEqual([0.5, { version: "v2" }]);
    await ask(method, "ns/instance", { ...writeBack, weight: "7" });
    expect((await find()).weight).toBe(7);
  },
);

test.each([5, 0])(
  "a Consul service with %i % keeps its weights when it is written back or copied",
  async (v2) => {
    const { consulUrl, put, consul, split, addToConsul } = await serveWeb();
    await addToConsul({ Passing: 6, Warning: 2 });
    await split({ v2 });
    const { Node, Service } = (await consul()).at(-1)!;
    const { Meta, Weights } = Service as Entry["Service"] & { readonly Meta: object };
    const copy = fromConsul(Node, Service, false);
    expect([copy.weight, copy.metadata["rollcall-weight"]]).toEqual([6, undefined]);
    await put(`${consulUrl}/agent/service/register`, {
      ID: "b",
      Name: "web",
      Address: host,
      Port: 4,
      Meta,
      Weights,
    });
    await split({});
    expect((await consul()).at(-1)!.Service).toEqual(
      expect.objectContaining({ Meta: { version: "v2" }, Weights: { Passing: 6, Warning: 2 } }),
    );
  },
);

test("lists keep the stored weights while an older member could store a scaled one", async () => {
  const { core, split } = await serveWeb();
  await split({ v2: 5 });
  const { view } = core.own;
  const instances = view.instances("default", "web");
  const older = { commandVersion: versionBefore("splitsInWeights"), settings: view.settings.bind(view) };
  expect(splitOf(view, instances)).toEqual([["v2", 5]]);
  expect(splitOf(older as MachineView, instances)).toEqual([]);
});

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
