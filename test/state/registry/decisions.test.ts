import { expect, test } from "vitest";
import { versionBefore } from "../../../src/state/common/versions.ts";
import type { Patch } from "../../../src/state/registry/commands.ts";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import { statusOf } from "../../../src/state/registry/model.ts";
import { statusCause } from "../../../src/state/registry/status.ts";
import { aKey, deregister, register } from "../../support/values/commands.ts";
import { Harness } from "../machine/harness.ts";

function patch(id: string, changes: Patch["changes"]): Patch {
  return { kind: "patch", ...aKey(id), changes, incarnation: null, ifRevision: null, reason: "bad disk" };
}

const down = { weight: null, tags: null, status: "down", reason: "bad disk", endsInMs: null } as const;

function drained(changes: Patch["changes"] = { drainedUntil: "undrain" }): Harness {
  const harness = new Harness();
  harness.ok(register("a"));
  harness.ok(patch("a", changes));
  return harness;
}

test("a drain passes to a new id at the address, which says why it is out", () => {
  const harness = drained();
  harness.ok(deregister("a"));
  harness.restart();
  expect(statusCause(harness.ok(register("b")).instance)).toBe("after a restart, still drained: bad disk");
});

test("the history says that a new id took a drain over, also after a restart", () => {
  const harness = drained();
  harness.ok(register("b"));
  harness.restart();
  expect(
    harness.registry.history("default", "web", { id: "b", beforeRevision: null, limit: 1 }),
  ).toMatchObject([
    {
      reasonCode: "decisionsOfAddress",
      reason: "it keeps what an operator has decided for the last instance at its address",
    },
  ]);
});

test.each([
  ["another port", register("b", { port: 81 })],
  ["another host", register("b", { host: "10.9.9.9" })],
  ["another service", register("b", {}, "other")],
])("an instance with %s takes over nothing", (_, other) => {
  const harness = drained();
  expect(statusOf(harness.ok(other).instance)).toBe("up");
  harness.ok(deregister("a"));
  expect(statusOf(harness.ok({ ...other, id: "c" }).instance)).toBe("up");
});

test("a drain still waits for its id after another instance has got the address", () => {
  const harness = drained();
  harness.ok(deregister("a"));
  harness.ok(register("b"));
  harness.restart();
  expect(statusOf(harness.ok(register("a", { host: "10.9.9.9" })).instance)).toBe("draining");
});

test("an undrain counts for the address, although the drain still waits for the first id", () => {
  const harness = drained();
  harness.ok(deregister("a"));
  harness.ok(register("b"));
  harness.ok(patch("b", { drainedUntil: null }));
  harness.ok(deregister("b"));
  harness.restart();
  expect(statusOf(harness.ok(register("c")).instance)).toBe("up");
});

test("instances without a port share no address", () => {
  const harness = new Harness();
  harness.ok(register("a", { port: 0 }));
  harness.ok(patch("a", { drainedUntil: "undrain" }));
  harness.ok(deregister("a"));
  expect(statusOf(harness.ok(register("b", { port: 0 })).instance)).toBe("up");
});

test.each([
  [registryLimits.emptyServiceKeptMs - 1, "draining"],
  [registryLimits.emptyServiceKeptMs, "up"],
])("%i ms after a drained instance has left, a new one at its address is %s", (ms, status) => {
  const harness = drained();
  harness.ok(deregister("a"));
  harness.now += ms;
  expect(statusOf(harness.ok(register("b")).instance)).toBe(status);
});

test("an undrain counts for the address, although the crashed instance was still listed", () => {
  const harness = drained();
  expect(statusOf(harness.ok(register("b")).instance)).toBe("draining");
  harness.ok(patch("b", { drainedUntil: null }));
  for (const id of ["a", "b"]) harness.ok(deregister(id));
  expect(statusOf(harness.ok(register("c")).instance)).toBe("up");
});

test("an override that has passed to a new id still ends at its time", () => {
  const harness = new Harness();
  const lasting = { ttlMs: registryLimits.ttlMsMax };
  harness.ok(register("a", lasting));
  harness.ok({ kind: "setOverride", ...aKey("a"), override: { ...down, endsInMs: 5_000 } });
  expect(statusOf(harness.ok(register("b", lasting)).instance)).toBe("down");
  harness.pass(5_001);
  expect(statusOf(harness.find(aKey("b")))).toBe("up");
});

test.each([{ drainedUntil: "restart" }, { drained: true }] as const)(
  "the drain %o ends with its process",
  (changes) => {
    const harness = drained(changes);
    expect(statusOf(harness.ok(register("a", { weight: 2 })).instance)).toBe("draining");
    expect(statusOf(harness.ok(register("b")).instance)).toBe("up");
    harness.ok(deregister("a"));
    expect(statusOf(harness.ok(register("a")).instance)).toBe("up");
  },
);

test("a provider ends its own drain, and not an operator's, whichever came first", () => {
  expect(drained({ drained: true }).ok(patch("a", { drained: false })).instance.drain).toBeNull();
  const [early, late] = [drained({ drainedUntil: "restart" }), drained({ drained: true })];
  early.ok(patch("a", { drained: true }));
  late.ok(patch("a", { drainedUntil: "restart" }));
  for (const harness of [early, late]) {
    expect(harness.fails(patch("a", { drained: false, weight: 9 })).detail).toContain("rollcall undrain");
    expect(harness.ok(patch("a", { drainedUntil: null })).instance).toMatchObject({
      drain: null,
      declared: { weight: 1 },
    });
  }
});

test("a leader that somebody else has deregistered says why it is still listed", () => {
  const harness = new Harness();
  const key = { ...aKey("leader"), service: "nightly:leader" };
  harness.ok(register(key.id, {}, key.service));
  harness.ok({ kind: "deregister", ...key, incarnation: null });
  expect(statusCause(harness.find(key))).toContain("the next leader is elected when");
});

test("an override of release 1.4.0 whose instance is gone still waits for its id", () => {
  const harness = new Harness(versionBefore("lastingDecisions"));
  harness.ok(register("a"));
  harness.ok({ kind: "setOverride", ...aKey("a"), override: down });
  harness.ok(deregister("a"));
  harness.version += 1;
  harness.restart();
  expect(statusOf(harness.ok(register("a")).instance)).toBe("down");
});
