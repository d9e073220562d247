import { EventEmitter, once } from "node:events";
import { createServer, request, Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import type { RegistryOptions } from "../../../src/client/options.ts";
import { Shutdown } from "../../../src/client/provider/shutdown.ts";
import { shutdownTimes } from "../../../src/client/provider/stop-timetable.ts";
import { startClient } from "../../support/clients/client-registry.ts";
import { HandClock, settle } from "../../support/time/hand-clock.ts";

class FakeProcess extends EventEmitter {
  readonly ended: string[] = [];
  readonly pid: number;

  constructor(pid = 42) {
    super();
    this.pid = pid;
  }

  kill(pid: number, signal: NodeJS.Signals): void {
    this.ended.push(`${pid} ${signal}, ${this.listenerCount(signal)} listeners`);
  }

  exit(code: number): void {
    this.ended.push(`exit ${code}`);
  }
}

function start(source = new FakeProcess()) {
  const clock = new HandClock();
  const shutdown = new Shutdown(source, clock);
  const left: string[] = [];
  const leave = (): Promise<void> => Promise.resolve(void left.push("left"));
  shutdown.add(leave);
  return { clock, source, shutdown, left, leave };
}

test("on a signal all leave, and then the process ends by the same signal", async () => {
  const { clock, source, shutdown, left } = start();
  shutdown.add(async () => void left.push("another"));
  source.emit("SIGTERM");
  await settle();
  expect(left).toEqual(["left", "another"]);
  // What has nothing left to do ends by itself.
  expect(source.ended).toEqual([]);
  await clock.advance(100);
  expect(source.ended).toEqual(["42 SIGTERM, 0 listeners"]);
  expect(source.listenerCount("SIGINT")).toBe(0);
});

test("process 1 of a container, which the kernel spares its own signals, exits by itself", async () => {
  const { clock, source } = start(new FakeProcess(1));
  source.emit("SIGTERM");
  await clock.advance(100);
  expect(source.ended).toEqual(["exit 143"]);
});

test.each(["on", "once"] as const)(
  "an application that listens with %s, before us, decides when the process ends",
  async (how) => {
    const source = new FakeProcess();
    let isHeard = false;
    source[how]("SIGTERM", () => (isHeard = true));
    const { clock, left } = start(source);
    source.emit("SIGTERM");
    await clock.advance(1_000);
    expect([left, isHeard, source.ended]).toEqual([["left"], true, []]);
  },
);

test("signal-exit, which only wants to be told, does not keep the process alive", async () => {
  const emitter = { count: 1 };
  const key = Symbol.for("signal-exit emitter");
  Object.assign(globalThis, { [key]: emitter });
  onTestFinished(() => void Reflect.deleteProperty(globalThis, key));
  const { clock, source } = start();
  source.on("SIGTERM", () => {});
  source.emit("SIGTERM");
  await clock.advance(100);
  expect(source.ended).toEqual(["42 SIGTERM, 1 listeners"]);
});

test("a signal that arrives twice is one, and one that comes later ends the process at once", async () => {
  const { clock, source, shutdown } = start();
  shutdown.add(() => new Promise(() => {}));
  source.emit("SIGINT");
  source.emit("SIGINT");
  await clock.advance(900);
  expect(source.ended).toEqual([]);
  await clock.advance(200);
  source.emit("SIGINT");
  expect(source.ended).toEqual(["42 SIGINT, 0 listeners"]);
});

test("nobody listens to signals while nothing is registered", () => {
  const { source, shutdown, leave } = start();
  expect(source.listenerCount("SIGTERM")).toBe(1);
  shutdown.remove(leave);
  expect(source.listenerCount("SIGTERM")).toBe(0);
});

test.each([
  { deregisterOnExit: undefined, listeners: 1, isListed: false },
  { deregisterOnExit: false, listeners: 0, isListed: true },
])("with deregisterOnExit: $deregisterOnExit there is $listeners listener", async (row) => {
  const signals = new FakeProcess();
  const { deregisterOnExit } = row;
  const { fake, registry } = await startClient(1, { deregisterOnExit }, { signals });
  await registry.register({ service: "echo", id: "e1", port: 80 });
  expect(signals.listenerCount("SIGTERM")).toBe(row.listeners);
  signals.emit("SIGTERM");
  await expect.poll(() => signals.ended.length).toBe(row.listeners);
  expect(fake.get("echo", "e1") !== undefined).toBe(row.isListed);
});

test.for([
  { handler: "no handler", drains: 0 },
  { handler: "a handler that calls shutDown()", drains: 1 },
])("at a signal, an instance without a server and with $handler drains $drains times", async ({ drains }) => {
  const signals = new FakeProcess();
  const { fake, registry } = await startClient(1, { deregisterOnExit: true }, { signals });
  await registry.register({ service: "echo", id: "e1", port: 80 });
  if (drains > 0) signals.on("SIGTERM", () => void registry.shutDown());
  signals.emit("SIGTERM");
  await expect.poll(() => fake.get("echo", "e1")).toBeUndefined();
  expect(fake.requests("POST", "/drain")).toHaveLength(drains);
});

test("a registry that does not answer holds up the end for 3 s at most", async () => {
  const signals = new FakeProcess();
  const clock = new HandClock();
  const { fake, registry } = await startClient(1, { deregisterOnExit: true }, { signals, clock });
  await registry.register({ service: "echo", id: "e1", port: 80 });
  fake.misbehave = () => "hang";
  signals.emit("SIGTERM");
  await clock.advance(2_900);
  expect(signals.ended).toEqual([]);
  await clock.advance(200);
  expect(signals.ended).toEqual(["42 SIGTERM, 0 listeners"]);
  fake.misbehave = () => undefined;
});

test("an instance with its server tells its callers first, finishes their requests, and is gone then", async () => {
  const signals = new FakeProcess();
  const { fake, registry } = await startClient(1, { deregisterOnExit: true }, { signals });
  let answer = (): void => {};
  const server = createServer((_request, response) => {
    answer = () => void response.end("done");
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  await registry.register({ service: "echo", id: "e1", server });
  const call = new Promise<string | undefined>((resolve) => {
    request({ port }, ({ headers }) => resolve(headers.connection)).end();
  });
  const late = new Promise<string | undefined>((resolve, reject) => {
    fake.misbehave = ({ path }) => {
      // A caller that has not heard yet is served, and told to open its next connection elsewhere.
      if (path.endsWith("/drain")) {
        const asked = request({ port }, ({ headers }) => resolve(headers.connection));
        asked.on("error", reject).end();
        server.once("request", () => setImmediate(() => answer()));
      }
      return undefined;
    };
  });
  await new Promise((resolve) => server.once("request", resolve));
  const answerFirst = answer;
  signals.emit("SIGTERM");
  expect(await late).toBe("close");
  await expect.poll(() => fake.get("echo", "e1")?.status).toBe("draining");
  await expect.poll(() => server.listening).toBe(false);
  expect(signals.ended).toEqual([]);
  answerFirst();
  await call;
  await expect.poll(() => signals.ended).toEqual(["42 SIGTERM, 0 listeners"]);
  expect(fake.get("echo", "e1")).toBeUndefined();
});

/** An instance with its server, whose registry reports a Eureka consumer until `consumer.hasRead` is set. */
async function polledInstance(options: RegistryOptions) {
  const signals = new FakeProcess();
  const { fake, registry } = await startClient(1, { deregisterOnExit: true, ...options }, { signals });
  const server = createServer((_request, response) => response.end("ok"));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  await registry.register({ service: "echo", id: "e1", server });
  const consumer = { hasRead: false, asked: 0 };
  const behind = {
    remainingMs: 30_000,
    awaited: 1,
    consumers: [{ protocol: "eureka", address: "10.0.0.9" }],
  };
  fake.misbehave = ({ method, path }) => {
    if (!path.endsWith("/drain")) return undefined;
    consumer.asked += 1;
    const polling = consumer.hasRead ? { remainingMs: 0, awaited: 0, consumers: [] } : behind;
    return { status: 200, body: method === "GET" ? polling : { revision: 2, propagated: true, polling } };
  };
  return { signals, registry, server, consumer };
}

test("an instance takes calls until a consumer that polls has read its drain", async () => {
  const { signals, server, consumer } = await polledInstance({ drainMs: 600_000 });
  signals.emit("SIGTERM");
  await expect.poll(() => consumer.asked).toBeGreaterThan(2);
  expect(server.listening).toBe(true);
  consumer.hasRead = true;
  await expect.poll(() => signals.ended).toHaveLength(1);
});

test("an instance stops within shutdownMs, and names the consumer that has not read its drain", async () => {
  const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warned.mockRestore());
  const { signals } = await polledInstance({ shutdownMs: 100 });
  signals.emit("SIGTERM");
  await expect.poll(() => signals.ended).toHaveLength(1);
  expect(warned.mock.calls).toEqual([
    [expect.stringContaining("eureka at 10.0.0.9"), { code: "ROLLCALL_CONSUMERS_BEHIND" }],
  ]);
});

test("an application that closes the registry ends the wait for consumers, and gets no warning", async () => {
  const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warned.mockRestore());
  const { signals, registry, consumer } = await polledInstance({ drainMs: 600_000 });
  signals.emit("SIGTERM");
  await expect.poll(() => consumer.asked).toBeGreaterThan(1);
  await registry.close();
  await expect.poll(() => signals.ended).toHaveLength(1);
  expect(warned.mock.calls).toEqual([]);
});

test.for([
  [{}, { drainMs: 5_000, shutdownMs: 25_000 }],
  [{ shutdownMs: 8_000 }, { drainMs: 1_600, shutdownMs: 8_000 }],
  [{ drainMs: 35_000 }, { drainMs: 35_000, shutdownMs: 55_000 }],
  [
    { drainMs: 35_000, shutdownMs: 8_000 },
    { drainMs: 8_000, shutdownMs: 8_000 },
  ],
] as const)("with the options %j, a process stops within %j", ([options, times]) => {
  expect(shutdownTimes(options)).toEqual(times);
});

test("a signal that a framework raises again ends the process, but only after all have left", async () => {
  const { clock, source, shutdown } = start();
  const { promise, resolve } = Promise.withResolvers<void>();
  shutdown.add(() => promise);
  source.once("SIGTERM", () => {});
  source.emit("SIGTERM");
  await clock.advance(2_000);
  source.emit("SIGTERM");
  await clock.advance(2_000);
  expect(source.ended).toEqual([]);
  resolve();
  await clock.advance(100);
  expect(source.ended).toEqual(["42 SIGTERM, 0 listeners"]);
});

test("a signal that is raised again while the last one leaves is not lost", async () => {
  const { clock, source } = start();
  source.once("SIGTERM", () => {});
  source.emit("SIGTERM");
  await clock.advance(2_000);
  expect([source.ended, source.emit("SIGTERM")]).toEqual([[], true]);
  await clock.advance(100);
  expect(source.ended).toEqual(["42 SIGTERM, 0 listeners"]);
});

test("the program's handler joins the stop that its signal has begun, with its own step", async () => {
  const signals = new FakeProcess();
  const { fake, registry } = await startClient(1, { deregisterOnExit: true }, { signals });
  await registry.register({ service: "echo", id: "e1", port: 80 });
  const seen: unknown[] = [];
  const stop = (): void => void seen.push(fake.get("echo", "e1")?.status);
  const stops: Promise<boolean>[] = [];
  signals.on("SIGTERM", () => stops.push(registry.shutDown({ stop })));
  signals.emit("SIGTERM");
  signals.emit("SIGTERM");
  expect(await Promise.all(stops)).toEqual([true, true]);
  expect([seen, fake.get("echo", "e1"), signals.ended]).toEqual([["draining"], undefined, []]);
  expect(fake.requests("POST", "/drain")).toHaveLength(1);
});

test("a stop ends at its deadline although the cluster and the program's step hang", async () => {
  const clock = new HandClock();
  const { fake, registry } = await startClient(1, {}, { clock });
  await registry.register({ service: "echo", id: "e1", port: 80 });
  await registry.elect("nightly");
  fake.misbehave = () => "hang";
  const times: Record<string, unknown> = {};
  const stop = (signal: AbortSignal): Promise<void> => {
    times["step"] = clock.now();
    signal.addEventListener("abort", () => (times["aborted"] = clock.now()));
    return new Promise(() => {});
  };
  void registry
    .shutDown({ shutdownMs: 8_000, stop })
    .then((isGone) => (times["end"] = [clock.now(), isGone]));
  await clock.advance(8_000);
  expect(times).toEqual({ step: 3_000, aborted: 8_000, end: [8_000, false] });
});

test("a step that throws rejects the call after the instance has left, and the call can be repeated", async () => {
  const { fake, registry } = await startClient();
  await registry.register({ service: "echo", id: "e1", port: 80 });
  const stop = (): Promise<void> => Promise.reject(new Error("no database"));
  await expect(registry.shutDown({ stop })).rejects.toThrow("no database");
  expect(fake.get("echo", "e1")).toBeUndefined();
  expect(await registry.shutDown()).toBe(true);
  await registry.register({ service: "echo", id: "e2", port: 80 });
  await registry.elect("nightly");
  expect([await registry.shutDown(), fake.get("echo", "e2")]).toEqual([true, undefined]);
});

test("the signal of a stop ends the wait for consumers", async () => {
  vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const { registry, server, consumer } = await polledInstance({ drainMs: 600_000 });
  const hurry = new AbortController();
  const stopped = registry.shutDown({ signal: hurry.signal });
  await expect.poll(() => consumer.asked).toBeGreaterThan(1);
  hurry.abort();
  expect([await stopped, server.listening]).toEqual([true, false]);
});

test("a leader that campaigns in a loop is not elected again, and its campaign rejects after the stop", async () => {
  const { fake, registry } = await startClient();
  await registry.register({ service: "echo", id: "e1", port: 80 });
  let terms = 0;
  const loop = (async () => {
    for (;;) {
      const { signal } = await registry.elect("nightly");
      terms += 1;
      await once(signal, "abort");
    }
  })().catch((error: unknown) => [error, fake.get("echo", "e1")]);
  await expect.poll(() => terms).toBe(1);
  await registry.shutDown();
  expect(await loop).toEqual([expect.objectContaining({ code: "closed" }), undefined]);
  expect([terms, fake.get("nightly:leader", "leader")]).toEqual([1, undefined]);
});

test("a claim that is on its way when the stop begins is given back", async () => {
  const { fake, registry } = await startClient();
  const stopped = new Promise((resolve) => {
    fake.misbehave = ({ method }) => {
      if (method === "PUT") resolve(registry.shutDown());
    };
  });
  await expect(registry.elect("nightly")).rejects.toMatchObject({ code: "closed" });
  await stopped;
  expect([fake.requests("DELETE").length, fake.get("nightly:leader", "leader")]).toEqual([1, undefined]);
});

test("a signal ends the campaign of a process that has registered nothing", async () => {
  const signals = new FakeProcess();
  const { fake, registry } = await startClient(1, { deregisterOnExit: true }, { signals });
  fake.put("nightly:leader", "leader");
  const waiting = registry.elect("nightly").catch((error: unknown) => error);
  await expect.poll(() => fake.requests("GET").length).toBe(2);
  signals.emit("SIGTERM");
  fake.expire("nightly:leader", "leader");
  await expect.poll(() => signals.ended).toEqual(["42 SIGTERM, 0 listeners"]);
  await registry.close();
  expect([await waiting, fake.requests("PUT")]).toMatchObject([{ code: "closed" }, []]);
});

test("a server that is closed by its original function leaves the list too", async () => {
  const { fake, server } = await twoOnOneServer();
  Server.prototype.close.call(server);
  await expect.poll(() => fake.get("echo", "e1")).toBeUndefined();
});

async function twoOnOneServer() {
  const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const { fake, registry } = await startClient();
  const server = createServer().listen(0, "127.0.0.1");
  for (const id of ["e1", "e2"]) await registry.register({ service: "echo", id, server });
  return { warned, fake, registry, server };
}

test("a server that closes without the call leaves the list while a request is open, with one warning", async () => {
  const { warned, fake, server } = await twoOnOneServer();
  const { port } = server.address() as AddressInfo;
  request({ port, agent: false }, (response) => response.resume()).end();
  const [, response] = (await once(server, "request")) as [unknown, ServerResponse];
  const closed = new Promise((resolve) => server.close(resolve));
  await expect.poll(() => [fake.get("echo", "e1"), fake.get("echo", "e2")]).toEqual([undefined, undefined]);
  response.end();
  await closed;
  expect(warned.mock.calls).toEqual([
    [expect.stringContaining("registry.shutDown()"), { code: "ROLLCALL_NOT_DRAINED" }],
  ]);
});

test.for(["shutDown", "close"] as const)("a server that closes after %s() gets no warning", async (call) => {
  const { warned, registry, server } = await twoOnOneServer();
  await registry[call]();
  await new Promise((resolve) => server.close(resolve));
  expect(warned.mock.calls).toEqual([]);
});

test("a response that never ends leaves the program's step a fifth of the time", async () => {
  const clock = new HandClock();
  const { fake, registry } = await startClient(1, {}, { clock });
  const server = createServer((_request, response) => response.write("event")).listen(0, "127.0.0.1");
  await registry.register({ service: "echo", id: "e1", server });
  const stream = request({ host: "127.0.0.1", port: (server.address() as AddressInfo).port }).end();
  await once(stream, "response");
  stream.on("error", () => {});
  fake.misbehave = () => "hang";
  const began: unknown[] = [];
  const stopped = registry.shutDown({
    shutdownMs: 10_000,
    stop: ({ aborted }) => began.push(clock.now(), aborted),
  });
  await clock.advance(10_000);
  await stopped;
  expect(began).toEqual([8_000, false]);
});

test("a signal during a slow first health check ends the registration without an error", async () => {
  const signals = new FakeProcess();
  const { fake, registry } = await startClient(1, { deregisterOnExit: true }, { signals });
  const asked = Promise.withResolvers<void>();
  const health = (): Promise<boolean> => new Promise(() => asked.resolve());
  const registering = registry.register({ service: "echo", id: "e1", port: 80, health });
  await asked.promise;
  signals.emit("SIGTERM");
  expect([(await registering).state, fake.get("echo", "e1")]).toEqual(["closed", undefined]);
});
