import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { Registry } from "../../../src/client/registry.ts";
import { RegistryError } from "../../../src/client/errors.ts";
import type { ListeningServer } from "../../../src/client/provider/listening-server.ts";
import type { Registration } from "../../../src/client/provider/registration.ts";
import type { Instance } from "../../../src/client/types.ts";
import { startClient as start } from "../../support/clients/client-registry.ts";
import { HandClock } from "../../support/time/hand-clock.ts";

function history(registration: Registration): string[] {
  const events: string[] = [];
  for (const event of ["registered", "lost", "regained", "superseded"] as const) {
    registration.on(event, (...details: unknown[]) => {
      events.push(event === "lost" ? `lost: ${String(details[0])}` : event);
    });
  }
  return events;
}

test("a registration says everything that was declared, and the session of the process", async () => {
  const { fake, registry } = await start();
  const registration = await registry.register({
    service: "echo",
    id: "e1",
    host: "10.0.0.7",
    port: 8080,
    tags: ["eu"],
    metadata: { commit: "c0ffee" },
    zone: "a",
    ttlMs: 5_000,
  });
  expect(fake.requests("PUT")[0]?.body).toEqual({
    host: "10.0.0.7",
    port: 8080,
    tags: ["eu"],
    metadata: { commit: "c0ffee" },
    zone: "a",
    ttlMs: 5_000,
    session: "s1",
  });
  expect(registration).toMatchObject({
    namespace: "default",
    service: "echo",
    id: "e1",
    state: "registered",
  });
  expect(registration.instance).toMatchObject({ incarnation: 1, zone: "a" });
});

test.each([
  { host: "10.0.0.7", id: "10.0.0.7:80-s1" },
  { host: "::1", id: "1:80-s1" },
  { host: "fe80::1%eth0", id: "fe80::1-eth0:80-s1" },
])("without an id, $host is registered as $id, which no other process has", async ({ host, id }) => {
  const { registry } = await start();
  const registration = await registry.register({ service: "echo", host, port: 80 });
  expect(registration.id).toBe(id);
});

test("a registration is renewed under its incarnation, again and again", async () => {
  const { fake, registry } = await start();
  await registry.register({ service: "echo", id: "e1", port: 80 });
  await expect.poll(() => fake.requests("POST", "/v1/renewals").length).toBeGreaterThanOrEqual(3);
  expect(fake.requests("POST", "/v1/renewals")[0]?.body).toEqual({
    renewals: [{ service: "echo", id: "e1", incarnation: 1 }],
  });
  expect(fake.requests("PUT")).toHaveLength(1);
});

test("renewals of several instances travel together", async () => {
  const { fake, registry } = await start();
  fake.renewAfterMs = 100;
  await Promise.all(["e1", "e2", "e3"].map((id) => registry.register({ service: "echo", id, port: 80 })));
  const sizes = (): number[] =>
    fake
      .requests("POST", "/v1/renewals")
      .map(({ body }) => (body as { renewals: unknown[] }).renewals.length);
  // One that was registered long before the others may have been renewed alone before they came.
  await expect.poll(() => sizes().slice(-2)).toEqual([3, 3]);
});

test("a lease that the registry does not know is registered again, under a new incarnation", async () => {
  const { fake, registry } = await start();
  const registration = await registry.register({ service: "echo", id: "e1", port: 80 });
  const events = history(registration);
  fake.expire("echo", "e1");
  await expect.poll(() => events).toEqual(["lost: not_registered", "regained"]);
  expect(registration).toMatchObject({ state: "registered", incarnation: 3 });
  const [first, second] = fake.requests("PUT");
  expect(second?.body).toEqual(first?.body);
  expect(second?.headers["idempotency-key"]).not.toBe(first?.headers["idempotency-key"]);
});

test("registering again goes on until the registry takes it", async () => {
  const { fake, registry } = await start();
  const registration = await registry.register({ service: "echo", id: "e1", port: 80 });
  let refusals = 3;
  fake.misbehave = ({ method }) =>
    method === "PUT" && refusals-- > 0 ? { status: 507, body: { code: "storage_full" } } : undefined;
  fake.expire("echo", "e1");
  await expect.poll(() => registration.incarnation).toBe(3);
  expect(refusals).toBeLessThan(0);
});

test("a lease runs out by the client's own clock when nobody acknowledges, and comes back when somebody does", async () => {
  const { fake, registry } = await start();
  const registration = await registry.register({ service: "echo", id: "e1", port: 80, ttlMs: 1_000 });
  const events = history(registration);
  const regained: object[] = [];
  registration.on("regained", () => {
    const { state, incarnation } = registration;
    regained.push({ state, incarnation, hasTimeLeft: registration.leaseRemainingMs() > 0 });
  });
  await fake.kill("n1");
  await expect.poll(() => registration.state).toBe("lost");
  expect(registration.leaseRemainingMs()).toBe(0);
  await fake.revive("n1");
  await expect.poll(() => regained.length).toBeGreaterThan(0);
  // The registry still knew the lease.
  expect(regained[0]).toEqual({ state: "registered", incarnation: 1, hasTimeLeft: true });
  expect(events.slice(0, 2)).toEqual(["lost: lease_ended", "regained"]);
});

test("renewals go on at another member while one is gone", async () => {
  const { fake, registry } = await start(3);
  const registration = await registry.register({ service: "echo", id: "e1", port: 80 });
  const events = history(registration);
  for (const member of ["n1", "n2"]) {
    await fake.kill(member);
    const before = fake.requests("POST").length;
    await expect.poll(() => fake.requests("POST").length).toBeGreaterThan(before + 2);
  }
  expect(fake.requests("POST").at(-1)?.member).toBe("n3");
  expect(events).toEqual([]);
});

test("a registration that another process has taken waits, and comes back when that one leaves", async () => {
  const { fake, registry } = await start();
  const registration = await registry.register({ service: "echo", id: "e1", port: 80 });
  const events = history(registration);
  const all: string[] = [];
  registry.on("superseded", ({ id }) => all.push(id));
  const other = fake.put("echo", "e1", { port: 81 });
  await expect.poll(() => registration.state).toBe("superseded");
  await expect.poll(() => fake.requests("GET", "/echo/instances").length).toBeGreaterThan(1);
  expect(fake.get("echo", "e1")).toEqual(other);
  fake.expire("echo", "e1");
  await expect.poll(() => events).toEqual(["superseded", "regained"]);
  expect([all, fake.get("echo", "e1")?.port]).toEqual([["e1"], 80]);
});

test("closing a registration that another process has taken leaves that one alone", async () => {
  const { fake, registry } = await start();
  const registration = await registry.register({ service: "echo", id: "e1", port: 80 });
  const other = fake.put("echo", "e1");
  await expect.poll(() => registration.state).toBe("superseded");
  expect(await registration.close()).toBe(true);
  expect([fake.get("echo", "e1"), fake.requests("DELETE")]).toEqual([other, []]);
});

test("closing deregisters exactly the own incarnation, and nothing is renewed afterwards", async () => {
  const { fake, registry } = await start();
  {
    await using registration = await registry.register({ service: "echo", id: "e1", port: 80 });
    expect(registration.state).toBe("registered");
  }
  expect(fake.get("echo", "e1")).toBeUndefined();
  expect(fake.requests("DELETE")[0]?.query.get("incarnation")).toBe("1");
  expect(registry.registrations).toEqual([]);
});

test("closing twice deregisters once", async () => {
  const { fake, registry } = await start();
  const registration = await registry.register({ service: "echo", id: "e1", port: 80 });
  expect(await Promise.all([registration.close(), registration.close()])).toEqual([true, true]);
  expect(fake.requests("DELETE")).toHaveLength(1);
  expect(registration.state).toBe("closed");
});

test("closing says when the registry did not hear of it, and does not throw", async () => {
  const { fake, registry } = await start();
  const registration = await registry.register({ service: "echo", id: "e1", port: 80 });
  await fake.kill("n1");
  expect(await registration.close({ timeoutMs: 50 })).toBe(false);
});

test("an instance that was gone or another's already counts as deregistered", async () => {
  const { fake, registry } = await start();
  fake.renewAfterMs = 10_000;
  const gone = await registry.register({ service: "echo", id: "e1", port: 80 });
  const taken = await registry.register({ service: "echo", id: "e2", port: 80 });
  fake.expire("echo", "e1");
  fake.put("echo", "e2");
  expect(await Promise.all([gone.close(), taken.close()])).toEqual([true, true]);
  expect(fake.get("echo", "e2")).toBeDefined();
});

test("closing waits for a registration that is on its way, so that it does not stay behind", async () => {
  const { fake, registry } = await start();
  const registration = await registry.register({ service: "echo", id: "e1", port: 80 });
  let hasAsked = false;
  fake.misbehave = ({ method }) => {
    if (method === "PUT" && !hasAsked) {
      hasAsked = true;
      void registration.close();
    }
    return undefined;
  };
  fake.expire("echo", "e1");
  await expect.poll(() => registration.state).toBe("closed");
  await registration.close();
  expect(fake.get("echo", "e1")).toBeUndefined();
  expect(fake.requests("DELETE").at(-1)?.query.get("incarnation")).toBe("3");
});

test("a change is registered again with the instance", async () => {
  const { fake, registry } = await start();
  const registration = await registry.register({ service: "echo", id: "e1", port: 80, version: "1" });
  await registration.update({ status: "draining", version: undefined });
  expect(registration.instance.status).toBe("draining");
  fake.expire("echo", "e1");
  await expect.poll(() => fake.requests("PUT").length).toBe(2);
  expect(fake.requests("PUT")[1]?.body).toMatchObject({ status: "draining", version: "1" });
});

test("a registration that was refused leaves nothing behind", async () => {
  const { fake, registry } = await start();
  fake.misbehave = () => ({
    status: 400,
    body: { code: "invalid_argument", outcome: "not_applied", retryable: false },
  });
  await expect(registry.register({ service: "echo", port: -1 })).rejects.toThrow(RegistryError);
  expect(registry.registrations).toEqual([]);
});

test("a service starts without its registry, and is registered when that one is there", async () => {
  const { fake, registry } = await start();
  await fake.kill("n1");
  const warned = new Promise<Error>((resolve) => void process.once("warning", resolve));
  const registration = await registry.register({ service: "echo", id: "e1", port: 80 }, { timeoutMs: 50 });
  expect([registration.state, (await warned).message]).toEqual([
    "registering",
    expect.stringContaining("echo/e1 is not registered yet"),
  ]);
  expect(() => registration.instance).toThrow("not registered yet");
  await registration.update({ version: "2" });
  const events = history(registration);
  await fake.revive("n1");
  expect((await registration.ready()).instance.version).toBe("2");
  expect(events).toEqual(["registered"]);
});

test("waiting for the registration ends with the signal, or when it is closed", async () => {
  const { fake, registry } = await start();
  await fake.kill("n1");
  const registration = await registry.register({ service: "echo", id: "e1", port: 80 }, { timeoutMs: 1 });
  const reason = new Error("enough");
  await expect(registration.ready({ signal: AbortSignal.abort(reason) })).rejects.toBe(reason);
  const waiting = registration.ready().catch((error: unknown) => error);
  await registration.close();
  expect(await waiting).toMatchObject({ code: "closed" });
});

test("the health check sets the status, before the registration and afterwards", async () => {
  const clock = new HandClock();
  const { fake, registry } = await start(1, {}, { clock });
  const answers: (() => boolean | "starting" | Promise<boolean>)[] = [
    () => "starting",
    () => true,
    () => Promise.reject(new Error("no database")),
    () => true,
    () => new Promise(() => {}),
    () => true,
  ];
  await registry.register({ service: "echo", id: "e1", port: 80, health: () => answers.shift()?.() ?? true });
  const status = (): string | undefined => fake.get("echo", "e1")?.status;
  expect(status()).toBe("starting");
  for (const expected of ["up", "down", "up"]) {
    await clock.advance(5_000);
    await expect.poll(status).toBe(expected);
  }
  // The check that hangs counts as a failure after 5 s.
  await clock.advance(10_000);
  await expect.poll(status).toBe("down");
  await clock.advance(5_000);
  await expect.poll(status).toBe("up");
});

test("host, port and scheme come from the server, which may begin to listen later", async () => {
  const { fake, registry } = await start();
  const server = createServer();
  onTestFinished(() => void server.close());
  const registering = registry.register({ service: "echo", id: "e1", server });
  server.listen(0, "127.0.0.1");
  await registering;
  const { port } = server.address() as AddressInfo;
  expect(fake.get("echo", "e1")).toMatchObject({ host: "127.0.0.1", port });
  server.close();
  await expect.poll(() => fake.get("echo", "e1")).toBeUndefined();
});

test("a server that does not begin to listen gets a warning", async () => {
  const clock = new HandClock();
  const { registry } = await start(1, {}, { clock });
  const server = createServer();
  const registering = registry.register({ service: "echo", server });
  const warned = new Promise<Error>((resolve) => void process.once("warning", resolve));
  await clock.advance(5_000);
  expect((await warned).message).toContain("call listen()");
  server.listen(0, "127.0.0.1");
  expect((await registering).state).toBe("registered");
  await registry.close();
  server.close();
});

test("what is no server or no name is refused in one sentence", async () => {
  const { registry } = await start();
  const none = undefined as unknown as string;
  await expect(registry.register({ service: none, port: 80 })).rejects.toThrow("name of the service");
  expect(() => registry.service(none)).toThrow('such as "payments"; got undefined');
  const app = (() => {}) as unknown as ListeningServer;
  await expect(registry.register({ service: "echo", server: app })).rejects.toThrow("app.listen()");
});

test("a process that dies is off the list when its connection ends, long before its TTL", async () => {
  const { fake, registry } = await start();
  await registry.register({ service: "echo", id: "e1", port: 80, ttlMs: 600_000 });
  await expect.poll(() => fake.requests("POST", "/v1/presence").length).toBe(1);
  expect(fake.requests("POST", "/v1/presence")[0]?.body).toMatchObject({
    instances: [{ service: "echo", id: "e1", incarnation: 1 }],
    renewedBy: "client",
  });
});

test("the presence is shown again at another member, and for each new incarnation", async () => {
  const { fake, registry } = await start(2);
  await registry.register({ service: "echo", id: "e1", port: 80 });
  const shown = (): unknown[] =>
    fake
      .requests("POST", "/v1/presence")
      .map(({ member, body }) => [member, (body as { instances: Instance[] }).instances[0]?.incarnation]);
  await expect.poll(shown).toEqual([["n1", 1]]);
  await fake.kill("n1");
  await expect.poll(shown).toEqual([
    ["n1", 1],
    ["n2", 1],
  ]);
  fake.expire("echo", "e1");
  await expect.poll(() => shown().at(-1)).toEqual(["n2", 3]);
});

test("a client that is closed during a registration leaves nothing behind", async () => {
  const { fake, registry } = await start();
  let closing: Promise<void> = Promise.resolve();
  fake.misbehave = ({ method }) => {
    if (method === "PUT") closing = registry.close();
    return undefined;
  };
  const registration = registry.register({ service: "echo", id: "e1", port: 80 });
  await expect(registration).rejects.toMatchObject({ code: "closed" });
  await closing;
  expect([fake.get("echo", "e1"), registry.registrations]).toEqual([undefined, []]);
});

test("closing the client deregisters everything", async () => {
  const { fake, registry } = await start();
  await registry.register({ service: "echo", id: "e1", port: 80 });
  await registry.register({ service: "other", id: "o1", port: 81 });
  await registry.close();
  expect([fake.get("echo", "e1"), fake.get("other", "o1")]).toEqual([undefined, undefined]);
  await expect(registry.register({ service: "echo", port: 80 })).rejects.toMatchObject({ code: "closed" });
});

test("a provider that warms up is listed as up within 250 ms, and then asked every 5 s", async () => {
  const clock = new HandClock();
  const { fake, registry } = await start(1, {}, { clock });
  const askedAt: number[] = [];
  await registry.register({
    service: "echo",
    id: "e1",
    port: 80,
    health: () => askedAt.push(clock.now()) > 2,
  });
  await clock.advance(500);
  await expect.poll(() => fake.get("echo", "e1")?.status).toBe("up");
  await clock.advance(5_000);
  expect(askedAt).toEqual([0, 250, 500, 5_500]);
});

test("a health check that never passes is asked every 5 s after the first minute", async () => {
  const clock = new HandClock();
  await using registry = new Registry({ addresses: {}, deregisterOnExit: false }, { clock });
  const askedAt: number[] = [];
  await registry.register({ service: "echo", port: 80, health: () => askedAt.push(clock.now()) < 0 });
  await clock.advance(70_000);
  expect(askedAt.slice(-4)).toEqual([59_750, 60_000, 65_000, 70_000]);
});
