/** Consul's key-value store, sessions and transactions, with the requests that rpcx and the Go client send. */

import { expect, onTestFinished, test, vi } from "vitest";
import { entriesOf } from "../../../../src/protocols/consul/keys/entry.ts";
import { countLockDelays, LockDelays } from "../../../../src/protocols/consul/keys/lock-delay.ts";
import { endFailedSessions } from "../../../../src/protocols/consul/keys/session-data.ts";
import { aKey } from "../../../support/values/commands.ts";
import { serveConsul, type Consul } from "../serve-consul.ts";

const lockFlags = "3304740253564472344";

async function createSession(ask: Consul["ask"], session: object = {}): Promise<string> {
  return (await ask("PUT", "/session/create", { TTL: "10s", LockDelay: "1ms", ...session })).json.ID;
}

test("an rpcx provider registers with a session, and its key and instance are gone when the session ends", async () => {
  const { ask, get, member } = await serveConsul();
  const key = "/kv/rpcx/Arith/tcp@10.0.0.7:9999";
  const missing = await ask("GET", `${key}?wait=15000ms`);
  expect(missing).toMatchObject({ status: 404, index: 1 });
  const session = await createSession(ask, { Behavior: "delete" });
  expect((await ask("PUT", `${key}?acquire=${session}&flags=${lockFlags}`)).json).toBe(true);
  expect((await ask("PUT", `/session/renew/${session}`)).json).toMatchObject([{ ID: session, TTL: "10s" }]);
  expect((await ask("PUT", `${key}?flags=${lockFlags}`, "group=test&weight=7")).json).toBe(true);
  const { text, json, index } = await ask("GET", `${key}?consistent=`);
  expect(text).toContain(`"Flags":${lockFlags},`);
  const Value = Buffer.from("group=test&weight=7").toString("base64");
  expect(json).toMatchObject([
    { Key: "rpcx/Arith/tcp@10.0.0.7:9999", LockIndex: 1, Session: session, Value },
  ]);

  const { instances } = (await get("/v1/services/Arith/instances")).json;
  expect(instances).toMatchObject([{ host: "10.0.0.7", port: 9999, weight: 7 }]);

  const waiting = ask("GET", `/kv/rpcx/Arith?recurse=&index=${index}&wait=1m`);
  member.advance(20_001);
  expect(await waiting).toMatchObject({ status: 404 });
  expect((await get("/v1/services/Arith/instances")).json.instances).toEqual([]);
  expect((await ask("PUT", `/session/renew/${session}`)).status).toBe(404);
});

test("a consumer of rpcx finds an instance that was registered in another way, and sees it go", async () => {
  const { ask, register, ...served } = await serveConsul();
  const { index } = await ask("GET", "/kv/rpcx/Arith?recurse");
  const waiting = ask("GET", `/kv/rpcx/Arith?recurse&index=${index}&wait=1m`);
  await register("a", {}, "Arith");
  const found = await waiting;
  expect(found.json).toMatchObject([{ Key: "rpcx/Arith/tcp@10.0.0.1:8080", CreateIndex: 2 }]);
  const next = ask("GET", `/kv/rpcx/Arith?recurse&index=${found.index}&wait=1m`);
  served.member.commit({ kind: "deregister", ...aKey("a", "Arith"), incarnation: null });
  expect(await next).toMatchObject({ status: 404 });
});

test("the same value again changes nothing", async () => {
  const { ask } = await serveConsul();
  await ask("PUT", "/kv/a", "x");
  const { index } = await ask("GET", "/kv/a");
  expect((await ask("PUT", "/kv/a", "x")).json).toBe(true);
  expect((await ask("GET", "/kv/a")).index).toBe(index);
  await ask("PUT", "/kv/a?flags=1", "x");
  expect((await ask("GET", "/kv/a")).index).toBe(index + 1);
});

test("check-and-set writes and deletes only what has not changed", async () => {
  const { ask } = await serveConsul();
  expect((await ask("PUT", "/kv/a?cas=0", "1")).json).toBe(true);
  expect((await ask("PUT", "/kv/a?cas=0", "2")).json).toBe(false);
  const [{ ModifyIndex }] = (await ask("GET", "/kv/a")).json;
  expect((await ask("PUT", `/kv/a?cas=${ModifyIndex}`, "2")).json).toBe(true);
  expect((await ask("PUT", `/kv/a?cas=${ModifyIndex}`, "3")).json).toBe(false);
  expect((await ask("DELETE", `/kv/a?cas=${ModifyIndex}`)).json).toBe(false);
  expect((await ask("GET", "/kv/a?raw")).text).toBe("2");
});

test("of many writers that add one at the same time, none is lost", async () => {
  const { ask } = await serveConsul();
  const add = async (): Promise<void> => {
    const { json } = await ask("GET", "/kv/sum?consistent");
    const [{ ModifyIndex, Value }] = json ?? [{ ModifyIndex: 0, Value: "" }];
    const sum = Number(Buffer.from(Value, "base64").toString()) + 1;
    if ((await ask("PUT", `/kv/sum?cas=${ModifyIndex}`, String(sum))).json !== true) await add();
  };
  await Promise.all(Array.from({ length: 8 }, add));
  expect((await ask("GET", "/kv/sum?raw")).text).toBe("8");
});

test("keys are listed by prefix, and up to a separator", async () => {
  const { ask } = await serveConsul();
  for (const key of ["a/b", "a/c/d", "a/c/e", "a/ü b", "b"])
    await ask("PUT", `/kv/${encodeURIComponent(key)}`, key);
  const { json } = await ask("GET", "/kv/a/?recurse");
  expect(json.map(({ Key }: { readonly Key: string }) => Key)).toEqual(["a/b", "a/c/d", "a/c/e", "a/ü b"]);
  expect((await ask("GET", "/kv/a/?keys&separator=/")).json).toEqual(["a/b", "a/c/", "a/ü b"]);
  expect((await ask("GET", "/kv/?keys")).json).toHaveLength(5);
  expect((await ask("DELETE", "/kv/a/?recurse")).json).toBe(true);
  expect((await ask("GET", "/kv/?keys")).json).toEqual(["b"]);
});

test("a blocking query wakes for its own keys only, and keeps its index after a wait in vain", async () => {
  const { ask } = await serveConsul();
  await ask("PUT", "/kv/a/1", "x");
  const { index } = await ask("GET", "/kv/a/?recurse");
  await ask("PUT", "/kv/b", "x");
  expect((await ask("GET", `/kv/a/?recurse&index=${index}&wait=20ms`)).index).toBe(index);
  const waiting = ask("GET", `/kv/a/?recurse&index=${index}&wait=1m`);
  await ask("PUT", "/kv/a/2", "x");
  expect((await waiting).json).toHaveLength(2);
});

test("the index of one key is its revision, and its deletion wakes those who wait", async () => {
  const { ask } = await serveConsul();
  await ask("PUT", "/kv/a", "x");
  await ask("PUT", "/kv/b", "x");
  const { index, json } = await ask("GET", "/kv/a");
  expect(json).toMatchObject([{ ModifyIndex: index }]);
  expect((await ask("GET", `/kv/a?index=${index}&wait=20ms`)).index).toBe(index);
  const waiting = ask("GET", `/kv/a?index=${index}&wait=1m`);
  await ask("DELETE", "/kv/a");
  const deleted = await waiting;
  expect(deleted).toMatchObject({ status: 404, index: index + 2 });
  expect((await ask("GET", `/kv/a?index=${deleted.index}&wait=20ms`)).index).toBe(deleted.index);
});

test("one session at a time holds a lock, until it releases it", async () => {
  const { ask } = await serveConsul();
  const [one, two] = [await createSession(ask), await createSession(ask)];
  expect((await ask("PUT", `/kv/lock?acquire=${one}`, "one")).json).toBe(true);
  expect((await ask("PUT", `/kv/lock?acquire=${one}`, "still one")).json).toBe(true);
  expect((await ask("PUT", `/kv/lock?acquire=${two}`)).json).toBe(false);
  expect((await ask("PUT", `/kv/lock?release=${two}`)).json).toBe(false);
  expect((await ask("PUT", `/kv/lock?release=${one}`)).json).toBe(true);
  expect((await ask("PUT", `/kv/lock?acquire=${two}`)).json).toBe(true);
  expect((await ask("GET", "/kv/lock")).json).toMatchObject([{ LockIndex: 2, Session: two }]);
  expect(await ask("PUT", "/kv/lock?acquire=nobody")).toMatchObject({
    status: 500,
    text: 'invalid session "nobody"',
  });
});

test("a lock whose session ended without a release stays free for the lock delay", async () => {
  const { ask } = await serveConsul();
  const slow = await createSession(ask, { LockDelay: "30s" });
  const quick = await createSession(ask, { LockDelay: "1ms" });
  await ask("PUT", `/kv/slow?acquire=${slow}`, "kept");
  await ask("PUT", `/kv/quick?acquire=${quick}`);
  for (const id of [slow, quick, quick]) expect((await ask("PUT", `/session/destroy/${id}`)).json).toBe(true);
  expect((await ask("GET", "/kv/slow?raw")).text).toBe("kept");
  const next = await createSession(ask);
  expect((await ask("PUT", `/kv/slow?acquire=${next}`)).json).toBe(false);
  expect((await ask("PUT", `/kv/quick?acquire=${next}`)).json).toBe(true);
});

/** The key `lock` has just lost its session, which had this delay. `acquire` tries it with another session. */
async function afterEndOfSession(LockDelay: string, Behavior = "release") {
  const served = await serveConsul();
  const { ask } = served;
  const [first, next] = [
    await createSession(ask, { LockDelay, Behavior }),
    await createSession(ask, { TTL: "1h" }),
  ];
  await ask("PUT", `/kv/lock?acquire=${first}`);
  await ask("PUT", `/session/destroy/${first}`);
  const acquire = async (): Promise<boolean> => (await ask("PUT", `/kv/lock?acquire=${next}`)).json;
  return { ...served, acquire };
}

test.each([
  [29_999, false],
  [30_000, true],
])(
  "%i ms after a session with a lock delay of 30 s has ended, the first attempt gets %s",
  async (ms, gets) => {
    const { member, acquire } = await afterEndOfSession("30s");
    member.advance(ms);
    expect(await acquire()).toBe(gets);
  },
);

test.each(["its session", "a client"])("a lock delay outlasts the key, when %s deletes it", async (who) => {
  const { ask, member, acquire } = await afterEndOfSession(
    "30s",
    who === "its session" ? "delete" : "release",
  );
  member.advance(20_000);
  if (who === "a client") await ask("DELETE", "/kv/lock");
  expect([(await ask("GET", "/kv/lock")).status, await acquire()]).toEqual([404, false]);
  await ask("PUT", "/kv/lock", "written again");
  member.advance(9_999);
  expect(await acquire()).toBe(false);
  member.advance(1);
  expect(await acquire()).toBe(true);
});

test("a session is refused in a namespace that its keys would not have", async () => {
  const { ask } = await serveConsul();
  const statusIn = async (Namespace: string) => (await ask("PUT", "/session/create", { Namespace })).status;
  expect([await statusIn("staging"), await statusIn("default")]).toEqual([400, 200]);
});

test("a holder that deletes its lock and ends its session leaves no delay", async () => {
  const { ask } = await serveConsul();
  const first = await createSession(ask, { LockDelay: "30s", Behavior: "delete" });
  await ask("PUT", `/kv/lock?acquire=${first}`);
  await ask("DELETE", "/kv/lock");
  await ask("PUT", `/session/destroy/${first}`);
  expect((await ask("PUT", `/kv/lock?acquire=${await createSession(ask)}`)).json).toBe(true);
});

test("a session without a TTL and without an agent keeps its lock beyond a day", async () => {
  const { ask, core, member } = await serveConsul();
  const [lasting] = [await createSession(ask, { TTL: "" }), await createSession(ask, { TTL: "10h" })];
  await ask("PUT", `/kv/lock?acquire=${lasting}`);
  const hourMs = 3_600_000;
  member.advance(19 * hourMs);
  endFailedSessions(core);
  await expect
    .poll(() => member.registry.lease(`consul/${lasting}`)!.dueAt - member.clusterNow())
    .toBe(24 * hourMs);
  member.advance(19 * hourMs);
  expect((await ask("GET", "/session/list")).json).toMatchObject([{ ID: lasting }]);
  expect((await ask("GET", "/kv/lock")).json).toMatchObject([{ Session: lasting }]);
});

test("a write to the key neither ends its lock delay nor starts it again", async () => {
  const { ask, member, acquire } = await afterEndOfSession("30s");
  member.advance(20_000);
  await ask("PUT", "/kv/lock", "during the delay");
  member.advance(9_000);
  expect(await acquire()).toBe(false);
  member.advance(1_000);
  await ask("PUT", "/kv/lock", "after the delay");
  expect(await acquire()).toBe(true);
});

test("a lock delay lasts, and ends, when later writes have displaced the end of the session from the events (long)", async () => {
  const { ask, member, acquire } = await afterEndOfSession("30s");
  const { revision } = member.registry;
  for (let i = 0; member.registry.compactedRevision <= revision; i += 1)
    await ask("PUT", "/kv/large", String(i).padEnd(1_500_000));
  expect(await acquire()).toBe(false);
  member.advance(30_000);
  expect(await acquire()).toBe(true);
});

test("while cluster time stands still, a lock delay counts from when the member had the end of the session", async () => {
  const { core, acquire } = await afterEndOfSession("30s");
  const note = vi.spyOn(core.shared(LockDelays), "note");
  countLockDelays(core);
  await expect.poll(() => note).toHaveBeenCalled();
  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now() + 15_000);
  onTestFinished(() => clock.mockRestore());
  expect(await acquire()).toBe(false);
  clock.mockImplementation(() => now() + 30_000);
  expect(await acquire()).toBe(true);
});

test("a PUT and a transaction take the same values, and refuse larger ones in the words that Terraform knows", async () => {
  const { ask } = await serveConsul();
  const write = async (bytes: number) => [
    await ask("PUT", "/kv/a", "x".repeat(bytes)),
    await ask("PUT", "/txn", [{ KV: { Verb: "set", Key: "b", Value: btoa("x".repeat(bytes)) } }]),
  ];
  const largest = 1.5 * 1024 * 1024 - 16;
  expect(await write(largest)).toMatchObject([{ status: 200 }, { status: 200 }]);
  const refused = { status: 413, text: expect.stringContaining("too large") };
  for (const bytes of [largest + 1, 5_000_000]) expect(await write(bytes)).toMatchObject([refused, refused]);
});

test("a transaction changes all of its keys or none", async () => {
  const { ask } = await serveConsul();
  const KV = (Verb: string, Key: string, more: object = {}): object => ({ KV: { Verb, Key, ...more } });
  const Value = Buffer.from("x").toString("base64");
  const body = JSON.stringify([KV("check-not-exists", "b"), KV("set", "a", { Value, Flags: 1 })]);
  const made = await ask("PUT", "/txn", body.replace('"Flags":1', `"Flags":${lockFlags}`));
  expect(made.text).toContain(`"Flags":${lockFlags}`);
  expect(made).toMatchObject({ status: 200, json: { Errors: null, Results: [{ KV: { Key: "a" } }] } });
  const refused = await ask("PUT", "/txn", [KV("delete", "a"), KV("cas", "b", { Index: 7 })]);
  expect(refused).toMatchObject({ status: 409, json: { Results: null, Errors: [{ OpIndex: 1 }] } });
  expect((await ask("PUT", "/txn", [KV("get", "a")])).json.Results).toMatchObject([{ KV: { Value } }]);
  const wrong = await ask("PUT", "/txn", [KV("lock", "b"), KV("get", "b"), KV("get", "a")]);
  expect(wrong.json.Errors).toEqual([
    { OpIndex: 0, What: "missing session" },
    { OpIndex: 1, What: `key "b" doesn't exist` },
  ]);
});

test("a transaction may name a key several times, and each operation sees those before it", async () => {
  const { ask } = await serveConsul();
  const KV = (verb: string, key: string, value = ""): object => ({
    kv: { verb, key, value: Buffer.from(value).toString("base64") },
  });
  const { json } = await ask("PUT", "/txn", [
    KV("set", "a/1", "x"),
    KV("get", "a/1"),
    KV("delete-tree", "a/"),
    KV("check-not-exists", "a/1"),
    KV("set", "a/2", "y"),
    KV("get-tree", "a/"),
    KV("get-or-empty", "b"),
  ]);
  // oxlint-disable-next-line typescript/no-explicit-any -- a test looks into it freely
  const shown = json.Results.map((result: any) => [result.KV.Key, atob(result.KV.Value ?? "")]);
  expect(shown).toEqual([
    ["a/1", ""],
    ["a/1", "x"],
    ["a/2", ""],
    ["a/2", "y"],
    ["b", ""],
  ]);
  expect((await ask("GET", "/kv/a?keys")).json).toEqual(["a/2"]);
});

test.each(["get-tree", "get", "get-or-empty"])(
  "a transaction that repeats a large %s is refused before it writes",
  async (Verb) => {
    const { ask } = await serveConsul();
    await ask("PUT", "/kv/a/1", "x".repeat(500_000));
    const read = { KV: { Verb, Key: "a/1" } };
    const write = { KV: { Verb: "set", Key: "b", Value: "" } };
    expect((await ask("PUT", "/txn", [read, read])).json.Results).toHaveLength(2);
    const refused = await ask("PUT", "/txn", [write, ...Array.from({ length: 100 }, () => read)]);
    expect(refused.text).toContain("Ask for less at a time");
    expect((await ask("GET", "/kv/b")).status).toBe(404);
  },
);

test("those who watch the sessions hear of a new one", async () => {
  const { ask } = await serveConsul();
  const { index } = await ask("GET", "/session/list");
  const changed = ask("GET", `/session/list?index=${index}&wait=10s`);
  const id = (await ask("PUT", "/session/create", { ttl: "10s", behavior: "delete", name: "py" })).json.ID;
  expect((await changed).json).toMatchObject([{ ID: id, Name: "py", TTL: "10s", Behavior: "delete" }]);
});

test("an answer that would be too large is refused", () => {
  const value = Buffer.alloc(1024 * 1024);
  const key = { name: "consul/a", createRevision: 1, modRevision: 1, version: 1, lease: "", value };
  const keys = Array.from({ length: 33 }, () => ({ ...key, createdAt: 0, modifiedAt: 0 }));
  expect([...entriesOf(keys.slice(1))]).toHaveLength(32);
  expect(() => entriesOf(keys)).toThrow("Ask for a longer prefix");
});

test("what is not valid is refused with the reason", async () => {
  const { ask } = await serveConsul();
  expect(await ask("PUT", "/kv/a?flags=-1")).toMatchObject({ status: 400 });
  expect(await ask("PUT", "/kv/a?flags=18446744073709551616")).toMatchObject({ status: 400 });
  expect(await ask("PUT", "/kv/")).toMatchObject({ status: 400 });
  expect(await ask("PUT", "/txn", [{ KV: { Verb: "explode", Key: "a" } }])).toMatchObject({ status: 400 });
  expect(await ask("PUT", "/txn", "nonsense")).toMatchObject({ status: 400 });
  expect(await ask("PUT", "/session/create", { TTL: "soon" })).toMatchObject({ status: 400 });
});

test("parameters that contradict each other are refused, and nothing is changed", async () => {
  const { ask } = await serveConsul();
  await ask("PUT", "/kv/a", "x");
  expect((await ask("PUT", `/kv/a?cas=0&acquire=${await createSession(ask)}`, "y")).status).toBe(400);
  expect((await ask("DELETE", "/kv/a?recurse&cas=77")).status).toBe(400);
  expect((await ask("GET", "/kv/a?raw")).text).toBe("x");
});

test("a write that seems to change nothing asks the leader before it is acknowledged", async () => {
  const { ask, member } = await serveConsul();
  const read = vi.spyOn(member, "read");
  await ask("PUT", "/kv/a", "x");
  expect(read).not.toHaveBeenCalled();
  await ask("PUT", "/kv/a", "x");
  await ask("PUT", "/kv/a?cas=0", "y");
  await ask("DELETE", "/kv/b?cas=5");
  expect(read).toHaveBeenCalledTimes(3);
});

test("a deletion goes through the log without a comparison, also if this member has no such key", async () => {
  const { ask, member } = await serveConsul();
  const submit = vi.spyOn(member, "submit");
  expect((await ask("DELETE", "/kv/b")).text).toBe("true");
  expect(submit.mock.calls.map(([command]) => command)).toMatchObject([
    { compare: [], success: [{ kind: "delete" }] },
  ]);
});

test("a client with the index of its old cluster gets the present index, long before its wait ends", async () => {
  const { ask, put } = await serveConsul();
  await ask("PUT", "/kv/a/1", "x");
  await put("/agent/service/register", { Name: "web" });
  const paths = ["/kv/a/?recurse&", "/kv/a/1?", "/kv/none?", "/health/service/web?", "/catalog/services?"];
  const replies = await Promise.all(paths.map((path) => ask("GET", `${path}index=${2n ** 63n}&wait=10m`)));
  expect(replies.map(({ index }) => index)).toEqual([3, 2, 3, 3, 3]);
});

test("a session ends when one of its checks fails, and cannot be created with a failing check", async () => {
  const { ask, put, core } = await serveConsul();
  endFailedSessions(core);
  await put("/agent/service/register", { Name: "db", Check: { TTL: "1h" } });
  const session = { LockDelay: "1ms", ServiceChecks: [{ ID: "service:db" }] };
  expect((await ask("PUT", "/session/create", session)).text).toBe("Check 'service:db' is in critical state");
  expect((await ask("PUT", "/session/create", { NodeChecks: ["no"] })).text).toBe(
    "Missing check 'no' registration",
  );
  await put("/agent/check/pass/service:db");
  const [id, other] = [await createSession(ask, session), await createSession(ask)];
  await ask("PUT", `/kv/leader?acquire=${id}`);
  const released = ask("GET", `/kv/leader?index=${(await ask("GET", "/kv/leader")).index}`);
  await put("/agent/check/fail/service:db");
  expect((await released).json[0].Session).toBeUndefined();
  expect((await ask("GET", "/session/list")).json).toMatchObject([{ ID: other }]);
});

test("an index may have 64 bits, flags may be null, and a transaction that reads reports the leader", async () => {
  const { ask } = await serveConsul();
  const set = '[{"KV": {"Verb": "set", "Key": "a", "Flags": null, "Index": 1234567890123456789}}]';
  expect((await ask("PUT", "/txn", set)).status).toBe(200);
  expect((await ask("PUT", "/kv/a?cas=1234567890123456789")).json).toBe(false);
  expect((await ask("PUT", "/txn", [{ KV: { Verb: "get", Key: "a" } }])).json.KnownLeader).toBe(true);
});

test("a transaction refuses a value that is not Base64, and takes one with line breaks", async () => {
  const { ask } = await serveConsul();
  const set = (Value: string | null) => ask("PUT", "/txn", [{ KV: { Verb: "set", Key: "a", Value } }]);
  expect([(await set(null)).status, (await set("YWJj\nZA==\n")).status]).toEqual([200, 200]);
  expect(await set("db.example.com:5432")).toMatchObject({
    status: 400,
    text: expect.stringContaining('/0/KV/Value must be Base64; got "db.example.com:5432"'),
  });
  expect((await ask("GET", "/kv/a?raw")).text).toBe("abcd");
});

test("a transaction may have 128 operations, and a longer one gets 413 as in Consul", async () => {
  const { ask } = await serveConsul();
  const send = (length: number) =>
    ask(
      "PUT",
      "/txn",
      Array.from({ length }, (_, i) => ({ KV: { Verb: "set", Key: `k${i}` } })),
    );
  expect((await send(128)).status).toBe(200);
  expect(await send(129)).toMatchObject({
    status: 413,
    text: expect.stringContaining("too many operations"),
  });
});

test("a namespace in a transaction and an empty `cas` are refused, and change nothing", async () => {
  const { ask } = await serveConsul();
  await ask("PUT", "/kv/shop/a", "1");
  const deleteIn = (Namespace: string) =>
    ask("PUT", "/txn", [{ KV: { Verb: "delete-tree", Key: "shop/", Namespace } }]);
  expect([(await deleteIn("staging")).status, (await ask("PUT", "/kv/shop/b?cas=", "1")).status]).toEqual([
    400, 400,
  ]);
  expect((await ask("GET", "/kv/shop?keys")).json).toEqual(["shop/a"]);
  expect((await deleteIn("")).status).toBe(200);
});
