/** Which requests are refused under overload, and what happens to their connections. */

import type { IncomingMessage } from "node:http";
import { PassThrough } from "node:stream";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { largeBodyBytes } from "../../../src/serving/listeners/http/body.ts";
import { policyOf } from "../../../src/serving/listeners/http/app.ts";
import {
  Admission,
  allListsRefusedFrom,
  defaultAdmissionLimits,
} from "../../../src/serving/overload/admission.ts";
import { endpoints, nativeRoutes, pathsOf } from "../../../src/protocols/native/endpoints.ts";
import { routing } from "../../../src/serving/listeners/http/routing.ts";
import { policies, priorities, type Priority } from "../../../src/serving/policy.ts";
import { thresholdOf } from "../../../src/api/diagnosis/condition.ts";
import {
  listWeight,
  requestsPerTurn,
  turnMs,
  Turns,
  turnsPerListTurn,
} from "../../../src/serving/overload/turns.ts";
import { nextLevel, Pressure, pressureMax } from "../../../src/serving/overload/pressure.ts";
import { renewAfterMs } from "../../../src/protocols/native/schema/render.ts";
import { aRequest, localCore } from "../../support/clusters/local-core.ts";
import { seededRandom } from "../../support/random.ts";
import { dial, statusesIn } from "./dial.ts";
import { open, serve, until, type Served, type ServeOptions } from "./harness.ts";
import { advanceDuring, advanceUntil, restoreClock, stopClock } from "../../support/time/fake-clock.ts";

afterEach(restoreClock);

const find = routing(nativeRoutes);
const priorityAt = (method: string, url: string): Priority =>
  policyOf({ method, url } as IncomingMessage, find({ method, url })).priority;

test("the priority found from the first line is the one in the endpoint's policy", () => {
  for (const endpoint of endpoints) {
    for (const template of pathsOf(endpoint)) {
      const path = template.replaceAll(/\{\w+\}/g, "renew");
      const found = [path, `${path}?limit=1`].map((target) => priorityAt(endpoint.method, target));
      expect([endpoint.id, ...found]).toEqual([
        endpoint.id,
        endpoint.policy.priority,
        endpoint.policy.priority,
      ]);
    }
  }
});

test.each([
  ["HEAD", "/v1/services/web/instances", "read"],
  ["GET", "/v1/services/web/instances?afterRevision=4&waitMs=1000", "list"],
  ["GET", "/v1/services/web/instances/", "read"],
  ["POST", "/v1/services/web/instances/a/renew/", "high"],
  ["GET", "/nothing", "list"],
  ["PROPFIND", "/v1/services", "list"],
  ["GET", "*", "list"],
  ["DELETE", "/v1/namespaces/n/services/web/instances/a?incarnation=4", "high"],
] as const)("%s %s has the priority %s", (method, target, expected) => {
  expect(priorityAt(method, target)).toBe(expected);
});

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function admissionAt(level: number, servedAnyway: number): Admission {
  const limits = { requestsMax: 10, reserved: 1, servedAnyway };
  return new Admission(limits, { level, update: () => {} }, () => {}, seededRandom(1));
}

test("a few requests are served at any pressure", async () => {
  const admission = admissionAt(pressureMax, 2);
  const first = admission.enter("list");
  const second = admission.enter("registration");
  expect([first, second]).not.toContain(null);
  expect(admission.enter("list")).toBeNull();
  second?.();
  await nextTurn();
  expect(admission.enter("list")).not.toBeNull();
});

test("a storm of watches leaves those few places to registrations, and a storm of registrations is still refused", () => {
  const admission = admissionAt(pressureMax, 2);
  const enters = (priority: Priority): boolean => admission.enter(priority) !== null;
  expect([enters("list"), enters("list"), enters("list")]).toEqual([true, true, false]);
  expect([enters("registration"), enters("registration"), enters("registration")]).toEqual([
    true,
    true,
    false,
  ]);
  expect(enters("read")).toBe(false);
});

test("requests that ended in the same turn of the event loop count as in flight", async () => {
  const admission = admissionAt(pressureMax, 2);
  const pass = (): boolean => {
    const leave = admission.enter("read");
    leave?.();
    return leave !== null;
  };
  expect([pass(), pass(), pass()]).toEqual([true, true, false]);
  expect(admission.inFlight).toBe(0);
  await nextTurn();
  expect(pass()).toBe(true);
});

test("under pressure lists are refused first, then reads, then registrations, and high priority never", () => {
  const share = (priority: Priority, pressure: number): number => {
    const admission = admissionAt(pressure, 0);
    let entered = 0;
    // Each request leaves at once, so that the places are never full.
    for (let i = 0; i < 1_000; i += 1) {
      const leave = admission.enter(priority);
      if (leave !== null) entered += 1;
      leave?.();
    }
    return Math.round(entered / 50) / 20;
  };
  const table = [0, 0.5, 1, 1.5, 2, 2.5, pressureMax].map((pressure) => [
    pressure,
    ...priorities.map((one) => share(one, pressure)),
  ]);
  expect(table).toEqual([
    [0, 1, 1, 1, 1],
    [0.5, 1, 1, 1, 1],
    [1, 1, 1, 1, 0.5],
    [1.5, 1, 1, 0.75, 0],
    [2, 1, 0.65, 0.5, 0],
    [2.5, 1, 0.3, 0.25, 0],
    [pressureMax, 1, 0, 0, 0],
  ]);
});

test("pressure rises while a measure is above its target, falls while both are below, and stays in its range", () => {
  const run = (level: number, excess: number, seconds: number): number => {
    let at = level;
    for (let passed = 0; passed < seconds; passed += 0.01) at = nextLevel(at, excess, 0.01);
    return at;
  };
  expect(run(0, 2, 2)).toBe(pressureMax);
  expect(run(0, 0, 10)).toBe(0);
  expect(run(1.5, 0, 10)).toBe(1.5);
  // Back to 0 within five seconds.
  expect(run(pressureMax, -1, 5)).toBe(0);
  expect(run(0, -1, 5)).toBe(0);
  // One long lag counts as a quarter of a second at most.
  expect(nextLevel(0, 50, 20)).toBe(nextLevel(0, 8, 0.25));
});

test("pressure also rises while requests arrive so fast that no timer runs", () => {
  const pressure = new Pressure({ workLagMs: 0 }, () => 100, { queueing: 1 });
  for (const endMs = performance.now() + 5_000; pressure.level === 0 && performance.now() < endMs;)
    pressure.update();
  expect(pressure.level).toBeGreaterThan(0);
  pressure.stop();
});

/** Raises the pressure to its maximum. */
async function raisePressure(served: Served): Promise<void> {
  served.member.writeWait = Number.POSITIVE_INFINITY;
  await untilPressureIs(pressureMax, served);
}

async function untilPressureIs(level: number, { core, get }: Served): Promise<void> {
  await advanceUntil(() => core.overload.pressure.level === level);
  expect((await get("/metrics")).text).toContain(`rollcall_http_pressure{member="n1"} ${level}\n`);
}

test("requests are refused while registrations wait for too long, and served again soon after", async () => {
  stopClock();
  const served = await serve({ admissionLimits: { ...defaultAdmissionLimits, servedAnyway: 0 } });
  const statusOfRead = async (): Promise<number> => (await served.get("/v1/services/web/instances")).status;
  served.member.writeWait = 900;
  expect(await statusOfRead()).toBe(200);
  await raisePressure(served);
  expect(await statusOfRead()).toBe(503);
  served.member.writeWait = 0;
  await untilPressureIs(0, served);
  expect(await statusOfRead()).toBe(200);
});

/** Sends requests that each take `costMs`, and gives the names of those that began in each turn of the event loop. */
async function turnsOf(
  requests: readonly (readonly [name: string, Priority, costMs: number])[],
  connectionWaitMs = 0,
): Promise<string[][]> {
  let nowMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const turns = new Turns({ connectionWaitMs });
  const begun: string[][] = [];
  // Every turn's mark comes before the requests that it lets begin.
  const ended = Promise.withResolvers<void>();
  const mark = (): void => {
    if (begun.flat().length === requests.length) return ended.resolve();
    begun.push([]);
    setImmediate(mark);
  };
  mark();
  for (const [name, priority, costMs] of requests)
    void Promise.resolve(name.startsWith("resumed") ? turns.resume(priority) : turns.enter(priority, 0)).then(
      async () => {
        // The work of a request comes after several promises.
        for (let i = 0; i < 5; i += 1) await Promise.resolve();
        nowMs += costMs;
        begun.at(-1)!.push(name);
      },
    );
  await ended.promise;
  return begun;
}

test("a turn ends by the time that its requests have used, and one of high priority does not wait", async () => {
  const costly = (name: string) => [name, "read", 0.6 * turnMs] as const;
  expect(await turnsOf([...["a", "b", "c", "d", "e"].map(costly), ["renewal", "high", 0]])).toEqual([
    ["a", "renewal", "b"],
    ["c", "d"],
    ["e"],
  ]);
});

test("many cheap requests share a turn, and fewer lists and watches do", async () => {
  const sizesFor = async (priority: Priority, count: number) =>
    (await turnsOf(Array(count).fill(["cheap", priority, 0]))).map(({ length }) => length);
  expect(await sizesFor("read", requestsPerTurn + 1)).toEqual([requestsPerTurn, 1]);
  const lists = Math.ceil(requestsPerTurn / listWeight);
  expect(await sizesFor("list", 2 * lists)).toEqual([lists, lists]);
});

test("requests that end a wait together go on in turns, and do not count as new ones", async () => {
  const costly = (name: string) => [name, "read", 0.6 * turnMs] as const;
  const requests = ["resumed 1", "resumed 2", "resumed 3"].map(costly);
  expect(await turnsOf(requests)).toEqual([["resumed 1", "resumed 2"], ["resumed 3"]]);
  expect(await turnsOf(Array(2 * requestsPerTurn).fill(["resumed", "read", 0]))).toHaveLength(1);
});

test("linearizable reads that get their read index together do not all run in that turn", async () => {
  const { core } = localCore();
  let [nowMs, done] = [0, 0];
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const reads = Array.from({ length: 10 }, async () => {
    await core.identify(aRequest(new PassThrough()), policies.readKeys).read({ consistency: "linearizable" });
    [nowMs, done] = [nowMs + turnMs, done + 1];
  });
  await reads[0];
  await nextTurn();
  expect(done).toBeLessThan(reads.length / 2);
  await Promise.all(reads);
});

const many = (count: number, priority: Priority) =>
  Array.from({ length: count }, () => [priority, priority, turnMs] as const);

test("a registration passes the lists and watches that wait", async () => {
  const begun = await turnsOf([...many(20, "list"), ...many(1, "registration")]);
  expect(begun.flat().indexOf("registration")).toBe(1);
});

test("a list still begins while a flood of reads waits", async () => {
  const begun = await turnsOf([...many(20, "read"), ...many(1, "list")]);
  expect(begun.flat().indexOf("list")).toBe(turnsPerListTurn);
});

test("while new connections queue up, lists and watches leave most turns to them", async () => {
  const turnsWithLists = async (connectionWaitMs: number) =>
    (await turnsOf(many(3, "list"), connectionWaitMs)).flatMap((names, turn) =>
      names.length > 0 ? turn : [],
    );
  expect(await turnsWithLists(0)).toEqual([0, 1, 2]);
  expect(await turnsWithLists(thresholdOf("backlog"))).toEqual([0, turnsPerListTurn, 2 * turnsPerListTurn]);
});

test("a long wait of lists and watches gets lists refused, and a long wait of reads gets registrations refused too", async () => {
  stopClock();
  const { overload } = (await serve()).core;
  const levelsWhile = (wait: "listWaitMs" | "waitMs"): number[] => {
    vi.spyOn(overload.turns, wait, "get").mockReturnValue(60_000);
    return Array.from({ length: 500 }, () => {
      overload.pressure.update();
      vi.advanceTimersByTime(10);
      return overload.pressure.level;
    });
  };
  expect(Math.max(...levelsWhile("listWaitMs"))).toBeCloseTo(allListsRefusedFrom, 1);
  expect(Math.max(...levelsWhile("waitMs"))).toBe(pressureMax);
});

test.for([
  [largeBodyBytes, 1],
  [largeBodyBytes - 1, 0],
] as const)("renewals in a body of %i bytes wait for %i turns", async ([bytes, turns]) => {
  const { core, url } = await serve();
  const resume = vi.spyOn(core.overload.turns, "resume");
  const body = JSON.stringify({ renewals: [{ service: "web", id: "a", incarnation: 1 }] }).padEnd(bytes);
  expect((await fetch(`${url}/v1/renewals`, { method: "POST", body })).status).toBe(200);
  expect(resume.mock.calls.filter(([priority]) => priority !== "high")).toHaveLength(turns);
});

test.for([
  [largeBodyBytes, 1],
  [largeBodyBytes - 1, 0],
] as const)("a presence with a first line of %i bytes waits for %i turns", async ([bytes, turns]) => {
  const { core, url } = await serve();
  const nextPart = vi.spyOn(core.overload, "nextPart");
  const line = JSON.stringify({ instances: [{ service: "web", id: "a", incarnation: 1 }] }).padEnd(bytes);
  const headers = { "Content-Type": "application/x-ndjson" };
  const response = await fetch(`${url}/v1/presence`, { method: "POST", headers, body: `${line}\n` });
  expect(await response.json()).toMatchObject({ type: "attached" });
  expect(nextPart).toHaveBeenCalledTimes(turns);
});

test("the wait of the next request counts from its arrival", () => {
  const turns = new Turns({});
  expect([turns.enter("read", 0), turns.waitMs]).toEqual([undefined, 0]);
  void turns.enter("read", performance.now() - 50);
  expect(turns.waitMs).toBeGreaterThanOrEqual(50);
});

test("reads that wait for a revision have places of their own", async () => {
  const asked = "GET /v1/services/web/instances?minRevision=9&waitMs=60000 HTTP/1.1\r\nHost: x\r\n\r\n";
  const { port, get } = await serve({
    admissionLimits: { requestsMax: 20, reserved: 10, servedAnyway: 0 },
    watchLimits: { streamsMax: 40 },
  });
  for (let i = 0; i < 40; i += 1) {
    const { socket } = await dial(port);
    onTestFinished(() => void socket.destroy());
    socket.on("error", () => {});
    socket.write(asked);
  }
  await until(async () => (await get("/v1/services/web/instances?minRevision=9&waitMs=0")).status === 503);
  expect((await get("/v1/services/web/instances?minRevision=0")).status).toBe(200);
});

const refusing: ServeOptions = {
  admissionLimits: { ...defaultAdmissionLimits, servedAnyway: 0 },
};

test("a refusal under overload comes at once, without waiting for the body, and looks like every other error", async () => {
  stopClock();
  const served = await serve(refusing);
  const { get, port, ask, register } = served;
  const read = async (): ReturnType<typeof get> => get("/v1/services/web/instances");
  await raisePressure(served);
  const { status, json, headers } = await register("a");
  expect([status, json.code, json.outcome, json.retryable]).toEqual([503, "overloaded", "not_applied", true]);
  expect(Number(headers["retry-after"])).toBeGreaterThanOrEqual(1);
  expect(json.requestId).toBe(headers["rollcall-request-id"]);
  expect(headers).toMatchObject({ "rollcall-member": "n1", "rollcall-term": "3" });
  expect((await read()).json.outcome).toBe("none");
  const unfinished = await open({
    port,
    method: "PUT",
    path: "/v1/services/web/instances/b",
    headers: { "Content-Type": "application/json", "Content-Length": "1000", Connection: "close" },
  }).catch((error: unknown) => error);
  expect(unfinished).toMatchObject({ statusCode: 503 });
  // Renewals, deregistrations and health checks are still served.
  expect((await ask("POST", "/v1/services/web/instances/zzz/renew")).json.code).toBe("not_registered");
  expect((await ask("DELETE", "/v1/services/web/instances/zzz")).json.code).toBe("not_registered");
  expect((await get("/readyz")).status).toBe(200);
  const { text } = await get("/metrics");
  expect(text).toMatch(/rollcall_http_rejected_total\{priority="registration",member="n1"\} [1-9]/);
});

test("under load clients renew less often, but early enough for a second try within the TTL", () => {
  const pace = (load: number, random: number): number =>
    renewAfterMs(30_000, { random: () => random, overload: { pressure: { load } } });
  expect([pace(0, 0), pace(0, 1), pace(0.5, 0), pace(1, 0), pace(1, 1)]).toEqual([
    10_000, 8_000, 12_499, 15_000, 12_000,
  ]);
});

const path = "/v1/services/web/instances/a1";
const read = "GET /v1/services/web/instances HTTP/1.1\r\nHost: x\r\n\r\n";
const probe = "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n";
const registration = (sent: string, length = sent.length): string =>
  `PUT ${path} HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: ${length}\r\n\r\n${sent}`;
const hourMs = 3_600_000;
const longWait = { retryAfterMsMin: hourMs, retryAfterMsMax: hourMs };
const shortWait = { retryAfterMsMin: 20, retryAfterMsMax: 20 };

/**
 * When these requests are answered, everything that was sent before on other connections has been read, if it
 * is read at all. Returns how many are not.
 */
async function unreadConnections({ get }: Served): Promise<string> {
  for (let i = 0; i < 5; i += 1) expect((await get("/livez")).status).toBe(200);
  const { text } = await get("/metrics");
  return /rollcall_http_connections_unread\S* (\d+)/.exec(text)?.[1] ?? "";
}

test.each([
  ["read", read],
  ["registration", registration('{"host":"h","port":1}')],
  ["registration without the end of its body", registration("{", 1000)],
])("after a refusal the connection is not read until Retry-After has passed: %s", async (_, asked) => {
  stopClock();
  const served = await serve({ ...refusing, backpressureLimits: longWait });
  await raisePressure(served);
  const { socket, text } = await dial(served.port);
  socket.write(asked);
  await until(() => statusesIn(text()).length === 1);
  await until(async () => (await unreadConnections(served)) === "1");
  socket.write(probe);
  await unreadConnections(served);
  expect(statusesIn(text())).toEqual(["503"]);
  expect(Number(/Retry-After: (\d+)/.exec(text())?.[1]) * 1000).toBe(hourMs);
  socket.destroy();
});

test("a refused connection that closes early is forgotten", async () => {
  stopClock();
  const served = await serve({ ...refusing, backpressureLimits: longWait });
  await raisePressure(served);
  const { socket, text } = await dial(served.port);
  const closed = new Promise((resolve) => socket.once("close", resolve));
  socket.write(read.replace("\r\n\r\n", "\r\nConnection: close\r\n\r\n"));
  await closed;
  expect(statusesIn(text())).toEqual(["503"]);
  expect(await unreadConnections(served)).toBe("0");
});

test("after Retry-After the connection is read again, and what was sent meanwhile is answered", async () => {
  stopClock();
  const served = await serve({ ...refusing, backpressureLimits: shortWait });
  await raisePressure(served);
  const { socket, text } = await dial(served.port);
  for (let sent = 1; sent <= 20; sent += 1) {
    socket.write(read);
    await advanceUntil(() => statusesIn(text()).length === sent);
  }
  socket.write(probe);
  await advanceUntil(() => statusesIn(text()).length === 21);
  expect(statusesIn(text()).at(-1)).toBe("200");
  socket.destroy();
});

test("a connection on which renewals come is always read", async () => {
  stopClock();
  const renewal = `POST ${path}/renew HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n`;
  for (const [first, expected] of [
    [renewal, ["404", "503", "200"]],
    [probe, ["200", "503"]],
  ] as const) {
    const served = await serve({ ...refusing, backpressureLimits: longWait });
    await raisePressure(served);
    const { socket, text } = await dial(served.port);
    socket.write(first);
    await until(() => statusesIn(text()).length === 1);
    socket.write(read);
    await until(() => statusesIn(text()).length === 2);
    await unreadConnections(served);
    socket.write(probe);
    await unreadConnections(served);
    await until(() => statusesIn(text()).length >= expected.length);
    expect(statusesIn(text())).toEqual(expected);
    socket.destroy();
  }
});

test("after a refusal the client may finish its body, and is disconnected if it does not", async () => {
  stopClock();
  const timeouts = { bodyMs: 1_000 };
  const served = await serve({ ...refusing, timeouts, backpressureLimits: shortWait });
  await raisePressure(served);
  const [unfinished, finished] = [await dial(served.port), await dial(served.port)];
  const closed = new Promise((resolve) => unfinished.socket.once("close", resolve));
  for (const { socket } of [unfinished, finished]) socket.write(registration("{", 2));
  await until(() => statusesIn(finished.text()).length === 1);
  finished.socket.write("}");
  await advanceDuring(closed);
  finished.socket.write(probe);
  await until(() => statusesIn(finished.text()).length === 2);
  expect(statusesIn(finished.text())).toEqual(["503", "200"]);
  finished.socket.destroy();
});
