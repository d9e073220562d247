import { expect, test } from "vitest";
import {
  listClockKey,
  perTermMs,
  putListClock,
  readListClock,
} from "../../../src/state/keyspace/list-clock-key.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { continueAfterRestore, validTokens, type Restoration } from "../../../src/state/machine/restore.ts";
import { bytes, put, transaction } from "../keyspace/keys.ts";
import { register } from "../../support/values/commands.ts";
import { Harness } from "./harness.ts";
import { commandVersion, ruleVersions } from "../../../src/state/common/versions.ts";
import { standInId } from "../../../src/state/keyspace/ended-sessions.ts";

const noon = Date.UTC(2027, 0, 1, 12);
const minuteMs = 60_000;

/** As a backup has them. */
function recordsOf(harness: Harness): Map<string, Uint8Array> {
  harness.save();
  return new Map(harness.snapshot);
}

/** Changes `records` into those of the new cluster. */
function restore(records: Map<string, Uint8Array>, restoration: Partial<Restoration>): Machine {
  const machine = Machine.load(records);
  continueAfterRestore(machine, { term: 2, savedAtMs: noon, nowMs: noon, ...restoration });
  const { puts, deletes } = machine.takeChanges();
  for (const key of deletes) records.delete(key);
  for (const [key, value] of puts) records.set(key, value);
  expect(Machine.load(records).stateHash()).toBe(machine.stateHash());
  return machine;
}

function aBackup(): Map<string, Uint8Array> {
  const harness = new Harness();
  harness.ok(register("a"));
  harness.ok(transaction([putListClock({ offsetMs: noon + 5_000 - harness.now })]));
  return recordsOf(harness);
}

function listTimeOf(machine: Machine, term: number): number {
  return machine.clusterTime + term * perTermMs + readListClock(machine.key(listClockKey)).offsetMs;
}

test("a second restore of one backup begins above every revision that the first one can have reached", () => {
  const first = restore(aBackup(), { nowMs: noon });
  const second = restore(aBackup(), { nowMs: noon + minuteMs });
  expect(second.revision).toBeGreaterThan(first.revision + 60 * 50_000);
});

test("that also holds for a backup of a cluster that was restored a moment ago", () => {
  const records = aBackup();
  restore(records, { nowMs: noon });
  const first = restore(new Map(records), { nowMs: noon + minuteMs });
  const second = restore(new Map(records), { nowMs: noon + 2 * minuteMs });
  expect(second.revision).toBeGreaterThan(first.revision + 60 * 50_000);
});

test("on a machine whose clock is behind, the revision still leaps ahead of the backup's", () => {
  const records = aBackup();
  const { revision } = restore(records, { nowMs: noon });
  expect(restore(records, { nowMs: noon - minuteMs }).revision).toBeGreaterThan(revision);
  expect(restore(aBackup(), { nowMs: 1_000 }).revision).toBe(2 ** 40);
});

test("the time of Nacos' lists goes on from where the old cluster can have been, with elections before and after the backup", () => {
  const old = Machine.load(aBackup());
  const restored = restore(aBackup(), { term: 500, nowMs: noon + 60 * minuteMs });
  expect(listTimeOf(restored, 1)).toBeGreaterThan(listTimeOf(old, 500 + 200) + 60 * minuteMs);
});

test("the time of Nacos' lists also goes on at a second restore, of the same backup or of a later one", () => {
  const records = aBackup();
  const first = restore(records, { term: 500 });
  const reached = listTimeOf(first, 20) + 10 * minuteMs;
  const nowMs = noon + 10 * minuteMs;
  expect(listTimeOf(restore(aBackup(), { term: 500, nowMs }), 1)).toBeGreaterThan(reached);
  expect(listTimeOf(restore(records, { term: 20, savedAtMs: nowMs, nowMs }), 1)).toBeGreaterThan(reached);
});

test("the tokens that a restore names are those that have not expired", () => {
  const harness = new Harness();
  const lifetimes = { lasting: null, short: minuteMs, long: 10 * 365 * 1_440 * minuteMs };
  for (const [name, lifetimeMs] of Object.entries(lifetimes)) {
    const digest = Buffer.from(name).toString("hex").padEnd(64, "0");
    const grants = [{ right: "read", on: "services", namespace: null, prefix: "" }] as const;
    harness.ok({ kind: "addToken", name, digest, grants, lifetimeMs });
  }
  const { createdAt } = harness.registry.administration.tokens.named("short")!;
  expect(validTokens(harness.registry, createdAt + 2 * minuteMs)).toEqual(["lasting", "long"]);
});

test("a restore leaves an entry in the audit trail", () => {
  const harness = new Harness();
  harness.entry();
  expect(
    restore(recordsOf(harness), { nowMs: noon + 5 * minuteMs }).administration.audit({ limit: 1 }),
  ).toMatchObject([{ action: "cluster.restore", detail: "the state was 5m old", protocol: "member" }]);
});

const versionsWithKeys = Array.from(
  { length: commandVersion - ruleVersions.keys + 1 },
  (_, i) => ruleVersions.keys + i,
);

test.each(versionsWithKeys)(
  "in a state of version %d, the leases of clients end, and their keys and instances stay for the TTL",
  (version) => {
    const harness = new Harness(version);
    const [etcd, nacos] = ["etcd/0000000000000001", "nacos/update/1"];
    const ids = [etcd, standInId(etcd), "consul/00000000-0000-0000-0000-000000000001", nacos];
    for (const [i, id] of ids.entries()) {
      harness.ok({ kind: "grantLease", id, ttlMs: 10_000, atEnd: "delete", data: bytes("") });
      const instance = {
        namespace: "default",
        service: `web${i}`,
        id: "a",
        declared: register("a").declared,
      };
      harness.ok(transaction([put(id, "", { lease: id, instance })]));
    }
    const machine = restore(recordsOf(harness), {});
    expect(ids.filter((id) => machine.lease(id) !== null)).toEqual([nacos]);
    expect(ids.map((id) => machine.instanceOf(machine.key(id)!)?.id)).toEqual(["a", "a", "a", "a"]);
    harness.registry = machine;
    harness.pass(10_001);
    expect([machine.instanceCount, machine.hasLeases, machine.key(etcd)]).toEqual([0, false, null]);
  },
);
