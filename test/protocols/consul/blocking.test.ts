/** Which changes end Consul's blocking queries. `compatibility/consul/blocking.test.ts` compares them with Consul. */

import { expect, onTestFinished, test, vi } from "vitest";
import { EmptyWaits } from "../../../src/protocols/consul/keys/empty-waits.ts";
import { aKey } from "../../support/values/commands.ts";
import { serveConsul } from "./serve-consul.ts";

test("another key ends the wait for an empty prefix, and every later wait with that index", async () => {
  const { ask } = await serveConsul();
  const { index } = await ask("GET", "/kv/config/application/?recurse");
  const wait = () => ask("GET", `/kv/config/application/?recurse&index=${index}&wait=10m`);
  const waiting = wait();
  await ask("PUT", "/kv/config/shop/data", "x");
  expect(await waiting).toMatchObject({ status: 404, index: index + 1 });
  expect(await wait()).toMatchObject({ status: 404, index: index + 1 });
});

test("services and events leave the index of an empty prefix alone", async () => {
  const { ask, put, register } = await serveConsul();
  const { index } = await ask("GET", "/kv/none/?recurse");
  await register("a");
  await put("/event/fire/deploy");
  expect((await ask("GET", `/kv/none/?recurse&index=${index}&wait=20ms`)).index).toBe(index);
});

test("other keys end waits at a limited rate, which delays neither an old index nor a real change", async () => {
  const { ask, core, member } = await serveConsul();
  await ask("PUT", "/kv/busy", "1");
  const old = (await ask("GET", "/kv/none/?recurse")).index;
  member.advance(10_000);
  await ask("PUT", "/kv/busy", "2");
  vi.useFakeTimers({ toFake: ["setInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  let ended = 0;
  for (let i = 0; i < 10_000; i += 1) core.shared(EmptyWaits).add(0, () => (ended += 1));
  vi.advanceTimersByTime(2_000);
  expect(ended).toBe(1_000);
  vi.advanceTimersByTime(1_000);
  ended = 0;
  vi.advanceTimersByTime(10_000);
  expect(ended).toBe(1_000);

  const { index } = await ask("GET", `/kv/none/?recurse&index=${old}&wait=10m`);
  const waiting = ask("GET", `/kv/none/?recurse&index=${index}&wait=10m`);
  await ask("PUT", "/kv/none/now", "x");
  expect((await waiting).status).toBe(200);
});

test("a deletion between two requests ends the second, however many deletions follow (long)", async () => {
  const { ask, put } = await serveConsul();
  for (const key of ["a/1", "a/2", "b/1"]) await ask("PUT", `/kv/${key}`, "x");
  const { index } = await ask("GET", "/kv/a/?keys");
  await ask("DELETE", "/kv/a/2");
  const keys = async (): Promise<unknown> => (await ask("GET", `/kv/a/?keys&index=${index}&wait=10m`)).json;
  expect(await keys()).toEqual(["a/1"]);
  expect((await ask("GET", `/kv/b/?keys&index=${index}&wait=20ms`)).index).toBe(index);
  // Their names have more than the 2 MiB that a member remembers.
  for (let round = 0; round < 40; round += 1) {
    const names = Array.from({ length: 64 }, (_, i) => `c/${round}/${i}/${"x".repeat(900)}`);
    expect(
      await put(
        "/txn",
        names.map((Key) => ({ KV: { Verb: "set", Key } })),
      ),
    ).toBe(200);
    await ask("DELETE", "/kv/c/?recurse");
  }
  expect(await keys()).toEqual(["a/1"]);
});

test("a restore ends the wait for a prefix, because the changes before it are not known", async () => {
  const { ask, member } = await serveConsul();
  await ask("PUT", "/kv/a/1", "x");
  const { index } = await ask("GET", "/kv/a/?keys");
  member.registry.leapAhead();
  expect((await ask("GET", `/kv/a/?keys&index=${index}&wait=10m`)).index).toBeGreaterThan(index);
});

test("a consumer of rpcx learns of an instance that left between two requests", async () => {
  const { ask, register, member } = await serveConsul();
  await register("a", {}, "Arith");
  await register("b", { port: 81 }, "Arith");
  const { index } = await ask("GET", "/kv/rpcx/Arith?recurse");
  member.commit({ kind: "deregister", ...aKey("a", "Arith"), incarnation: null });
  expect((await ask("GET", `/kv/rpcx/Arith?recurse&index=${index}&wait=10m`)).json).toHaveLength(1);
});

test("the service consul follows the checks of the members' nodes", async () => {
  const { read, put } = await serveConsul();
  const { index, body } = await read("/health/service/consul");
  const { Node, Address } = body[0].Node;
  const waiting = read(`/health/service/consul?index=${index}&wait=10m`);
  await put("/catalog/register", { Node, Address, Check: { Name: "disk" } });
  expect((await waiting).body[0].Checks).toContainEqual(expect.objectContaining({ CheckID: "disk" }));
});

test("the hash of an agent's service does not change with its health", async () => {
  const { read, put } = await serveConsul();
  await put("/agent/service/register", { Name: "web", Check: { TTL: "1h" } });
  const { ContentHash } = (await read("/agent/service/web")).body;
  await put("/agent/check/pass/service:web");
  expect((await read("/agent/service/web")).body).toMatchObject({ ContentHash });
});
