/** A link keeps to the other registry's limits and to its operators' drains, and one obstacle stops nothing else. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { silentLogger } from "../../src/base/observability/logger.ts";
import { parseAddress } from "../../src/links/address.ts";
import { Followed } from "../../src/links/flow.ts";
import { keyEntry } from "../../src/links/keys.ts";
import { RemoteHttp } from "../../src/links/remote.ts";
import type { Source } from "../../src/links/side.ts";
import { ConsulKeysSide } from "../../src/links/sides/consul-keys.ts";
import { EtcdSide } from "../../src/links/sides/etcd.ts";
import { EurekaSide } from "../../src/links/sides/eureka.ts";
import { RollcallSide } from "../../src/links/sides/rollcall.ts";
import { ZooKeeperSide } from "../../src/links/sides/zookeeper.ts";
import { aToken } from "../guarantees/world.ts";
import { serveConsul } from "../protocols/consul/serve-consul.ts";
import { serve } from "../protocols/native/harness.ts";
import { flags } from "../support/clients/zookeeper-client.ts";
import { countRequests } from "./counting-proxy.ts";
import { linkContext, listed, startLink, statusOf } from "./in-process.ts";
import { askEtcd, serveKeys, zooKeeperAt } from "./key-copies.ts";
import { expectPrivateZnodesSkipped } from "./private-znodes.ts";
import { relayTo } from "./relay.ts";

const remote = (url: string) => ({ address: parseAddress(url), tls: {}, user: "", secret: async () => null });
const { signal } = new AbortController();
const allKeys = { prefixes: ["/"], written: [], mark: "old@test", isHome: false };

async function firstList<Value>(side: Source<Value>) {
  const followed = new Followed<Value>(side, 0, silentLogger);
  const stop = new AbortController();
  followed.follow(stop.signal).catch(() => {});
  onTestFinished(() => {
    stop.abort();
    side.close();
  });
  await expect.poll(() => followed.listing.outage).toBeNull();
  return [...followed.listing.entries!.values()];
}

/** Without a result, the request stays open. */
async function serveJson(
  respond: (path: string, body: string) => Promise<readonly [number, unknown] | null>,
) {
  const server = createServer((request, response) => {
    void text(request)
      .then((body) => respond(request.url ?? "", body))
      .then(
        (result) => result && response.writeHead(result[0]).end(JSON.stringify(result[1])),
        () => response.destroy(),
      );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function eurekaWith(...changes: readonly object[]): Promise<string> {
  const usual = {
    app: "WEB",
    hostName: "a",
    ipAddr: "10.0.0.1",
    status: "UP",
    dataCenterInfo: { name: "MyOwn" },
  };
  const instance = changes.map((change, i) => ({ ...usual, instanceId: `i${i}`, ...change }));
  return serveJson(async (path) =>
    path.includes("WEB") ? [400, ""] : [200, { applications: { application: [{ instance }] } }],
  );
}

test.for([
  [[], 30],
  [[1, 60, 60], 30],
  [[10, 10, 30], 10],
] as const)(
  "where Eureka's providers renew every %j s, copies are renewed every %i s",
  async ([intervals, seconds]) => {
    const at = await eurekaWith(...intervals.map((one) => ({ leaseInfo: { renewalIntervalInSecs: one } })));
    const side = new EurekaSide(remote(`eureka://${at}`), "old@test", 1_000);
    await firstList(side);
    expect(side.keepAliveMs).toBe(seconds * 1_000);
  },
);

test("Eureka is listed although one instance is malformed, and another cannot be read singly", async () => {
  const side = new EurekaSide(
    remote(`eureka://${await eurekaWith({}, { hostName: null })}`),
    "old@test",
    1_000,
  );
  side.watchClosely(["web/i0"]);
  expect((await firstList(side)).map(({ value }) => value.unsupported)).toEqual([
    undefined,
    expect.stringContaining("a field is missing"),
  ]);
});

test("etcd's pages shrink until they fit, and a value that never fits is listed as unreadable", async () => {
  const old = await serveKeys("etcd");
  for (const [i, size] of [400, 400, 2_000, 400].entries())
    await askEtcd(old.at, "kv/put", { key: btoa(`/${i}`), value: btoa("x".repeat(size)) });
  const at = await serveJson(async (path, body) => {
    if (path !== "/v3/kv/range") return null;
    const page = await askEtcd(old.at, "kv/range", JSON.parse(body) as object);
    return JSON.stringify(page).length > 1_000
      ? [429, "grpc: received message larger than max"]
      : [200, page];
  });
  const entries = await firstList(new EtcdSide(remote(`etcd://${at}`), allKeys));
  expect(entries.map(({ value }) => value.isUnreadable ?? value.bytes.length)).toEqual([400, 400, true, 400]);
});

test("a write that fails with status 500 leaves its host, unless only its value was refused", async () => {
  const first = await serveJson(async (path) => [
    500,
    path === "/odd" ? "Invalid" : "No known Consul servers",
  ]);
  const http = new RemoteHttp(remote(`consul://${first},${await serveJson(async () => [200, true])}`));
  onTestFinished(() => http.close());
  const write = (path: string) => http.write({ method: "PUT", path, signal });
  expect(await write("/odd")).toContain("refused");
  await expect(write("/usual")).rejects.toThrow("No known Consul servers");
  expect(await write("/usual")).toBeNull();
});

test("a write that gets 408 has failed, and its value does not count as refused", async () => {
  const http = new RemoteHttp(remote(`consul://${await serveJson(async () => [408, ""])}`));
  onTestFinished(() => http.close());
  await expect(http.write({ method: "PUT", path: "/usual", signal })).rejects.toThrow("got status 408");
});

test("a ZooKeeper server whose sync fails is not read", async () => {
  const [behind, current] = await Promise.all([serveKeys("zookeeper"), serveKeys("zookeeper")]);
  await (await zooKeeperAt(current.at)).create("/new");
  const { at } = await relayTo(behind.at, (chunk) => {
    const [isOfSync, connectionLoss] = [chunk.length === 25 && chunk.toString().endsWith("/"), -4];
    if (isOfSync) chunk.writeInt32BE(connectionLoss, 16);
    return chunk;
  });
  expect(
    await firstList(new ZooKeeperSide(remote(`zookeeper://${at},${current.at}`), allKeys)),
  ).toMatchObject([{ id: "/new" }]);
});

test("a znode that has got an ACL since it was listed is not deleted", async () => {
  const { at } = await serveKeys("zookeeper");
  const client = await zooKeeperAt(at);
  await client.create("/password", "winter");
  const side = new ZooKeeperSide(remote(`zookeeper://${at}`), allKeys);
  const entries = await firstList(side);
  await client.ask("setAcl", (request) =>
    request.text("/password").int(1).int(1).text("world").text("anyone").int(-1),
  );
  await side.remove(entries);
  expect(await client.data("/password")).toBe("winter");
});

/** A registry with one key: the link's side for it, and a client that reads and writes the key. */
async function serveColor(kind: "consul" | "etcd" | "zookeeper") {
  if (kind === "consul") {
    const { port, ask } = await serveConsul();
    return {
      name: "color",
      side: new ConsulKeysSide(remote(`consul://127.0.0.1:${port}`), { prefixes: [""], isHome: false }),
      write: (value: string) => ask("PUT", "/kv/color", value),
      read: async () => (await ask("GET", "/kv/color?raw")).text,
    };
  }
  const { at } = await serveKeys(kind);
  const name = "/color";
  if (kind === "etcd")
    return {
      name,
      side: new EtcdSide(remote(`etcd://${at}`), allKeys),
      write: (value: string) => askEtcd(at, "kv/put", { key: btoa(name), value: btoa(value) }),
      read: async () => {
        const { kvs } = await askEtcd<{ kvs?: { value: string }[] }>(at, "kv/range", { key: btoa(name) });
        return atob(kvs?.[0]?.value ?? "");
      },
    };
  const client = await zooKeeperAt(at);
  return {
    name,
    side: new ZooKeeperSide(remote(`zookeeper://${at}`), allKeys),
    write: (value: string) => client.set(name, value).catch(() => client.create(name, value)),
    read: () => client.data(name),
  };
}

test.for(["consul", "etcd", "zookeeper"] as const)(
  "a key that a client has written since the link's list is neither overwritten nor deleted: %s",
  async (kind) => {
    const { name, side, write, read } = await serveColor(kind);
    const facts = kind === "consul" ? "0" : "";
    const copy = keyEntry(
      { name, bytes: Buffer.from("copied"), facts, isLeased: false },
      { version: "", mayAnnounce: false },
    );
    await write("created");
    const entries = await firstList(side);
    expect(await side.put([{ copy, present: undefined }], signal)).toEqual([null]);
    expect(await read()).toBe("created");

    await write("changed");
    expect(await side.put([{ copy, present: entries[0] }], signal)).toEqual([null]);
    expect(await side.remove(entries, signal)).toEqual([null]);
    expect(await read()).toBe("changed");
  },
);

test("a provider that has registered under the id of its copy since the link's list is neither overwritten nor removed", async () => {
  const home = await serve();
  const context = linkContext(home.url, "old");
  const side = new RollcallSide({
    name: "rollcall",
    registry: context.registry,
    namespace: "default",
    link: "old",
  });
  const copyAt = (port: number) =>
    side.fit({
      service: "web",
      id: "a1",
      host: "10.0.0.1",
      port,
      weight: 1,
      tags: [],
      metadata: {},
      status: "up",
    });
  await side.put([{ copy: copyAt(1), present: undefined }], signal);
  const entries = await firstList(side);
  expect(entries).toMatchObject([{ owner: "this link" }]);

  await home.register("a1", { host: "10.0.0.1", port: 2 });
  for (const present of [undefined, entries[0]])
    expect(await side.put([{ copy: copyAt(3), present }], signal)).toEqual([null]);
  expect(await listed(context, "web")).toEqual(["a1 10.0.0.1:2 up"]);
  expect(await side.remove(entries, signal)).toEqual([null]);
  expect(await listed(context, "web")).toEqual(["a1 10.0.0.1:2 up"]);
});

const failedRead = (What: string) => ({ Errors: [{ OpIndex: 0, What }] });

test.for([
  ["consul", 409, failedRead(`key "color" doesn't exist`), true],
  ["consul", 409, failedRead("Permission denied"), false],
  ["consul", 403, "ACL not found", false],
  ["consul", 200, { Results: [{ KV: { Key: "color" } }] }, false],
  ["etcd", 200, { header: {} }, true],
  ["etcd", 200, { header: {}, count: "1" }, false],
  ["etcd", 403, { message: "etcdserver: permission denied" }, false],
] as const)(
  "a key counts as deleted only if the registry says that it does not exist: %s responds %i %j",
  async ([kind, status, body, isDeleted]) => {
    const at = await serveJson(async () => [status, body]);
    const side = new (kind === "consul" ? ConsulKeysSide : EtcdSide)(remote(`${kind}://${at}`), allKeys);
    onTestFinished(() => side.close());
    expect(await side.lacks("color", signal)).toBe(isDeleted);
  },
);

test("a private znode stops nothing else, and is read when its ACL goes (long)", async () => {
  await expectPrivateZnodesSkipped((await serveKeys("zookeeper")).at);
});

test("a link leaves a Consul agent that has lost its servers, and goes on beside a service that it cannot read (long)", async () => {
  const [home, old] = await Promise.all([serve(), serveConsul()]);
  const at = `127.0.0.1:${old.port}`;
  for (const service of ["web", "pay"]) await old.register("a1", {}, service);
  let denied = /internal\/ui/;
  const broken = await countRequests(at, undefined, () => [500, "No known Consul servers"]);
  const healthy = await countRequests(at, undefined, (path) => (denied.test(path) ? [403, ""] : null));
  const context = linkContext(home.url, "old");
  startLink(context, { url: `consul://${broken.at},${healthy.at}` });
  await expect.poll(() => statusOf(context)).toMatchObject({ state: "in sync" });

  denied = /internal\/ui|service\/pay/;
  await old.register("a2", { port: 2, tags: ["new"] });
  await expect.poll(() => listed(context, "web")).toHaveLength(2);
  await expect
    .poll(async () => (await statusOf(context))?.report?.notes.items[0]?.id)
    .toBe("all instances of pay");
  expect(await listed(context, "pay")).toHaveLength(1);
});

test.for(["consul", "etcd", "zookeeper"] as const)(
  "a provider that is registered on both sides gets no copy while it is drained: %s",
  async (kind) => {
    const start = () => (kind === "consul" ? serveConsul() : serveKeys(kind));
    const [home, old] = await Promise.all([start(), start()]);
    const provide = async (side: typeof home, id: number, port: number): Promise<unknown> => {
      const [at, key, value] = [`127.0.0.1:${side.port}`, `web.rpc/${id}`, `10.0.0.1:${port}`];
      if (kind === "consul") return side.register(String(id), { port }, "web.rpc");
      if (kind === "etcd") {
        await askEtcd(at, "lease/grant", { ID: id, TTL: 600 });
        return askEtcd(at, "kv/put", { key: btoa(key), value: btoa(value), lease: id });
      }
      const client = await zooKeeperAt(at);
      if (port === 1) await client.create("/web.rpc");
      return client.create(`/${key}`, value, flags.ephemeral);
    };
    await Promise.all([provide(home, 1, 1), provide(old, 2, 1)]);
    const context = linkContext(home.url, "old");
    const gateway = kind === "consul" ? null : `${kind}://127.0.0.1:${home.port}`;
    const { process } = startLink(context, { url: `${kind}://127.0.0.1:${old.port}`, gateway });
    await expect.poll(() => process.sample().flows[0]?.pending).toBe(0);
    const set = (status: string) =>
      context.registry.call({ method: "PATCH", path: "/v1/services/web.rpc/instances/1", body: { status } });
    const called = async () => (await context.registry.discover("web.rpc")).instances.map(({ port }) => port);

    await set("draining");
    await provide(old, 3, 3);
    await expect.poll(called).toEqual([3]);
    await expect.poll(() => process.sample().flows[0]?.written).toEqual({ put: 1, remove: 0 });
    await set("down");
    await expect.poll(called).toEqual([1, 3]);
  },
);

test("a link names the services of --failover that its token for the other region may not read", async () => {
  const [east, west] = await Promise.all([
    serve(),
    serve({ tokens: [aToken("east", { read: ["services:shop-"] })] }),
  ]);
  const context = linkContext(east.url, "west", {
    credentials: { tls: {}, user: "", secret: async () => "east" },
  });
  startLink(context, { url: west.url.replace("http", "rollcall"), failover: { web: 1, "shop-cart": 1 } });
  await expect
    .poll(async () => (await statusOf(context))?.report?.missingRights)
    .toEqual([expect.stringMatching(/other region lacks the grant: --read .*web/)]);
});
