/** etcd's API. test/compatibility/etcd compares it with etcd itself, and runs real clients. */

import { createHash } from "node:crypto";
import { constants } from "node:http2";
import { connect } from "node:net";
import { expect, test, vi } from "vitest";
import { etcdServer } from "../../../src/protocols/etcd/server.ts";
import { monitoringRoutes } from "../../../src/protocols/native/endpoints.ts";
import { unknownStaleMs } from "../../../src/serving/member.ts";
import { serve, until, type Served, type ServeOptions } from "../native/harness.ts";
import { aToken } from "../../guarantees/world.ts";
import { EtcdClient } from "../../support/clients/etcd-client.ts";
import { restart, restLong } from "../../support/clusters/long-rest.ts";

interface ServedEtcd extends Pick<Served, "member" | "server"> {
  readonly client: EtcdClient;
  readonly etcdPort: number;
  /** From Rollcall's own API. */
  readonly getOwn: Served["get"];
  readonly get: (path: string) => Promise<Reply>;
  readonly post: (path: string, body: unknown) => Promise<Reply>;
}

async function serveEtcd(options: ServeOptions = {}): Promise<ServedEtcd> {
  const { member, server, get: getOwn } = await serve(options);
  const etcdPort = await server.openProtocol({ host: "127.0.0.1", port: 0 }, (shared) =>
    etcdServer(shared, monitoringRoutes),
  );
  const url = `http://127.0.0.1:${etcdPort}`;
  return {
    member,
    server,
    etcdPort,
    client: new EtcdClient(url),
    getOwn,
    get: async (path) => replyOf(await fetch(url + path)),
    post: async (path, body) => {
      const sent = typeof body === "string" ? body : JSON.stringify(body);
      return replyOf(await fetch(url + path, { method: "POST", body: sent }));
    },
  };
}

interface Reply {
  readonly status: number;
  readonly text: string;
  // oxlint-disable-next-line typescript/no-explicit-any -- a test looks into it freely
  readonly json: any;
}

async function replyOf(response: Response): Promise<Reply> {
  const text = await response.text();
  const isJson = /json/.test(response.headers.get("content-type") ?? "");
  return { status: response.status, text, json: isJson ? (JSON.parse(text) as unknown) : undefined };
}

const bytes = (text: string): Uint8Array => Buffer.from(text);
const texts = (keys: readonly { readonly key: Uint8Array }[]): readonly string[] =>
  keys.map(({ key }) => Buffer.from(key).toString());

/** All keys that begin with "a/". */
const below = { key: bytes("a/"), rangeEnd: bytes("a0") };

test("keys end with their lease, all in one revision, and a watch tells it", async () => {
  const { client, member } = await serveEtcd();
  const { id } = await client.ask("leaseGrant", { ttl: 5 });
  for (const key of ["a/1", "a/2"])
    await client.ask("put", { key: bytes(key), value: bytes("x"), lease: id });
  const watch = client.watch();
  watch.send({ create: { ...below, prevKv: true } });
  expect(await watch.next()).toMatchObject({ created: true, watchId: 0 });

  member.advance(4_000);
  const renewals = client.keepAlive();
  renewals.send({ id });
  expect(await renewals.next()).toMatchObject({ id, ttl: 5 });
  member.advance(4_000);
  expect(texts((await client.ask("range", below)).kvs)).toEqual(["a/1", "a/2"]);
  expect(await client.ask("leaseTimeToLive", { id, keys: true })).toMatchObject({ ttl: 1, grantedTtl: 5 });

  member.advance(2_000);
  const { events, header } = await watch.next();
  const revision = header?.revision;
  expect(events.map(({ type, kv }) => [type, kv?.modRevision])).toEqual([
    [1, revision],
    [1, revision],
  ]);
  expect(texts(events.flatMap(({ prevKv }) => prevKv ?? []))).toEqual(["a/1", "a/2"]);
  renewals.send({ id });
  expect(await renewals.next()).toMatchObject({ id, ttl: 0 });
  await expect(client.ask("put", { key: bytes("a/3"), lease: id })).rejects.toMatchObject({
    code: 5,
    message: "etcdserver: requested lease not found",
  });
});

test("a provider of rpcx that registers through etcd is found by everybody", async () => {
  const { client, getOwn } = await serveEtcd();
  const { id } = await client.ask("leaseGrant", { ttl: 5 });
  const key = bytes("/rpcx/Arith/tcp@10.0.0.7:8972");
  await client.ask("put", { key, value: bytes("weight=7"), lease: id });
  const { json } = await getOwn("/v1/services/Arith/instances");
  expect(json.instances).toMatchObject([{ host: "10.0.0.7", port: 8972, weight: 7 }]);
});

test("a watch begins with past changes, and tells when it has told all", async () => {
  const { client } = await serveEtcd();
  for (const value of ["1", "2", "3"]) await client.ask("put", { key: bytes("a/x"), value: bytes(value) });
  const watch = client.watch();
  watch.send({ create: { ...below, startRevision: 3 } });
  watch.send({ progress: {} });
  expect(await watch.next()).toMatchObject({ created: true });
  const { events } = await watch.next();
  expect(events.map(({ kv }) => Buffer.from(kv?.value ?? []).toString())).toEqual(["2", "3"]);
  expect(await watch.next()).toMatchObject({ watchId: -1, header: { revision: 4 } });
  watch.send({ cancel: { watchId: 0 } });
  expect(await watch.next()).toMatchObject({ watchId: 0, canceled: true });
});

test("what is no longer kept is compacted, for reads and for watches", async () => {
  const { client, member } = await serveEtcd();
  const put = (value: string) => client.ask("put", { key: bytes("a/x"), value: bytes(value) });
  await put("0");
  // As after a restore.
  member.registry.leapAhead();
  await put("1");
  await expect(client.ask("range", { key: bytes("a/x"), revision: 1 })).rejects.toMatchObject({
    code: 11,
    message: "etcdserver: mvcc: required revision has been compacted",
  });
  const watch = client.watch();
  watch.send({ create: { ...below, startRevision: 1 } });
  expect(await watch.next()).toMatchObject({ created: true, canceled: false });
  const { canceled, compactRevision } = await watch.next();
  expect(canceled).toBe(true);
  // From that revision on, everything is known.
  watch.send({ create: { ...below, startRevision: compactRevision } });
  expect(await watch.next()).toMatchObject({ created: true });
  expect((await watch.next()).events).toMatchObject([{ kv: { modRevision: compactRevision } }]);
  expect((await client.ask("range", { key: bytes("a/x"), revision: compactRevision })).count).toBe(1);
});

test("an idle watcher can resume at its compact_revision for long, and all kept revisions stay watchable (long)", async () => {
  const { client, member } = await serveEtcd();
  const writeOthers = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i += 1)
      await client.ask("put", { key: bytes("busy"), value: Buffer.alloc(1_000_000, i) });
  };
  const watchFrom = async (startRevision: number) => {
    const watch = client.watch();
    watch.send({ create: { ...below, startRevision } });
    await watch.next();
    watch.send({ progress: {} });
    return watch.next();
  };
  while (member.registry.compactedRevision === 0) await writeOthers(1);
  const { canceled, compactRevision } = await watchFrom(1);
  expect(canceled).toBe(true);
  await writeOthers(10);
  expect(await watchFrom(compactRevision)).toMatchObject({ canceled: false });
  expect(await watchFrom(member.registry.compactedRevision + 1)).toMatchObject({ canceled: false });
  expect(await watchFrom(member.registry.compactedRevision)).toMatchObject({ canceled: true });
});

test("a client that resumes at its compact_revision gets every kept change of its keys (long)", async () => {
  const { client, member } = await serveEtcd();
  for (let i = 0; member.registry.compactedRevision === 0; i += 1)
    await client.ask("put", { key: bytes(i === 5 ? "a/x" : "busy"), value: Buffer.alloc(1_000_000, i) });
  const watch = client.watch();
  watch.send({ create: { ...below, startRevision: 1 } });
  await watch.next();
  const { compactRevision } = await watch.next();
  watch.send({ create: { ...below, startRevision: compactRevision } });
  await watch.next();
  watch.send({ progress: {} });
  expect((await watch.next()).events).toHaveLength(1);
});

test("after a compaction, older revisions can be neither read nor watched, and no client sees how it is kept", async () => {
  const { client, post } = await serveEtcd();
  for (const value of ["1", "2", "3"]) await client.ask("put", { key: bytes("a/x"), value: bytes(value) });
  const valueAt = async (revision: number): Promise<string> =>
    Buffer.from((await client.ask("range", { key: bytes("a/x"), revision })).kvs[0]!.value).toString();
  expect(await valueAt(2)).toBe("1");
  const watch = client.watch();
  watch.send({ create: { ...below, startRevision: 4 } });
  expect(await watch.next()).toMatchObject({ created: true });
  expect((await watch.next()).events).toHaveLength(1);

  await client.ask("compact", { revision: 3 });
  const compacted = { code: 11, message: "etcdserver: mvcc: required revision has been compacted" };
  await expect(valueAt(2)).rejects.toMatchObject(compacted);
  const old = { range: { key: bytes("a/x"), revision: 2 } };
  await expect(client.ask("txn", { success: [old] })).rejects.toMatchObject(compacted);
  expect((await post("/v3/maintenance/hashkv", { revision: "2" })).json).toMatchObject(compacted);
  await expect(client.ask("compact", { revision: 3 })).rejects.toMatchObject(compacted);
  await expect(client.ask("compact", { revision: 99 })).rejects.toMatchObject({
    code: 11,
    message: "etcdserver: mvcc: required revision is a future revision",
  });
  expect(await valueAt(3)).toBe("2");
  expect(texts((await client.ask("range", { key: bytes("\0"), rangeEnd: bytes("\0") })).kvs)).toEqual([
    "a/x",
  ]);

  // Open watches continue. New ones can start at the compacted revision, and not before it.
  await client.ask("put", { key: bytes("a/x"), value: bytes("4") });
  expect((await watch.next()).events).toHaveLength(1);
  const late = client.watch();
  late.send({ create: { ...below, startRevision: 2 } });
  expect(await late.next()).toMatchObject({ created: true, canceled: false });
  expect(await late.next()).toMatchObject({ canceled: true, compactRevision: 3 });
  late.send({ create: { ...below, startRevision: 3 } });
  expect(await late.next()).toMatchObject({ created: true });
  expect((await late.next()).events).toHaveLength(3);

  expect((await post("/v3/kv/compaction", { revision: "4" })).status).toBe(200);
  await expect(valueAt(3)).rejects.toMatchObject(compacted);
  expect((await post("/v3/kv/compaction", { revision: "4" })).json).toMatchObject(compacted);
});

test("a compaction that a later revision overtakes does not undo it", async () => {
  const { client, member } = await serveEtcd();
  for (const value of ["1", "2", "3"]) await client.ask("put", { key: bytes("a/x"), value: bytes(value) });
  const submit = member.submit.bind(member);
  vi.spyOn(member, "submit").mockImplementationOnce(async (...command) => {
    await client.ask("compact", { revision: 4 });
    return submit(...command);
  });
  await expect(client.ask("compact", { revision: 3 })).rejects.toMatchObject({ code: 11 });
  await expect(client.ask("range", { key: bytes("a/x"), revision: 3 })).rejects.toMatchObject({ code: 11 });
  expect((await client.ask("range", { key: bytes("a/x"), revision: 4 })).count).toBe(1);
});

test("a watch that was idle for longer than any time limit continues after a restart of its member", async () => {
  const first = await serveEtcd();
  const opened = first.client.watch();
  opened.send({ create: below });
  const { header } = await opened.next();
  restLong(first.member);
  const restarted = await serveEtcd();
  restart(first.member, restarted.member);
  const watch = restarted.client.watch();
  // As etcd's client continues.
  watch.send({ create: { ...below, startRevision: (header?.revision ?? 0) + 1 } });
  expect(await watch.next()).toMatchObject({ created: true, canceled: false });
  await restarted.client.ask("put", { key: bytes("a/x"), value: bytes("1") });
  expect((await watch.next()).events).toMatchObject([{ kv: { version: 1 } }]);
});

test("a client that is about to disconnect gets the answers to its last calls", async () => {
  const { client } = await serveEtcd();
  const put = (key: string) => client.ask("put", { key: bytes(key), value: bytes("x") });
  await put("a/1");
  const last = put("a/2");
  client.announceEnd();
  const found = client.ask("range", below);
  await last;
  expect((await found).count).toBe(2);
});

test("a large change comes in parts if the client wants that", async () => {
  const { client } = await serveEtcd();
  const watch = client.watch();
  watch.send({ create: { ...below, fragment: true } });
  await watch.next();
  const puts = ["a/1", "a/2", "a/3"].map((key) => ({
    put: { key: bytes(key), value: Buffer.alloc(600_000) },
  }));
  await client.ask("txn", { success: puts });
  const parts = [await watch.next(), await watch.next()];
  expect(parts.map(({ events, fragment }) => [events.length, fragment])).toEqual([
    [2, true],
    [1, false],
  ]);
});

test("a client that reads slowly gets every change in the end, and a drain waits for it", async () => {
  const { client, member } = await serveEtcd();
  const watch = client.watch();
  watch.send({ create: below });
  await watch.next();
  const value = Buffer.alloc(100_000, "x");
  const put = { kind: "put", name: "etcd/a/x", value } as const;
  // Far more than fits into the buffers of a connection.
  for (let i = 0; i < 200; i += 1)
    member.commit({ kind: "transaction", compare: [], success: [put], failure: [] });
  expect(await member.awaitWatches(200, 100)).toEqual(["n1"]);
  const revisions: (number | undefined)[] = [];
  while (revisions.length < 200)
    revisions.push(...(await watch.next()).events.map(({ kv }) => kv?.modRevision));
  expect(revisions).toEqual(Array.from({ length: 200 }, (_, i) => i + 1));
  expect(await member.awaitWatches(200, 60_000)).toEqual([]);
});

test("every member is listed, this one with its address for clients of etcd", async () => {
  const { client, etcdPort } = await serveEtcd();
  const { members } = await client.ask("memberList", {});
  expect(members.map(({ name }) => name)).toEqual(["n1", "n2", "n3", "n4"]);
  expect(members[0]?.clientUrls).toEqual([`http://127.0.0.1:${etcdPort}`]);
  const { leader, header } = await client.ask("status", {});
  expect(leader).toBe(header?.memberId);
});

test("a password is a token, and its rights count", async () => {
  const sha256 = createHash("sha256").update("secret").digest();
  const reader = { name: "reader", sha256, rights: ["read"], namespace: null, servicePrefix: null } as const;
  const { client } = await serveEtcd({ tokens: [reader] });
  await expect(client.ask("range", below)).rejects.toMatchObject({
    code: 3,
    message: "etcdserver: user name is empty",
  });
  client.headers["token"] = "guess";
  await expect(client.ask("range", below)).rejects.toMatchObject({ code: 16 });
  await expect(client.ask("authenticate", { name: "x", password: "guess" })).rejects.toMatchObject({
    message: "etcdserver: authentication failed, invalid user ID or password",
  });
  client.headers["token"] = (await client.ask("authenticate", { name: "x", password: "secret" })).token;
  expect((await client.ask("range", below)).count).toBe(0);
  await expect(client.ask("put", { key: bytes("a") })).rejects.toMatchObject({
    code: 7,
    message: "etcdserver: permission denied",
  });
});

const base64 = (text: string): string => Buffer.from(text).toString("base64");

test("clients without gRPC send the same requests in JSON", async () => {
  const { member, post } = await serveEtcd();
  const key = base64("a/x");
  const { ID } = (await post("/v3/lease/grant", { TTL: "5" })).json;
  await post("/v3/kv/put", { key, value: base64("1"), lease: ID });
  // Names may be in camel case too, and numbers may be texts.
  const { json } = await post("/v3/kv/range", {
    key,
    rangeEnd: base64("b"),
    sort_order: "DESCEND",
    limit: "1",
  });
  expect(json).toMatchObject({ count: "1", kvs: [{ key, value: base64("1"), lease: ID, version: "1" }] });
  const txn = await post("/v3/kv/txn", {
    compare: [{ key, target: "VERSION", result: "GREATER", version: 7 }],
    success: [{ request_delete_range: { key } }],
    failure: [{ request_range: { key } }],
  });
  expect(txn.json.responses).toMatchObject([{ response_range: { count: "1" } }]);
  member.advance(6_000);
  expect((await post("/v3/kv/put", { key, lease: ID })).json).toMatchObject({
    code: 5,
    error: "etcdserver: requested lease not found",
  });
  expect((await post("/v3/kv/put", { key: 7 })).status).toBe(400);
  expect((await post("/v3/kv/put", "[")).status).toBe(400);
  expect((await post("/v3/kv/nothing", {})).status).toBe(404);
});

test("in JSON a watch gives one line for each answer", async () => {
  const { client, etcdPort } = await serveEtcd();
  const watch = await fetch(`http://127.0.0.1:${etcdPort}/v3/watch`, {
    method: "POST",
    body: JSON.stringify({ create_request: { key: base64("a/x") } }),
  });
  const lines = watch.body!.pipeThrough(new TextDecoderStream()).getReader();
  expect(JSON.parse((await lines.read()).value ?? "")).toMatchObject({ result: { created: true } });
  await client.ask("put", { key: bytes("a/x") });
  await client.ask("deleteRange", { key: bytes("a/x") });
  const { result } = JSON.parse((await lines.read()).value ?? "");
  expect(result.events).toEqual([{ kv: expect.objectContaining({ key: base64("a/x"), version: "1" }) }]);
  expect(JSON.parse((await lines.read()).value ?? "").result.events[0].type).toBe("DELETE");
  await lines.cancel();
});

test("the first key has revision 2, because clients of etcd rely on it", async () => {
  const { client } = await serveEtcd();
  expect((await client.ask("put", { key: bytes("a") })).header?.revision).toBe(2);
});

test("a transaction that writes can read old revisions", async () => {
  const { client } = await serveEtcd();
  const key = bytes("a/x");
  for (const value of ["1", "2"]) await client.ask("put", { key, value: bytes(value) });
  const success = [{ put: { key, value: bytes("3") } }, { range: { key, revision: 2 } }, { range: { key } }];
  const { responses } = await client.ask("txn", { success });
  const values = responses.flatMap(({ range }) => range?.kvs ?? []).map(({ value }) => value.toString());
  expect(values).toEqual(["1", "3"].map((value) => bytes(value).toString()));
  const future = [{ put: { key, value: bytes("4") } }, { range: { key, revision: 9 } }];
  await expect(client.ask("txn", { success: future })).rejects.toMatchObject({ code: 11 });
  expect((await client.ask("range", { key })).kvs[0]?.version).toBe(3);
});

test("a lock that the server carries out goes to the next when its holder unlocks or has gone", async () => {
  const { member, post } = await serveEtcd();
  const name = base64("l");
  const grant = async (TTL: number): Promise<string> => (await post("/v3/lease/grant", { TTL })).json.ID;
  const [long, short, last] = [await grant(60), await grant(5), await grant(60)];
  const lock = (lease: string): Promise<Reply> => post("/v3/lock/lock", { name, lease });
  const places = (): number => member.registry.keys({ name: "etcd/l/", end: "etcd/l0" })?.count ?? 0;
  const { key } = (await lock(long)).json;
  // The same session has it already.
  expect((await lock(long)).json.key).toBe(key);
  const second = lock(short);
  await until(() => places() === 2);
  const third = lock(last);
  await until(() => places() === 3);
  await post("/v3/lock/unlock", { key });
  expect((await second).status).toBe(200);
  member.advance(6_000);
  expect((await third).status).toBe(200);
});

test("the leader of an election is known to those who observe it, until it resigns", async () => {
  const { etcdPort, post } = await serveEtcd();
  const name = base64("e");
  expect((await post("/v3/election/leader", { name })).json.error).toBe("election: no leader");
  const { leader } = (await post("/v3/election/campaign", { name, value: base64("one") })).json;
  const observed = await fetch(`http://127.0.0.1:${etcdPort}/v3/election/observe`, {
    method: "POST",
    body: JSON.stringify({ name }),
  });
  const lines = observed.body!.pipeThrough(new TextDecoderStream()).getReader();
  const told = async (): Promise<unknown> => JSON.parse((await lines.read()).value ?? "").result.kv.value;
  expect(await told()).toBe(base64("one"));
  await post("/v3/election/proclaim", { leader, value: base64("two") });
  expect(await told()).toBe(base64("two"));
  await post("/v3/election/resign", { leader });
  expect((await post("/v3/election/proclaim", { leader })).json.error).toBe("election: not leader");
  await lines.cancel();
});

test("operators are told which command of Rollcall does what they want", async () => {
  const { member, post } = await serveEtcd();
  const refused = await post("/v3/maintenance/snapshot", {});
  expect(refused).toMatchObject({
    status: 501,
    json: { message: expect.stringMatching(/rollcall backup$/) },
  });
  const hashKv = async (): Promise<unknown> => (await post("/v3/maintenance/hashkv", {})).json.hash;
  const before = await hashKv();
  await post("/v3/kv/put", { key: base64("a") });
  expect(await hashKv()).not.toBe(before);
  const { members } = (await post("/v3/cluster/member/list", {})).json;
  await post("/v3/maintenance/transfer-leadership", { targetID: members[1].ID });
  expect(member.transfers).toEqual(["n2"]);
  expect((await post("/v3/maintenance/transfer-leadership", { targetID: 7 })).json.code).toBe(9);
});

test("probes and monitors find what etcd has for them", async () => {
  const { get, member } = await serveEtcd();
  expect((await get("/health")).json).toEqual({ health: "true", reason: "" });
  expect((await get("/version")).json.etcdserver).toMatch(/^3\./);
  expect((await get("/metrics")).text).toContain("rollcall_");
  member.leaderId = null;
  expect(await get("/health")).toMatchObject({ status: 503, json: { health: "false" } });
  expect((await get("/health?serializable=true")).status).toBe(200);
});

test("without a leader only serializable reads are answered", async () => {
  const { client, member } = await serveEtcd();
  member.leaderId = null;
  await expect(client.ask("range", below)).rejects.toMatchObject({
    code: 14,
    message: "etcdserver: no leader",
  });
  expect((await client.ask("range", { ...below, serializable: true })).count).toBe(0);
  // Another member may have reached this revision.
  await expect(client.ask("range", { ...below, serializable: true, revision: 1 })).rejects.toMatchObject({
    code: 14,
  });
});

test("what is not a call of etcd gets an error or a closed connection", async () => {
  const { client, etcdPort } = await serveEtcd();
  for (const garbage of [
    "\0",
    "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\nnonsense that is longer than the head of a frame",
    "GET / HTTP/9\r\n\r\n",
  ]) {
    const closed = new Promise((resolve) => {
      const socket = connect(etcdPort, "127.0.0.1", () => socket.write(garbage));
      socket.on("error", () => {}).on("close", resolve);
      socket.resume();
    });
    await closed;
  }
  expect(await status(client, "KV/Nothing", Buffer.alloc(5))).toBe("12");
  expect(await status(client, "KV/Range", Buffer.from([0, 0, 0, 0, 3, 255, 255, 255]))).toBe("3");
  expect(await status(client, "KV/Range", Buffer.from([1, 0, 0, 0, 0]))).toBe("12");
  // It claims to have 4 GB.
  expect(await status(client, "KV/Range", Buffer.from([0, 255, 255, 255, 255, 0]))).toBe("8");
  expect((await client.ask("range", below)).count).toBe(0);
});

function status(client: EtcdClient, path: string, sent: Buffer): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const stream = client.open(path).on("error", reject);
    stream.on(
      "response",
      (headers) => headers["grpc-status"] !== undefined && resolve(headers["grpc-status"]),
    );
    stream.on("trailers", (trailers) => resolve(trailers["grpc-status"]));
    stream.resume().end(sent);
  });
}

test("a call that fails before any message has its status in the headers, as retry policies need it", async () => {
  const { client } = await serveEtcd();
  const stream = client.open("/etcdserverpb.KV/Unknown").resume().end();
  const headers = await new Promise((resolve) => stream.on("response", resolve));
  expect(headers).toMatchObject({ "grpc-status": "12" });
});

test("a watch with the revision of another cluster is told to start over, and one just ahead waits", async () => {
  const { client } = await serveEtcd();
  await client.ask("put", { key: bytes("a/1") });
  const watch = client.watch();
  watch.send({ create: { ...below, startRevision: 5_000 } });
  expect(await watch.next()).toMatchObject({ created: true, canceled: false });
  expect(await watch.next()).toMatchObject({ canceled: true, compactRevision: 1 });
  watch.send({ create: { ...below, startRevision: 4 } });
  await watch.next();
  for (const key of ["a/2", "a/3"]) await client.ask("put", { key: bytes(key) });
  expect((await watch.next()).events).toMatchObject([{ kv: { modRevision: 4 } }]);
});

test("a client can cancel thousands of calls without losing its connection (long)", async () => {
  const { client } = await serveEtcd();
  const watch = client.watch();
  watch.send({ create: below });
  await watch.next();
  for (let round = 0; round < 15; round += 1) {
    const calls = Array.from({ length: 100 }, () => client.open("Watch/Watch").on("error", () => {}));
    await client.ask("range", below);
    for (const call of calls) call.close(constants.NGHTTP2_CANCEL);
  }
  await client.ask("put", { key: bytes("a/1") });
  expect((await watch.next()).events).toHaveLength(1);
});

test("JSON has the older prefixes, and base64 may have line breaks", async () => {
  const { post } = await serveEtcd();
  const key = base64("k".repeat(100));
  await post("/v3alpha/kv/put", { key: `${key.slice(0, 76)}\n${key.slice(76)}\n` });
  expect((await post("/v3beta/kv/range", { key })).json).toMatchObject({ count: "1" });
});

test("in JSON one body can open several watches", async () => {
  const { etcdPort } = await serveEtcd();
  const requests = ["a", "b"].map((key) =>
    JSON.stringify({ create_request: { key: base64(key) }, note: '"}' }),
  );
  const { body } = await fetch(`http://127.0.0.1:${etcdPort}/v3/watch`, {
    method: "POST",
    body: requests.join("\n"),
  });
  let text = "";
  for await (const part of body!.pipeThrough(new TextDecoderStream())) {
    text += part;
    if (text.split("\n").length > 2) break;
  }
  expect(text).toMatch(/"created":true.*\n.*"watch_id":"1","created":true/);
});

test("a comparison that etcd does not know is refused", async () => {
  const { client } = await serveEtcd();
  const asked = client.ask("txn", { compare: [{ key: bytes("a"), result: 9 }] });
  await expect(asked).rejects.toMatchObject({ code: 3, message: expect.stringMatching(/invalid compare/) });
});

test("the alarm NOSPACE is on while the keyspace is full", async () => {
  const { member, post } = await serveEtcd();
  expect((await post("/v3/maintenance/alarm", {})).json.alarms).toBeUndefined();
  const use = member.registry.keyspaceUse;
  vi.spyOn(member.registry, "keyspaceUse", "get").mockReturnValue({ ...use, bytes: use.bytesMax });
  expect((await post("/v3/maintenance/alarm", {})).json.alarms).toMatchObject([{ alarm: "NOSPACE" }]);
});

test("a starting member reads a key that it has at an old revision", async () => {
  const { member, post } = await serveEtcd();
  const { revision } = (await post("/v3/kv/put", { key: "YQ==", value: "MQ==" })).json.header;
  await post("/v3/kv/put", { key: "YQ==", value: "Mg==" });
  member.stale = unknownStaleMs;
  const { json } = await post("/v3/kv/range", { key: "YQ==", revision, serializable: true });
  expect(json.kvs).toMatchObject([{ value: "MQ==" }]);
});

test("a member without keys reports a size that etcdctl can divide by", async () => {
  const { post } = await serveEtcd();
  expect((await post("/v3/maintenance/status", {})).json).toMatchObject({ dbSize: "1", dbSizeInUse: "1" });
});

test("a transaction that reads one long key again and again is refused, also without values", async () => {
  const { post } = await serveEtcd();
  await post("/v3/kv/put", { key: btoa("a".repeat(500_000)) });
  const read = { request_range: { key: btoa("a"), range_end: btoa("b"), keys_only: true } };
  expect((await post("/v3/kv/txn", { success: [read, read] })).json.responses).toHaveLength(2);
  const refused = await post("/v3/kv/txn", { success: Array.from({ length: 100 }, () => read) });
  expect(refused.json.message).toContain("larger than 32 MiB");
});

test("in JSON the id of a lease may be a number of 64 bits", async () => {
  const { post } = await serveEtcd();
  const ID = "2234567890123456001";
  expect((await post("/v3/lease/grant", `{"ID": ${ID}, "TTL": 60.0}`)).json).toMatchObject({ ID, TTL: "60" });
  expect((await post("/v3/kv/put", `{"key": "YQ==", "lease": ${ID}}`)).status).toBe(200);
  expect((await post("/v3/lease/keepalive", `{"ID": ${ID}}`)).json.result.TTL).toBe("60");
});

test("a path may have doubled slashes", async () => {
  const { get, post } = await serveEtcd();
  expect((await get("//health")).status).toBe(200);
  expect((await post("//v3/kv//range", { key: "YQ==" })).status).toBe(200);
});

test.each(["Grpc-Metadata-Token", "Grpc-Metadata-Authorization"])(
  "the token may be in %s",
  async (header) => {
    const { etcdPort } = await serveEtcd({ tokens: [aToken("app")] });
    const put = async (token: string) =>
      replyOf(
        await fetch(`http://127.0.0.1:${etcdPort}/v3/kv/put`, {
          method: "POST",
          headers: { [header]: token },
          body: '{"key": "YQ=="}',
        }),
      );
    for (const token of ["app", "Bearer app"]) expect((await put(token)).status).toBe(200);
    expect((await put("wrong")).json.message).toBe("etcdserver: invalid auth token");
  },
);

test("a quoted integer may end in .0, and the lease 0 counts as ended", async () => {
  const { post } = await serveEtcd();
  expect((await post("/v3/lease/grant", { TTL: "60.0" })).json.TTL).toBe("60");
  expect((await post("/v3/lease/grant", { TTL: "60.5" })).status).toBe(400);
  expect((await post("/v3/lease/timetolive", {})).json.TTL).toBe("-1");
});
