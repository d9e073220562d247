// Calls to instances: what is repeated, where, for how long, and what the caller is told.

import { expect, test } from "vitest";
import type { Attempt } from "../../../src/client/calls/attempt.ts";
import type { ServiceRequestInit } from "../../../src/client/calls/service-calls.ts";
import type { Service, ServiceOptions } from "../../../src/client/discovery/service.ts";
import { startClient } from "../../support/client-registry.ts";
import { HandClock } from "../../support/hand-clock.ts";
import { startProvider, type Provider } from "../../support/http-provider.ts";

/** The service `echo` with these instances, asked in turn. */
async function start(providers: Record<string, Provider>, options: ServiceOptions = {}) {
  const clock = new HandClock();
  const { fake, registry } = await startClient(1, {}, { clock });
  for (const [id, { port }] of Object.entries(providers)) fake.put("echo", id, { port });
  const echo = registry.service("echo", { policy: "roundRobin", ...options });
  await echo.ready({ min: Object.keys(providers).length });
  const attempts: Attempt[] = [];
  echo.on("attempt", (attempt) => attempts.push(attempt));
  /** Turns the clock until the call is over. */
  const settled = async <T>(call: Promise<T>): Promise<T> => {
    let isOver = false;
    const mark = (): boolean => (isOver = true);
    void call.then(mark, mark);
    while (!isOver) {
      await new Promise((resolve) => setImmediate(resolve));
      await clock.advance(10);
    }
    return call;
  };
  return { clock, fake, registry, echo, attempts, settled };
}

const textFrom = async (echo: Service, init: ServiceRequestInit = {}): Promise<string> =>
  (await echo.fetch("/", init)).text();

test("a call goes on at another instance when one is gone, and leaves that one out for a while", async () => {
  const [a, b] = [await startProvider("a"), await startProvider("b")];
  const { echo, attempts } = await start({ a, b });
  await a.stop();
  const names: string[] = [];
  for (let i = 0; i < 6; i += 1) names.push(await textFrom(echo));
  expect(names).toEqual(["b", "b", "b", "b", "b", "b"]);
  expect(echo.ejected.map(({ id }) => id)).toEqual(["a"]);
  expect(attempts.filter(({ instance }) => instance.id === "a")).toMatchObject([
    { method: "GET", number: 1, status: null, outcome: "unanswered" },
  ]);
});

test("a call waits for the first list, and says at once when nobody is listed", async () => {
  const { fake, registry } = await startClient();
  fake.put("echo", "a", { port: (await startProvider("a")).port });
  expect(await textFrom(registry.service("echo"))).toBe("a");
  await expect(registry.service("other").fetch("/")).rejects.toMatchObject({ code: "no_instances" });
});

const post = { method: "POST", body: "x" };

test.each([
  { name: "a GET that broke is repeated", init: {}, fails: "break", calls: 4 },
  { name: "a POST that broke is not", init: post, fails: "break", calls: 1 },
  { name: "an idempotent POST is", init: { ...post, idempotent: true }, fails: "break", calls: 4 },
  { name: "with failfast there is one attempt", init: { onFailure: "failfast" }, fails: "break", calls: 1 },
  { name: "a GET that is answered 503 is repeated", init: {}, fails: 503, calls: 4 },
  { name: "a GET that is answered 500 is not", init: {}, fails: 500, calls: 1 },
  { name: "a GET that hangs is repeated until its time is over", init: {}, fails: "hang", calls: 3 },
  { name: "a POST that hangs is not", init: post, fails: "hang", calls: 1 },
] as const)("$name", async ({ init, fails, calls }) => {
  const one = await startProvider("one", () => fails);
  const { clock, echo, settled } = await start({ one });
  const startedAt = clock.now();
  const answer = await settled(
    echo.fetch("/", init).then(
      ({ status }) => status,
      (error: { code: string }) => error.code,
    ),
  );
  expect(answer).toBe(fails === "hang" ? "timeout" : fails === "break" ? "unreachable" : fails);
  expect(one.seen).toHaveLength(calls);
  const tookMs = clock.now() - startedAt;
  expect(fails === "hang" ? tookMs >= 10_000 && tookMs < 11_000 : tookMs < 4_000).toBe(true);
});

test("retries do not feed an overload: they are few beside the calls", async () => {
  const busy = await startProvider("busy", () => 503);
  const { echo, settled } = await start({ busy });
  for (let i = 0; i < 100; i += 1) await settled(echo.fetch("/"));
  expect(busy.seen.length).toBeLessThan(180);
});

test("failtry asks the same instance again", async () => {
  let failures = 2;
  const a = await startProvider("a", () => (failures-- > 0 ? 503 : 200));
  const b = await startProvider("b", () => (failures-- > 0 ? 503 : 200));
  const { echo, attempts, settled } = await start({ a, b });
  await settled(echo.fetch("/", { onFailure: "failtry" }));
  expect(attempts.map(({ number, status }) => [number, status])).toEqual([
    [1, 503],
    [2, 503],
    [3, 200],
  ]);
  expect(new Set(attempts.map(({ instance }) => instance.id)).size).toBe(1);
});

test("a POST that reached nobody goes on at another instance", async () => {
  const [a, b] = [await startProvider("a"), await startProvider("b")];
  const { fake, echo } = await start({ a, b });
  await a.stop();
  // What the registry lets through and no URL can hold reaches nobody either.
  fake.put("echo", "c", { host: "10.0.0.1:80", port: 1 });
  await echo.ready({ min: 3 });
  for (let i = 0; i < 6; i += 1) expect((await echo.fetch("/", post)).status).toBe(200);
  expect(b.seen).toHaveLength(6);
});

test("a caller's own mistake is thrown as it is, and not held against an instance", async () => {
  const a = await startProvider("a");
  const { echo } = await start({ a });
  await expect(echo.fetch("hello")).rejects.toThrow(
    'echo: the path must start with a slash, such as "/hello"',
  );
  await expect(echo.fetch("/", { body: "x" })).rejects.toThrow(TypeError);
  await expect(echo.fetch("/", { headers: { a: "b\nc" } })).rejects.toThrow(TypeError);
  expect([echo.ejected, a.seen]).toEqual([[], []]);
});

test("an aborted call is not repeated, and not held against the instance", async () => {
  const one = await startProvider("one", () => "hang");
  const { echo } = await start({ one });
  const abort = new AbortController();
  const reason = new Error("enough");
  const call = echo.fetch("/", { signal: abort.signal });
  await expect.poll(() => one.seen.length).toBe(1);
  abort.abort(reason);
  await expect(call).rejects.toBe(reason);
  expect(echo.ejected).toEqual([]);
});

test("a hedged request is sent to a second instance when the first takes long, and the first answer counts", async () => {
  const [a, b] = [await startProvider("a", () => "hang"), await startProvider("b")];
  const { clock, echo, attempts, settled } = await start({ a, b });
  const startedAt = clock.now();
  for (let i = 0; i < 2; i += 1) expect(await settled(textFrom(echo, { hedgeAfterMs: 100 }))).toBe("b");
  expect(clock.now() - startedAt).toBeLessThan(4_000);
  await expect
    .poll(() => attempts.map(({ instance, outcome }) => `${instance.id} ${outcome}`))
    .toContain("a cancelled");
  expect(echo.ejected).toEqual([]);
});

test("a broadcast reaches every instance once, and each has its own result", async () => {
  const [a, b] = [await startProvider("a"), await startProvider("b", () => 503)];
  const c = await startProvider("c");
  const { echo, settled } = await start({ a, b, c });
  await c.stop();
  const results = await settled(echo.broadcast("/flush", post));
  expect(
    results.map(({ instance, response, error }) => [instance.id, response?.status, error?.code]),
  ).toEqual([
    ["a", 200, undefined],
    ["b", 503, undefined],
    ["c", undefined, "unreachable"],
  ]);
  expect([a.seen, b.seen]).toEqual([["POST /flush"], ["POST /flush"]]);
});

test("the registry tells of the attempts of all its services", async () => {
  const a = await startProvider("a");
  const { registry, echo } = await start({ a });
  const heard: unknown[] = [];
  registry.on("attempt", (service, { url, status }) => heard.push([service.name, url, status]));
  await echo.fetch("/x?y=1");
  expect(heard).toEqual([["echo", `http://127.0.0.1:${a.port}/x?y=1`, 200]]);
});
