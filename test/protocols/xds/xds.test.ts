/** xDS as gRPC speaks it. test/compatibility/xds runs real clients. */

import { createHash } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import { endpointsOf } from "../../../src/protocols/xds/endpoints.ts";
import { HostNames } from "../../../src/protocols/xds/host-names.ts";
import { finish } from "../../../src/base/lib/steps.ts";
import { HostLookups } from "../../../src/base/net/host-lookups.ts";
import { xdsServer } from "../../../src/protocols/xds/server.ts";
import type { TrafficSplit } from "../../../src/base/lib/traffic-split.ts";
import type { Declaration } from "../../../src/state/registry/model.ts";
import { register } from "../../support/values/commands.ts";
import { LocalMember } from "../../support/clusters/local-member.ts";
import { XdsClient, type Answer, type ResourceType } from "../../support/clients/xds-client.ts";
import { serve, type Served, type ServeOptions } from "../native/harness.ts";

interface ServedXds extends Served {
  readonly xdsPort: number;
}

async function serveXds(options: ServeOptions = {}): Promise<ServedXds> {
  const served = await serve(options);
  return { ...served, xdsPort: await served.server.openProtocol({ host: "127.0.0.1", port: 0 }, xdsServer) };
}

/** What gRPC asks, and what it gets: the same for all languages. */
test("a program that asks for a service before anybody provides it is told of the first instance", async () => {
  const { xdsPort, register: provide } = await serveXds();
  const client = new XdsClient(xdsPort);
  const names = ["web"];
  const resources: Record<string, readonly unknown[]> = {};
  for (const type of ["listener", "route", "cluster", "endpoints"] as const) {
    client.ask(type, names);
    resources[type] = (await client.take(names)).resources;
  }
  expect(resources).toMatchObject({
    listener: [{ name: "web" }],
    route: [
      {
        name: "web",
        virtual_hosts: [
          { name: "web", domains: ["*"], routes: [{ match: { prefix: "/" }, route: { cluster: "web" } }] },
        ],
      },
    ],
    cluster: [
      { name: "web", type: 3, eds_cluster_config: { eds_config: { ads: {}, resource_api_version: 2 } } },
    ],
    endpoints: [{ cluster_name: "web" }],
  });

  await provide("a1", { host: "10.0.0.1", port: 80 });
  const answer = await client.take(names);
  // Acknowledgements get no answer, so this one is the next.
  expect(answer).toMatchObject({ type: "endpoints", nonce: "5", version: "c-test:1" });
  expect(answer.resources).toEqual([
    {
      cluster_name: "web",
      endpoints: [
        {
          locality: { sub_zone: "weight-1" },
          lb_endpoints: [
            {
              endpoint: { address: { socket_address: { address: "10.0.0.1", port_value: 80 } } },
              load_balancing_weight: { value: 1 },
            },
          ],
          load_balancing_weight: { value: 1 },
        },
      ],
    },
  ]);
});

test("a further service does not delete the listeners and clusters that the client has", async () => {
  const { xdsPort } = await serveXds();
  const client = new XdsClient(xdsPort);
  for (const type of ["listener", "cluster"] as const) {
    client.ask(type, ["web"]);
    const { nonce } = await client.next();
    client.ask(type, ["web", "pay"], { nonce });
    expect((await client.next()).resources).toMatchObject([{ name: "web" }, { name: "pay" }]);
  }
});

test("a name that a client drops and asks for again, while a response is on its way, is sent again", async () => {
  const { xdsPort } = await serveXds();
  const client = new XdsClient(xdsPort);
  for (const type of ["listener", "route", "cluster", "endpoints"] as const) {
    client.ask(type, ["web"]);
    const { nonce: stale } = await client.next();
    client.ask(type, ["web", "pay"], { nonce: stale });
    const { nonce } = await client.next();
    client.ask(type, ["pay"], { nonce: stale });
    client.ask(type, ["web", "pay"], { nonce: stale });
    client.ask(type, ["web", "pay"], { nonce });
    expect(JSON.stringify((await client.next()).resources), type).toContain('"web"');
  }
});

test("a client that has lost its member asks for everything at once, and gets it although nothing has changed", async () => {
  const { xdsPort } = await serveXds();
  const client = new XdsClient(xdsPort);
  const types = ["endpoints", "route", "listener", "cluster"] as const;
  for (const type of types) client.ask(type, ["web"], { version: "c-test:0" });
  for (const type of types) expect(await client.next()).toMatchObject({ type, resources: [{}] });
});

test("an answer that a client refuses is not sent again, and later ones are", async () => {
  const { xdsPort, register: provide } = await serveXds();
  const client = new XdsClient(xdsPort);
  client.ask("endpoints", ["web"]);
  const { nonce } = await client.next();
  client.ask("endpoints", ["web"], { nonce, refusal: "no endpoints" });
  await provide("a1");
  expect((await client.next()).resources).toMatchObject([{ endpoints: [{}] }]);
});

function ordersOf<Item>(items: readonly Item[]): Item[][] {
  if (items.length === 0) return [[]];
  return items.flatMap((first, i) => ordersOf(items.toSpliced(i, 1)).map((rest) => [first, ...rest]));
}

const orders = ordersOf<ResourceType>(["listener", "route", "cluster", "endpoints"]);

/** A client comes back with the endpoints of `version`. Its other resources are as old as its subscription. */
async function endpointsAfterMove(
  port: number,
  order: readonly ResourceType[],
  version: string,
): Promise<Answer> {
  const client = new XdsClient(port);
  for (const type of order)
    client.ask(type, ["web"], { version: type === "endpoints" ? version : "c-test:0" });
  for (;;) {
    const answer = await client.next();
    if (answer.type === "endpoints") return answer;
  }
}

test.for([
  ["is further ahead", "c-test:2"],
  ["is of another cluster", "c-other:1"],
] as const)(
  "a member without a leader sends no endpoints to a client whose last member %s, in any order of the types",
  async ([, version]) => {
    const { xdsPort, member } = await serveXds();
    member.commit(register("removed"));
    member.leaderId = null;
    for (const order of orders)
      await expect(endpointsAfterMove(xdsPort, order, version), order.join()).rejects.toThrow("no leader");
  },
);

test("a member without a leader serves new clients, and clients that are not ahead of it", async () => {
  const { xdsPort, member } = await serveXds();
  member.commit(register("a1"));
  member.leaderId = null;
  for (const version of ["", "c-test:0", "c-test:1"])
    expect((await endpointsAfterMove(xdsPort, orders[0]!, version)).version).toBe("c-test:1");
});

test("a lagging member catches up first, in any order of the types, also if another client has the old endpoints", async () => {
  const { xdsPort, member } = await serveXds();
  const leader = new LocalMember("n2");
  const read = member.read.bind(member);
  // As in Raft, a linearizable read ends when the member has applied what the leader has committed.
  member.read = (options) => {
    if (options.consistency === "linearizable") member.catchUp(leader);
    return read(options);
  };
  await endpointsAfterMove(xdsPort, ["endpoints"], "");
  for (const [i, order] of orders.entries()) {
    leader.commit(register(`i${i}`, { port: 8_000 + i }));
    const { resources } = await endpointsAfterMove(xdsPort, order, `c-test:${leader.registry.revision}`);
    expect(JSON.stringify(resources), order.join()).toContain(`"port_value":${8_000 + i}`);
  }
});

test("after a restore, or a reset of all disks, a client gets what the leader has", async () => {
  const { xdsPort, member } = await serveXds();
  member.commit(register("a1"));
  for (const version of ["c-other:900", "c-test:900", "from another control plane"])
    expect((await endpointsAfterMove(xdsPort, orders[0]!, version)).version).toBe("c-test:1");
});

test("the token is in the metadata of the node, and what it does not cover has no instances", async () => {
  const sha256 = createHash("sha256").update("secret").digest();
  const reader = { name: "reader", sha256, rights: ["read"], namespace: null, servicePrefix: "web" } as const;
  const { xdsPort, member } = await serveXds({ tokens: [reader] });
  for (const service of ["web", "pay"]) member.commit(register("a1", {}, service));
  const client = new XdsClient(xdsPort, { token: "secret" });
  client.ask("endpoints", ["web", "pay"]);
  expect((await client.next()).resources).toEqual([
    expect.objectContaining({ cluster_name: "web", endpoints: [expect.anything()] }),
    { cluster_name: "pay" },
  ]);
  for (const wrong of [{ token: "wrong" }, {}]) {
    const stranger = new XdsClient(xdsPort, wrong);
    stranger.ask("endpoints", ["web"]);
    await expect(stranger.next()).rejects.toMatchObject({ code: 16 });
  }
});

/** Each locality as `PRIORITY ZONE WEIGHT: PORTS`. */
function localities(
  declared: readonly Partial<Declaration>[],
  { zone = "", split = [] }: { readonly zone?: string; readonly split?: TrafficSplit } = {},
): readonly string[] {
  const member = new LocalMember();
  for (const [i, one] of declared.entries()) member.commit(register(`a${i}`, { port: i + 1, ...one }));
  const filter = { statuses: null, tags: [], version: null, zone: null, metadata: [] };
  const addressOf = (host: string): string | null => (host === "known.example.com" ? "10.0.0.9" : null);
  return finish(
    endpointsOf(member.registry.instances("default", "web", filter), split, { zone, addressOf }),
  ).map(({ priority, locality, loadBalancingWeight, lbEndpoints = [] }) => {
    const ports = lbEndpoints.map(({ endpoint, healthStatus }) => {
      const port = endpoint?.address?.socketAddress?.portValue;
      return healthStatus === 0 ? port : `${port} (${healthStatus === 3 ? "draining" : "unhealthy"})`;
    });
    return `${priority} ${locality?.zone} ${loadBalancingWeight?.value}: ${[...ports].join(", ")}`;
  });
}

test("the caller's zone comes first, and the others if it is empty", () => {
  const declared = [{ zone: "z1" }, { zone: "z2", weight: 3 }, { zone: "z2", weight: 3 }, { zone: "z2" }];
  expect(localities(declared, { zone: "z2" })).toEqual(["0 z2 6: 2, 3", "0 z2 1: 4", "1 z1 1: 1"]);
  expect(localities(declared, { zone: "z3" })).toEqual(["0 z1 1: 1", "0 z2 6: 2, 3", "0 z2 1: 4"]);
});

test("an instance with weight 0 is only called when no other can be reached", () => {
  expect(localities([{ weight: 0 }, {}])).toEqual(["0  1: 2", "1  1: 1"]);
});

test("a traffic split gives each version its share, whatever its number of instances and their weights", () => {
  const split = [
    ["v1", 95],
    ["v2", 5],
  ] as const;
  const old = [{ version: "v1" }, { version: "v1" }, { version: "v1", weight: 2 }];
  const declared = [...old, { version: "v2", weight: 9 }, { version: "v3" }];
  expect(localities(declared, { split })).toEqual([
    "0  47500000: 1, 2",
    "0  47500000: 3",
    "0  5000000: 4",
    "1  100000000: 5",
  ]);
  // The share of a version without an instance that is up goes to the others.
  expect(localities([...old, { version: "v2", status: "down" }], { split })[0]).toBe("0  47500000: 1, 2");
  // What is left of 100 goes to all other versions.
  expect(localities([...old, { version: "v2" }, {}], { split: [["v2", 10]] })).toEqual([
    "0  10000000: 4",
    "0  36000000: 1, 2",
    "0  36000000: 3",
    "0  18000000: 5",
  ]);
});

test("a version with instances only in another zone gets its share from each zone", () => {
  const declared = [
    { version: "v1", zone: "z1" },
    { version: "v1", zone: "z2" },
    { version: "v2", zone: "z2" },
  ];
  expect(localities(declared, { zone: "z1", split: [["v2", 5]] })).toEqual([
    "0 z2 5000000: 3",
    "0 z1 95000000: 1",
    "1 z2 95000000: 2",
  ]);
});

test("draining and failing instances are marked, and come last", () => {
  expect(localities([{ status: "draining" }, { status: "down" }, { status: "starting" }, {}])).toEqual([
    "0  1: 4",
    "1  2: 1 (draining), 2 (unhealthy)",
  ]);
});

test("what gRPC would refuse is left out, and does not hide the others", () => {
  const odd = [
    { host: "unknown.example.com" },
    { host: "known.example.com", port: 6 },
    { host: "fe80::1%eth0" },
    { port: 0 },
    { host: "::1", port: 7, status: "draining" },
    { host: "0:0:0:0:0:0:0:1", port: 7 },
    { host: "::1", port: 7 },
  ] as const;
  expect(localities(odd)).toEqual(["0  2: 6, 7"]);
});

test("a name can say the namespace, the version and tags", async () => {
  const { xdsPort, member } = await serveXds();
  const provide = (port: number, changes: Partial<Declaration>, names = {}): void =>
    void member.commit({ ...register(`a${port}`, { port, ...changes }), ...names });
  provide(1, { version: "1" });
  provide(2, { version: "2", tags: ["blue"] });
  provide(3, { version: "2", tags: ["blue", "big"] });
  provide(4, {}, { namespace: "prod" });
  provide(5, {}, { service: "web;old" });
  const client = new XdsClient(xdsPort);
  const names = ["web;version=2", "web;tag=big;tag=blue", "web;namespace=prod", "web;old", "web;old;tag=x"];
  client.ask("endpoints", names);
  const { resources } = await client.next();
  const ports = resources.map((resource) =>
    [...JSON.stringify(resource).matchAll(/"port_value":(\d+)/g)].map(([, port]) => port).join(" "),
  );
  expect(ports).toEqual(["2 3", "3", "4", "5", ""]);
});

test("Envoy gets a cluster for each service, and another when there is a new one", async () => {
  const { xdsPort, register: provide } = await serveXds();
  await provide("a1");
  const envoy = new XdsClient(xdsPort);
  envoy.ask("cluster", []);
  expect((await envoy.take([])).resources).toMatchObject([
    { name: "web", outlier_detection: { max_ejection_percent: { value: 50 } } },
  ]);
  await provide("a1", {}, "pay");
  expect((await envoy.next()).resources).toMatchObject([{ name: "pay" }, { name: "web" }]);
});

test("the wildcard stands for all clusters beside the named ones, and for no listener", async () => {
  const { xdsPort, register: provide } = await serveXds();
  await provide("a1");
  const envoy = new XdsClient(xdsPort);
  envoy.ask("listener", []);
  expect(await envoy.take([])).toMatchObject({ type: "listener", resources: [] });
  envoy.ask("cluster", ["*"]);
  expect((await envoy.take(["*", "web;version=2"])).resources).toMatchObject([{ name: "web" }]);
  expect((await envoy.take(["pay"])).resources).toMatchObject([{ name: "web" }, { name: "web;version=2" }]);
  expect((await envoy.next()).resources).toMatchObject([{ name: "pay" }]);
});

test("clusters limit neither concurrent calls nor retries", async () => {
  const { xdsPort, register: provide } = await serveXds();
  await provide("a1");
  const high = { value: 1_000_000_000 };
  for (const names of [["web"], []]) {
    const client = new XdsClient(xdsPort);
    client.ask("cluster", names);
    expect((await client.next()).resources).toMatchObject([
      { circuit_breakers: { thresholds: [{ max_requests: high, max_retries: high }] } },
    ]);
  }
});

test("no response goes out before the host names in it have been looked up", async () => {
  const { xdsPort, register: provide } = await serveXds();
  const client = new XdsClient(xdsPort);
  await provide("a1", { host: "localhost", port: 1 });
  client.ask("endpoints", ["web"]);
  expect(JSON.stringify((await client.take(["web"])).resources)).toContain('"127.0.0.1","port_value":1');
  await provide("a1", { host: "LOCALHOST", port: 2 });
  expect(JSON.stringify((await client.next()).resources)).toContain('"127.0.0.1","port_value":2');
});

test("a lookup that hangs delays responses for two seconds only", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const names = new HostNames(new HostLookups(14, () => new Promise(() => {})));
  const changed = vi.fn<() => void>();
  names.watch("a.hangs.example", changed);
  expect(names.isPending("a.hangs.example")).toBe(true);
  vi.advanceTimersByTime(2_000);
  expect(names.isPending("a.hangs.example")).toBe(false);
  expect(changed).toHaveBeenCalledOnce();
});

test("an Envoy with thousands of services gets them in several answers (long)", async () => {
  const { xdsPort } = await serveXds();
  const envoy = new XdsClient(xdsPort);
  const names = Array.from({ length: 3_000 }, (_, i) => `a-service-with-a-rather-long-name-${i}`);
  envoy.ask("endpoints", names);
  const sizes = [];
  while (sizes.length < 6) sizes.push((await envoy.next()).resources.length);
  expect(sizes).toEqual([500, 500, 500, 500, 500, 500]);
});

test("a large service is sent whole, and so is a change that comes while it is encoded", async () => {
  const { xdsPort, member } = await serveXds();
  let count = 0;
  const add = (): void => void member.commit(register(`i${(count += 1)}`, { port: count }));
  while (count < 1_500) add();
  const client = new XdsClient(xdsPort);
  const sizeOfNext = async (): Promise<number> =>
    JSON.stringify((await client.next()).resources).split("port_value").length - 1;
  client.ask("endpoints", ["web"]);
  expect(await sizeOfNext()).toBe(1_500);
  add();
  await new Promise(setImmediate);
  add();
  const sizes = [await sizeOfNext()];
  if (sizes[0] !== 1_502) sizes.push(await sizeOfNext());
  expect([[1_501, 1_502], [1_502]]).toContainEqual(sizes);
});

test("a request with more names than any program calls is refused", async () => {
  const { xdsPort } = await serveXds();
  const client = new XdsClient(xdsPort);
  client.ask("listener", Array.from({ length: 5_001 }, String));
  await expect(client.next()).rejects.toThrow("can have 5000 names");
});

test("a drain waits until the clients have confirmed that they know of it", async () => {
  const { xdsPort, url, register: provide } = await serveXds();
  await provide("a1");
  const client = new XdsClient(xdsPort);
  client.ask("endpoints", ["web"]);
  await client.take(["web"]);
  const drain = async (waitMs: number): Promise<unknown> => {
    const init = { method: "POST", body: JSON.stringify({ waitMs }) };
    return (await fetch(`${url}/v1/services/web/instances/a1/drain`, init)).json();
  };
  expect(await drain(100)).toMatchObject({ propagated: false });
  expect(JSON.stringify((await client.take(["web"])).resources)).toContain('"health_status":3');
  expect(await drain(60_000)).toMatchObject({ propagated: true });
});

test("a client finds the services of its own namespace without naming it", async () => {
  const { xdsPort, member } = await serveXds();
  for (const [port, namespace] of [
    [1, "default"],
    [2, "prod"],
  ] as const)
    member.commit({ ...register("a1", { port }), namespace });
  const portsFor = async (name: string, namespace?: string): Promise<readonly unknown[]> => {
    const client = new XdsClient(xdsPort, namespace === undefined ? {} : { namespace });
    client.ask("endpoints", [name]);
    return [...JSON.stringify((await client.next()).resources).matchAll(/"port_value":(\d+)/g)].map(
      ([, port]) => port,
    );
  };
  expect(await portsFor("web")).toEqual(["1"]);
  expect(await portsFor("web", "prod")).toEqual(["2"]);
  expect(await portsFor("web;namespace=default", "prod")).toEqual(["1"]);
});

test("a host name whose DNS server hangs does not hold up names of other domains", async () => {
  const names = new HostNames(
    new HostLookups(14, (host) =>
      host.endsWith("hangs.example")
        ? new Promise(() => {})
        : Promise.resolve([{ address: `10.0.0.${host.length}`, family: 4 }]),
    ),
  );
  const found = new Promise<void>((resolve) => {
    for (const host of ["a.hangs.example", "b.hangs.example"]) names.watch(host, () => {});
    names.watch("a.works.example", resolve);
  });
  await found;
  expect(names.addressOf("a.works.example")).toBe("10.0.0.15");
  expect(names.addressOf("a.hangs.example")).toBeNull();
});

test("a stream that asks for one large service under hundreds of names is refused (long)", async () => {
  const { xdsPort, member } = await serveXds();
  for (let port = 1; port <= 2_500; port += 1)
    member.commit(register(`a${port}`, { host: "10.0.0.1", port }, "web"));
  const client = new XdsClient(xdsPort);
  client.ask(
    "endpoints",
    Array.from({ length: 450 }, (_, i) => `web;namespace=default;namespace=${i}`),
  );
  await expect(client.next().then(({ type }) => type)).rejects.toThrow("Ask for less at a time");
});
