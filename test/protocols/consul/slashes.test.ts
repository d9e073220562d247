/** Paths with a doubled slash. */

import { expect, test, vi } from "vitest";
import { aToken } from "../../guarantees/world.ts";
import { serveConsul } from "./serve-consul.ts";

const team = (name: string, ...selectors: string[]) => aToken(name, { read: selectors, write: selectors });
const tokens = [
  aToken("admin"),
  team("single", "keys:q/r", "services:web"),
  team("double", "keys:q//", "services:db"),
];

/** Each key has its name as its value. A transaction takes names as they are written. */
async function serveKeys(...names: string[]) {
  const consul = await serveConsul({ tokens });
  const ask = (method: string, path: string, token = "admin", body?: string | object) =>
    consul.ask(method, path, body, { "X-Consul-Token": token });
  await ask(
    "PUT",
    "/txn",
    "admin",
    names.map((Key) => ({ KV: { Verb: "set", Key, Value: btoa(Key) } })),
  );
  /** Opens a session. The function gives `true`, `false`, or the text of an error. */
  const lockAs = async (token: string) => {
    const { ID } = (await ask("PUT", "/session/create", token, { TTL: "1m" })).json as { ID: string };
    return async (key: string, verb = "acquire"): Promise<unknown> => {
      const { json, text } = await ask("PUT", `/kv/${key}?${verb}=${ID}`, token);
      return json ?? text;
    };
  };
  return { consul, ask, lockAs, keys: async () => (await ask("GET", "/kv?keys")).json };
}

test("a doubled slash reads and writes the key with a single one", async () => {
  const { ask, keys } = await serveKeys("app/db");
  for (const path of ["/kv/app//db", "/kv//app/db", "//kv/app///db", "/kv/app%2F%2Fdb"])
    expect((await ask("GET", `${path}?raw`)).text).toBe("app/db");
  expect((await ask("GET", "/kv/app//?keys")).json).toEqual(["app/db"]);
  await ask("PUT", "/kv/app//new");
  await ask("DELETE", "/kv//app/db");
  expect(await keys()).toEqual(["app/new"]);
});

test("keys that are stored with a doubled slash stay reachable, and new keys get single slashes", async () => {
  const { ask, keys } = await serveKeys("/x", "q//r", "q/r", "q/s");
  for (const name of ["/x", "q//r", "q/r"]) expect((await ask("GET", `//kv/${name}?raw`)).text).toBe(name);
  expect((await ask("GET", "/kv/q//s?raw")).text).toBe("q/s");
  await ask("PUT", "/kv/q//new");
  await ask("DELETE", "/kv/q//r");
  expect((await ask("GET", "/kv/q//?keys")).json).toEqual(["q/new", "q/r", "q/s"]);
  await ask("DELETE", "/kv//?recurse");
  expect(await keys()).toEqual(["q/new", "q/r", "q/s"]);
});

test("a list has the keys of both spellings, each once", async () => {
  const { ask } = await serveKeys("/q/a/old", "/other", "q//old", "q//b/old");
  await ask("PUT", "/kv//q/new");
  const list = async (path: string): Promise<unknown> =>
    (await ask("GET", `/kv/${path}?keys&separator=/`)).json;
  expect(await list("/q/")).toEqual(["/q/a/", "q//", "q/new"]);
  expect(await list("q//")).toEqual(["q//b/", "q//old", "q/new"]);
  expect((await ask("GET", "/kv/q//?keys", "double")).json).toEqual(["q//b/old", "q//old"]);
});

test.each(["PUT", "DELETE"])(
  "a blocking list does not miss a %s under its other spelling",
  async (method) => {
    const { ask } = await serveKeys("/q/old", "q/new");
    const { index } = await ask("GET", "/kv//q/?keys");
    await ask(method, "/kv//q/new");
    expect((await ask("GET", `/kv//q/?keys&index=${index}&wait=1m`)).index).toBeGreaterThan(index);
  },
);

const spellings = ["q/r/lock", "/q/r/lock", "q//r/lock", "//q/r///lock"];

test.each(
  [["/other", "q//other"], ...spellings.map((name) => [name]), spellings].map((stored) => ({ stored })),
)("a lock has one holder under all spellings, with the stored keys $stored", async ({ stored }) => {
  const { lockAs } = await serveKeys(...stored);
  const [holder, other] = [await lockAs("admin"), await lockAs("admin")];
  for (const [i, path] of spellings.entries()) {
    expect(await holder(path)).toBe(true);
    for (const again of spellings) expect(await other(again)).toBe(false);
    expect(await holder(spellings.at(i - 1)!, "release")).toBe(true);
  }
});

test("locks with similar names do not wait for each other", async () => {
  const names = ["/q/r", "q//r/", "q//rs", "/q", "q//r/s", "//r", `${"a/".repeat(1_000)}b`];
  const { lockAs } = await serveKeys(...names);
  for (const name of names) expect(await (await lockAs("admin"))(name)).toBe(true);
});

test("a path with an empty segment deletes another tree only if the client follows a redirect", async () => {
  const { consul, ask, keys } = await serveKeys("app/db", "other");
  const remove = async (path: string) =>
    (
      await fetch(`http://127.0.0.1:${consul.port}/v1/${path}?recurse&token=admin`, {
        method: "DELETE",
        redirect: "manual",
      })
    ).status;
  for (const path of ["kv/app//", "kv//", "kv/app//db", "kv//app/"]) expect(await remove(path)).toBe(301);
  expect(await remove("kv")).toBe(405);
  expect(await keys()).toEqual(["app/db", "other"]);
  await ask("DELETE", "/kv/app//?recurse");
  expect(await keys()).toEqual(["other"]);
});

test("rights are checked on the key that is finally used", async () => {
  const { ask, keys } = await serveKeys("q/r", "q/secret");
  for (const method of ["GET", "PUT", "DELETE"])
    expect((await ask(method, "/kv/q//secret", "single")).status).toBe(403);
  expect((await ask("GET", "/kv/q//r?raw", "single")).text).toBe("q/r");
  expect((await ask("GET", "/kv/q//secret", "double")).status).toBe(404);
  for (const path of ["/kv/q//secret", "/kv/q//?recurse"]) await ask("DELETE", path, "double");
  await ask("PUT", "/kv/q//r", "double", "own");
  expect(await keys()).toEqual(["q//r", "q/r", "q/secret"]);
  expect((await ask("GET", "/kv/q//r?raw", "double")).text).toBe("own");
  expect((await ask("GET", "/kv/q//r?raw", "single")).text).toBe("q/r");
  expect((await ask("GET", "/kv?keys", "")).status).toBe(404);
});

test("a new lock is one key under both spellings, beside the other keys of its folder", async () => {
  const { ask, keys, lockAs } = await serveKeys("q/other");
  const [first, second] = [await lockAs("single"), await lockAs("admin")];
  expect([await first("q//r"), await second("q/r"), await second("q//r")]).toEqual([true, false, false]);
  expect(await keys()).toEqual(["q/other", "q/r"]);
  expect((await ask("GET", "/kv/q//?keys")).json).toEqual(["q/other", "q/r"]);
});

test("tokens that cover different spellings take turns at one lock", async () => {
  const { lockAs } = await serveKeys("other");
  const holders = [await lockAs("single"), await lockAs("double"), await lockAs("admin")];
  for (const holder of [...holders, ...holders]) {
    expect(await holder("q//r")).toBe(true);
    for (const other of holders.filter((one) => one !== holder)) expect(await other("q//r")).toBe(false);
    expect(await holder("q//r", "release")).toBe(true);
  }
});

test.each([
  ["acquire", "admin", "double", "q//lock"],
  ["acquire", "double", "admin", "q//lock"],
  ["acquire", "double", "admin", "q/lock"],
  ["cas", "admin", "double", "q//lock"],
  ["cas", "double", "admin", "q//lock"],
])(
  "of two simultaneous %s that choose different spellings, only the first creates its key (%s, %s at %s)",
  async (verb, first, second, secondPath) => {
    const names = [first, second];
    const { consul, ask, keys, lockAs } = await serveKeys("other");
    const create = (token: string) => async (key: string) =>
      (await ask("PUT", `/kv/${key}?cas=0`, token)).json as unknown;
    const writers = await Promise.all(
      names.map(async (token) => (verb === "cas" ? create(token) : lockAs(token))),
    );
    const submit = vi.spyOn(consul.member, "submit");
    consul.member.held = [];
    const results: Promise<unknown>[] = [];
    for (const write of writers) {
      results.push(write(results.length === 0 ? "q//lock" : secondPath));
      await expect.poll(() => submit.mock.calls.length).toBe(results.length);
    }
    consul.member.release();
    expect(await Promise.all(results)).toEqual([true, false]);
    expect(await keys()).toEqual(["other", names[0] === "admin" ? "q/lock" : "q//lock"]);
  },
);

test.each([
  ["DELETE", "/kv/q//lock", undefined],
  ["PUT", "/txn", [{ KV: { Verb: "delete", Key: "q//lock" } }]],
])(
  "a lock that is stored with a doubled slash is one key, which %s %s removes",
  async (method, path, body) => {
    const { ask, keys, lockAs } = await serveKeys("q//lock", "q//other");
    const [first, second] = [await lockAs("admin"), await lockAs("admin")];
    expect([await first("q//lock"), await first("q//lock"), await second("q//lock")]).toEqual([
      true,
      true,
      false,
    ]);
    await ask(method, path, "admin", body);
    expect([await keys(), await second("q//lock")]).toEqual([["q//other"], true]);
  },
);

test("a lock waits for the holder of its other spelling, and leaves that key as it is", async () => {
  const { ask, lockAs } = await serveKeys("q//lock", "q/lock");
  const [first, second] = [await lockAs("admin"), await lockAs("admin")];
  expect([await first("q//lock"), await first("q//lock", "release")]).toEqual([true, true]);
  expect((await ask("GET", "/kv/q/lock?raw")).text).toBe("q/lock");
  expect([await second("q/lock"), await first("q//lock")]).toEqual([true, false]);
});

test("a transaction waits for a lock that was taken through the same path", async () => {
  const { ask, lockAs } = await serveKeys("other");
  const holder = await lockAs("admin");
  const { ID } = (await ask("PUT", "/session/create", "admin", { TTL: "1m" })).json as { ID: string };
  const lock = async (): Promise<number> =>
    (await ask("PUT", "/txn", "admin", [{ KV: { Verb: "lock", Key: "q//lock", Session: ID } }])).status;
  expect([await holder("q//lock"), await lock()]).toEqual([true, 409]);
  expect([await holder("q//lock", "release"), await lock(), await holder("q//lock")]).toEqual([
    true,
    200,
    false,
  ]);
});

test("a session cannot take both spellings, so one release frees its lock", async () => {
  const { ask, lockAs } = await serveKeys("other");
  const holder = await lockAs("admin");
  await holder("q//lock");
  const [{ Session }] = (await ask("GET", "/kv/q/lock")).json as [{ Session: string }];
  const again = await ask("PUT", "/txn", "admin", [{ KV: { Verb: "lock", Key: "q//lock", Session } }]);
  expect([again.status, await holder("q//lock", "release")]).toEqual([409, true]);
  expect(await (await lockAs("admin"))("q//lock")).toBe(true);
});

test("a lock waits for the lock delay of its other spelling", async () => {
  const { ask, lockAs } = await serveKeys("other");
  await (
    await lockAs("admin")
  )("q//lock");
  const [{ Session }] = (await ask("GET", "/kv/q/lock")).json as [{ Session: string }];
  await ask("PUT", `/session/destroy/${Session}`);
  expect(await (await lockAs("double"))("q//lock")).toBe(false);
});

test("a held lock keeps its holder when its other spelling is created", async () => {
  const { ask, lockAs } = await serveKeys("other");
  const holder = await lockAs("admin");
  expect(await holder("q//lock")).toBe(true);
  await ask("PUT", "/txn", "admin", [{ KV: { Verb: "set", Key: "q//lock" } }]);
  const others = [await lockAs("admin"), await lockAs("double")];
  for (const other of others) expect(await other("q//lock")).toBe(false);
  expect(await holder("q//lock")).toBe(true);
  expect([await holder("q//lock", "release"), await others[1]!("q//lock")]).toEqual([true, true]);
});

test.each([
  ["admin", "q/lock"],
  ["double", "q//lock"],
])("a blocking query ends when the token %s creates the key as %s", async (token, Key) => {
  const { consul, ask, lockAs } = await serveKeys("other");
  const lock = await lockAs(token);
  const { index } = await ask("GET", "/kv/q//lock");
  const before = consul.member.reads;
  const waiting = ask("GET", `/kv/q//lock?index=${index}&wait=1m`);
  await expect.poll(() => consul.member.reads).toBeGreaterThan(before);
  await lock("q//lock");
  const { json, index: after } = await waiting;
  expect(json).toMatchObject([{ Key, ModifyIndex: after }]);
});

test("services and checks are found with a doubled slash, by tokens that cover them", async () => {
  const { ask } = await serveKeys();
  for (const ID of ["a/b", "a//b"])
    await ask("PUT", "/agent/service//register", "single", { ID, Name: "web", Check: { TTL: "1m" } });
  for (const [token, status] of [
    ["double", 403],
    ["single", 200],
  ] as const) {
    expect((await ask("GET", "/health/service//web", token)).status).toBe(status);
    expect((await ask("PUT", "/agent/check/pass//service:a/b", token)).status).toBe(status);
    expect((await ask("PUT", "//agent/service/deregister/a//b", token)).status).toBe(status);
  }
  expect((await ask("GET", "/health//service//web?passing")).json).toMatchObject([
    { Service: { ID: "a/b" } },
  ]);
});

test("a member refuses a local write that an older agent has forwarded", async () => {
  const { put } = await serveConsul();
  expect(await put("//agent/maintenance?enable=true", {}, { "X-Rollcall-Node": "web-1" })).toBe(404);
});
