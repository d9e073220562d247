// The list of a service: how it is kept up to date, what it says about itself, and who ends it.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Registry } from "../../../src/client/registry.ts";
import { SavedLists } from "../../../src/client/discovery/saved-lists.ts";
import type { Service } from "../../../src/client/discovery/service.ts";
import { TestRegistry } from "../../../src/client/testing.ts";
import { anInstance } from "../../support/clients/client-instance.ts";
import { startClient as start } from "../../support/clients/client-registry.ts";
import { HandClock } from "../../support/time/hand-clock.ts";

const ids = (service: Service): string => service.instances.map(({ id }) => id).join(" ");

const withoutWatch = (fake: TestRegistry): void => {
  fake.misbehave = ({ path }) =>
    path === "/v1/watch" ? { status: 404, body: { code: "not_found", retryable: false } } : undefined;
};

const ways = [
  { way: "watch", prepare: () => {} },
  { way: "poll", prepare: withoutWatch },
];

test.each(ways)("by $way a list follows registrations, changes and removals", async ({ way, prepare }) => {
  const { fake, registry } = await start();
  prepare(fake);
  fake.put("echo", "e1");
  fake.put("other", "o1");
  const echo = await registry.service("echo").ready();
  expect(ids(echo)).toBe("e1");
  expect(echo.state).toMatchObject({ source: way, stale: false, lastError: null });
  fake.put("echo", "e2");
  await expect.poll(() => ids(echo)).toBe("e1 e2");
  fake.put("echo", "e1", { status: "draining" });
  await expect.poll(() => ids(echo)).toBe("e2");
  fake.expire("echo", "e2");
  await expect.poll(() => ids(echo)).toBe("");
});

test.each(ways)("by $way a list goes on at another member, and misses nothing", async ({ prepare }) => {
  const { fake, registry } = await start(3);
  prepare(fake);
  fake.put("echo", "e1");
  const echo = await registry.service("echo").ready();
  await fake.kill("n1");
  fake.put("echo", "e2");
  await expect.poll(() => ids(echo)).toBe("e1 e2");
  await fake.kill("n2");
  fake.expire("echo", "e1");
  await expect.poll(() => ids(echo)).toBe("e2");
});

test("a watch is resumed after the last revision it saw, with the name of the cluster", async () => {
  const { fake, registry } = await start(2);
  fake.put("echo", "e1");
  const echo = await registry.service("echo").ready();
  fake.broadcast({ type: "sync", revision: 7, staleMs: 0 });
  await expect.poll(() => echo.state.revision).toBe(7);
  await fake.kill("n1");
  await expect.poll(() => fake.requests("GET", "/v1/watch").length).toBe(2);
  expect(fake.requests("GET", "/v1/watch")[1]?.query.get("afterRevision")).toBe(`${fake.clusterId}:7`);
});

test.each(ways)(
  "by $way a list follows a new cluster at the old address, whatever that counts, and forgets nobody at once",
  async ({ prepare }) => {
    const clock = new HandClock();
    const { fake, registry } = await start(1, {}, { clock });
    prepare(fake);
    for (const id of ["e1", "e2", "e3"]) fake.put("echo", id);
    const echo = await registry.service("echo").ready({ min: 3 });
    await fake.stop();
    const next = await TestRegistry.start(1, Number(new URL(fake.urls[0] ?? "").port));
    onTestFinished(() => next.stop());
    prepare(next);
    next.put("echo", "e1");
    const listed = (): string =>
      echo.instances.map(({ id, suspect }) => `${id}${suspect === true ? "?" : ""}`).join(" ");
    await expect.poll(() => clock.advance(100).then(listed)).toBe("e1 e2? e3?");
    next.put("echo", "e2");
    await expect.poll(() => clock.advance(100).then(listed)).toBe("e1 e2 e3?");
    next.expire("echo", "e1");
    await expect.poll(() => clock.advance(100).then(listed)).toBe("e2 e3?");
    await clock.advance(30_000);
    expect(listed()).toBe("e2");
    expect((await registry.discover("echo")).instances).toHaveLength(1);
  },
);

test("a member that is closing sends its watchers to another", async () => {
  const { fake, registry } = await start(2);
  await registry.service("echo").ready({ min: 0 });
  fake.broadcast({ type: "goaway", revision: 0, reconnectInMs: 1 });
  await expect.poll(() => fake.openWatches).toEqual(["n2"]);
});

test("a member that is silent for 4.5 s is frozen, and the watch goes on at another", async () => {
  const clock = new HandClock();
  const { fake, registry } = await start(2, { watchIdleMs: undefined }, { clock });
  fake.put("echo", "e1");
  const echo = await registry.service("echo").ready();
  expect(fake.openWatches).toEqual(["n1"]);
  await clock.advance(4_400);
  expect(fake.requests("GET", "/v1/watch")).toHaveLength(1);
  await clock.advance(200);
  await expect.poll(() => fake.openWatches).toEqual(["n2"]);
  expect(ids(echo)).toBe("e1");
});

test("a member that is cut off from the others is left, and its list is as old as it says", async () => {
  const clock = new HandClock();
  const { fake, registry } = await start(3, {}, { clock });
  fake.put("echo", "e1");
  const echo = await registry.service("echo").ready();
  await clock.advance(4_000);
  fake.staleMs.set("n1", 2_900);
  fake.broadcast({ type: "sync", revision: 1, staleMs: 2_900 });
  await expect.poll(() => echo.state.ageMs).toBe(2_900);
  expect(fake.openWatches).toEqual(["n1"]);
  fake.staleMs.set("n2", 9_000);
  fake.broadcast({ type: "sync", revision: 1, staleMs: 3_100 });
  await expect.poll(() => fake.openWatches).toEqual(["n3"]);
  expect(fake.requests("GET", "/v1/watch").map(({ member }) => member)).toEqual(["n1", "n2", "n3"]);
});

test("when every member is behind the watch stays, and the list is stale", async () => {
  const clock = new HandClock();
  const { fake, registry } = await start(2, {}, { clock });
  for (const member of ["n1", "n2"]) fake.staleMs.set(member, 60_000);
  fake.put("echo", "e1");
  const echo = await registry.service("echo").ready();
  await expect.poll(() => fake.openWatches).toEqual(["n2"]);
  expect(echo.state).toMatchObject({ stale: true, ageMs: 60_000 });
  fake.put("echo", "e2");
  await expect.poll(() => ids(echo)).toBe("e1 e2");
  expect(fake.requests("GET", "/v1/watch")).toHaveLength(2);
});

test("when all members are away the last list is kept, and called stale after 5 s", async () => {
  const clock = new HandClock();
  const { fake, registry } = await start(2, {}, { clock });
  fake.put("echo", "e1");
  const echo = await registry.service("echo").ready();
  const events: string[] = [];
  for (const event of ["stale", "fresh"] as const) echo.on(event, () => events.push(event));
  await fake.stop();
  await clock.advance(4_999);
  expect(events).toEqual([]);
  await clock.advance(1);
  expect(events).toEqual(["stale"]);
  expect(echo.state).toMatchObject({ stale: true, lastError: { code: "unreachable" } });
  expect(ids(echo)).toBe("e1");
  await fake.revive("n2");
  // Its attempts wait for time to pass.
  await expect.poll(() => clock.advance(100).then(() => events)).toEqual(["stale", "fresh"]);
  expect(echo.state).toMatchObject({ stale: false, lastError: null });
});

test("a process that starts without any member begins with the list on disk, until there is a better one", async () => {
  const savedListsFolder = mkdtempSync(join(tmpdir(), "rollcall-lists-"));
  onTestFinished(() => rmSync(savedListsFolder, { recursive: true }));
  const { fake, registry } = await start(1, { savedListsFolder });
  fake.put("echo", "e1");
  await registry.service("echo").ready();
  await registry.close();
  await fake.stop();
  writeFileSync(join(savedListsFolder, "default~damaged.json"), "{}");
  const next = new Registry({ servers: fake.urls, savedListsFolder, deregisterOnExit: false });
  onTestFinished(() => next.close());
  const damaged = next.service("damaged");
  const echo = await next.service("echo").ready();
  expect([ids(echo), echo.state.source]).toEqual(["e1", "disk"]);
  fake.put("echo", "e2");
  await fake.revive("n1");
  await expect.poll(() => [ids(echo), echo.state.source]).toEqual(["e1 e2", "watch"]);
  await expect.poll(() => damaged.state.source).toBe("watch");
});

test("services of the same name in two namespaces have their own lists on disk", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-lists-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const lists = new SavedLists(folder);
  const namespaces = ["prod", "staging"];
  for (const namespace of namespaces)
    lists.save({ namespace, name: "echo" }, [anInstance({ id: namespace })], []);
  await lists.close();
  for (const namespace of namespaces)
    expect(await lists.load({ namespace, name: "echo" })).toMatchObject({ instances: [{ id: namespace }] });
});

test("waiting for a list ends at its limit and says why, or with the signal", async () => {
  const { fake, registry } = await start();
  const echo = await registry.service("echo").ready({ min: 0 });
  await expect(echo.ready({ timeoutMs: 50 })).rejects.toMatchObject({
    code: "timeout",
    message: "[timeout] echo: 0 instances after 50 ms, waiting for 1",
  });
  const reason = new Error("enough");
  await expect(echo.ready({ signal: AbortSignal.abort(reason) })).rejects.toBe(reason);
  await fake.stop();
  const waiting = registry.service("other").ready({ timeoutMs: 500 });
  await expect(waiting).rejects.toThrow("other: no list after 500 ms; the registry does not answer");
});

test("waiting for more instances ends when they are there", async () => {
  const { fake, registry } = await start();
  const echo = registry.service("echo");
  const two = echo.ready({ min: 2 });
  fake.put("echo", "e1");
  fake.put("echo", "e2");
  expect(ids(await two)).toBe("e1 e2");
});

test("closing the client ends everybody's waiting", async () => {
  const { registry } = await start();
  const waiting = registry
    .service("echo")
    .ready()
    .catch((error: unknown) => error);
  await registry.close();
  expect(await waiting).toMatchObject({ code: "closed" });
});

test("a list that several use goes on until the last of them has closed it", async () => {
  const { fake, registry } = await start();
  const [one, two] = [registry.service("echo"), registry.service("echo")];
  expect(two).toBe(one);
  expect(registry.service("echo", { tags: ["eu"] })).not.toBe(one);
  await one.close();
  fake.put("echo", "e1");
  await expect.poll(() => ids(two)).toBe("e1");
  await two.close();
  expect(ids(two)).toBe("e1");
  expect(() => two.pick()).toThrow("echo: the list was closed");
  expect(registry.service("echo")).not.toBe(one);
});

test("pick is synchronous, says where to go, and says why there is nobody", async () => {
  const { fake, registry } = await start();
  const echo = registry.service("echo");
  expect(() => echo.pick()).toThrow("[no_instances] echo: no instance is listed");
  fake.put("echo", "e1", { host: "::1", port: 8080, scheme: "https" });
  await echo.ready();
  const picked = echo.pick();
  expect([picked.instance.id, picked.url]).toEqual(["e1", "https://[::1]:8080"]);
  const ejections: unknown[] = [];
  registry.on("ejected", ({ name }, { instance, forMs }) => ejections.push([name, instance.id, forMs]));
  picked.done(new Error("it did not work"));
  picked.done();
  expect(ejections).toEqual([["echo", "e1", 1_000]]);
  expect(echo.ejected.map(({ id }) => id)).toEqual(["e1"]);
  fake.put("echo", "e1", { weight: 0 });
  await expect.poll(() => echo.instances[0]?.weight).toBe(0);
  expect(() => echo.pick()).toThrow("echo: every listed instance has weight 0");
});
