// Calls to instances: what is repeated, where, for how long, and what the caller is told.

import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { Registry, type RegistryOptions } from "../../../src/client/registry.ts";
import type { Attempt } from "../../../src/client/calls/attempt.ts";
import type { ServiceRequestInit } from "../../../src/client/calls/fetch-request.ts";
import type { Service, ServiceOptions } from "../../../src/client/discovery/service.ts";
import { startClient } from "../../support/clients/client-registry.ts";
import { freePortRun } from "../../support/machine/free-ports.ts";
import { startSilentMachine } from "../../support/targets/silent-machine.ts";
import { HandClock } from "../../support/time/hand-clock.ts";
import { startProvider, type Provider } from "../../support/targets/http-provider.ts";

/** The service `echo` with these instances, asked in turn. */
async function start(
  providers: Record<string, Pick<Provider, "port">>,
  options: ServiceOptions = {},
  ofRegistry: RegistryOptions = {},
) {
  const clock = new HandClock();
  const { fake, registry } = await startClient(1, ofRegistry, { clock });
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
  for (const headers of [{ "transfer-encoding": "chunked" }, { expect: "100-continue" }, { upgrade: "h2c" }])
    await expect(echo.fetch("/", { ...post, headers })).rejects.toThrow(TypeError);
  const locked = new ReadableStream();
  locked.getReader();
  await expect(echo.fetch("/", { method: "POST", body: locked, duplex: "half" })).rejects.toThrow(TypeError);
  expect([echo.ejected, a.seen]).toEqual([[], []]);
});

test("a call that has no time left ejects no instance", async () => {
  const { echo, settled } = await start({ a: await startProvider("a", () => "hang") });
  await expect(settled(echo.fetch("/", { timeoutMs: 0 }))).rejects.toMatchObject({ code: "timeout" });
  expect(echo.ejected).toEqual([]);
});

test.each([
  { breaks: "the caller's stream", answer: "hang", ejected: 0 },
  { breaks: "the instance", answer: "break", ejected: 1 },
] as const)("an upload that $breaks breaks off ejects $ejected instances", async ({ answer, ejected }) => {
  const body = new Readable({ read: () => {} });
  body.push("x");
  const a = await startProvider("a", () => {
    // The error of a request whose client has gone.
    if (answer === "hang") body.destroy(Object.assign(new Error("aborted"), { code: "ECONNRESET" }));
    return answer;
  });
  const { echo } = await start({ a });
  const call = echo.fetch("/", { method: "POST", body, duplex: "half" });
  await expect(call).rejects.toMatchObject({ outcome: "unknown" });
  expect([echo.ejected.length, a.seen.length]).toEqual([ejected, 1]);
});

test.each([
  { what: "a 404 of axios", error: { response: { status: 404 } }, ejectedAfter: null },
  { what: "a 500 of got", error: { response: { statusCode: 500 } }, ejectedAfter: null },
  { what: "a 503", error: { response: { status: 503 } }, ejectedAfter: 4 },
  { what: "a body that broke off", error: { response: { statusCode: 200 } }, ejectedAfter: 1 },
  { what: "a refused connection", error: { code: "ECONNREFUSED" }, ejectedAfter: 1 },
])("done() judges $what as fetch would", async ({ error, ejectedAfter }) => {
  const { echo } = await start({ a: { port: 1 } });
  const calls = [1, 2, 3, 4, 5].find(() => {
    echo.pick().done(Object.assign(new Error("failed"), error));
    return echo.ejected.length > 0;
  });
  expect(calls ?? null).toBe(ejectedAfter);
});

test("idempotent can be set for all calls of a service, and a call overrides it", async () => {
  const one = await startProvider("one", () => 503);
  const { echo, settled } = await start({ one }, { idempotent: true });
  await settled(echo.fetch("/all", post));
  await settled(echo.fetch("/own", { ...post, idempotent: false }));
  expect(one.seen).toEqual([...Array<string>(4).fill("POST /all"), "POST /own"]);
});

test("the path of a fixed address is refused, and a slash is not", async () => {
  await new Registry({ addresses: { a: ["http://h:1", "http://h:2/"] } }).close();
  expect(() => new Registry({ addresses: { b: "http://h/v2" } })).toThrow("b has the path /v2");
});

test("a write is not called unapplied when only its last attempt reached nobody", async () => {
  const one: Provider = await startProvider("one", () => {
    void one.stop();
    return "hang";
  });
  const { echo, settled } = await start({ one });
  const put = () => settled(echo.fetch("/", { method: "PUT" }));
  await expect(put()).rejects.toMatchObject({
    cause: { cause: { code: "ECONNREFUSED" } },
    outcome: "unknown",
  });
  await expect(put()).rejects.toMatchObject({ outcome: "not_applied" });
});

test("a write whose last instance leaves the list meanwhile may have been applied", async () => {
  const one = await startProvider("one", () => "hang");
  const { fake, echo, settled } = await start({ one });
  const call = echo.fetch("/", { method: "PUT" });
  await expect.poll(() => one.seen.length).toBe(1);
  fake.expire("echo", "one");
  await expect.poll(() => echo.instances).toEqual([]);
  await expect(settled(call)).rejects.toMatchObject({ code: "no_instances", outcome: "unknown" });
});

const redirect = (location: string, status = 303) => ({ status, headers: { location, connection: "close" } });

/** Applications wrap `fetch`, and some wait for a token first. */
const fetches: readonly { readonly name: string; readonly fetch?: typeof fetch }[] = [
  { name: "Node's fetch" },
  { name: "a fetch that adds a header", fetch: (url, init) => fetch(url, { ...init, headers: { a: "b" } }) },
  { name: "a fetch that waits first", fetch: (url, init) => Promise.resolve().then(() => fetch(url, init)) },
];

test.each(fetches)("with $name, a POST is sent once if its redirect fails", async ({ fetch }) => {
  const closed = `http://127.0.0.1:${await freePortRun([0])}/`;
  for (const answer of [redirect(closed), redirect(closed, 307), redirect("http://[")]) {
    const [a, b] = [await startProvider("a", () => answer), await startProvider("b", () => answer)];
    const { echo, settled } = await start({ a, b }, {}, { fetch });
    await expect(settled(echo.fetch("/", post))).rejects.toMatchObject({ outcome: "unknown" });
    expect([...a.seen, ...b.seen]).toEqual(["POST /"]);
  }
});

test.each(fetches)(
  "with $name, a POST is sent once if it redirects to an instance that stops",
  async ({ fetch }) => {
    const last: Provider = await startProvider("last", () => {
      queueMicrotask(() => void last.stop());
      return redirect("/receipt");
    });
    const { echo, attempts, settled } = await start({ last }, {}, { fetch });
    await expect(settled(echo.fetch("/", post))).rejects.toMatchObject({
      cause: { cause: { code: "ECONNREFUSED" } },
      outcome: "unknown",
    });
    expect(attempts).toHaveLength(1);
  },
);

test.each(fetches)("with $name, a POST goes on when its connection is refused", async ({ fetch }) => {
  const b = await startProvider("b");
  const { echo } = await start({ a: { port: await freePortRun([0]) }, b }, {}, { fetch });
  expect([await textFrom(echo, post), await textFrom(echo, post)]).toEqual(["b", "b"]);
});

test("a POST is not repeated when its open connection becomes unreachable", async () => {
  const cause = Object.assign(new Error("read EHOSTUNREACH"), { code: "EHOSTUNREACH", syscall: "read" });
  const fetch = () => Promise.reject(new TypeError("fetch failed", { cause }));
  const { echo, attempts, settled } = await start({ a: { port: 1 }, b: { port: 2 } }, {}, { fetch });
  await expect(settled(echo.fetch("/", post))).rejects.toMatchObject({ outcome: "unknown" });
  expect(attempts).toHaveLength(1);
});

test("redirects are those of fetch, which drops credentials at another origin", async () => {
  const credentials: unknown[] = [];
  const other = await startProvider("other", (_method, _path, { authorization, cookie }) => {
    credentials.push(authorization, cookie);
    return 200;
  });
  const url = `http://127.0.0.1:${other.port}/receipt`;
  const { echo } = await start({ a: await startProvider("a", () => redirect(url)) });
  const response = await echo.fetch("/", { ...post, headers: { authorization: "Bearer x", cookie: "a=b" } });
  expect(response).toMatchObject({ status: 200, redirected: true, url });
  expect([other.seen, credentials]).toEqual([["GET /receipt"], [undefined, undefined]]);
  expect((await echo.fetch("/", { redirect: "manual" })).status).toBe(303);
  for (let i = 0; i < 5; i += 1)
    await expect(echo.fetch("/", { ...post, redirect: "error" })).rejects.toThrow("unexpected redirect");
  expect(echo.ejected).toEqual([]);
});

test("a POST waits only briefly for a silent machine, which never gets it", async (context) => {
  const [a, b] = [await startSilentMachine(context), await startProvider("b")];
  const { echo, attempts, settled } = await start({ a, b });
  for (let i = 0; i < 2; i += 1) expect(await settled(textFrom(echo, post))).toBe("b");
  expect(attempts.filter(({ instance }) => instance.id === "a")).toMatchObject([
    { tookMs: 1_500, error: { code: "timeout", outcome: "not_applied" } },
  ]);
  expect(echo.ejected.map(({ id }) => id)).toEqual(["a"]);
  expect(await a.wake()).toBe("");
});

test("a slow connection is awaited when there is no other instance", async (context) => {
  const { echo, attempts, settled } = await start({ a: await startSilentMachine(context) });
  await expect(settled(echo.fetch("/", post))).rejects.toMatchObject({ outcome: "not_applied" });
  expect(attempts).toMatchObject([{ tookMs: 10_000 }]);
});

test.each(fetches)("with $name, a slow response is not taken for a slow connection", async ({ fetch }) => {
  const [a, b] = [await startProvider("a", () => "hang"), await startProvider("b", () => "hang")];
  const { echo, attempts, settled } = await start({ a, b }, {}, { fetch });
  await expect(settled(echo.fetch("/", post))).rejects.toMatchObject({ outcome: "unknown" });
  expect(attempts).toMatchObject([{ tookMs: 10_000 }]);
});

test("a POST is sent once if it redirects to a silent machine", async (context) => {
  const answer = redirect(`http://127.0.0.1:${(await startSilentMachine(context)).port}/`);
  const [a, b] = [await startProvider("a", () => answer), await startProvider("b", () => answer)];
  const { echo, settled } = await start({ a, b });
  await expect(settled(echo.fetch("/", post))).rejects.toMatchObject({ outcome: "unknown" });
  expect([[...a.seen, ...b.seen], echo.ejected]).toEqual([["POST /"], []]);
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

test("a request that nobody has got goes on until an instance takes it, unless attempts are named", async () => {
  const names = ["a", "b", "c", "d", "e", "f", "g", "h", "i"];
  const providers = Object.fromEntries(
    await Promise.all(names.map(async (id) => [id, await startProvider(id)] as const)),
  );
  const { echo } = await start(providers, { policy: ([first]) => first });
  for (const id of names.slice(0, -1)) await providers[id]!.stop();
  await expect(textFrom(echo, { ...post, attempts: 2 })).rejects.toMatchObject({ outcome: "not_applied" });
  expect(await textFrom(echo, post)).toBe("i");
});

test("fetch takes a URL or a Request, also without its service, and the body of a Request is sent again", async () => {
  const [a, b] = [
    await startProvider("a"),
    await startProvider("b", (_, __, { tenant }) => (tenant === "x" ? 201 : 200)),
  ];
  const { echo } = await start({ a, b }, { policy: ([first]) => first });
  // oxlint-disable-next-line typescript/unbound-method -- a generated client keeps only the function
  const { fetch: send } = echo;
  await a.stop();
  expect((await send(new Request("http://echo/pay?now", { ...post, headers: { tenant: "x" } }))).status).toBe(
    201,
  );
  await send(new URL("https://example.com/one?two#three"));
  await send("http://echo/text");
  expect(b.seen).toEqual(["POST /pay?now", "GET /one?two", "GET /text"]);
  await expect(send("text")).rejects.toThrow('the path must start with a slash, such as "/text"');
});

test.each([
  { what: "after a second of silence", waitMs: 1_000, answersOthers: false, ejected: ["a"] },
  { what: "early", waitMs: 500, answersOthers: false, ejected: [] },
  { what: "at an instance that answers others", waitMs: 1_000, answersOthers: true, ejected: [] },
])("a caller that gives up $what ejects $ejected", async ({ waitMs, answersOthers, ejected }) => {
  const a = await startProvider("a", (_, path) => (path === "/poll" ? "hang" : 200));
  const { echo, clock } = await start({ a, b: await startProvider("b") }, { policy: ([first]) => first });
  const giveUp = new AbortController();
  const call = echo.fetch("/poll", { signal: giveUp.signal });
  await expect.poll(() => a.seen).toHaveLength(1);
  await clock.advance(waitMs);
  if (answersOthers) await textFrom(echo);
  giveUp.abort();
  await expect(call).rejects.toMatchObject({ name: "AbortError" });
  expect(echo.ejected.map(({ id }) => id)).toEqual(ejected);
});

test("a silent instance that a hedge overtakes is ejected", async () => {
  const a = await startProvider("a", () => "hang");
  const { echo, clock } = await start(
    { a, b: await startProvider("b") },
    { policy: ([first]) => first, hedgeAfterMs: 2_000 },
  );
  const call = textFrom(echo);
  await expect.poll(() => a.seen).toHaveLength(1);
  await clock.advance(2_000);
  expect(await call).toBe("b");
  await expect.poll(() => echo.ejected.map(({ id }) => id)).toEqual(["a"]);
});
