import { expect, test } from "vitest";
import { numberKey } from "../../../src/state/common/records.ts";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import { aKey, deregister, register, renewOne } from "../../support/values/commands.ts";
import { anEnvelope, Harness } from "./harness.ts";

const key = { idempotencyKey: "k1" };

test("a repeat through any member gets the first result and has no effect", () => {
  const harness = new Harness();
  const first = harness.ok(register("a"), key);
  harness.ok(deregister("a"));
  const again = harness.ok(register("a"), { ...key, member: "n2", at: 5 });
  expect(again).toEqual(first);
  expect(harness.ids()).toEqual([]);
  expect(harness.events).toEqual([]);
});

test("a repeat after a restart gets the same result", () => {
  const harness = new Harness();
  const incarnation = harness.ok(register("a", { tags: ["t"], metadata: [["k", "v"]] }), key).revision;
  const commands = [
    register("a", { tags: ["t"], metadata: [["k", "v"]] }),
    { kind: "renew", incarnations: [incarnation, 99] },
    { ...renewOne("a"), status: "draining" },
    { kind: "patch", ...aKey("a"), changes: { weight: 2 }, incarnation: null, ifRevision: null },
    {
      kind: "setOverride",
      ...aKey("a"),
      override: { weight: 1, tags: ["u"], status: "up", reason: "r", endsInMs: 9 },
    },
    { kind: "setSettings", namespace: "default", service: "web", changes: { protectionMinInstances: 9 } },
    {
      kind: "presence",
      change: "attach",
      instances: [{ ...aKey("a"), incarnation }],
      connection: 0,
      lingerMs: 1,
    },
    { kind: "batch", operations: [register("b"), deregister("absent"), renewOne("b")] },
    deregister("a"),
    deregister("absent"),
    { kind: "expire" },
  ] as const;
  const first = commands.map((command, i) => harness.do(command, { idempotencyKey: `k${i + 2}` }));
  const revision = harness.registry.revision;
  harness.restart();
  const again = commands.map((command, i) => harness.do(command, { idempotencyKey: `k${i + 2}` }));
  expect(again).toEqual(first);
  expect(harness.registry.revision).toBe(revision);
});

test("a repeat gets the first failure again, even if the command would succeed now", () => {
  const harness = new Harness();
  expect(harness.fails(deregister("a"), key).code).toBe("not_registered");
  harness.ok(register("a"));
  expect(harness.fails(deregister("a"), key).code).toBe("not_registered");
  expect(harness.ids()).toEqual(["a"]);
});

test("the same key with another request is a conflict", () => {
  const harness = new Harness();
  const first = harness.ok(register("a"), key);
  for (const other of [register("b"), register("a", { weight: 2 }), deregister("a")] as const) {
    expect(harness.fails(other, key).code).toBe("conflict");
  }
  expect(harness.ok(register("a"), key)).toEqual(first);
  expect(harness.ids()).toEqual(["a"]);
});

test("a repeat within the same entry gets the first result", () => {
  const harness = new Harness();
  const results = harness.entry(anEnvelope(register("a"), key), anEnvelope(register("a"), key));
  expect(results[1]).toEqual(results[0]);
});

test("a result is kept for ten minutes of cluster time", () => {
  const harness = new Harness();
  harness.ok(register("a", { ttlMs: registryLimits.ttlMsMax }), key);
  harness.now = registryLimits.idempotencyMs - 1;
  expect(harness.ok(register("a", { ttlMs: registryLimits.ttlMsMax }), key).created).toBe(true);
  harness.now += 1;
  expect(harness.ok(register("a", { ttlMs: registryLimits.ttlMsMax }), key).created).toBe(false);
});

test("results that are too old are deleted from the records", () => {
  const harness = new Harness();
  harness.fails(deregister("a"), key);
  harness.save();
  expect(harness.snapshot.has(`idempotency/${numberKey(1)}`)).toBe(true);
  harness.pass(registryLimits.idempotencyMs);
  harness.save();
  expect(harness.snapshot.has(`idempotency/${numberKey(1)}`)).toBe(false);
});

test("a result that replaces an older one counts once (long)", () => {
  const harness = new Harness();
  const { idempotencyKeys, operationsPerBatch, idempotencyMs } = registryLimits;
  const operations = Array.from({ length: operationsPerBatch }, () => renewOne("absent"));
  const keys = Array.from({ length: (0.9 * idempotencyKeys) / operationsPerBatch }, (_, i) => `b${i}`);
  const keepAll = (): unknown =>
    harness.entry(
      ...keys.map((idempotencyKey) => anEnvelope({ kind: "batch", operations }, { idempotencyKey })),
    );
  keepAll();
  harness.now += idempotencyMs;
  keepAll();
  harness.save();
  expect([...harness.snapshot.keys()].filter((key) => key.startsWith("idempotency/"))).toHaveLength(
    keys.length,
  );
});

test("kept results take a bounded number of bytes, also after a restart, and the oldest are dropped first (long)", () => {
  const harness = new Harness();
  const { idempotencyBytes, metadataValueChars } = registryLimits;
  const metadataPairs = 7;
  const value = "x".repeat(metadataValueChars);
  const metadata = Array.from({ length: metadataPairs }, (_, i) => [`k${i}`, value] as const);
  harness.fails(deregister("absent"), key);
  const keep = (i: number): void =>
    void harness.ok({ ...register("a", { metadata }), session: `s${i}` }, { idempotencyKey: `r${i}` });
  const isKept = (): boolean => !harness.do(deregister("absent"), key).ok;
  const fitting = Math.floor(idempotencyBytes / (metadataPairs * (metadataValueChars + 52)));
  for (let i = 0; i < fitting - 20; i += 1) keep(i);
  harness.ok(register("absent"));
  expect(isKept()).toBe(true);
  harness.restart();
  for (let i = fitting - 20; i < fitting + 5; i += 1) keep(i);
  expect(isKept()).toBe(false);
});

test("a bounded number of results is kept, and a batch counts as many as it has operations", () => {
  const harness = new Harness();
  const { idempotencyKeys, operationsPerBatch } = registryLimits;
  harness.fails(deregister("absent"), key);
  const operations = Array.from({ length: operationsPerBatch }, () => renewOne("absent"));
  const keep = (i: number): unknown => harness.ok({ kind: "batch", operations }, { idempotencyKey: `b${i}` });
  const fitting = idempotencyKeys / operationsPerBatch - 1;
  for (let i = 0; i < fitting; i += 1) keep(i);
  harness.ok(register("absent"));
  expect(harness.fails(deregister("absent"), key).code).toBe("not_registered");
  keep(fitting);
  expect(harness.ok(deregister("absent"), key).ok).toBe(true);
});
