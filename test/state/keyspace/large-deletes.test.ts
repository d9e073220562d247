// A delete by prefix that is larger than one event.

import { expect, test } from "vitest";
import { versionBefore } from "../../../src/state/common/versions.ts";
import { bytesOfChange } from "../../../src/state/keyspace/keyspace.ts";
import { keyspaceLimits } from "../../../src/state/keyspace/limits.ts";
import { Harness } from "../machine/harness.ts";
import { inWords, put, transaction } from "./keys.ts";

const prefix = { name: "app/", end: "app0" };

function fill(harness: Harness, count: number, value: string): string[] {
  const names = Array.from({ length: count }, (_, i) => `app/${String(i).padStart(6, "0")}`);
  const perEntry = Math.floor(3_000_000 / (300 + value.length));
  for (let i = 0; i < count; i += perEntry)
    harness.ok(transaction(names.slice(i, i + perEntry).map((name) => put(name, value))));
  return names;
}

test("a large delete is done in one entry, and its events have every key, also after a restart", () => {
  const harness = new Harness();
  const names = fill(harness, 1_000, "x".repeat(10_000));
  const before = harness.registry.revision;
  const done = harness.ok(transaction([{ kind: "delete", ...prefix }, put("done", "1")]));
  expect(done).toMatchObject({ revision: before + 3, results: [{ count: 1_000 }, {}] });
  harness.restart();
  const { registry } = harness;
  expect(inWords(registry.keys({ name: "", end: "~" })!.keys)).toEqual(["done=1"]);
  const events = registry.eventsSince(before)!.filter((event) => event.type === "keys");
  for (const { revision, changes } of events) {
    const bytes = changes.reduce((sum, change) => sum + bytesOfChange(change), 0);
    expect(bytes).toBeLessThanOrEqual(keyspaceLimits.transactionBytes);
    expect(changes.filter(({ after }) => after !== null && after.modRevision !== revision)).toEqual([]);
  }
  expect(events.flatMap(({ changes }) => changes.flatMap((one) => one.before?.name ?? []))).toEqual(names);
  expect(registry.keys(prefix, { at: before, limit: 0 })?.count).toBe(1_000);
});

test("a large delete changes nothing if the rest of its transaction fails, or its keys are asked for", () => {
  const harness = new Harness();
  fill(harness, 1_000, "x".repeat(10_000));
  const { revision } = harness.registry;
  const unknownLease = put("a", "", { lease: "unknown" });
  expect(harness.fails(transaction([{ kind: "delete", ...prefix }, unknownLease])).code).toBe("not_found");
  expect(harness.fails(transaction([{ kind: "delete", ...prefix, withBefore: true }])).code).toBe(
    "too_large",
  );
  expect([harness.registry.revision, harness.registry.keys(prefix)?.count]).toEqual([revision, 1_000]);
});

test("the records of a large delete are encoded in parts, and a key that returns meanwhile is stored", () => {
  const harness = new Harness();
  const names = fill(harness, 6_000, "x".repeat(2_000));
  harness.save();
  const { registry } = harness;
  harness.ok(transaction([{ kind: "delete", ...prefix }]));
  harness.ok(transaction([put(names[0]!, "back")]));
  const left = [registry.settle(0)];
  while (left.at(-1)! > 0) left.push(registry.settle(1_000));
  expect(left[0]).toBeGreaterThan(11_000);
  // One event has about 1,800 of these keys.
  expect(Math.max(...left.slice(1).map((now, i) => left[i]! - now))).toBeLessThan(3_000);
  harness.restart();
  expect(inWords(harness.registry.keys(prefix)!.keys)).toEqual(["app/000000=back"]);
  expect(harness.registry.stateHash()).toBe(registry.stateHash());
});

test("a key that one transaction deletes by prefix and writes again has one change", () => {
  const harness = new Harness();
  const names = fill(harness, 3, "old");
  harness.ok(transaction([{ kind: "delete", ...prefix }, put(names[1]!, "new")]));
  expect(harness.events).toMatchObject([
    { changes: names.map((name, i) => ({ before: { name }, after: i === 1 ? { name, version: 1 } : null })) },
  ]);
});

test("a large delete is refused while a member of 1.4.0 must apply it too", () => {
  const harness = new Harness(versionBefore("largeDeletes"));
  fill(harness, 500, "x".repeat(10_000));
  expect(harness.fails(transaction([{ kind: "delete", ...prefix }])).code).toBe("too_large");
});

test("as many keys as the limit says are deleted, and one more is refused (long)", () => {
  const harness = new Harness();
  fill(harness, keyspaceLimits.keysDeleted + 1, "");
  expect(harness.fails(transaction([{ kind: "delete", ...prefix }])).detail).toMatch(
    /deletes more than 150000/,
  );
  harness.ok(transaction([{ kind: "delete", ...prefix, name: "app/000001" }]));
  expect(inWords(harness.registry.keys(prefix)!.keys)).toEqual(["app/000000="]);
});
