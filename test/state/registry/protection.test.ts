import { unpack } from "msgpackr";
import { expect, test } from "vitest";
import type { RegistryEvent } from "../../../src/state/machine/commands.ts";
import type { ServiceSettings } from "../../../src/state/registry/model.ts";
import { isSuspect } from "../../../src/state/registry/status.ts";
import { versionBefore } from "../../../src/state/common/versions.ts";
import { fieldsOf } from "../../../src/state/common/record-format.ts";
import { aKey, deregister, register, renewOne } from "../../support/values/commands.ts";
import { anEnvelope, Harness } from "../machine/harness.ts";

const ids = (count: number, from = 0): string[] => Array.from({ length: count }, (_, i) => `i${from + i}`);

/** A service "web" of that many instances, all registered at once with a TTL of 30 s. */
function web(count: number, settings: Partial<ServiceSettings> = {}, version?: number): Harness {
  const harness = new Harness(version);
  harness.ok({ kind: "setSettings", namespace: "default", service: "web", changes: settings });
  harness.entry(...ids(count).map((id) => anEnvelope(register(id))));
  return harness;
}

function inWords(event: RegistryEvent): string {
  switch (event.type) {
    case "put":
      return `put ${event.instance.id}${isSuspect(event.instance) ? " suspect" : ""}`;
    case "delete":
      return `delete ${event.id} ${event.reason}`;
    case "service":
      return event.protected ? "protected" : "not protected";
    case "keys":
      return `keys ${event.changes.length}`;
  }
}

type Case = {
  readonly count: number;
  readonly settings?: Partial<ServiceSettings>;
  readonly expired: number;
};

const cases: readonly Case[] = [
  { count: 1, expired: 1 },
  { count: 4, expired: 4 },
  { count: 5, expired: 2 },
  { count: 6, expired: 3 },
  { count: 9, expired: 4 },
  { count: 10, expired: 5 },
  { count: 10, settings: { protectionMaxExpiredPercent: 100 }, expired: 10 },
  { count: 10, settings: { protectionMaxExpiredPercent: 0 }, expired: 0 },
  { count: 10, settings: { protectionMaxExpiredPercent: 15 }, expired: 1 },
  { count: 10, settings: { protectionMinInstances: 11 }, expired: 10 },
  { count: 3, settings: { protectionMinInstances: 2 }, expired: 1 },
];

test.each(cases)("of $count instances that are due at once, $expired expire with $settings", (one) => {
  const harness = web(one.count, one.settings);
  const held = one.count - one.expired;
  expect(harness.pass(30_000)).toMatchObject({ expired: one.expired, suspected: held });
  const summary = harness.registry.service("default", "web");
  expect(summary.protected).toBe(held > 0);
  expect(summary.instances).toMatchObject({ total: held, suspect: held });
});

test("the earliest expire, the others become suspect, and the service is protected: each is one visible change", () => {
  const harness = web(5);
  harness.pass(30_000);
  expect(harness.events.map(inWords)).toEqual([
    "delete i0 expired",
    "delete i1 expired",
    "put i2 suspect",
    "protected",
    "put i3 suspect",
    "put i4 suspect",
  ]);
  expect(harness.events.map((event) => event.revision)).toEqual([6, 7, 8, 9, 10, 11]);
});

test("a suspect instance recovers by renewing, and with the last of them protection ends", () => {
  const harness = web(5);
  harness.pass(30_000);
  const incarnation = harness.find(aKey("i2")).incarnation;
  harness.ok({ kind: "renew", incarnations: [incarnation] });
  expect(harness.events.map(inWords)).toEqual(["put i2"]);
  harness.ok(renewOne("i3"));
  expect(harness.events.map(inWords)).toEqual(["put i3"]);
  expect(harness.ok(register("i4"))).toMatchObject({ created: false, changed: true });
  expect(harness.events.map(inWords)).toEqual(["put i4", "not protected"]);
  expect(harness.find(aKey("i2")).incarnation).toBe(incarnation);
  expect(harness.registry.service("default", "web")).toMatchObject({ protected: false });
});

test("instances that protection keeps expire five minutes after their last renewal, and then protection ends", () => {
  const harness = web(5);
  harness.pass(30_000);
  expect(harness.find(aKey("i4")).held).toMatchObject({ cause: "protection", heardAt: 0, until: 300_000 });
  expect(harness.pass(269_999)).toMatchObject({ expired: 0, suspected: 0 });
  expect(harness.pass(1)).toMatchObject({ expired: 3, suspected: 0 });
  expect(harness.events.map(inWords).at(-1)).toBe("not protected");
  expect(harness.ids()).toEqual([]);
});

test("deregistrations never start protection, and protection never holds them back", () => {
  const harness = web(10);
  for (const id of ids(9)) harness.ok(deregister(id));
  expect(harness.registry.service("default", "web")).toMatchObject({ protected: false });
  const held = web(5);
  held.pass(30_000);
  for (const id of ["i2", "i3"]) held.ok(deregister(id));
  held.ok(deregister("i4"));
  expect(held.events.map(inWords)).toEqual(["delete i4 deregistered", "not protected"]);
});

test("expiries are counted for 30 s from the first one, and the next one starts a new window", () => {
  const harness = new Harness();
  // Ten instances, two of which are due every 10 s.
  harness.entry(...ids(10).map((id, i) => anEnvelope(register(id, { ttlMs: 10_000 * (1 + (i >> 1)) }))));
  expect(harness.pass(10_000)).toMatchObject({ expired: 2, suspected: 0 });
  expect(harness.pass(10_000)).toMatchObject({ expired: 2, suspected: 0 });
  // The window began at 10 s with ten; a fifth is the last that may go.
  expect(harness.pass(10_000)).toMatchObject({ expired: 1, suspected: 1 });
  // At 40 s a new window begins, with the five that are listed, the held one included: two may go.
  expect(harness.pass(10_000)).toMatchObject({ expired: 2, suspected: 0 });
  expect(harness.pass(10_000)).toMatchObject({ expired: 0, suspected: 2 });
});

test("each service is protected by itself", () => {
  const harness = web(5);
  harness.entry(...ids(5).map((id) => anEnvelope(register(id, { ttlMs: 3_600_000 }, "other"))));
  harness.pass(30_000);
  expect(harness.registry.service("default", "web").protected).toBe(true);
  expect(harness.registry.service("default", "other").protected).toBe(false);
});

test("a suspect instance that another session registers is no longer suspect", () => {
  const harness = web(5);
  harness.pass(30_000);
  harness.ok({ ...register("i2"), session: "s2" });
  expect(harness.find(aKey("i2"))).toMatchObject({ suspect: false, held: null });
  expect(harness.registry.deadline(aKey("i2"))).toBe(60_000);
});

test("before the leader decides, a window that opens without a visible change is recorded too", () => {
  const harness = web(
    2,
    {
      protectionMinInstances: 1,
      protectionMaxExpiredPercent: 0,
      protectionWindowMs: 1_000,
    },
    versionBefore("leaderDecides"),
  );
  const attach = (id: string): unknown =>
    harness.ok({
      kind: "presence",
      change: "attach",
      instances: [{ ...aKey(id), incarnation: harness.find(aKey(id)).incarnation }],
      connection: 0,
      lingerMs: 0,
    });
  const breaks = (id: string, connection: number, lingerMs: number): unknown =>
    harness.ok({
      kind: "presence",
      change: "break",
      instances: [{ ...aKey(id), incarnation: harness.find(aKey(id)).incarnation }],
      connection,
      lingerMs,
    });
  attach("i0");
  attach("i1");
  breaks("i0", 1, 2_000);
  breaks("i1", 2, 20_000);
  expect(harness.pass(2_000).suspected).toBe(1);
  harness.save();
  const before = harness.registry.revision;
  expect(harness.pass(18_000).suspected).toBe(1);
  expect(harness.registry.revision).toBe(before);
  harness.save();
  expect(unpack(fieldsOf(harness.snapshot.get("service/default/web")!))).toContainEqual([20_000, 2, 0, 2]);
});

test("protection, its window and its holds survive a restart", () => {
  const harness = web(9);
  harness.pass(30_000);
  harness.restart();
  expect(harness.registry.service("default", "web")).toMatchObject({
    protected: true,
    instances: { suspect: 5 },
  });
  expect(harness.pass(300_000)).toMatchObject({ expired: 5, suspected: 0 });
  expect(harness.events.map(inWords).at(-1)).toBe("not protected");
});
