/** Limited tokens at etcd's port. test/guarantees has what holds for every protocol. */

import { expect, test, vi } from "vitest";
import type { RenewalResult } from "../../../src/cluster/replica/registry-member.ts";
import { aToken, aWorld } from "../../guarantees/world.ts";
import { EtcdClient } from "../../support/clients/etcd-client.ts";

const bytes = (text: string): Uint8Array => Buffer.from(text);
const texts = (keys: readonly { readonly key: Uint8Array }[]) =>
  keys.map(({ key }) => Buffer.from(key).toString());
const all = { key: bytes("\0"), rangeEnd: bytes("\0") };
const denied = { code: 7, message: "etcdserver: permission denied" };

const team = (name: string, prefix: string) =>
  aToken(name, { read: ["services"], write: [`services:${prefix}`, `keys:${prefix}`, "keys:shared/"] });

async function twoTeams() {
  const { leader } = await aWorld(
    ["etcd"],
    [
      team("a", "a-"),
      team("a-old", "a-"),
      team("b", "b-"),
      aToken("reader", { read: ["keys:a-"] }),
      { ...aToken("write-only"), rights: ["write"] },
      aToken("writer", { write: ["keys", "services"] }),
      aToken("all-keys", { write: ["keys", "services:a-"] }),
      aToken("all-services", { write: ["keys:a-", "services"] }),
    ],
  );
  const as = (token: string): EtcdClient => {
    const client = new EtcdClient(`http://127.0.0.1:${leader.at("etcd").ports[0]}`);
    client.headers["token"] = token;
    return client;
  };
  return { as, a: as("a"), b: as("b"), member: leader.member };
}

async function announce(client: EtcdClient, key: string): Promise<bigint> {
  const { id } = await client.ask("leaseGrant", { ttl: 60 });
  await client.ask("put", { key: bytes(key), value: bytes("10.0.0.1:80"), lease: id });
  return id;
}

test("a token that may only write can send a transaction that only compares", async () => {
  const { as } = await twoTeams();
  expect(await as("write-only").ask("txn", {})).toMatchObject({ succeeded: true });
});

test("ranges and watches have the token's own keys, and the providers of the services that it may read", async () => {
  const { a, b, as } = await twoTeams();
  const watch = a.watch();
  watch.send({ create: { ...all, prevKv: true } });
  await watch.next();
  await b.ask("put", { key: bytes("b-password"), value: bytes("secret") });
  const id = await announce(b, "b-web.rpc/1");
  await a.ask("put", { key: bytes("a-key") });
  expect(await a.ask("range", all).then(({ kvs, count }) => [texts(kvs), count])).toEqual([
    ["a-key", "b-web.rpc/1"],
    2,
  ]);
  expect(texts((await as("reader").ask("range", all)).kvs)).toEqual(["a-key"]);
  await b.ask("leaseRevoke", { id });
  const events = [await watch.next(), await watch.next(), await watch.next()].flatMap((one) => one.events);
  expect(events.map(({ type, kv }) => [type, ...texts([kv!])])).toEqual([
    [0, "b-web.rpc/1"],
    [0, "a-key"],
    [1, "b-web.rpc/1"],
  ]);
});

test("a request that names a hidden key is refused, whether or not the key exists", async () => {
  const { a, b } = await twoTeams();
  await b.ask("put", { key: bytes("b-password"), value: bytes("secret") });
  for (const key of [bytes("b-password"), bytes("b-nothing")]) {
    await expect(a.ask("range", { key })).rejects.toMatchObject(denied);
    const compare = [{ key, target: 3, value: bytes("secret") }];
    await expect(a.ask("txn", { compare })).rejects.toMatchObject(denied);
    await expect(a.ask("txn", { compare, success: [{ put: { key: bytes("a-x") } }] })).rejects.toMatchObject(
      denied,
    );
    const watch = a.watch();
    watch.send({ create: { key } });
    expect(await watch.next()).toMatchObject({
      canceled: true,
      cancelReason: expect.stringMatching(/permission denied/),
    });
  }
  await expect(a.ask("deleteRange", all)).rejects.toMatchObject(denied);
  await expect(a.ask("compact", { revision: 1 })).rejects.toMatchObject(denied);
});

test("a transaction cannot reach the key of another team in either branch, or in a nested one", async () => {
  const { a, b } = await twoTeams();
  const key = bytes("b-password");
  await b.ask("put", { key, value: bytes("secret") });
  const own = { put: { key: bytes("a-key") } };
  const compare = [{ key: bytes("a-missing"), target: 3, value: bytes("1") }];
  for (const foreign of [{ put: { key } }, { deleteRange: { key } }, { range: { key } }])
    for (const txn of [{ success: [own, foreign] }, { compare, failure: [own, foreign] }]) {
      await expect(a.ask("txn", txn)).rejects.toMatchObject(denied);
      await expect(a.ask("txn", { success: [{ txn }] })).rejects.toMatchObject(denied);
    }
  expect(Buffer.from((await b.ask("range", { key })).kvs[0]!.value).toString()).toBe("secret");
  expect(await a.ask("txn", { compare, failure: [own] })).toMatchObject({ succeeded: false });
});

test("a token deletes a range only if the range ends within its prefix", async () => {
  const { a, as } = await twoTeams();
  const admin = as("admin");
  for (const key of ["a-key", "a.key"]) await admin.ask("put", { key: bytes(key) });
  const deleteUpTo = (end: string) => a.ask("deleteRange", { key: bytes("a-"), rangeEnd: bytes(end) });
  // "." is the byte after "-", so the range of the prefix ends at "a.".
  for (const end of ["a.z", "a.\0", "a/", "b", "\0"])
    await expect(deleteUpTo(end), JSON.stringify(end)).rejects.toMatchObject(denied);
  await deleteUpTo("a.");
  expect(texts((await admin.ask("range", all)).kvs)).toEqual(["a.key"]);
});

test("a transaction that only reads needs only the right to read, and no entry in the log", async () => {
  const { a, as, member } = await twoTeams();
  const key = bytes("a-key");
  await a.ask("put", { key, value: bytes("1") });
  const written = member.submitted.length;
  const compare = [{ key, target: 3, value: bytes("2") }];
  const failure = [{ txn: { success: [{ range: { key } }] } }];
  expect(await as("reader").ask("txn", { compare, failure })).toMatchObject({
    succeeded: false,
    responses: [{ txn: { succeeded: true, responses: [{ range: { count: 1 } }] } }],
  });
  await expect(as("reader").ask("txn", { compare, success: [{ put: { key } }] })).rejects.toMatchObject(
    denied,
  );
  expect(member.submitted).toHaveLength(written);
});

test("a key that announces an instance needs the right for its service, also below a shared prefix", async () => {
  const { a, b, member } = await twoTeams();
  const key = bytes("shared/b-web/tcp@h:1");
  await announce(b, "shared/b-web/tcp@h:1");
  await expect(announce(a, "shared/b-web/tcp@h:2")).rejects.toMatchObject(denied);
  await expect(a.ask("put", { key })).rejects.toMatchObject(denied);
  await expect(a.ask("deleteRange", { key })).rejects.toMatchObject(denied);
  expect(member.registry.instances("default", "b-web")).toHaveLength(1);
  const value = bytes("10.0.0.1:80");
  await expect(a.ask("put", { key: bytes("shared/b-web.rpc/2"), value })).rejects.toMatchObject(denied);
  // A setting, which only looks like a provider of go-zero.
  await a.ask("put", { key: bytes("shared/database/1"), value: bytes("10.0.0.1:5432") });
});

test("a token that may write all keys removes only the providers of its own services", async () => {
  const { a, b, as, member } = await twoTeams();
  await announce(a, "a-web.rpc/1");
  await announce(b, "b-web.rpc/1");
  await expect(as("all-keys").ask("deleteRange", all)).rejects.toMatchObject(denied);
  expect(member.registry.instanceCount).toBe(2);
  await as("all-keys").ask("deleteRange", { key: bytes("a-"), rangeEnd: bytes("a.") });
  expect(member.registry.instanceCount).toBe(1);
  await as("writer").ask("deleteRange", all);
  expect(member.registry.instanceCount).toBe(0);
});

test("a lease is used and ended only by its owner, also after a rotation, or by an operator", async () => {
  const { a, b, as } = await twoTeams();
  const [first, second] = [await announce(as("a-old"), "a-web/1"), await announce(a, "a-web/2")];
  await expect(b.ask("put", { key: bytes("b-key"), lease: first })).rejects.toMatchObject(denied);
  await expect(as("all-services").ask("put", { key: bytes("a-key"), lease: first })).rejects.toMatchObject(
    denied,
  );
  const renewals = b.keepAlive();
  renewals.send({ id: first });
  await expect(renewals.next()).rejects.toMatchObject(denied);
  expect((await b.ask("leaseLeases", {})).leases).toEqual([]);
  expect((await b.ask("leaseTimeToLive", { id: first, keys: true })).keys).toEqual([]);
  for (const other of [b, as("writer")])
    await expect(other.ask("leaseRevoke", { id: first })).rejects.toMatchObject(denied);
  await a.ask("leaseRevoke", { id: first });
  await as("admin").ask("leaseRevoke", { id: second });
});

test("a lease from before the upgrade is ended by any token that may write all keys", async () => {
  const { a, as, member } = await twoTeams();
  member.commit({
    kind: "grantLease",
    id: "etcd/0000000000000007",
    ttlMs: 9_000,
    atEnd: "delete",
    data: bytes(""),
  });
  await expect(a.ask("leaseRevoke", { id: 7n })).rejects.toMatchObject(denied);
  await as("writer").ask("leaseRevoke", { id: 7n });
});

test("a repeated read shows each change, and never the response to another token or other options", async () => {
  const { a, b } = await twoTeams();
  await a.ask("put", { key: bytes("a-1") });
  await b.ask("put", { key: bytes("b-1") });
  const read = async (client: EtcdClient, limit = 0) =>
    texts((await client.ask("range", { ...all, limit })).kvs);
  expect([await read(a), await read(b), await read(a)]).toEqual([["a-1"], ["b-1"], ["a-1"]]);
  await a.ask("put", { key: bytes("a-2") });
  expect([await read(a), await read(a, 1)]).toEqual([["a-1", "a-2"], ["a-1"]]);
});

test("a keep-alive may take as long as the TTL of its lease before its stream ends", async () => {
  const { a, member } = await twoTeams();
  const { id } = await a.ask("leaseGrant", { ttl: 20 });
  const renewLease = vi.spyOn(member, "renewLease");
  const renewals = a.keepAlive();
  renewals.send({ id });
  await renewals.next();
  expect(renewLease).toHaveBeenCalledWith(expect.anything(), 20_000);
});

test("keep-alives that are repeated during a renewal share the next one, and each gets a response", async () => {
  const { a, member } = await twoTeams();
  const [slow, other] = [await a.ask("leaseGrant", { ttl: 20 }), await a.ask("leaseGrant", { ttl: 30 })];
  const first = Promise.withResolvers<RenewalResult>();
  const renewLease = vi.spyOn(member, "renewLease").mockReturnValueOnce(first.promise);
  const renewals = a.keepAlive();
  for (const { id } of [slow, slow, slow, slow, other]) renewals.send({ id });
  expect(await renewals.next()).toMatchObject({ id: other.id, ttl: 30 });
  first.resolve({ ok: true, incarnation: 1, ttlMs: 19_000 });
  for (const ttl of [19, 20, 20, 20]) expect(await renewals.next()).toMatchObject({ id: slow.id, ttl });
  expect(renewLease).toHaveBeenCalledTimes(3);
});

test("a put beyond a quota is refused with the quota's own sentence", async () => {
  const { a, member } = await twoTeams();
  const quota = { kind: "setQuota", scope: "token", name: "a", instances: null, bytes: 10 } as const;
  await member.submit(quota, { timeoutMs: 5_000, idempotencyKey: null, by: null });
  await expect(a.ask("put", { key: bytes("a-big"), value: bytes("x".repeat(100)) })).rejects.toMatchObject({
    code: 8,
    message: expect.stringContaining("the quota of token a is 10 bytes") as string,
  });
});
