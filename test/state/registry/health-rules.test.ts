/** Instances whose health the cluster watches: they are `down` for a while before they are removed. */

import { expect, test } from "vitest";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import { statusOf } from "../../../src/state/registry/model.ts";
import { aKey, register } from "../../support/values/commands.ts";
import { Harness } from "../machine/harness.ts";

const health = { keepDownMs: 60_000, checks: "[]" };
const watched = { ...register("a", { ttlMs: 10_000 }), health };

test("an instance with health rules is down when its lease ends, and is removed after keepDownMs", () => {
  const harness = new Harness();
  harness.ok(watched);
  harness.pass(9_999);
  expect(harness.find(aKey("a"))).toMatchObject({ suspect: false, declared: { status: "up" } });
  harness.pass(1);
  expect(harness.find(aKey("a"))).toMatchObject({ suspect: true, health, declared: { status: "up" } });
  expect(statusOf(harness.find(aKey("a")))).toBe("down");
  harness.restart();
  harness.pass(59_999);
  expect(harness.ids()).toEqual(["a"]);
  harness.pass(1);
  expect(harness.ids()).toEqual([]);
});

test("a renewal brings it back, with a full lease", () => {
  const harness = new Harness();
  harness.ok(watched);
  harness.pass(10_000);
  harness.ok({ kind: "renewOne", ...aKey("a"), incarnation: null, status: null });
  expect(harness.find(aKey("a"))).toMatchObject({ suspect: false, declared: { status: "up" } });
  expect(statusOf(harness.find(aKey("a")))).toBe("up");
  expect(harness.registry.deadline(aKey("a"))).toBe(20_000);
});

test("mass-expiry protection also keeps instances from becoming down", () => {
  const harness = new Harness();
  const ids = ["a", "b", "c", "d", "e", "f"];
  for (const id of ids) harness.ok({ ...watched, id });
  harness.pass(10_000);
  const statuses = ids.map((id) => statusOf(harness.find(aKey(id))));
  expect(statuses.filter((status) => status === "up")).toHaveLength(3);
});

test("after mass-expiry protection an instance is kept as down, like the others", () => {
  const harness = new Harness();
  const ids = ["a", "b", "c", "d", "e", "f"];
  for (const id of ids) harness.ok({ ...watched, id, health: { ...health, keepDownMs: 3_600_000 } });
  harness.pass(10_000);
  harness.pass(300_000);
  expect(harness.registry.service("default", "web")).toMatchObject({
    instances: { down: 6 },
    protected: false,
  });
});

test("other health rules are another registration; the same ones only renew", () => {
  const harness = new Harness();
  harness.ok(watched);
  expect(harness.ok(watched).changed).toBe(false);
  expect(harness.ok({ ...watched, health: { ...health, checks: "" } }).changed).toBe(true);
  expect(harness.ok(register("a", { ttlMs: 10_000 })).instance.health).toBeNull();
});

test("health rules are bounded", () => {
  const harness = new Harness();
  const { ttlMsMax, checksChars } = registryLimits;
  for (const change of [{ keepDownMs: ttlMsMax + 1 }, { checks: "x".repeat(checksChars + 1) }])
    expect(harness.fails({ ...watched, health: { ...health, ...change } }).code).toBe("invalid_argument");
});
