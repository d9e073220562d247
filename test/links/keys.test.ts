/** What is special about the keys of each protocol. `move.ts` has what they share. */

import { expect, test } from "vitest";
import { etcdServer } from "../../src/protocols/etcd/server.ts";
import { zooKeeperServer } from "../../src/protocols/zookeeper/server.ts";
import { serveConsul } from "../protocols/serve-consul.ts";
import { serve, type Served } from "../native/harness.ts";
import { flags, ZooKeeperClient } from "../support/zookeeper-client.ts";
import { linkContext, startLink, statusOf } from "./in-process.ts";
import { protocols } from "./protocols.ts";

async function serveBoth(server: Parameters<Served["server"]["openProtocol"]>[1]) {
  const open = async () => {
    const served = await serve();
    served.member.commit({ kind: "expire" });
    const port = await served.server.openProtocol({ host: "127.0.0.1", port: 0 }, server);
    return { ...served, port, at: `127.0.0.1:${port}` };
  };
  const [home, old] = await Promise.all([open(), open()]);
  return { home, old, context: linkContext(home.url, "old") };
}

test("a link that starts again moves the znodes to its own session before the former one ends", async () => {
  const { home, old, context } = await serveBoth(zooKeeperServer);
  const settings = { url: `zookeeper://${old.at}`, gateway: `zookeeper://${home.at}` };
  await protocols.zookeeper.provide(old.at, 1);
  const leases = () =>
    (home.member.registry.keys({ name: "", end: "\uffff" })?.keys ?? [])
      .filter(({ name }) => name.includes("/providers/dubbo") && !name.includes("#"))
      .map(({ lease }) => lease)
      .filter(Boolean);
  const first = startLink(context, settings);
  await expect.poll(leases).toHaveLength(1);
  const [before] = leases();
  await first.stop();
  startLink(context, settings);
  await expect.poll(leases).not.toEqual([before]);
  expect(leases()).toHaveLength(1);
  expect((await context.registry.discover("web")).instances).toMatchObject([
    { metadata: { "rollcall-origin": "old" } },
  ]);
});

test("Dubbo's mappings end up united on both sides, and a protected znode is reported", async () => {
  const { home, old, context } = await serveBoth(zooKeeperServer);
  const [here, there] = await Promise.all(
    [home, old].map(({ port }) => new ZooKeeperClient(port).start(300_000)),
  );
  for (const [client, application] of [
    [here!, "new"],
    [there!, "old"],
  ] as const) {
    for (const path of ["/dubbo", "/dubbo/mapping", "/config"]) await client.create(path);
    await client.create("/dubbo/mapping/Greeter", application);
  }
  await there!.ask("create", (request) =>
    request
      .text("/config/read-only")
      .text("1")
      .list([1], (rights) => request.int(rights).text("world").text("anyone"))
      .int(flags.persistent),
  );
  startLink(context, { url: `zookeeper://${old.at}`, gateway: `zookeeper://${home.at}`, keys: ["/config"] });
  for (const client of [here!, there!])
    await expect
      .poll(async () => (await client.data("/dubbo/mapping/Greeter")).split(",").sort())
      .toEqual(["new", "old"]);
  await expect
    .poll(async () => (await statusOf(context))?.report?.notes.items)
    .toEqual([{ id: "/config/read-only", why: "it has an ACL, which a copy would not have" }]);
});

test("an instance that Rollcall only shows as a key is exported to etcd under a lease, and leaves again", async () => {
  const { home, old, context } = await serveBoth((shared) => etcdServer(shared, []));
  const prefix = "kitex/registry-etcd/";
  const exported = async (): Promise<unknown> => {
    const body = JSON.stringify({ key: btoa(`${prefix}web/10.0.0.1:80`) });
    return (
      (await (await fetch(`http://${old.at}/v3/kv/range`, { method: "POST", body })).json()) as {
        kvs?: unknown;
      }
    ).kvs;
  };
  await home.register("a1", { host: "10.0.0.1", port: 80, scheme: "tcp" });
  startLink(context, {
    url: `etcd://${old.at}`,
    gateway: `etcd://${home.at}`,
    prefixes: [prefix],
    keys: [prefix],
  });
  await expect.poll(exported).toMatchObject([{ lease: expect.stringMatching(/^82/) }]);
  await home.ask("DELETE", "/v1/services/web/instances/a1");
  await expect.poll(exported).toBeUndefined();
});

test("a key of Consul keeps its bytes and all 64 bits of its flags", async () => {
  const [home, old] = await Promise.all([serveConsul(), serveConsul()]);
  const body = Uint8Array.of(0, 255, 254, 10);
  await fetch(`http://127.0.0.1:${old.port}/v1/kv/a%20b/c?flags=18446744073709551615`, {
    method: "PUT",
    body,
  });
  startLink(linkContext(home.url, "old"), {
    url: `consul://127.0.0.1:${old.port}`,
    gateway: `consul://127.0.0.1:${home.port}`,
    keys: [""],
  });
  const copied = async (): Promise<string> => (await home.ask("GET", "/kv/a%20b/c")).text;
  await expect.poll(copied).toContain('"Flags":18446744073709551615');
  expect(await copied()).toContain('"Value":"AP/+Cg=="');
});
