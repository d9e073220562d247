// What a client writes, it reads back unchanged through the same protocol. Also seeded fuzzing of ZooKeeper's requests.

import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { operations } from "../../../../src/protocols/zookeeper/operations.ts";
import { JuteReader, JuteWriter } from "../../../../src/base/lib/jute.ts";
import { aWorld } from "../../../guarantees/world.ts";
import { EtcdClient } from "../../../support/clients/etcd-client.ts";
import { checkProperty, damaged } from "../../../support/property.ts";
import { flags, writeCreate, ZooKeeperClient } from "../../../support/clients/zookeeper-client.ts";
import { recordedKeys } from "./recorded-keys.ts";

const file = "keys/round-trip";
const hex = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString("hex");

test("etcd: any key, value and lease id, also those of frameworks (long)", async () => {
  const { leader } = await aWorld(["etcd"]);
  const client = new EtcdClient(`http://127.0.0.1:${leader.at("etcd").ports[0]}`);
  client.headers["token"] = "admin";
  const ofFramework = fc
    .constantFrom(...Object.values(recordedKeys))
    .map(({ key, value }) => ({ key: Buffer.from(key), value: Buffer.from(value) }));
  const any = fc.record({ key: fc.uint8Array({ minLength: 1 }), value: fc.uint8Array() });
  const id = fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).filter((one) => one !== 0n);
  const input = fc.tuple(fc.oneof(any, ofFramework), id, fc.integer({ min: 2, max: 9_000_000_000 }));
  await checkProperty(file, 60, input, async ([{ key, value }, lease, ttl]) => {
    await client.ask("leaseGrant", { id: lease, ttl });
    await client.ask("put", { key, value, lease });
    const { kvs } = await client.ask("range", { key, rangeEnd: Buffer.from([...key, 0]) });
    expect(kvs.map((kv) => [hex(kv.key), hex(kv.value), kv.lease])).toEqual([[hex(key), hex(value), lease]]);
    const told = await client.ask("leaseTimeToLive", { id: lease, keys: true });
    expect([told.id, told.grantedTtl, told.keys.map(hex)]).toEqual([lease, ttl, [hex(key)]]);
    await client.ask("leaseRevoke", { id: lease });
  });
});

async function zooKeeper(): Promise<() => Promise<ZooKeeperClient>> {
  const { leader } = await aWorld(["zookeeper"]);
  return async () => {
    const client = new ZooKeeperClient(leader.at("zookeeper").ports[0]!);
    onTestFinished(() => client.disconnect());
    return (await client.start(300_000)).authenticate("any:admin");
  };
}

test("ZooKeeper: any name, data or none, ACL, and kind of node", async () => {
  const client = await (await zooKeeper())();
  await client.create("/p");
  const name = fc
    .string({ unit: "grapheme", minLength: 1 })
    .filter((text) => !/^\.\.?$|[/\ufffd]/.test(text));
  const identity = fc.constantFrom("world:anyone", "ip:10.0.0.0/8", "ip:::1", "digest:user:aGFzaA==");
  const acl = fc.array(fc.tuple(fc.nat(31), identity), { minLength: 1, maxLength: 3 });
  const input = fc.tuple(name, fc.option(fc.uint8Array()), acl, fc.boolean());
  await checkProperty(file, 100, input, async ([child, data, entries, isEphemeral]) => {
    const path = `/p/${child}`;
    await client.ask("create", (request) =>
      request
        .text(path)
        .buffer(data)
        .list(entries, ([bits, who]) =>
          request.int(bits).text(who.split(":")[0]!).text(who.replace(/^\w+:/, "")),
        )
        .int(isEphemeral ? flags.ephemeral : flags.persistent),
    );
    expect(await client.children("/p")).toEqual([child]);
    const read = await client.ask("getData", (request) => request.text(path).boolean(false));
    expect(hex(read.bufferOrNull())).toBe(hex(data));
    expect(await client.acl(path)).toEqual([...new Set(entries.map((entry) => entry.join(" ")))]);
    const ephemerals = await client.ask("getEphemerals", (request) => request.text("/"));
    expect(ephemerals.list(() => ephemerals.text())).toEqual(isEphemeral ? [path] : []);
    await client.delete(path);
  });
});

test("jute: every field is read as it was written", async () => {
  const fields = fc.tuple(
    fc.integer(),
    fc.maxSafeInteger(),
    fc.string({ unit: "binary", size: "large" }),
    fc.uint8Array(),
  );
  await checkProperty(file, 300, fields, ([int, long, text, bytes]) => {
    const reader = new JuteReader(new JuteWriter().int(int).long(long).text(text).buffer(bytes).bytes());
    const read = [reader.int(), reader.long(), reader.text(), hex(reader.buffer()), reader.hasMore];
    expect(read).toEqual([int, BigInt(long), text, hex(bytes), false]);
  });
});

const paths = (request: JuteWriter): JuteWriter =>
  request.list(["/a", "/rpcx/b"], (path) => request.text(path));
const inMulti = (request: JuteWriter, operation: number): JuteWriter =>
  request
    .int(operation)
    .boolean(operation < 0)
    .int(-1);

const requests: readonly (readonly [keyof typeof operations, (request: JuteWriter) => JuteWriter])[] = [
  ["create2", (request) => writeCreate(request, "/a", "data", flags.persistent)],
  ["create", (request) => writeCreate(request, "/a/b", "h:1", flags.ephemeralSequential)],
  ["setData", (request) => request.text("/a").text("x").int(-1)],
  ["setAcl", (request) => request.text("/a").int(1).int(31).text("ip").text("10.0.0.0/8").int(0)],
  ["delete", (request) => request.text("/a").int(-1)],
  ["getChildren2", (request) => request.text("/a").boolean(true)],
  ["getAllChildrenNumber", (request) => request.text("/a")],
  ["addWatch", (request) => request.text("/").int(1)],
  ["removeWatches", (request) => request.text("/").int(3)],
  ["setWatches2", (request) => paths(paths(paths(paths(paths(request.long(1))))))],
  ["auth", (request) => request.int(0).text("digest").text("user:password")],
  ["multi", (request) => inMulti(inMulti(request, operations.check).text("/a").int(0), -1)],
  ["multiRead", (request) => inMulti(inMulti(request, operations.getData).text("/a").boolean(true), -1)],
];

test("fuzz: a damaged ZooKeeper request gets a response or ends its connection, and is never a bug (long)", async () => {
  const connect = await zooKeeper();
  let client = await connect();
  const request = fc
    .constantFrom(...requests)
    .chain(([name, write]) =>
      fc.tuple(fc.constant(name), damaged(fc.constant(write(new JuteWriter()).bytes()))),
    );
  // The world fails the test if the member logs an error.
  await checkProperty(file, 400, request, async ([name, body]) => {
    const asked = client.ask(name, (writer) => writer.raw(body));
    await asked.catch(async ({ message }: Error) => {
      if (["disconnected", "authFailed"].includes(message)) client = await connect();
    });
  });
  expect(await client.children("/")).toContain("zookeeper");
});
