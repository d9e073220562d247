/** Paths with a doubled slash. */

import { expect, test } from "vitest";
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
  return { consul, ask, keys: async () => (await ask("GET", "/kv?keys")).json };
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

test("keys that are stored with a doubled slash stay reachable, and new keys join their folder", async () => {
  const { ask, keys } = await serveKeys("/x", "q//r", "q/r", "q/s");
  for (const name of ["/x", "q//r", "q/r"]) expect((await ask("GET", `//kv/${name}?raw`)).text).toBe(name);
  expect((await ask("GET", "/kv/q//s?raw")).text).toBe("q/s");
  await ask("PUT", "/kv/q//new");
  await ask("DELETE", "/kv/q//r");
  expect((await ask("GET", "/kv/q//?keys")).json).toEqual(["q//new"]);
  await ask("DELETE", "/kv/q//?recurse");
  expect(await keys()).toEqual(["/x", "q/r", "q/s"]);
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
  expect((await ask("GET", "/kv/q//secret", "double")).status).toBe(404);
  await ask("DELETE", "/kv/q//?recurse", "double");
  await ask("PUT", "/kv/q//r", "double", "own");
  expect(await keys()).toEqual(["q//r", "q/r", "q/secret"]);
  expect((await ask("GET", "/kv/q//r?raw", "double")).text).toBe("own");
  expect((await ask("GET", "/kv/q//r?raw", "single")).text).toBe("q/r");
  expect((await ask("GET", "/kv?keys", "")).status).toBe(404);
});

test("a lock with a doubled slash has one holder, whichever spelling the tokens cover, and its watcher sees it", async () => {
  const { ask, keys } = await serveKeys("other");
  const { index } = await ask("GET", "/kv/q//lock");
  const waiting = ask("GET", `/kv/q//lock?index=${index}&wait=1m`);
  const acquire = async (token: string): Promise<unknown> => {
    const { ID } = (await ask("PUT", "/session/create", token, { TTL: "1m" })).json as { ID: string };
    return (await ask("PUT", `/kv/q//lock?acquire=${ID}`, token)).json;
  };
  expect([await acquire("admin"), await acquire("double")]).toEqual([true, false]);
  expect((await waiting).json).toMatchObject([{ Key: "q//lock" }]);
  expect(await keys()).toEqual(["other", "q//lock"]);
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
