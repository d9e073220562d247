import { expect, test } from "vitest";
import { deregister, register } from "../../support/values/commands.ts";
import type { Batch } from "../../../src/state/machine/commands.ts";
import { registryLimits } from "../../../src/state/registry/limits.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { anEnvelope, Harness } from "../machine/harness.ts";

const remove = { kind: "removeService", namespace: "default", service: "web" } as const;

test("removing an empty service drops its settings and history, and clients that wait for it get an answer", () => {
  const harness = new Harness();
  harness.ok(register("a"));
  const changes = { protectionMinInstances: 9 };
  harness.ok({ kind: "setSettings", namespace: "default", service: "web", changes });
  expect(harness.fails(remove)).toMatchObject({ code: "conflict" });
  harness.ok(deregister("a"));
  const { revision } = harness.registry.service("default", "web");

  harness.ok(remove);
  expect(harness.registry.services("default", { prefix: "", after: null, limit: 10 })).toEqual([]);
  expect(harness.registry.settings("default", "web").protectionMinInstances).toBe(5);
  expect(harness.registry.service("default", "web").revision).toBe(revision);
  harness.restart();
  expect([...harness.snapshot.keys()].filter((key) => /^(service|history)/.test(key))).toEqual([]);
  expect(harness.fails(remove)).toMatchObject({ code: "not_found" });
});

test("a bounded number of empty services is kept, and clients that wait for a dropped one get an answer (long)", () => {
  const harness = new Harness();
  const kept = registryLimits.emptyServicesKept;
  const names = Array.from({ length: kept + 300 }, (_, n) => `job-${String(n).padStart(5, "0")}`);
  harness.ok(register("a", {}, "lives"));
  const revisions = new Map<string, number>();
  for (let from = 0; from < names.length; from += 100) {
    const operations = names
      .slice(from, from + 100)
      .flatMap((name) => [register("a", {}, name), deregister("a", name)]);
    harness.ok({ kind: "batch", operations });
    for (const name of names.slice(from, from + 100))
      revisions.set(name, harness.registry.service("default", name).revision);
  }
  const listed = harness.registry.services("default", { prefix: "", after: null, limit: 100_000 });
  expect(listed.map(({ name }) => name)).toEqual([...names.slice(300), "lives"]);
  for (const [name, revision] of revisions)
    expect(harness.registry.service("default", name).revision).toBeGreaterThanOrEqual(revision);

  const hash = harness.registry.stateHash();
  harness.restart();
  expect(harness.registry.stateHash()).toBe(hash);
  // Drops the events, so that their records stay only for the history. One instance lives, and has its line.
  harness.registry.leapAhead();
  harness.save();
  expect([...harness.snapshot.keys()].filter((key) => key.startsWith("event/"))).toHaveLength(2 * kept);
  harness.ok({ kind: "batch", operations: [register("a", {}, "last"), deregister("a", "last")] });
  expect(
    harness.registry.history("default", names[300]!, { id: null, beforeRevision: null, limit: 10 }),
  ).toEqual([]);
});

test("entries of the first command version keep all empty services, so that an old log gives the same state (long)", () => {
  const registry = new Machine();
  const operations = (from: number): Batch["operations"] =>
    Array.from({ length: 400 }, (_, n) => `job-${from + n}`).flatMap((name) => [
      register("a", {}, name),
      deregister("a", name),
    ]);
  const apply = (version: number, from: number): number => {
    registry.apply({ version, envelopes: [anEnvelope({ kind: "batch", operations: operations(from) })] }, 0);
    return registry.services("default", { prefix: "", after: null, limit: 100_000 }).length;
  };
  let count = 0;
  for (let from = 0; from < 6_000; from += 400) count = apply(1, from);
  expect(count).toBe(6_000);
  for (let from = 6_000; from < 12_000; from += 400) count = apply(2, from);
  expect(count).toBe(registryLimits.emptyServicesKept);
});
