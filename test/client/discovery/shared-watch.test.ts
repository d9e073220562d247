/** Many lists over one stream. */

import { hash } from "node:crypto";
import { expect, onTestFinished, test } from "vitest";
import { accessRights } from "../../../src/base/lib/access-token.ts";
import { Registry, type Service } from "../../../src/client/registry.ts";
import { LoadReader, loadsMax } from "../../../src/protocols/native/watch/loads.ts";
import { serve } from "../../protocols/native/harness.ts";
import { startClient as start } from "../../support/clients/client-registry.ts";
import { HandClock } from "../../support/time/hand-clock.ts";
import { seededRandom } from "../../support/random.ts";

const ids = (list: Service): string => list.instances.map(({ id }) => id).join(" ");
const names = (count: number, prefix = "s"): string[] => Array.from({ length: count }, (_, i) => prefix + i);
const listed = (lists: readonly Service[]) => Promise.all(lists.map((list) => list.ready({ min: 0 })));

test("lists that begin together take one request for each namespace, and one more when their member dies", async () => {
  const { fake, registry } = await start(2);
  const lists = names(30).map((name) => registry.service(name));
  const other = registry.service("s0", { namespace: "staging" });
  await listed([...lists, other]);
  expect(fake.received).toHaveLength(2);
  await fake.kill("n1");
  for (const { name } of lists) fake.put(name, name);
  await expect.poll(() => lists.map(ids)).toEqual(names(30));
  await expect.poll(() => fake.openWatches).toEqual(["n2", "n2"]);
  expect([fake.received.length, ids(other)]).toEqual([4, ""]);
});

test("a list stays current while the stream for an added list does not open", async () => {
  const { fake, registry } = await start();
  const first = await registry.service("first").ready({ min: 0 });
  fake.misbehave = () => "hang";
  registry.service("second");
  await expect.poll(() => fake.received).toHaveLength(2);
  fake.put("first", "a");
  await expect.poll(() => ids(first)).toBe("a");
});

test("a closed list leaves the stream without a change to the others, and the last one ends it", async () => {
  const { fake, registry } = await start();
  fake.put("kept", "a");
  const kept = await registry.service("kept").ready();
  const changes: number[] = [];
  kept.on("change", ({ length }) => changes.push(length));
  await (await registry.service("dropped").ready({ min: 0 })).close();
  await expect.poll(() => fake.received.at(-1)?.query.getAll("service")).toEqual(["kept"]);
  await expect.poll(() => fake.openWatches).toHaveLength(1);
  fake.put("kept", "b");
  await expect.poll(() => changes).toEqual([2]);
  await kept.close();
  await expect.poll(() => fake.openWatches).toEqual([]);
});

test("the snapshot of a member that is behind does not take a list back", async () => {
  const { fake, registry } = await start();
  const instance = fake.put("first", "a");
  const first = await registry.service("first").ready();
  fake.broadcast({ type: "put", revision: 9, instance: { ...instance, id: "b" } });
  await first.ready({ min: 2 });
  await registry.service("second").ready({ min: 0 });
  expect(ids(first)).toBe("a b");
});

test("while streams break, the lists are read one at a time, and one that fails holds up no other", async () => {
  const clock = new HandClock();
  const { fake, registry } = await start(1, { timeoutMs: 30_000 }, { clock, random: () => 0.5 });
  const busy = { status: 429, body: { code: "rate_limited" }, headers: { "retry-after": "60" } };
  fake.misbehave = ({ path }) => (path === "/v1/watch" ? "break" : path.includes("s0") ? busy : undefined);
  const lists = names(3).map((name) => registry.service(name));
  const sources = () => clock.advance(100).then(() => lists.map(({ state }) => state.source));
  await expect.poll(sources).toEqual(["none", "poll", "poll"]);
  fake.misbehave = () => undefined;
  await expect.poll(sources).toEqual(["watch", "watch", "watch"]);
  expect(fake.openWatches).toHaveLength(1);
});

test("at a member that has had no leader yet, a first list does not wait for each empty service in turn", async () => {
  const clock = new HandClock();
  const { fake, registry } = await start(1, { timeoutMs: 1_000 }, { clock, random: () => 0.5 });
  const unsure = { status: 503, body: { code: "unavailable", retryable: true } };
  fake.put("web", "a");
  fake.misbehave = ({ path }) => (path.includes("web") ? undefined : unsure);
  for (const name of names(20)) registry.service(name);
  const web = registry.service("web");
  await expect.poll(() => clock.advance(100).then(() => ids(web))).toBe("a");
  expect(fake.received.filter(({ path }) => path === "/v1/watch").length).toBeLessThan(20);
});

test.each([1, 2, 3])(
  "lists that come and go between changes and restarts end up right, seed %i",
  async (seed) => {
    const random = seededRandom(seed);
    const any = (count: number): number => Math.floor(random() * count);
    const { fake, registry } = await start();
    const open = new Map<string, Service>();
    for (let step = 0; step < 200; step += 1) {
      const [name, id, action] = [`s${any(6)}`, `i${any(3)}`, any(20)];
      if (action < 7) fake.put(name, id);
      else if (action < 12) fake.expire(name, id);
      else if (action === 12) await fake.kill("n1").then(() => fake.revive("n1"));
      else if (!open.has(name)) open.set(name, registry.service(name));
      else if (open.size > 1)
        await open
          .get(name)!
          .close()
          .then(() => open.delete(name));
      await new Promise(setImmediate);
    }
    for (const [name, list] of open) {
      const expected = names(3, "i").filter((id) => fake.get(name, id) !== undefined);
      await expect.poll(() => [ids(list), list.state.source]).toEqual([expected.join(" "), "watch"]);
    }
    await expect.poll(() => fake.openWatches).toHaveLength(1);
  },
);

function clientAt(servers: string, token?: string): Registry {
  const registry = new Registry(
    { servers, token, timeoutMs: 60_000, attemptTimeoutMs: 60_000 },
    { random: () => 0.05 },
  );
  onTestFinished(() => registry.close());
  return registry;
}

test("a service that the token may not read disturbs no other, and is followed once it may", async () => {
  const sha256 = hash("sha256", "admin", "buffer");
  const { url, ask } = await serve({
    tokens: [{ name: "admin", sha256, rights: accessRights, namespace: null, servicePrefix: null }],
    watchLimits: { reconnectWithinMs: 1 },
  });
  const admin = (method: string, path: string, body: object) =>
    ask(method, path, { body, headers: { authorization: "Bearer admin" } });
  const grants = { read: ["services:shop"] };
  const registry = clientAt(
    url,
    (await admin("POST", "/v1/tokens", { name: "t", grants })).json.token as string,
  );
  const [bank, shop] = [registry.service("bank"), registry.service("shop")];
  const mustFollow = async (list: Service, id: string): Promise<void> => {
    await admin("PUT", `/v1/services/${list.name}/instances/${id}`, { host: "10.0.0.1", port: 1 });
    await expect.poll(() => ids(list)).toContain(id);
    await expect.poll(() => list.state).toMatchObject({ source: "watch", lastError: null });
  };
  await expect(bank.ready()).rejects.toMatchObject({ code: "forbidden" });
  expect(shop.state.lastError).toBeNull();
  await mustFollow(shop, "a");
  await admin("PATCH", "/v1/tokens/t", { grants: { read: ["services"] } });
  await mustFollow(bank, "b");
  await admin("PATCH", "/v1/tokens/t", { grants });
  await expect.poll(() => bank.state.lastError).toMatchObject({ code: "forbidden" });
  await mustFollow(shop, "c");
  expect(ids(bank)).toBe("b");
});

test("more names than fit into one request are still watched", async () => {
  const registry = clientAt((await serve()).url);
  const lists = await listed(names(200, "x".repeat(100)).map((name) => registry.service(name)));
  expect(new Set(lists.map(({ state }) => state.source))).toEqual(new Set(["watch"]));
});

test("a large service does not cost the others of its stream their loads", async () => {
  const { ask, register, member } = await serve();
  const operations = names(loadsMax.ofService).map((id) => ({
    op: "register",
    service: "large",
    id,
    host: "h",
    port: 1,
  }));
  await ask("POST", "/v1/batch", { body: { operations } });
  const services = ["large", "small"];
  for (const service of services) {
    await register("a", {}, service);
    await ask("POST", `/v1/services/${service}/instances/a/renew`, { body: { load: 0.5 } });
  }
  const filter = { namespace: "default", services, prefixes: [] };
  expect(new LoadReader(member.registry).of(filter)).toEqual({ small: { a: 0.5 } });
});
