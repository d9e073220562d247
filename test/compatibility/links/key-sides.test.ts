/** The sides for etcd and ZooKeeper against the real servers: copies, broken watches, and rights. */

import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { silentLogger } from "../../../src/base/observability/logger.ts";
import { clock } from "../../../src/client/lib/clock.ts";
import { parseAddress } from "../../../src/links/address.ts";
import { Followed } from "../../../src/links/flow.ts";
import type { Key } from "../../../src/links/keys.ts";
import { EtcdSide } from "../../../src/links/sides/etcd.ts";
import { ZooKeeperSide } from "../../../src/links/sides/zookeeper.ts";
import { askEtcd, expectEtcdKeysCopied, expectZnodesCopied, zooKeeperAt } from "../../links/key-copies.ts";
import { expectPrivateZnodesSkipped } from "../../links/private-znodes.ts";
import { startEtcd, startZooKeeper } from "./servers.ts";

const { signal } = new AbortController();

function remote(url: string, password: string | null = null) {
  return { address: parseAddress(url), tls: {}, user: "link", secret: async () => password };
}

function settings(prefixes: readonly string[], written = prefixes) {
  return { prefixes, written, mark: "old@test", isHome: false };
}

test("a copy of a key of a real etcd is the original", async (context) => {
  await expectEtcdKeysCopied((await startEtcd(context)).at, 3);
});

test("a copy of a znode of a real ZooKeeper is the original", async (context) => {
  await expectZnodesCopied((await startZooKeeper(context)).at, 3);
});

/** Follows `web.rpc/` through a relay. */
async function followEtcd(at: string) {
  const sockets = new Set<Socket>();
  const watches = new Set<Socket>();
  let isDown = false;
  const relay = createServer((client) => {
    if (isDown) return void client.destroy();
    const server = connect(Number(at.split(":")[1]), "127.0.0.1");
    for (const socket of [client, server]) sockets.add(socket.on("error", () => {}));
    client.on("data", (chunk) => chunk.includes("/v3/watch") && watches.add(server));
    client.pipe(server).pipe(client);
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  const side = new EtcdSide(
    remote(`etcd://127.0.0.1:${(relay.address() as AddressInfo).port}`),
    settings(["web.rpc/"]),
  );
  const followed = new Followed<Key>(side, 300_000, silentLogger);
  const { listing } = followed;
  const stop = new AbortController();
  followed.follow(stop.signal).catch(() => {});
  onTestFinished(() => {
    stop.abort();
    side.close();
    relay.close();
  });
  await expect.poll(() => watches.size).toBe(1);
  return {
    listing,
    names: () => [...(listing.entries?.keys() ?? [])].sort(),
    /** As a firewall does that has forgotten the connection. */
    dropWatches: () => watches.forEach((server) => server.unpipe()),
    duringOutage: async (work: () => Promise<unknown>): Promise<void> => {
      isDown = true;
      for (const socket of sockets) socket.destroy();
      await expect.poll(() => listing.outage).not.toBeNull();
      await work();
      isDown = false;
    },
  };
}

const put = (at: string, id: number) =>
  askEtcd<{ header: { revision: string } }>(at, "kv/put", {
    key: btoa(`web.rpc/${id}`),
    value: btoa(`10.0.0.1:${id}`),
  });
const remove = (at: string, id: number) => askEtcd(at, "kv/deleterange", { key: btoa(`web.rpc/${id}`) });

test("a watch of etcd resumes after an outage, unless etcd was compacted or set up anew", async (context) => {
  const etcd = await startEtcd(context);
  const { at } = etcd;
  await put(at, 1);
  const { listing, names, duringOutage } = await followEtcd(at);

  await duringOutage(() => remove(at, 1));
  await expect.poll(names).toEqual([]);
  expect([...listing.removals(clock.now())]).toMatchObject([{ id: "web.rpc/1" }]);
  expect(listing.isDoubted(clock.now())).toBe(false);

  await duringOutage(async () => {
    await put(at, 2);
    await askEtcd(at, "kv/compaction", { revision: (await put(at, 3)).header.revision });
  });
  await expect.poll(names).toEqual(["web.rpc/2", "web.rpc/3"]);

  // It reaches the same revision, with as many keys.
  await duringOutage(async () => {
    await etcd.restartEmpty();
    for (const id of [4, 4, 4, 5]) await put(at, id);
  });
  await expect.poll(names).toEqual(["web.rpc/4", "web.rpc/5"]);
  expect(listing.isDoubted(clock.now())).toBe(true);
});

test("a watch of etcd that is dropped silently is replaced, also after a compaction", async (context) => {
  const { at } = await startEtcd(context);
  await put(at, 1);
  const { names, dropWatches } = await followEtcd(at);
  dropWatches();
  await remove(at, 1);
  await askEtcd(at, "kv/compaction", { revision: (await put(at, 2)).header.revision });
  await expect.poll(names, { timeout: 30_000 }).toEqual(["web.rpc/2"]);
});

test("etcd is listed in pages that its gateway passes on, also when a watch has too much to catch up on", async (context) => {
  const { at } = await startEtcd(context);
  const fill = async (from: number): Promise<void> => {
    for (let id = from; id < from + 5; id += 1)
      await askEtcd(at, "kv/put", { key: btoa(`web.rpc/${id}`), value: btoa("x".repeat(1_100_000)) });
  };
  await fill(0);
  const { names, duringOutage } = await followEtcd(at);
  expect(names()).toHaveLength(5);
  await duringOutage(() => fill(5));
  await expect.poll(names).toHaveLength(10);
});

test.for(["etcd", "zookeeper"])(
  "a value that is too large for %s stops no other write",
  async (kind, context) => {
    const [start, Side] = kind === "etcd" ? [startEtcd, EtcdSide] : [startZooKeeper, ZooKeeperSide];
    const side = new Side(remote(`${kind}://${(await start(context)).at}`), settings(["/"]));
    onTestFinished(() => side.close());
    const puts = [3_000_000, 1_700_000, 1_048_510].map((bytes, i) => {
      const value = { name: `/${i}`, bytes: Buffer.alloc(bytes), facts: "", provider: null, isLeased: false };
      return { copy: { id: value.name, value, digest: "" }, present: undefined };
    });
    const refusal: unknown = expect.stringContaining("too large");
    expect(await side.put(puts, signal)).toEqual([refusal, refusal, null]);
  },
);

test("a private znode of a real ZooKeeper stops nothing else", async (context) => {
  await expectPrivateZnodesSkipped((await startZooKeeper(context)).at);
});

test("the rights that a user of etcd lacks are named, and nothing is written", async (context) => {
  const { at } = await startEtcd(context);
  for (const name of ["root", "link"]) {
    await askEtcd(at, "auth/user/add", { name, password: "secret" });
    await askEtcd(at, "auth/role/add", { name });
    await askEtcd(at, "auth/user/grant", { user: name, role: name });
  }
  for (const [permType, name] of [
    ["READWRITE", "all"],
    ["READ", "read"],
  ])
    await askEtcd(at, "auth/role/grant", {
      name: "link",
      perm: { permType, key: btoa(`${name}/`), range_end: btoa(`${name}0`) },
    });
  await askEtcd(at, "auth/enable", {});
  const side = new EtcdSide(
    remote(`etcd://${at}`, "secret"),
    settings(["all/", "read/", "none/"], ["all/", "read/"]),
  );
  onTestFinished(() => side.close());
  expect(await side.missingRights(signal)).toEqual([
    `The link's user in etcd needs the right to read the prefix "none/".`,
    `The link's user in etcd needs the right to write the prefix "read/".`,
  ]);
  expect(await askEtcd(at, "auth/authenticate", { name: "link", password: "secret" })).toMatchObject({
    header: { revision: "1" },
  });
});

test("the rights that a user of ZooKeeper lacks are named, and nothing is written", async (context) => {
  const { at } = await startZooKeeper(context);
  const client = await zooKeeperAt(at);
  const rights = { "/all": 31, "/read": 1, "/create": 5, "/hidden": 30 };
  for (const [path, bits] of Object.entries(rights))
    await client.ask("create", (request) =>
      request.text(path).text("").int(1).int(bits).text("world").text("anyone").int(0),
    );
  const side = new ZooKeeperSide(
    remote(`zookeeper://${at}`),
    settings([...Object.keys(rights), "/all/missing/too", "/read/missing"]),
  );
  onTestFinished(() => side.close());
  expect(await side.missingRights()).toEqual(
    ["read /hidden", "create children of /read", "delete children of /create"].map(
      (right) => `The link's user in ZooKeeper needs the right to ${right}.`,
    ),
  );
  expect([await client.children("/all"), await client.children("/create")]).toEqual([[], []]);
  expect(await client.children("/")).toHaveLength(5);
});
