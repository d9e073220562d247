import { resultToArray } from "../../../src/state/machine/result-codec.ts";
import { commandVersion, versionBefore } from "../../../src/state/common/versions.ts";
import { beforeEach, expect, test } from "vitest";
import type { Command } from "../../../src/state/machine/commands.ts";
import type { Quota } from "../../../src/state/common/quotas.ts";
import { put, transaction } from "../keyspace/keys.ts";
import { anEnvelope, Harness } from "../machine/harness.ts";
import { aKey, deregister, register } from "../../support/values/commands.ts";

let harness: Harness;
beforeEach(() => {
  harness = new Harness();
});

function limit(scope: Quota["scope"], name: string, limits: Partial<Quota>): void {
  harness.ok({ kind: "setQuota", scope, name, instances: null, bytes: null, ...limits });
}

function as(by: string, command: Command): string {
  const [result] = harness.entry(anEnvelope(command, { by }));
  return result!.ok ? "ok" : `${result!.code}: ${result!.detail}`;
}

test("a quota of instances refuses only that token's new instances, names itself, and outlasts a restart", () => {
  limit("token", "shop", { instances: 2 });
  harness.restart();
  expect([as("shop", register("a")), as("shop", register("b"))]).toEqual(["ok", "ok"]);
  expect(as("shop", register("c"))).toContain(
    "storage_full: the quota of token shop is 2 instances; 2 are used",
  );
  expect(as("shop-old", register("c")), "a rotation in the file does not lift it").toContain("storage_full");
  expect(as("pay", register("c"))).toBe("ok");
  expect(as("shop", { ...register("a"), session: "restarted" })).toBe("ok");
  expect(as("shop", deregister("a"))).toBe("ok");
  expect(as("shop", register("d"))).toBe("ok");
});

test("in a batch, the operations beyond the quota fail", () => {
  limit("namespace", "default", { instances: 1 });
  const { results } = harness.ok({ kind: "batch", operations: [register("a"), register("b")] });
  expect(results.map(({ ok }) => ok)).toEqual([true, false]);
});

test("a quota of bytes counts patches and configurations, and what shrinks always fits", () => {
  harness.ok(register("a", { tags: ["x".repeat(2_000)] }));
  limit("namespace", "default", { bytes: 2_000 });
  const tagged = (length: number): Command => ({
    kind: "patch",
    ...aKey("a"),
    changes: { tags: ["x".repeat(length)] },
    incarnation: null,
    ifRevision: null,
  });
  expect(as("any", tagged(2_001))).toContain("quota of namespace default is 2000 bytes");
  expect(as("any", tagged(1_999))).toBe("ok");
  expect(as("any", transaction([put("nacos/default/G/app", "")]))).toContain("storage_full");
  expect(as("any", transaction([put("nacos/other/G/app", ""), put("etcd/a", "")]))).toBe("ok");
});

test("a transaction beyond the quota changes nothing, and may free the room that it needs", () => {
  limit("token", "shop", { bytes: 1_500 });
  const value = "x".repeat(1_000);
  expect(as("shop", transaction([put("etcd/a", value)]))).toBe("ok");
  expect(as("shop", transaction([put("etcd/a", ""), put("etcd/b", value)]))).toContain("storage_full");
  expect(harness.registry.key("etcd/a")?.value).toHaveLength(1_000);
  expect(as("shop", transaction([put("etcd/b", value), { kind: "delete", name: "etcd/a" }]))).toBe("ok");
});

test("a key that would announce an instance beyond the quota is refused, instead of being written without it", () => {
  limit("token", "shop", { instances: 1 });
  harness.ok({ kind: "grantLease", id: "etcd/1", ttlMs: 30_000, atEnd: "delete", data: new Uint8Array() });
  const announce = (name: string, id: string): Command =>
    transaction([
      put(name, "", { lease: "etcd/1", instance: { ...aKey(id), declared: register(id).declared } }),
    ]);
  expect(as("shop", announce("etcd/a", "a"))).toBe("ok");
  expect(as("shop", announce("etcd/b", "b"))).toContain("storage_full");
  expect(harness.registry.key("etcd/b")).toBeNull();
  expect(as("shop", announce("etcd/a", "c")), "one instance replaces the other").toBe("ok");
  expect(harness.ids()).toEqual(["c"]);
});

test.each([
  [versionBefore("codedQuotaFailures"), true],
  [commandVersion, false],
])("a refusal that version %i has kept is still that of a quota after a restart", (version, storesWords) => {
  harness = new Harness(version);
  limit("token", "shop", { instances: 0 });
  const write = anEnvelope(register("a"), { by: "shop", idempotencyKey: "k" });
  const [first] = harness.entry(write);
  expect(first).toMatchObject({ code: "storage_full", subcode: "quota" });
  expect(JSON.stringify(resultToArray(first!)).includes("the quota of")).toBe(storesWords);
  limit("token", "shop", {});
  harness.restart();
  expect(harness.entry(write)).toEqual([first]);
});
