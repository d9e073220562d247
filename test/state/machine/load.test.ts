import { expect, test } from "vitest";
import { decode } from "../../../src/base/lib/message-pack.ts";
import { takeSteps } from "../../../src/base/lib/steps.ts";
import { commandVersion } from "../../../src/state/common/versions.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import type { Instance } from "../../../src/state/registry/model.ts";
import { encodeRecord, fieldsOf } from "../../../src/state/common/record-format.ts";
import { put, transaction } from "../keyspace/keys.ts";
import { aKey, deregister, register, renewOne } from "../../support/values/commands.ts";
import { anEnvelope, Harness } from "./harness.ts";

const many = (count: number): string[] => Array.from({ length: count }, (_, i) => `i${i}`);

test("a registry without records is a new one", () => {
  const registry = Machine.load([]);
  expect(registry.revision).toBe(0);
  expect(registry.stateHash()).toBe(new Machine().stateHash());
});

test("1,000 renewals change four records of leases and no other ones", () => {
  const harness = new Harness();
  harness.entry(...many(1_000).map((id) => anEnvelope(register(id))));
  harness.save();
  harness.now = 1_000;
  harness.ok({ kind: "renew", incarnations: many(1_000).map((_, i) => i + 1) });
  const { puts, deletes } = harness.registry.takeChanges();
  expect(puts.map(([key]) => key).toSorted()).toEqual([
    "lease-block/0",
    "lease-block/1",
    "lease-block/2",
    "lease-block/3",
    "meta",
  ]);
  expect(deletes).toEqual([]);
});

test("a record of leases ends with the last registered instance", () => {
  const harness = new Harness();
  harness.entry(...many(3).map((id) => anEnvelope(register(id))));
  harness.ok(deregister("i2"));
  harness.save();
  expect(lengthOf(harness.snapshot.get("lease-block/0")!)).toBe(2 * 2);
  const loaded = Machine.load(harness.snapshot);
  expect(loaded.instanceCount).toBe(2);
  expect(loaded.deadline(aKey("i1"))).toBe(harness.registry.deadline(aKey("i1")));
  expect(loaded.stateHash()).toBe(harness.registry.stateHash());
});

function lengthOf(record: Uint8Array): number {
  return decode(fieldsOf(record), "numbers", (fields) => {
    let length = 0;
    for (; fields.hasMore(); length += 1) fields.integer();
    return length;
  });
}

test("changes are the same whether or not records were encoded ahead", () => {
  const [atOnce, ahead] = [new Harness(), new Harness()];
  for (let round = 0; round < 40; round += 1) {
    const commands = [
      ...many(20).map((id) => register(id, { weight: 1 + (round % 3) })),
      ...many(round % 20).map((id) => deregister(id)),
    ];
    for (const harness of [atOnce, ahead]) harness.entry(...commands.map((command) => anEnvelope(command)));
    ahead.registry.settle(round % 9);
  }
  const [left, right] = [atOnce.registry.takeChanges(), ahead.registry.takeChanges()];
  expect(new Map(right.puts)).toEqual(new Map(left.puts));
  expect(right.deletes.toSorted()).toEqual(left.deletes.toSorted());
  expect(right.totals).toEqual(left.totals);
});

test("several changes of an instance are one record", () => {
  const harness = new Harness();
  harness.ok(register("a"));
  harness.ok({ ...renewOne("a"), status: "draining" });
  harness.ok(deregister("a"));
  harness.ok(register("a", { weight: 9 }));
  const { puts, deletes } = harness.registry.takeChanges();
  expect(puts.filter(([key]) => key === "registration/default/web/a")).toHaveLength(1);
  expect(deletes).toEqual([]);
  expect(harness.registry.takeChanges()).toMatchObject({ puts: [], deletes: [] });
});

test("a removed instance leaves only the records of its changes", () => {
  const harness = new Harness();
  harness.ok(register("a"));
  harness.save();
  harness.ok(deregister("a"));
  harness.save();
  const keys = [...harness.snapshot.keys()].map((key) => key.replace(/\d{16}$/, "N")).toSorted();
  expect(keys).toEqual(["event/N", "event/N", "meta", "service/default/web"]);
});

test("free lease slots are used again, the lowest first", () => {
  const harness = new Harness();
  harness.entry(...many(600).map((id) => anEnvelope(register(id))));
  harness.entry(...many(300).map((id) => anEnvelope(deregister(id))));
  harness.restart();
  harness.entry(...many(300).map((id) => anEnvelope(register(`new-${id}`))));
  harness.save();
  const blocks = [...harness.snapshot.keys()].filter((key) => key.startsWith("lease-block/"));
  expect(blocks.toSorted()).toEqual(["lease-block/0", "lease-block/1", "lease-block/2"]);
});

test("leases end at the same time after a restart", () => {
  const harness = new Harness();
  harness.ok(register("a", { ttlMs: 10_000 }));
  harness.now = 9_000;
  harness.ok(renewOne("a"));
  harness.restart();
  expect(harness.registry.clusterTime).toBe(9_000);
  expect(harness.registry.deadline(aKey("a"))).toBe(19_000);
  expect(harness.pass(9_999).expired).toBe(0);
  expect(harness.pass(1).expired).toBe(1);
});

test("a registry is loaded from records in any order", () => {
  const harness = new Harness();
  for (let i = 0; i < 12; i += 1) harness.ok(register("a", { weight: i }));
  harness.save();
  const loaded = Machine.load(harness.records().toReversed());
  const query = { id: null, beforeRevision: null, limit: 99 };
  expect(loaded.history("default", "web", query)).toEqual(harness.registry.history("default", "web", query));
  expect(loaded.eventsSince(0)).toEqual(harness.registry.eventsSince(0));
  expect(loaded.stateHash()).toBe(harness.registry.stateHash());
});

/** Everything that a registry can hold, and more of each than one part of a load. */
function aFullRegistry(): Harness {
  const harness = new Harness();
  harness.entry(
    ...many(600).map((id) => anEnvelope(register(id, {}, `service-${id.length}-${id.slice(-1)}`))),
  );
  for (const id of many(50)) harness.ok(register(id), { idempotencyKey: `key-${id}` });
  for (const id of many(40)) harness.ok(deregister(id));
  for (const id of many(40)) harness.ok(register(id, {}, `empty-${id}`));
  for (const id of many(40)) harness.ok(deregister(id, `empty-${id}`));
  harness.save();
  return harness;
}

test("a registry that is loaded in parts equals one that is loaded at once (long)", () => {
  const harness = aFullRegistry();
  const whole = Machine.load(harness.records());
  for (const stepsMax of [1, 7, 1_000]) {
    const loading = Machine.loadInSteps(harness.records());
    let loaded = takeSteps(loading, stepsMax);
    while (loaded === null) loaded = takeSteps(loading, stepsMax);
    expect(loaded.stateHash()).toBe(whole.stateHash());
    expect(loaded.eventsSince(0)).toEqual(whole.eventsSince(0));
    expect(loaded.nextDeadline()).toBe(whole.nextDeadline());
  }
});

test("one step of a load reads at most one record, and a load takes a few steps for each", () => {
  const harness = aFullRegistry();
  const records = harness.records();
  let read = 0;
  function* counted(): Generator<(typeof records)[number]> {
    for (const record of records) {
      read += 1;
      yield record;
    }
  }
  const stepsMax = 20;
  const loading = Machine.loadInSteps({ [Symbol.iterator]: counted });
  let parts = 1;
  for (let before = 0; takeSteps(loading, stepsMax) === null; parts += 1) {
    expect(read - before).toBeLessThanOrEqual(stepsMax);
    before = read;
  }
  expect(read).toBeLessThan(2 * records.length);
  expect(parts).toBeGreaterThan(records.length / stepsMax);
  expect(parts).toBeLessThan((6 * records.length) / stepsMax);
});

test("events and kept results share their instances and keys after a restart, as they did before it", () => {
  const harness = new Harness();
  const metadata = [["long", "x".repeat(1_000)]] as const;
  const once = (): Instance => harness.ok(register("a", { metadata }), { idempotencyKey: "once" }).instance;
  once();
  harness.ok({ ...renewOne("a"), status: "draining" });
  for (const value of ["1", "2"]) harness.ok(transaction([put("etcd/k", value)]));
  harness.restart();
  const [registered, , first, second] = harness.registry.eventsSince(0)!;
  const [older, newer] = [first, second].flatMap((event) => (event?.type === "keys" ? event.changes : []));
  expect(registered?.type === "put" && registered.instance).toBe(once());
  expect(once().declared.metadata).toBe(harness.find(aKey("a")).declared.metadata);
  expect(newer?.before).toBe(older?.after);
  expect(newer?.after).toBe(harness.registry.key("etcd/k"));
});

test("a state shares with the one that it replaces what is equal in both, and nothing else", () => {
  const [earlier, later] = [new Harness(), new Harness()];
  const metadata = [["long", "x".repeat(1_000)]] as const;
  for (const harness of [earlier, later]) {
    const differs = harness === earlier ? "wrong" : "right";
    for (const id of ["same", "deployed"]) harness.ok(register(id, { metadata }));
    harness.ok(register("differs", { version: differs }));
    harness.ok(transaction([put("etcd/same", "1"), put("etcd/differs", differs)]));
  }
  later.ok(register("deployed", { metadata, version: "2" }));
  later.save();
  const loaded = takeSteps(Machine.loadInSteps(later.records(), earlier.registry), Infinity)!;
  expect(loaded.instance(aKey("same"))).toBe(earlier.find(aKey("same")));
  expect(loaded.instance(aKey("deployed"))?.declared.metadata).toBe(
    earlier.find(aKey("deployed")).declared.metadata,
  );
  expect(loaded.key("etcd/same")?.value).toBe(earlier.registry.key("etcd/same")?.value);
  const [old, shared] = [earlier.registry, loaded].map((machine) => machine.eventsSince(1)?.[0]);
  expect(shared?.type === "put" && shared.instance).toBe(old?.type === "put" && old.instance);
  expect(loaded.instances("default", "web")).toEqual(later.registry.instances("default", "web"));
  expect(loaded.key("etcd/differs")).toEqual(later.registry.key("etcd/differs"));
  expect(loaded.eventsSince(0)).toEqual(later.registry.eventsSince(0));
});

type Damage = readonly [title: string, damage: (snapshot: Map<string, Uint8Array>) => void, message: string];

const damages: readonly Damage[] = [
  ["an unknown kind", (snapshot) => snapshot.set("future/x", encodeRecord("future/x", [])), "future/x"],
  ["no counters", (snapshot) => snapshot.delete("meta"), "meta"],
  [
    "a newer format",
    (snapshot) => snapshot.set("meta", encodeRecord("meta", [3, 0, 0, 0, 0, 0, []])),
    "version 3",
  ],
  ["no service", (snapshot) => snapshot.delete("service/default/web"), "its service has no record"],
  ["no lease", (snapshot) => snapshot.delete("lease-block/0"), "no lease for registration/default/web/a"],
  [
    "a lease for two",
    (snapshot) => snapshot.set("registration/default/web/b", snapshot.get("registration/default/web/a")!),
    "b",
  ],
  [
    "half an instance",
    (snapshot) =>
      snapshot.set("registration/default/web/a", encodeRecord("registration/default/web/a", [0, 0])),
    "default/web/a",
  ],
];

test.each(damages)("a snapshot with %s is refused, and the message says where", (_title, damage, message) => {
  const harness = new Harness();
  harness.ok(register("a"));
  harness.save();
  damage(harness.snapshot);
  expect(() => Machine.load(harness.records())).toThrow(message);
});

test.each([3, 7, commandVersion - 1])(
  "a state that was upgraded from version %i begins with a record that stops older releases, and a new one has none",
  (version) => {
    const [upgraded, fresh] = [new Harness(version), new Harness()];
    upgraded.ok(register("a"));
    upgraded.version = fresh.version;
    for (const harness of [upgraded, fresh]) {
      harness.ok(register("b"), { idempotencyKey: "kept" });
      harness.restart();
    }
    const keys = upgraded.records().map(([key]) => key);
    const firstData = keys.findIndex((key) => !key.includes("run the release"));
    expect(keys.slice(0, firstData)).toContain(
      `advice-${commandVersion}/run the release that the other members run`,
    );
    expect(fresh.records().filter(([key]) => key.includes("run the release"))).toEqual([]);
  },
);

test("a state with a lease that is due at cluster time 0 can be loaded", () => {
  const harness = new Harness();
  const instances = [harness.ok(register("a")).instance];
  harness.ok({ kind: "presence", change: "break", instances, connection: 0, lingerMs: 0 });
  harness.restart();
  expect(harness.registry.nextDeadline()).toBe(0);
});
