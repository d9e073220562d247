/** A whole link in one process: filters, refusals, credentials, regions. `move.ts` has the story of a move. */

import { hash } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { problemsOfService } from "../../src/api/diagnosis/service.ts";
import { parseAddress } from "../../src/links/address.ts";
import { dryRun } from "../../src/links/operations.ts";
import {
  checkSettings,
  defaultSettings,
  serviceFilter,
  type LinkSettings,
} from "../../src/links/settings.ts";
import { LinkMetrics } from "../../src/links/metrics.ts";
import { serveConsul } from "../protocols/consul/serve-consul.ts";
import { serve } from "../protocols/native/harness.ts";
import { linkContext, listed, startLink, statusOf } from "./in-process.ts";

const at = (port: number, more: object = {}) => ({ host: "10.0.0.1", port, ttlMs: 600_000, ...more });

async function linkToConsul(options: Parameters<typeof serveConsul>[0] = {}) {
  const [home, consul] = await Promise.all([serve(), serveConsul(options)]);
  return { home, consul, url: `consul://127.0.0.1:${consul.port}`, context: linkContext(home.url, "old") };
}

test("a copy has the fields and the status of its original, names its origin, and obeys the filters", async () => {
  const { home, consul, url, context } = await linkToConsul();
  const service = {
    Address: "10.0.0.1",
    Port: 1,
    Tags: ["blue"],
    Meta: { team: "a" },
    Weights: { Passing: 7, Warning: 1 },
  };
  for (const Name of ["web", "web-test", "db"])
    await consul.put("/agent/service/register", { Name, ...service });
  await home.register("a1", at(2, { metadata: { team: "b", "with.dot": "lost" } }));
  startLink(context, { url, services: ["web*"], excluded: ["*-test"] });

  await expect
    .poll(() => listed(context, "web"))
    .toEqual(["a1 10.0.0.1:2 up", "web@127.0.0.1 10.0.0.1:1 up"]);
  expect(await context.registry.instance({ service: "web", id: "web@127.0.0.1" })).toMatchObject({
    weight: 7,
    tags: ["blue"],
    metadata: { team: "a", "rollcall-origin": "old" },
  });
  expect([await listed(context, "web-test"), await listed(context, "db")]).toEqual([[], []]);
  const metas = async () =>
    (await consul.read("/catalog/service/web")).body.map(({ ServiceMeta }: never) => ServiceMeta);
  await expect
    .poll(metas)
    .toContainEqual({ team: "b", "rollcall-origin": "old@c-test", "rollcall-digest": expect.any(String) });
  await expect
    .poll(async () => (await statusOf(context))?.report)
    .toMatchObject({
      notes: { items: [{ why: "Consul cannot hold the metadata with.dot" }] },
      left: { providers: 3 },
    });

  await consul.put("/agent/service/maintenance/web?enable=true");
  await expect.poll(() => listed(context, "web")).toContain("web@127.0.0.1 10.0.0.1:1 draining");
});

test("an operator's override of a copy stays, and causes no further write", async () => {
  const [home, west] = await Promise.all([serve(), serve()]);
  const context = linkContext(home.url, "west");
  await west.register("a1", at(1));
  const { process } = startLink(context, { url: west.url.replace("http", "rollcall") });
  await expect.poll(() => listed(context, "web", "default@west")).toHaveLength(1);
  const body = { status: "draining", reason: "test" };
  await home.ask("PUT", "/v1/namespaces/default@west/services/web/instances/a1/override", { body });
  await west.register("a2", at(2));

  await expect
    .poll(() => listed(context, "web", "default@west"))
    .toEqual(["a1 10.0.0.1:1 draining", "a2 10.0.0.1:2 up"]);
  const metrics = () => new LinkMetrics("west").render(process.sample());
  await expect.poll(metrics).toContain('rollcall_link_copies{flow="instances in",link="west"} 2');
  expect(await metrics()).toContain(
    'rollcall_link_writes_total{flow="instances in",kind="put",link="west"} 2',
  );
});

test("a token for the other registry is read anew, and a refusal is reported with its reason", async () => {
  const token = {
    name: "link",
    sha256: hash("sha256", "right", "buffer"),
    rights: ["read", "write"] as const,
    namespace: null,
    servicePrefix: null,
  };
  const { home, consul, url } = await linkToConsul({ tokens: [token] });
  await consul.put("/agent/service/register", { Name: "web", Port: 1 }, { "X-Consul-Token": "right" });
  let secret = "wrong";
  const context = linkContext(home.url, "old", {
    credentials: { tls: {}, user: "", secret: async () => secret },
  });
  startLink(context, { url });
  await expect
    .poll(() => statusOf(context))
    .toMatchObject({
      state: "stale",
      report: { failures: [{ name: "Reading consul", reason: expect.stringContaining("403") }] },
    });
  secret = "right";
  await expect.poll(() => listed(context, "web")).toHaveLength(1);
});

test("a link cannot be started under the name of another one, and a dry run says which side fails (long)", async () => {
  const { url, context } = await linkToConsul();
  const first = startLink(context, { url });
  await expect.poll(async () => (await statusOf(context))?.state).toBe("in sync");
  await first.stop();
  await expect(startLink(context, { url, namespace: "shop" }).ended).rejects.toThrow(
    "exists with the namespace default",
  );
  const settings = { ...defaultSettings, url: `${url}/nowhere` };
  await expect(dryRun({ ...context, name: "other" }, settings, new AbortController().signal)).rejects.toThrow(
    "consul cannot be read",
  );
});

test("regions see each other, pass nothing on, and fail over while too few local instances are up (long)", async () => {
  const [east, west, north] = await Promise.all([serve(), serve(), serve()]);
  const follow = (home: typeof east, name: string, other: typeof east, more: Partial<LinkSettings> = {}) => {
    const context = linkContext(home.url, name);
    startLink(context, { url: other.url.replace("http", "rollcall"), ...more });
    return context;
  };
  await east.register("e1", at(1));
  await west.register("w1", at(2));
  const inEast = follow(east, "west", west, { failover: { web: 1 } });
  follow(west, "east", east);
  const inNorth = follow(north, "east", east);
  await expect.poll(() => listed(inEast, "web", "default@west")).toEqual(["w1 10.0.0.1:2 up"]);
  expect(await listed(inEast, "web")).toEqual(["e1 10.0.0.1:1 up"]);

  // The other region is lost first. Its last known instances are still the best guess.
  await west.server.stop(0);
  await east.register("e1", at(1, { status: "down" }));
  await expect.poll(() => listed(inEast, "web")).toEqual(["e1 10.0.0.1:1 down", "w1@west 10.0.0.1:2 up"]);
  await east.register("e2", at(3, { status: "starting" }));
  await expect
    .poll(() => listed(inNorth, "web", "default@east"))
    .toEqual(["e1 10.0.0.1:1 down", "e2 10.0.0.1:3 starting"]);
});

test("a region shows what came through its other links, and nothing that came from regions", async () => {
  const { home: west, consul, url, context: inWest } = await linkToConsul();
  const [east, north] = await Promise.all([serve(), serve()]);
  await north.register("n1", at(1));
  await consul.put("/agent/service/register", { Name: "web", Address: "10.0.0.1", Port: 2 });
  startLink(inWest, { url, direction: "in" });
  startLink(linkContext(west.url, "north"), {
    url: north.url.replace("http", "rollcall"),
    failover: { web: 2 },
  });
  await expect.poll(() => listed(inWest, "web")).toHaveLength(2);

  const [inEast, through] = [linkContext(east.url, "west"), linkContext(east.url, "through")];
  startLink(inEast, { url: west.url.replace("http", "rollcall"), failover: { web: 1 } });
  startLink(through, { url: `${west.url.replace("http", "rollcall")}/default@north` });
  await expect.poll(() => listed(inEast, "web")).toEqual(["web@127.0.0.1@west 10.0.0.1:2 up"]);
  await expect.poll(async () => (await statusOf(through))?.state).toBe("in sync");
  expect(await listed(through, "web", "default@through")).toEqual([]);
});

test.each<[string, Partial<LinkSettings>, string]>([
  ["consul://user:secret@h", {}, "must not hold credentials"],
  ["http://h:1", {}, "is not a URL such as consul://HOST:PORT"],
  ["consul://a,,b", {}, "is not HOST or HOST:PORT"],
  ["consul://h:99999", {}, "is not HOST or HOST:PORT"],
  ["kubernetes://", {}, "is not a URL"],
  ["kubernetes://h", {}, "must name a Kubernetes namespace"],
  ["kubernetes://h/shop", { exports: { "hello.rpc": "hello.rpc" } }, "--export SERVICE=NAME"],
  ["etcd://h", {}, "--gateway etcd://HOST:PORT"],
  ["etcd://h", { gateway: "consul://h" }, "--gateway must begin with etcd"],
  ["zookeeper://h/chroot", {}, "Choose keys with --prefix"],
  ["zookeeper://h", { gateway: "zookeeper://g", prefixes: ["dubbo/"] }, "is a path such as /dubbo"],
  ["eureka://h", { keys: [""] }, "--keys is not for a link to eureka"],
  ["consul://h", { failover: { web: 1 } }, "--failover is not for a link to consul"],
])("%s with %o is refused", (url, more, message) => {
  expect(() => checkSettings("old", { ...defaultSettings, url, ...more })).toThrow(message);
});

test("a URL has several hosts, the usual port, and TLS by its scheme", () => {
  expect(parseAddress("eureka+tls://a,[::1]:1/eureka/v2/")).toEqual({
    kind: "eureka",
    isTls: true,
    hosts: [
      { host: "a", port: 8761 },
      { host: "::1", port: 1 },
    ],
    path: "eureka/v2",
  });
  expect(["kubernetes://h/a", "kubernetes+plain://h/a"].map((url) => parseAddress(url).isTls)).toEqual([
    true,
    false,
  ]);
});

test("in a pattern, only the star is special", () => {
  const isSelected = serviceFilter({ ...defaultSettings, url: "", services: ["a.c", "x*y*x"] });
  expect(["a.c", "abc", "xyx", "x-y-x", "xx", "xy"].filter(isSelected)).toEqual(["a.c", "xyx", "x-y-x"]);
});

test("a link is diagnosed from the counts of its service, and its election is no empty service", () => {
  const codes = (name: string, total: number, down = 0, starting = 0): readonly string[] => {
    const instances = { total, up: total - down - starting, down, starting, draining: 0, suspect: 0 };
    const lastInstance = { id: "leader", reason: "expired", at: new Date(0).toISOString() } as const;
    const service = {
      namespace: "rollcall.links",
      name,
      revision: 1,
      protected: false,
      instances,
      lastInstance,
    };
    return problemsOfService(service, 0).map(({ code }) => code);
  };
  expect([
    codes("old", 3),
    codes("old", 3, 1),
    codes("old", 3, 0, 1),
    codes("old", 1),
    codes("old:leader", 0),
  ]).toEqual([[], ["link_stale"], ["link_incomplete"], ["link_stopped"], []]);
});

test.for([
  ["services", {}, "not even itself"],
  ["nodes", { consul: [], web: [] }, "lists the service web without instances"],
] as const)(
  "a Consul that hides its %s from the token is a failure, not an empty registry",
  async ([, services, reason]) => {
    const consul = createServer(({ url = "" }, response) => {
      if (url.includes("index=")) return;
      response
        .setHeader("X-Consul-Index", "1")
        .end(JSON.stringify(url.includes("catalog/services") ? services : []));
    });
    await once(consul.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => consul.close().closeAllConnections());
    const context = linkContext((await serve()).url, "old");
    startLink(context, { url: `consul://127.0.0.1:${(consul.address() as AddressInfo).port}` });
    await expect.poll(async () => (await statusOf(context))?.report?.failures[0]?.reason).toContain(reason);
  },
);

test.for([
  ["the same URL", "127.0.0.1", "/agent/service/deregister/web"],
  ["another name of the host", "localhost", "/agent/check/fail/service:web"],
])("the copies of a renamed link never return to their registry, with %s", async ([, host, change]) => {
  const { home, consul, url, context } = await linkToConsul();
  await consul.put("/agent/service/register", {
    Name: "web",
    Port: 1,
    Check: { TTL: "1h", Status: "passing" },
  });
  const trial = startLink(linkContext(home.url, "trial"), { url });
  await expect.poll(() => listed(context, "web")).toHaveLength(1);
  await trial.stop();
  await consul.put(change!);
  startLink(context, { url: `consul://${host}:${consul.port}` });
  await expect.poll(async () => (await statusOf(context))?.state).toBe("in sync");
  expect((await consul.read("/health/service/web?passing")).body).toEqual([]);
});

test("a link that returns to its last report after a failed write registers that report again", async () => {
  const [home, west] = await Promise.all([serve(), serve()]);
  const context = linkContext(home.url, "west");
  startLink(context, { url: west.url.replace("http", "rollcall") });
  const copies = async (): Promise<number | undefined> =>
    (await statusOf(context))?.report?.flows.reduce((sum, flow) => sum + (flow.copies ?? 0), 0);
  await expect.poll(copies).toBe(0);
  const registration = context.registry.registrations[0]!;
  const update = registration.update.bind(registration);
  // The report is committed, but the link does not learn that.
  vi.spyOn(registration, "update").mockImplementation(async (change) => {
    await update(change);
    throw new Error("the response was lost");
  });
  await west.register("a1", at(1));
  await expect.poll(copies).toBe(1);
  await west.ask("DELETE", "/v1/services/web/instances/a1");
  await expect.poll(copies).toBe(0);
});
