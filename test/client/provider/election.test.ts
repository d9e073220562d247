import { once } from "node:events";
import { expect, test } from "vitest";
import { Registry } from "../../../src/client/registry.ts";
import { startClient } from "../../support/clients/client-registry.ts";
import { HandClock } from "../../support/time/hand-clock.ts";

async function start() {
  const clock = new HandClock();
  const { fake, registry } = await startClient(1, {}, { clock, random: () => 0.5 });
  const another = new Registry({ servers: fake.urls, deregisterOnExit: false });
  return { clock, fake, registry, another };
}

test("one of several leads, and the next one takes over when it leaves, with a higher token", async () => {
  const { fake, registry, another } = await start();
  const first = await registry.elect("nightly");
  expect(fake.get("nightly:leader", "leader")).toMatchObject({ incarnation: first.token });
  let hasFollowed = false;
  const second = another.elect("nightly").finally(() => (hasFollowed = true));
  await expect.poll(() => fake.requests("GET", "/nightly:leader/").length).toBeGreaterThan(2);
  expect(hasFollowed).toBe(false);
  await first.close();
  expect((await second).token).toBeGreaterThan(first.token);
  expect([first.signal.aborted, (await second).signal.aborted]).toEqual([true, false]);
  await another.close();
});

test("a leader that cannot renew stops before its lease ends", async () => {
  const { clock, fake, registry, another } = await start();
  const leadership = await registry.elect("nightly", { ttlMs: 10_000 });
  await fake.stop();
  await clock.advance(8_999);
  expect(leadership.signal.aborted).toBe(false);
  await clock.advance(1);
  expect(leadership.signal.reason).toMatchObject({
    message: expect.stringContaining("its lease expired") as string,
  });
  await another.close();
});

test("after a renewal too, a leader stops before its lease ends", async () => {
  const { clock, fake, registry, another } = await start();
  const renewals = (): number => fake.requests("POST", "/v1/renewals").length;
  fake.misbehave = ({ method }) => (method === "POST" && renewals() > 1 ? "hang" : undefined);
  const leadership = await registry.elect("nightly", { ttlMs: 10_000 });
  // The first renewal is sent within 50 ms. The second one shows that the first was acknowledged.
  await clock.advance(100);
  await expect.poll(() => clock.advance(0).then(renewals)).toBe(2);
  await clock.advance(8_900);
  expect(leadership.signal.aborted).toBe(false);
  await clock.advance(50);
  expect(leadership.signal.aborted).toBe(true);
  await another.close();
});

test("a leader that resigns after it was replaced leaves the claim of its successor", async () => {
  const { fake, registry, another } = await start();
  const first = await registry.elect("nightly");
  fake.expire("nightly:leader", "leader");
  const second = await another.elect("nightly", { ttlMs: 600_000 });
  await first.close();
  expect(fake.get("nightly:leader", "leader")).toMatchObject({ incarnation: second.token });
  await another.close();
});

test("a leader that the registry does not know any more is none", async () => {
  const { clock, fake, registry, another } = await start();
  const leadership = await registry.elect("nightly");
  fake.expire("nightly:leader", "leader");
  await expect.poll(() => clock.advance(50).then(() => leadership.signal.aborted)).toBe(true);
  await another.close();
});

test("waiting to lead ends with the signal, and with the client", async () => {
  const { registry, another } = await start();
  await using _leader = await another.elect("nightly");
  const reason = new Error("enough");
  await expect(registry.elect("nightly", { signal: AbortSignal.abort(reason) })).rejects.toBe(reason);
  const waiting = registry.elect("nightly").catch((error: unknown) => error);
  await registry.close();
  expect(await waiting).toMatchObject({ code: "closed" });
  await another.close();
});

test("a stop waits for the job of lead, then runs its own step, and then lets the next process lead", async () => {
  const { fake, registry } = await start();
  const [begun, batch] = [Promise.withResolvers<AbortSignal>(), Promise.withResolvers<void>()];
  const steps: string[] = [];
  const note = (step: string) => steps.push(`${step} ${fake.get("nightly:leader", "leader")?.version}`);
  const job = async ({ signal }: { signal: AbortSignal }) => {
    begun.resolve(signal);
    await batch.promise;
    note("job");
    signal.throwIfAborted();
  };
  const leading = registry.lead("nightly", job, { version: "v1" });
  const signal = await begun.promise;
  const stopped = registry.shutDown({ stop: () => note("stop") });
  await registry.discover("nightly:leader");
  expect([signal.aborted, steps]).toEqual([true, []]);
  batch.resolve();
  await Promise.all([leading, stopped]);
  note("end");
  expect(steps).toEqual(["job v1", "stop v1", "end undefined"]);
});

test("lead campaigns again after a lost leadership, and gives it back when the job fails", async () => {
  const { fake, another } = await start();
  let terms = 0;
  fake.renewAfterMs = 10;
  const leading = another.lead("nightly", async ({ signal }) => {
    if (++terms === 2) throw new Error("no database");
    fake.expire("nightly:leader", "leader");
    await once(signal, "abort");
    signal.throwIfAborted();
  });
  await expect(leading).rejects.toThrow("no database");
  expect(fake.get("nightly:leader", "leader")).toBeUndefined();
  await another.close();
});

test("closing the registry ends lead, and leaves the leadership of a running job to its lease", async () => {
  const { fake, registry, another } = await start();
  const begun = Promise.withResolvers<void>();
  const leading = registry.lead("nightly", ({ signal }) => (begun.resolve(), once(signal, "abort")));
  await begun.promise;
  const waiting = another.lead("nightly", () => expect.unreachable());
  await Promise.all([registry.close(), another.close(), leading, waiting]);
  expect(fake.get("nightly:leader", "leader")).toBeDefined();
});
