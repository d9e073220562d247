// Single situations in which a registration must end up as the program wants it, against the real API. The seeded runs
// are in model.test.ts.

import { expect, onTestFinished, test, vi } from "vitest";
import {
  HttpTransport,
  TransportError,
  type MemberRequest,
  type Transport,
} from "../../../src/client/cluster/transport.ts";
import { Registry, type RegistryOptions } from "../../../src/client/registry.ts";
import { serve } from "../../protocols/native/harness.ts";
import { startClient } from "../../support/clients/client-registry.ts";
import { HandClock, settle } from "../../support/time/hand-clock.ts";

const web = { service: "web", id: "w1", host: "10.0.0.7", port: 8080 } as const;

type Fate = "lost" | "unanswered" | { readonly status: number; readonly code: string } | undefined;

async function start(options: RegistryOptions = {}) {
  const served = await serve();
  const clock = new HandClock();
  const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const http = new HttpTransport({
    clientName: "test",
    keepsProcessAlive: true,
    token: options.token,
    clock,
  });
  const network = {
    fate: (_request: MemberRequest): Fate => undefined,
    sent: [] as MemberRequest[],
    open: 0,
  };
  const transport: Transport = {
    async request(request) {
      const fate = network.fate(request);
      network.sent.push(request);
      if (typeof fate === "object") {
        const body = JSON.stringify({
          code: fate.code,
          retryable: fate.status >= 500,
          outcome: "not_applied",
        });
        return { status: fate.status, headers: {}, body };
      }
      if (fate !== "lost") {
        network.open += typeof options.token === "function" ? 0 : 1;
        const response = await http
          .request(request)
          .finally(() => (network.open = Math.max(0, network.open - 1)));
        if (fate === undefined) return response;
      }
      throw new TransportError("unreachable", request, "connection reset", true);
    },
    stream: () => new Promise(() => {}),
    close: () => http.close(),
  };
  const given = { servers: served.url, deregisterOnExit: false, ...options };
  const registry = new Registry(given, { clock, transport, random: () => 0.5 });
  /** Moves the clock, but never while a request is at the member. */
  const pass = async (ms: number): Promise<void> => {
    for (let passedMs = 0; passedMs < ms; passedMs += 250) {
      do await settle();
      while (network.open > 0);
      await clock.advance(250);
    }
    do await settle();
    while (network.open > 0);
  };
  onTestFinished(async () => {
    network.fate = () => undefined;
    await Promise.all([registry.close(), pass(5_000)]);
  });
  const listed = async () => (await served.get("/v1/services/web/instances?status=any")).json.instances[0];
  const within = async (ms: number, call: Promise<unknown>): Promise<unknown> =>
    (await Promise.all([call.catch((error: unknown) => error), pass(ms)]))[0];
  return { ...served, registry, clock, network, pass, within, listed, warned };
}

test("a change of health during an outage arrives afterwards", async () => {
  const { registry, network, pass, listed } = await start();
  let isHealthy = false;
  await registry.register({ ...web, health: () => isHealthy });
  network.fate = () => "lost";
  isHealthy = true;
  await pass(12_000);
  network.fate = () => undefined;
  await pass(10_000);
  expect(await listed()).toMatchObject({ status: "up", incarnation: 1 });
});

test("a refused update is forgotten, and those beside it are not", async () => {
  const { registry, member, pass, listed, warned } = await start();
  const self = await registry.register(web);
  const results = await Promise.allSettled(
    [{ zone: "a" }, { weight: -1 }, { version: "2" }].map((one) => self.update(one)),
  );
  expect(results).toMatchObject([
    { status: "fulfilled" },
    { reason: { code: "invalid_argument" } },
    { status: "fulfilled" },
  ]);
  member.advance(600_000);
  expect(await listed()).toBeUndefined();
  await pass(11_000);
  expect(await listed()).toMatchObject({ zone: "a", weight: 1, version: "2" });
  expect([self.lastError, warned.mock.calls]).toEqual([null, []]);
});

test("a wrong update before the first registration is reported, and the instance is listed without it", async () => {
  const { registry, network, within, listed } = await start();
  network.fate = () => "lost";
  await within(5_000, registry.register(web));
  const self = registry.registrations[0]!;
  const refused: string[] = [];
  self.on("refused", ({ code }) => refused.push(code));
  await Promise.all([self.update({ weight: -1 }), self.update({ zone: "a" })]);
  network.fate = () => undefined;
  await within(10_000, self.ready());
  expect([refused, await listed()]).toMatchObject([["invalid_argument"], { weight: 1, zone: "a" }]);
});

test("a write that arrives after its sender has given up cannot undo a newer one", async () => {
  const { registry, network, within, pass, listed, ask } = await start();
  const self = await registry.register(web);
  network.fate = () => "lost";
  expect(await within(5_000, self.update({ weight: 2 }))).toMatchObject({ outcome: "unknown" });
  const late = network.sent[1]!;
  network.fate = () => undefined;
  await within(5_000, self.update({ weight: 3 }));
  await ask(late.method, late.path, { body: JSON.parse(String(late.body)), headers: late.headers });
  await pass(1_000);
  expect([late.body, await listed()]).toMatchObject(['{"weight":2}', { weight: 3 }]);
});

test("a thousand updates at once take a few requests, and the last one wins", async () => {
  const { registry, network, listed } = await start();
  const self = await registry.register(web);
  await Promise.all(Array.from({ length: 1_000 }, (_, weight) => self.update({ weight })));
  expect([network.sent.length < 5, await listed()]).toMatchObject([true, { weight: 999 }]);
});

test("health replaces the first status, but not one that the program sets later", async () => {
  const { registry, pass, listed } = await start();
  const self = await registry.register({ ...web, status: "starting", health: () => true });
  expect((await listed()).status).toBe("up");
  await self.update({ status: "draining" });
  await pass(11_000);
  expect((await listed()).status).toBe("draining");
  await self.update({ status: "up" });
  expect((await listed()).status).toBe("up");
});

test("an operator's drain and weight outlast health and the program's own `up`, until an undrain", async () => {
  const { registry, pass, listed, ask } = await start();
  let isHealthy = false;
  const self = await registry.register({ ...web, health: () => isHealthy });
  await ask("POST", "/v1/services/web/instances/w1/drain");
  await ask("PATCH", "/v1/services/web/instances/w1", { body: { weight: 7 } });
  isHealthy = true;
  await pass(11_000);
  expect(await listed()).toMatchObject({ status: "draining", weight: 7 });
  for (const status of ["starting", "up"] as const) await self.update({ status });
  expect(await listed()).toMatchObject({ status: "draining", weight: 7 });
  await ask("DELETE", "/v1/services/web/instances/w1/drain");
  expect(await listed()).toMatchObject({ status: "up", weight: 7 });
});

test("the program's own `up` does not end an override", async () => {
  const { registry, listed, ask } = await start();
  const self = await registry.register(web);
  await ask("PUT", "/v1/services/web/instances/w1/override", { body: { status: "down", reason: "disk" } });
  await self.update({ status: "up" });
  expect(await listed()).toMatchObject({ status: "down" });
});

test("an instance that stops does not come up again with its health", async () => {
  const { registry, pass, listed } = await start();
  let isHealthy = false;
  await registry.register({ ...web, health: () => isHealthy });
  const step = Promise.withResolvers<void>();
  const stopped = registry.shutDown({ stop: () => step.promise });
  isHealthy = true;
  await pass(11_000);
  expect((await listed()).status).toBe("draining");
  step.resolve();
  expect([await stopped, await listed()]).toEqual([true, undefined]);
});

test.for(["up", "draining"] as const)(
  "a replaced process that sets %s and leaves does not touch its successor",
  async (status) => {
    const { registry, register, listed } = await start();
    const self = await registry.register(web);
    await register("w1", { session: "next", status: "starting" });
    const successor: unknown = await listed();
    await self.update({ status });
    expect([self.state, await self.close(), await listed()]).toEqual(["superseded", true, successor]);
  },
);

test.for(["unanswered", "lost"] as const)(
  "closing after a registration that was %s leaves nothing listed",
  async (fate) => {
    const { registry, network, within, listed, member } = await start();
    network.fate = () => fate;
    await within(5_000, registry.register(web));
    network.fate = () => undefined;
    expect([await within(5_000, registry.registrations[0]!.close()), await listed()]).toEqual([
      true,
      undefined,
    ]);
    // A registration that never arrived is not made just to be removed.
    expect(member.registry.revision).toBe(fate === "lost" ? 0 : 2);
  },
);

test("closing during an outage says so, and removes the instance afterwards", async () => {
  const { registry, network, within, pass, listed } = await start();
  const self = await registry.register(web);
  network.fate = () => "lost";
  expect(await within(5_000, self.close())).toBe(false);
  network.fate = () => undefined;
  await pass(10_000);
  expect(await listed()).toBeUndefined();
});

test("a removal that goes on in the background spares a new registration of the id", async () => {
  const { registry, network, within, pass, listed } = await start();
  const self = await registry.register(web);
  network.fate = ({ method }) => (method === "DELETE" ? "lost" : undefined);
  await within(5_000, self.close());
  await registry.register(web);
  network.fate = () => undefined;
  await pass(11_000);
  expect(await listed()).toMatchObject({ incarnation: 1 });
});

test("an ended token is one warning for all instances, and the error of the calls that wait", async () => {
  const { registry, network, within, pass, warned } = await start();
  const self = await registry.register({ ...web, ttlMs: 10_000 });
  await registry.register({ ...web, id: "w2", ttlMs: 10_000 });
  for (const round of [1, 2]) {
    network.fate = () => ({ status: 401, code: "unauthenticated" });
    await pass(11_000);
    await expect(self.ready()).rejects.toMatchObject({ code: "unauthenticated" });
    expect(await within(2_000, self.update({ weight: round }))).toMatchObject({ code: "unauthenticated" });
    expect(warned.mock.calls).toHaveLength(round);
    network.fate = () => undefined;
    await pass(4_000);
    expect([self.state, self.lastError, self.instance.weight]).toEqual(["registered", null, round]);
  }
  expect(warned.mock.calls[0]).toEqual([
    expect.stringContaining("[unauthenticated]"),
    { code: "ROLLCALL_REFUSED" },
  ]);
});

test.for<Fate>(["lost", { status: 503, code: "no_leader" }])("an outage is no refusal: %j", async (fate) => {
  const { registry, network, pass, warned } = await start();
  const self = await registry.register({ ...web, ttlMs: 10_000 });
  network.fate = () => fate;
  await pass(11_000);
  expect([self.state, self.lastError?.retryable, warned.mock.calls]).toEqual(["lost", true, []]);
});

test.for([
  { what: "hangs", token: () => new Promise<undefined>(() => {}), warnings: 0 },
  { what: "throws", token: () => Promise.reject(new Error("no vault")), warnings: 1 },
])("renewals go on after a token function that $what", async ({ token, warnings }) => {
  let calls = 0;
  const { registry, clock, member, warned } = await start({
    token: () => (++calls === 2 ? token() : undefined),
  });
  await registry.register(web);
  const key = { namespace: "default", service: "web", id: "w1" };
  const deadline = member.registry.deadline(key);
  member.advance(1_000);
  await expect.poll(() => clock.advance(1_000).then(() => member.registry.deadline(key))).not.toBe(deadline);
  expect(warned.mock.calls).toHaveLength(warnings);
});

test("a consumer whose token may not read gets that error at once, with one warning", async () => {
  const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const { fake, registry } = await startClient(1, {}, { random: () => 0.5 });
  fake.put("web", "w1");
  fake.misbehave = () => ({ status: 403, body: { code: "forbidden" } });
  const service = registry.service("web");
  await expect(service.fetch("/", { timeoutMs: 600_000 })).rejects.toMatchObject({
    code: "forbidden",
    retryable: false,
  });
  await expect.poll(() => fake.received.length).toBeGreaterThan(3);
  await expect(service.ready()).rejects.toMatchObject({ code: "forbidden" });
  fake.misbehave = () => undefined;
  await expect.poll(() => service.instances).toHaveLength(1);
  await service.ready();
  expect(warned.mock.calls).toHaveLength(1);
});

test("a proxy that refuses only watches causes no warning", async () => {
  const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const { fake, registry } = await startClient();
  fake.put("web", "w1");
  fake.misbehave = ({ path }) => (path === "/v1/watch" ? { status: 403, body: "" } : undefined);
  await registry.service("web").ready();
  expect(warned.mock.calls).toEqual([]);
});
