import { request, type ClientRequest, type IncomingMessage } from "node:http";
import { connect } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { silentLogger, type Logger } from "../../../src/base/observability/logger.ts";
import { presenceLine } from "../../../src/api/schemas.ts";
import { serve, until, type Served } from "./harness.ts";
import { advanceUntil, restoreClock, stopClock } from "../../support/time/fake-clock.ts";

afterEach(restoreClock);

interface Present {
  readonly outgoing: ClientRequest;
  readonly response: IncomingMessage;
  readonly lines: { readonly type: string; readonly [field: string]: unknown }[];
}

const ndjson = { "Content-Type": "application/x-ndjson" };
const anything = { statuses: null, tags: [], version: null, zone: null, metadata: [] };

/**
 * Opens a presence for these instances of service web, and collects its lines. Each is checked against the
 * documented schema.
 */
async function attach(
  served: Served,
  instances: readonly { readonly id: string; readonly incarnation: number }[],
  more: object = {},
  headers: Record<string, string> = {},
): Promise<Present> {
  const outgoing = request({
    host: "127.0.0.1",
    port: served.port,
    method: "POST",
    path: "/v1/presence",
    headers: { ...ndjson, ...headers },
    agent: false,
  });
  onTestFinished(() => void outgoing.destroy());
  const first = { instances: instances.map((instance) => ({ service: "web", ...instance })), ...more };
  outgoing.write(`${JSON.stringify(first)}\n`);
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    outgoing.once("response", resolve).once("error", reject),
  );
  outgoing.on("error", () => {});
  response.on("error", () => {});
  const lines: Present["lines"] = [];
  let rest = "";
  response.setEncoding("utf8").on("data", (chunk: string) => {
    const parts = (rest + chunk).split("\n");
    rest = parts.pop() ?? "";
    lines.push(...parts.map((part) => presenceLine.parse(JSON.parse(part))));
  });
  await until(() => lines.length > 0);
  return { outgoing, response, lines };
}

const suspects = ({ member }: Served): string =>
  member.registry
    .instances("default", "web", anything)
    .filter(({ suspect }) => suspect)
    .map(({ id }) => id)
    .join("");

test("when a presence connection breaks, its instances are suspect at once, and expire after lingerMs", async () => {
  const served = await serve();
  const { register, member, get } = served;
  await register("a", { ttlMs: 600_000 });
  await register("b", { ttlMs: 600_000 });
  const { outgoing, lines } = await attach(served, [
    { id: "a", incarnation: 1 },
    { id: "b", incarnation: 1 },
  ]);
  expect(lines).toEqual([{ type: "attached", connection: 1, attached: [true, false] }]);
  outgoing.destroy();
  await until(() => suspects(served) !== "");
  expect(suspects(served)).toBe("a");
  member.advance(1_900);
  expect((await get("/v1/services/web/instances/a")).status).toBe(200);
  member.advance(200);
  expect((await get("/v1/services/web/instances/a")).json.code).toBe("not_registered");
  expect((await get("/v1/services/web/instances/b")).status).toBe(200);
});

test("a connection that ends after its instances were deregistered is not logged as broken", async () => {
  const logged: object[] = [];
  const logger: Logger = { ...silentLogger, info: (fields: object) => void logged.push(fields) };
  const served = await serve({ logger });
  const incarnations = [];
  for (const id of ["a", "b"]) incarnations.push((await served.register(id)).json.instance.incarnation);
  const [a, b] = incarnations;
  const { outgoing } = await attach(served, [
    { id: "a", incarnation: a },
    { id: "b", incarnation: b },
  ]);
  await served.ask("DELETE", "/v1/services/web/instances/a");
  outgoing.destroy();
  await until(() => logged.some((fields) => "instances" in fields));
  expect(logged.filter((fields) => "instances" in fields)).toMatchObject([{ instances: 1 }]);
});

test("the end of the request body counts as the end of the client", async () => {
  const served = await serve();
  await served.register("a");
  const { outgoing, response } = await attach(served, [{ id: "a", incarnation: 1 }], { lingerMs: 60_000 });
  const ended = new Promise((resolve) => response.once("end", resolve));
  outgoing.end();
  await ended;
  expect(await until(() => suspects(served))).toBe("a");
});

test("for a client that renews by itself only the end of the connection counts", async () => {
  const served = await serve({ presenceLimits: { silenceMsMax: 1, checkEveryMs: 1, aliveEveryMs: 10 } });
  await served.register("a");
  const outgoing = request({
    host: "127.0.0.1",
    port: served.port,
    method: "POST",
    path: "/v1/presence",
    headers: ndjson,
  });
  outgoing.on("error", () => {});
  const first = { instances: [{ service: "web", id: "a", incarnation: 1 }], renewedBy: "client" };
  outgoing.end(`${JSON.stringify(first)}\n`);
  const response = await new Promise<IncomingMessage>((resolve) => outgoing.once("response", resolve));
  response.on("error", () => {});
  let text = "";
  response.on("data", (chunk: Buffer) => (text += chunk.toString()));
  await until(() => text.split("alive").length > 5);
  expect(suspects(served)).toBe("");
  outgoing.destroy();
  expect(await until(() => suspects(served))).toBe("a");
});

test("a client that ended its body before its attachment was committed is noticed", async () => {
  const served = await serve();
  await served.register("a");
  const reply = await served
    .ask("POST", "/v1/presence", {
      raw: `${JSON.stringify({ instances: [{ service: "web", id: "a", incarnation: 1 }] })}\n`,
      headers: ndjson,
    })
    .catch(() => null);
  expect(reply?.status ?? 200).toBe(200);
  expect(await until(() => suspects(served))).toBe("a");
});

test("a connection that breaks while its attachment is committed is noticed", async () => {
  const served = await serve();
  const { member } = served;
  await served.register("a");
  member.held = [];
  const outgoing = request({
    host: "127.0.0.1",
    port: served.port,
    method: "POST",
    path: "/v1/presence",
    headers: ndjson,
  });
  outgoing.on("error", () => {});
  outgoing.write(`${JSON.stringify({ instances: [{ service: "web", id: "a", incarnation: 1 }] })}\n`);
  await until(() => member.held?.length === 1);
  outgoing.destroy();
  // The metrics count a request when its connection is closed.
  for (let text = ""; !text.includes('route="/v1/presence"');) ({ text } = await served.get("/metrics"));
  member.release();
  expect(await until(() => suspects(served))).toBe("a");
});

test("silence counts as a break, and every line is answered", async () => {
  stopClock();
  const served = await serve({ presenceLimits: { silenceMsMax: 120, checkEveryMs: 10 } });
  await served.register("a");
  await served.register("b");
  const talking = await attach(served, [{ id: "a", incarnation: 1 }]);
  await attach(served, [{ id: "b", incarnation: 2 }]);
  const timer = setInterval(() => talking.outgoing.write("\n"), 20);
  await advanceUntil(() => suspects(served) !== "");
  clearInterval(timer);
  expect(suspects(served)).toBe("b");
  expect(talking.lines.at(-1)).toEqual({ type: "alive" });
});

test("after a pause a member reads what has arrived before it decides that a client is silent", async () => {
  stopClock();
  const served = await serve({ presenceLimits: { silenceMsMax: 300, checkEveryMs: 10 } });
  await served.register("a");
  await served.register("b");
  const talking = await attach(served, [{ id: "a", incarnation: 1 }]);
  await attach(served, [{ id: "b", incarnation: 2 }]);
  // As after a real pause, the timers run before the sockets are read.
  await nextTurn();
  talking.outgoing.write("\n");
  vi.advanceTimersByTime(500);
  expect(await until(() => suspects(served))).toBe("b");
});

test("a client that does not read is not sent an answer for each line", async () => {
  const served = await serve();
  await served.register("a");
  const { outgoing, response, lines } = await attach(served, [{ id: "a", incarnation: 1 }]);
  const ended = new Promise((resolve) => response.once("end", resolve));
  outgoing.end("\n".repeat(60_000));
  await ended;
  const alive = lines.filter(({ type }) => type === "alive").length;
  expect(alive).toBeGreaterThan(0);
  expect(alive).toBeLessThan(30_000);
});

test("a presence takes a place from the start until its connection ends", async () => {
  const served = await serve({ presenceLimits: { sessionsMax: 1 } });
  const { member, ask } = served;
  await served.register("a");
  const raw = `${JSON.stringify({ instances: [{ service: "web", id: "a", incarnation: 1 }] })}\n`;
  member.held = [];
  const attaching = attach(served, [{ id: "a", incarnation: 1 }]);
  await until(() => member.held?.length === 1);
  expect((await ask("POST", "/v1/presence", { raw, headers: ndjson })).json.code).toBe("overloaded");
  member.release();
  const { outgoing } = await attaching;
  expect((await ask("POST", "/v1/presence", { raw, headers: ndjson })).json.code).toBe("overloaded");
  outgoing.destroy();
  await until(() => suspects(served) === "a");
  await attach(served, [{ id: "a", incarnation: 1 }]);
});

test("the end of an older connection does not affect a client that has reconnected", async () => {
  const served = await serve();
  await served.register("a");
  const older = await attach(served, [{ id: "a", incarnation: 1 }]);
  const newer = await attach(served, [{ id: "a", incarnation: 1 }]);
  older.outgoing.destroy();
  await until(() =>
    served.member.submitted.some(({ command }) => command.kind === "presence" && command.change === "break"),
  );
  expect(suspects(served)).toBe("");
  newer.outgoing.destroy();
  expect(await until(() => suspects(served))).toBe("a");
});

test("each connection has its own number, even with the same Idempotency-Key", async () => {
  const served = await serve();
  await served.register("a");
  const headers = { "Idempotency-Key": "k1" };
  const older = await attach(served, [{ id: "a", incarnation: 1 }], {}, headers);
  const newer = await attach(served, [{ id: "a", incarnation: 1 }], {}, headers);
  expect(newer.lines[0]?.["connection"]).not.toBe(older.lines[0]?.["connection"]);
});

test("the member renews the instances every third of their TTL", async () => {
  const served = await serve({ presenceLimits: { checkEveryMs: 10 } });
  const { member } = served;
  await served.register("a", { ttlMs: 1_000 });
  await attach(served, [{ id: "a", incarnation: 1 }]);
  const key = { namespace: "default", service: "web", id: "a" };
  member.advance(900);
  const before = member.registry.deadline(key);
  expect(await until(() => (member.registry.deadline(key) ?? 0) > (before ?? 0))).toBe(true);
});

test("the shortest lease decides how often the member renews", async () => {
  stopClock();
  const served = await serve();
  const { member } = served;
  await served.register("a", { ttlMs: 1_000 });
  await attach(served, [{ id: "a", incarnation: 1 }]);
  const key = { namespace: "default", service: "web", id: "a" };
  let leftMs = Number.POSITIVE_INFINITY;
  for (let passedMs = 0; passedMs < 1_500; passedMs += 20) {
    vi.advanceTimersByTime(20);
    await nextTurn();
    member.advance(20);
    leftMs = Math.min(leftMs, (member.registry.deadline(key) ?? 0) - member.clusterNow());
  }
  expect(leftMs).toBeGreaterThan(300);
});

test("a renewal in flight when the connection breaks is committed before the break, and cannot undo it", async () => {
  const served = await serve({ presenceLimits: { checkEveryMs: 10 } });
  const { member } = served;
  await served.register("a", { ttlMs: 1_000 });
  const { outgoing } = await attach(served, [{ id: "a", incarnation: 1 }]);
  member.held = [];
  await until(() => member.held?.length === 1);
  outgoing.destroy();
  for (let text = ""; !text.includes('route="/v1/presence"');) ({ text } = await served.get("/metrics"));
  expect(member.held).toHaveLength(1);
  member.release();
  expect(await until(() => suspects(served))).toBe("a");
  const [last] = served.member.registry.history("default", "web", {
    id: "a",
    beforeRevision: null,
    limit: 1,
  });
  expect(last).toMatchObject({ type: "suspect", reason: "connection 1 broke" });
});

test("a client is told when its registration is over, and the connection ends with the last one", async () => {
  const served = await serve({ presenceLimits: { checkEveryMs: 10 } });
  await served.register("a", { ttlMs: 1_000, session: "s1" });
  const { lines, response } = await attach(served, [{ id: "a", incarnation: 1 }]);
  const ended = new Promise((resolve) => response.once("end", resolve));
  await served.register("a", { ttlMs: 1_000, session: "s2" });
  await ended;
  expect(lines.at(-1)).toEqual({
    type: "lost",
    namespace: "default",
    service: "web",
    id: "a",
    code: "superseded",
  });
  expect(suspects(served)).toBe("");
});

test("a client is told when its instance was deregistered or taken over by another process", async () => {
  const served = await serve({ presenceLimits: { checkEveryMs: 10 } });
  await served.register("a", { ttlMs: 86_400_000, session: "s1" });
  await served.register("b", { ttlMs: 86_400_000, session: "s1" });
  const { lines, response } = await attach(served, [
    { id: "a", incarnation: 1 },
    { id: "b", incarnation: 2 },
  ]);
  const ended = new Promise((resolve) => response.once("end", resolve));
  await served.ask("DELETE", "/v1/services/web/instances/a");
  await served.register("b", { ttlMs: 86_400_000, session: "s2" });
  await ended;
  const lost = lines.slice(1).map(({ type, id, code }) => `${type} ${String(id)} ${String(code)}`);
  expect(lost).toEqual(["lost a not_registered", "lost b superseded"]);
});

test("a stopping member ends its presence connections, and no instance becomes suspect", async () => {
  const served = await serve();
  await served.register("a");
  const { lines, response } = await attach(served, [{ id: "a", incarnation: 1 }]);
  const ended = new Promise((resolve) => response.once("end", resolve));
  const stopped = served.server.stop(200);
  await ended;
  await stopped;
  expect(lines.at(-1)).toEqual({ type: "goaway" });
  expect(served.member.submitted.filter(({ command }) => command.kind === "presence")).toHaveLength(1);
});

test("a stopping member sends goaway and closes, even if the client keeps its body open", async () => {
  const served = await serve();
  await served.register("a");
  const line = `${JSON.stringify({ instances: [{ service: "web", id: "a", incarnation: 1 }] })}\n`;
  const socket = connect({ host: "127.0.0.1", port: served.port });
  let heard = "";
  socket.on("data", (chunk: Buffer) => (heard += chunk.toString()));
  socket.write(
    "POST /v1/presence HTTP/1.1\r\nHost: a\r\nContent-Type: application/x-ndjson\r\nTransfer-Encoding: chunked\r\n\r\n" +
      `${line.length.toString(16)}\r\n${line}\r\n`,
  );
  await until(() => heard.includes("attached"));
  // The deadline is longer than the test.
  await served.server.stop(3_600_000);
  await until(() => socket.destroyed);
  expect(heard).toContain('{"type":"goaway"}');
});

test("an invalid presence is refused", async () => {
  const { ask } = await serve({ presenceLimits: { sessionsMax: 0 }, timeouts: { bodyMs: 500 } });
  const line = JSON.stringify({ instances: [{ service: "web", id: "a", incarnation: 1 }] });
  expect((await ask("POST", "/v1/presence", { raw: `${line}\n`, headers: ndjson })).json.code).toBe(
    "overloaded",
  );
  for (const type of ["text/plain", "application/x-www-form-urlencoded"])
    expect((await ask("POST", "/v1/presence", { raw: line, headers: { "Content-Type": type } })).status).toBe(
      415,
    );
  for (const type of ["application/jsonl", "application/ndjson", "Application/JSON; charset=utf-8"]) {
    const headers = { "Content-Type": type };
    expect((await ask("POST", "/v1/presence", { raw: `${line}\n`, headers })).json.code).toBe("overloaded");
  }
  const { ask: again } = await serve();
  const cases: [raw: string, status: number][] = [
    ["", 400],
    [line, 400],
    ["nonsense\n", 400],
    ['{"instances":[]}\n', 400],
    ['{"instances":[{"service":"web","id":"a"}]}\n', 400],
    [`${line.slice(0, -1)},"lingerMs":60001}\n`, 400],
    ["x".repeat(4 * 1024 * 1024 + 1), 413],
  ];
  for (const [raw, status] of cases)
    expect((await again("POST", "/v1/presence", { raw, headers: ndjson })).status, raw.slice(0, 50)).toBe(
      status,
    );
});
