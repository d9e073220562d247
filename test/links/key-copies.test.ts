/** The copies of keys of etcd and ZooKeeper: what they hold, and that a drain does not take them from the link. */

import { expect, test } from "vitest";
import { flags } from "../support/clients/zookeeper-client.ts";
import { linkContext, listed, startLink, statusOf } from "./in-process.ts";
import { askEtcd, expectEtcdKeysCopied, serveKeys, expectZnodesCopied, zooKeeperAt } from "./key-copies.ts";

test.for([1, 2])(
  "a copy of a key of etcd has its name, its bytes, and a lease if it has one: seed %i",
  async (seed) => {
    await expectEtcdKeysCopied((await serveKeys("etcd")).at, seed);
  },
);

test.for([1, 2])(
  "a copy of a znode has its path, its data and its kind, and an ACL is reported: seed %i",
  async (seed) => {
    await expectZnodesCopied((await serveKeys("zookeeper")).at, seed);
  },
);

/** Writes the key of the provider `id`. A port of null deletes it. */
async function providerKeys(protocol: "etcd" | "zookeeper", at: string) {
  if (protocol === "etcd")
    return async (id: number, port: number | null): Promise<void> => {
      const key = btoa(`web.rpc/${id}`);
      if (port === null) await askEtcd(at, "kv/deleterange", { key });
      else await askEtcd(at, "kv/put", { key, value: btoa(`10.0.0.1:${port}`) });
    };
  const client = await zooKeeperAt(at);
  await client.create("/web.rpc");
  return async (id: number, port: number | null): Promise<void> => {
    const [path, data] = [`/web.rpc/${id}`, `10.0.0.1:${port}`];
    if (port === null) await client.delete(path);
    else await client.set(path, data).catch(() => client.create(path, data, flags.ephemeral));
  };
}

test.for(["etcd", "zookeeper"] as const)(
  "a drained copy follows its original, and goes with it: %s",
  async (protocol) => {
    const [home, old] = await Promise.all([serveKeys(protocol), serveKeys(protocol)]);
    const context = linkContext(home.url, "old");
    const write = await providerKeys(protocol, old.at);
    const settings = { url: `${protocol}://${old.at}`, gateway: `${protocol}://${home.at}` };
    const set = (id: number, status: string) =>
      home.ask("PATCH", `/v1/services/web.rpc/instances/${id}`, { body: { status } });
    const settles = async (...instances: readonly string[]): Promise<void> => {
      await expect.poll(() => listed(context, "web.rpc")).toEqual(instances);
      const flow = async () =>
        (await statusOf(context))?.report?.flows.find(({ name }) => name === "providers in");
      await expect.poll(flow).toMatchObject({ copies: instances.length, pending: 0 });
    };
    for (const id of [1, 2, 3, 4]) await write(id, id);
    const first = startLink(context, settings);
    await expect.poll(() => listed(context, "web.rpc")).toHaveLength(4);

    for (const id of [1, 2, 3]) await set(id, "draining");
    await set(3, "up");
    await write(1, 11);
    await write(2, null);
    await write(3, null);
    await settles("1 10.0.0.1:11 draining", "4 10.0.0.1:4 up");

    await first.stop();
    await write(5, 5);
    startLink(context, settings);
    await expect
      .poll(async () => (await statusOf(context))?.report?.flows[0])
      .toMatchObject({ copies: 3, pending: 0 });
    await write(1, null);
    await settles("4 10.0.0.1:4 up", "5 10.0.0.1:5 up");
  },
);
