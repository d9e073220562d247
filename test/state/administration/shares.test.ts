/** What counts for a token besides its instances and keys, and how tokens share the pools of the state. */

import { beforeEach, expect, onTestFinished, test } from "vitest";
import { withLargestUsers } from "../../../src/api/diagnosis/usage.ts";
import type { Verdict } from "../../../src/api/diagnosis/verdict.ts";
import { versionBefore } from "../../../src/state/common/versions.ts";
import { keyspaceLimits } from "../../../src/state/keyspace/limits.ts";
import type { Command } from "../../../src/state/machine/commands.ts";
import { eventLimits } from "../../../src/state/machine/events.ts";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import { put, transaction } from "../keyspace/keys.ts";
import { anEnvelope, Harness } from "../machine/harness.ts";
import { aKey, deregister, register } from "../../support/values/commands.ts";

let harness: Harness;
beforeEach(() => {
  harness = new Harness();
});

const [shop, pay] = [{ by: "shop" }, { by: "pay" }];

function limit(bytes: number): void {
  harness.ok({ kind: "setQuota", scope: "token", name: "shop", instances: null, bytes });
}

const lease = (id: string) =>
  ({ kind: "grantLease", id: `etcd/${id}`, ttlMs: 60_000, atEnd: "delete", data: new Uint8Array() }) as const;

const override = (id: string, tags: string[] | null = null) =>
  ({
    kind: "setOverride",
    ...aKey(id),
    override: { weight: 0, tags, status: null, reason: "", endsInMs: null },
  }) as const;

/** How many of the commands succeed. */
function repeat(times: number, by: string, commands: (name: string) => Command[]): number {
  const all = Array.from({ length: times }, (_, i) => commands(`${by}${i}`)).flat();
  return harness.entry(...all.map((command) => anEnvelope(command, { by }))).filter(({ ok }) => ok).length;
}

/** A smaller pool, because half a million items take too long. */
function shrink<Limits extends object>(limits: Limits, smaller: { [Name in keyof Limits]?: number }): void {
  const before = { ...limits };
  Object.assign(limits, smaller);
  onTestFinished(() => void Object.assign(limits, before));
}

test("one token gets 95 % of the leases, and the next one 95 % of the rest", () => {
  shrink(keyspaceLimits, { leases: 2_000 });
  expect(repeat(2_000, "shop", (id) => [lease(id)])).toBe(1_900);
  harness.restart();
  expect(harness.fails(lease("more"), shop).detail).toContain("the token shop holds 1900 of the 2000");
  expect(repeat(100, "pay", (id) => [lease(id)])).toBe(95);
  harness.ok(lease("third"), { by: "third" });
});

test("a warning about keys names the token that holds most leases", () => {
  const leases = [
    { name: "pay", count: 2, bytes: 9_000 },
    { name: "shop", count: 5, bytes: 4_000 },
  ];
  const others = {
    deletedConfigurations: [],
    emptyServices: [],
    retainedOverrides: [],
    idempotencyResults: [],
  };
  const usage = { instanceBytes: 0, keyBytes: 0, namespaces: [], tokens: [], services: [], keys: [] };
  const verdict = { code: "keys_low", problem: "Low." } as Verdict;
  expect(withLargestUsers(verdict, { ...usage, historyBytes: 0, pools: { leases, ...others } }).problem).toBe(
    "Low. The token shop holds most leases and sessions (5).",
  );
});

test("a token with a full quota restarts with a new lease, and takes an instance out of service", () => {
  harness.ok(register("a"), shop);
  harness.ok(lease("1"), shop);
  harness.ok(transaction([put("etcd/a", "x", { lease: "etcd/1" })]), shop);
  limit(1);
  harness.ok(lease("2"), shop);
  harness.ok(transaction([put("etcd/a", "x", { lease: "etcd/2" })]), shop);
  harness.ok({ kind: "renewLease", id: "etcd/2" }, shop);
  harness.ok(override("a"), shop);
  expect(harness.fails(override("a", ["tag"]), shop).code).toBe("storage_full");
});

test("leases from before the upgrade use up a quota only after it", () => {
  harness = new Harness(versionBefore("everythingCounts"));
  limit(2_000);
  expect(repeat(30, "shop", (id) => [lease(id)])).toBe(30);
  harness.ok(transaction([put("etcd/a", "")]), shop);
  harness.version += 1;
  expect(harness.fails(transaction([put("etcd/b", "")]), shop).code).toBe("storage_full");
});

test("an unchanged registration by another token moves the instance to that token, without an event", () => {
  harness.ok(register("a"), { by: "@anonymous" });
  harness.save();
  harness.ok(register("a"), shop);
  expect(harness.events).toEqual([]);
  harness.ok(register("a"));
  harness.restart();
  expect([...harness.registry.usage.accounts("token")]).toEqual([
    { name: "shop", instances: 1, bytes: 1024 },
  ]);
});

test("an override counts for the token that set it, also when its instance has come back", () => {
  harness.ok(register("a"), shop);
  harness.ok(override("a", ["tag"]), pay);
  harness.ok(deregister("a"), shop);
  harness.restart();
  harness.ok(register("a"), shop);
  harness.restart();
  expect(["shop", "pay"].map((name) => harness.registry.usage.of("token", name).bytes)).toEqual([1024, 163]);
});

test("each token has its own idempotency keys, and keeps them across the upgrade and a rotation", () => {
  harness = new Harness(versionBefore("poolShares"));
  const early = harness.ok(register("early"), { ...shop, idempotencyKey: "early" });
  harness.version += 1;
  expect(harness.ok(register("early"), { ...shop, idempotencyKey: "early" })).toEqual(early);
  const first = harness.ok(register("a"), { ...shop, idempotencyKey: "deploy" });
  harness.ok(register("b"), { ...pay, idempotencyKey: "deploy" });
  harness.restart();
  expect(harness.ok(register("a"), { by: "shop-old", idempotencyKey: "deploy" })).toEqual(first);
  expect(harness.fails(register("c"), { ...shop, idempotencyKey: "deploy" }).code).toBe("conflict");
});

test("a token that fills a pool loses its own oldest items, and none of another token", () => {
  shrink(registryLimits, { idempotencyKeys: 20, emptyServicesKept: 20, overridesRetained: 20 });
  for (let i = 0; i <= 50; i += 1) {
    const [by, name] = [i === 0 ? "pay" : "shop", `s${i}`];
    harness.ok(register("a", {}, name), { by, idempotencyKey: name });
    harness.ok({ ...override("a"), service: name }, { by });
    harness.ok(deregister("a", name), { by });
    if (i === 30) harness.restart();
  }
  const { usage } = harness.registry;
  for (const pool of ["idempotencyResults", "emptyServices", "retainedOverrides"] as const)
    expect([usage.share(pool, "pay").count, usage.share(pool, "shop").count], pool).toEqual([1, 19]);
  expect(harness.registry.services("default").map(({ name }) => name)).toEqual([
    "s0",
    ...Array.from({ length: 19 }, (_, i) => `s${32 + i}`),
  ]);
});

test("the changes for watches have no shares: a token within its quota pushes out those of another", () => {
  shrink(eventLimits, { kept: 10 });
  limit(1_000);
  harness.ok(register("a"), pay);
  expect(harness.registry.eventsSince(0)).toHaveLength(1);
  expect(repeat(20, "shop", (value) => [transaction([put("etcd/shop", value)])])).toBe(20);
  expect(harness.registry.eventsSince(0)).toBeNull();
});

test("the leases of a token may take its quota or 16 KiB, and count for no namespace", () => {
  const bytesEach = 768 + "etcd/shop0".length;
  harness.ok({ kind: "setQuota", scope: "namespace", name: "default", instances: null, bytes: 1 });
  limit(1);
  harness.ok(lease("shop0"), shop);
  expect(harness.registry.usage.of("token", "shop").bytes).toBe(bytesEach);
  expect(1 + repeat(30, "shop", (id) => [lease(`a${id}`)])).toBe(Math.floor(16_384 / bytesEach));
  limit(16_384 + 1_000);
  harness.ok(lease("more"), shop);
  expect(harness.fails(lease("most"), shop).code).toBe("storage_full");
});

test.each([
  [versionBefore("leaseOwners"), [0, 0]],
  [versionBefore("everythingCounts"), [1, 0]],
  [versionBefore("everythingCounts") + 1, [0, 1]],
])(
  "at version %i, the tokens shop-old and shop own %j leases after a grant to shop-old",
  (version, counts) => {
    harness = new Harness(version);
    harness.ok(lease("1"), { by: "shop-old" });
    const { usage } = harness.registry;
    expect(["shop-old", "shop"].map((name) => usage.share("leases", name).count)).toEqual(counts);
  },
);

test("before version 8, one token may hold all leases", () => {
  harness = new Harness(versionBefore("poolShares"));
  shrink(keyspaceLimits, { leases: 100 });
  expect(repeat(101, "shop", (id) => [lease(id)])).toBe(100);
});

test.each([
  [versionBefore("everythingCounts"), false],
  [versionBefore("everythingCounts") + 1, true],
])("at version %i, a gateway's own key counts for its writer: %s", (version, counts) => {
  harness = new Harness(version);
  harness.ok(transaction([put("zookeeper/acl/node", "acl")]), shop);
  expect(harness.registry.usage.of("token", "shop").bytes > 0).toBe(counts);
});

test("before version 8, an unchanged registration by another token leaves the instance with its owner", () => {
  harness = new Harness(versionBefore("everythingCounts"));
  harness.ok(register("a"), pay);
  harness.ok(register("a"), shop);
  expect([...harness.registry.usage.accounts("token")]).toMatchObject([{ name: "pay" }]);
});
