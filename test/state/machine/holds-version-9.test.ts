// What the state machine holds by itself before the rule `leaderDecides`, as during an upgrade from 1.1.0.

import { expect, test } from "vitest";
import type { HoldCause } from "../../../src/base/lib/hold-causes.ts";
import { versionBefore } from "../../../src/state/common/versions.ts";
import type { ServiceSettings } from "../../../src/state/registry/model.ts";
import { bytes, put, transaction } from "../keyspace/keys.ts";
import { aDeclaration, aKey, deregister, register, renewOne } from "../../support/values/commands.ts";
import { Harness } from "./harness.ts";

const version = versionBefore("leaderDecides");
const ttlMs = 10_000;

function withInstances(count: number, settings: Partial<ServiceSettings> = {}): Harness {
  const harness = new Harness(version);
  harness.ok({ kind: "setSettings", namespace: "default", service: "web", changes: settings });
  for (let i = 0; i < count; i += 1) harness.ok(register(`i${i}`, { ttlMs, port: 1 + i }));
  return harness;
}

/** The trouble is seen every second, for this long. */
function trouble(harness: Harness, cause: HoldCause, ms: number): void {
  const note = { kind: "noteTrouble", cause, member: cause === "member" ? "n1" : null } as const;
  harness.ok(note);
  for (let passedMs = 0; passedMs < ms; passedMs += 1_000) {
    harness.pass(1_000);
    harness.ok(note);
  }
}

function grant(harness: Harness, id: string, announces: boolean): void {
  harness.ok({ kind: "grantLease", id, ttlMs, atEnd: "delete", data: bytes("") });
  const instance = { ...aKey(id), declared: aDeclaration() };
  harness.ok(transaction([put(id, "", { lease: id, ...(announces && { instance }) })]));
}

test("a hold keeps an instance without any event, also across a restart, and gives it time to return", () => {
  const harness = withInstances(1);
  const { revision } = harness.registry;
  trouble(harness, "silence", 100_000);
  harness.restart();
  harness.pass(59_999);
  expect(harness.registry.revision).toBe(revision);
  expect(harness.pass(1).expired).toBe(1);
});

test("an instance that was heard after the trouble expires on time, beside one that is held", () => {
  const harness = withInstances(2);
  trouble(harness, "outage", 0);
  harness.pass(1);
  harness.ok(renewOne("i1"));
  harness.pass(ttlMs);
  expect(harness.ids()).toEqual(["i0"]);
});

test("the trouble of one member holds only the leases that it renewed", () => {
  const harness = withInstances(2);
  harness.ok(renewOne("i1"), { member: "n2" });
  trouble(harness, "member", ttlMs);
  expect(harness.ids()).toEqual(["i0"]);
});

test("a hold ends after five minutes, and the service's protection does not add five more", () => {
  const harness = withInstances(10);
  trouble(harness, "silence", 299_000);
  expect(harness.ids()).toHaveLength(10);
  trouble(harness, "silence", 1_000);
  expect(harness.ids()).toHaveLength(5);
  trouble(harness, "silence", ttlMs);
  expect(harness.ids()).toEqual([]);
});

test("a hold that is over begins again only after a calm minute", () => {
  const harness = withInstances(0);
  trouble(harness, "slow", 300_000);
  const kept = [59_000, 60_000].map((calmMs) => {
    harness.pass(calmMs);
    harness.ok(register("a", { ttlMs }));
    trouble(harness, "slow", ttlMs);
    return harness.ids();
  });
  expect(kept).toEqual([[], ["a"]]);
});

test.for(["silence", "connections", "slow"] as const)(
  "after all providers have returned, the cause %s gets five minutes again",
  (cause) => {
    const harness = withInstances(1);
    trouble(harness, cause, 280_000);
    harness.pass(5_000);
    harness.ok(renewOne("i0"));
    trouble(harness, cause, 299_000);
    expect(harness.ids()).toEqual(["i0"]);
  },
);

test("trouble that returns while a provider is still held continues its hold", () => {
  const harness = withInstances(2);
  trouble(harness, "silence", 280_000);
  harness.pass(5_000);
  harness.ok(renewOne("i0"));
  trouble(harness, "silence", 15_000);
  expect(harness.ids()).toEqual([]);
});

test.for([
  ["slow", 2 * ttlMs],
  ["member", 2 * ttlMs],
  ["silence", ttlMs],
] as const)("under the cause %s, locks pass on after %i ms, and a provider's key stays", ([cause, ms]) => {
  const harness = new Harness(version);
  grant(harness, "lock", false);
  grant(harness, "provider", true);
  harness.ok(register("leader", { ttlMs }, "job:leader"));
  const left = (): unknown[] => [
    ...harness.registry.keys({ name: "", end: "~" })!.keys.map(({ name }) => name),
    ...harness.ids("job:leader"),
  ];
  trouble(harness, cause, ms - 1_000);
  expect(left()).toEqual(["lock", "provider", "leader"]);
  trouble(harness, cause, 1_000);
  expect([left(), harness.ids()]).toEqual([["provider"], ["provider"]]);
});

test.for([
  [{ protectionMaxExpiredPercent: 100 }, "silence", 0],
  [{ protectionHoldMs: 5_000 }, "silence", 0],
  [{ protectionHoldMs: 6_000 }, "silence", 1],
  [{ protectionMaxExpiredPercent: 100 }, "slow", 1],
] as const)("with the settings %o, the cause %s keeps %i instances for 5 s", ([settings, cause, count]) => {
  const harness = withInstances(1, settings);
  trouble(harness, cause, ttlMs + 5_000);
  expect(harness.ids()).toHaveLength(count);
});

test.for(["a hold", "the service's protection"])(
  "an operator ends %s, although the trouble goes on",
  (what) => {
    const harness = withInstances(10);
    if (what !== "a hold") harness.pass(ttlMs);
    trouble(harness, "silence", ttlMs);
    expect(harness.ids()).not.toEqual([]);
    harness.ok({ kind: "changeHolds", change: "end" });
    trouble(harness, "silence", 1_000);
    expect(harness.ids()).toEqual([]);
  },
);

test("with holds off, only the service's protection keeps instances", () => {
  const harness = withInstances(10);
  harness.ok({ kind: "changeHolds", change: "off" });
  harness.restart();
  trouble(harness, "outage", ttlMs);
  expect(harness.ids()).toHaveLength(5);
});

test("a provider that returns under a new lease leaves neither its held key nor its instance", () => {
  const harness = new Harness(version);
  grant(harness, "old", true);
  trouble(harness, "silence", 20_000);
  grant(harness, "new", true);
  harness.pass(0);
  expect([harness.ids(), harness.registry.key("old")]).toEqual([["new"], null]);
});

test("a new id at its address ends the protection of an instance, but not for another token", () => {
  const harness = withInstances(10);
  harness.pass(ttlMs);
  harness.ok(register("own", { port: 9 }));
  harness.ok(register("foreign", { port: 10 }), { by: "other" });
  harness.pass(0);
  expect(harness.ids()).toEqual(["foreign", "i5", "i6", "i7", "i9", "own"]);
});

test("a disconnect takes effect after its delay, unless connections broke together", () => {
  const harness = withInstances(2);
  harness.ok({ ...deregister("i0"), isDisconnect: true, afterMs: 250 });
  harness.pass(250);
  expect(harness.events).toMatchObject([{ type: "delete", id: "i0", reason: "deregistered" }]);
  harness.ok({ ...deregister("i1"), isDisconnect: true, afterMs: 250 });
  trouble(harness, "connections", 5_000);
  expect(harness.find(aKey("i1")).suspect).toBe(false);
});

test("of several holds, the first cause is named, with the time at which the last one lets go", () => {
  const harness = withInstances(3);
  trouble(harness, "slow", ttlMs);
  trouble(harness, "silence", 0);
  expect(harness.registry.expiry.holdsInEffect(harness.now)).toMatchObject([
    { cause: "slow", instances: 3, until: ttlMs + 30_000 },
  ]);
});

test("calm times between short troubles do not add to the time to return", () => {
  const harness = withInstances(0);
  trouble(harness, "member", 0);
  harness.pass(50_000);
  harness.ok(register("a", { ttlMs }));
  trouble(harness, "member", 1_000);
  expect(harness.pass(ttlMs).expired).toBe(1);
});

test("broken connections do not hold a lease that was renewed long after they broke", () => {
  const harness = withInstances(2);
  trouble(harness, "connections", 8_000);
  harness.ok(renewOne("i1"));
  trouble(harness, "connections", ttlMs);
  expect(harness.ids()).toEqual(["i0"]);
});
