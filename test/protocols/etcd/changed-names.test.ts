// Which old events a resumed watch skips.

import { expect, onTestFinished, test } from "vitest";
import { ChangedNames, revisionsMin, revisionsPerSpan } from "../../../src/protocols/etcd/changed-names.ts";
import { selectKeys } from "../../../src/protocols/common/keys/key-selection.ts";
import type { Caller } from "../../../src/serving/contract.ts";
import { prefixRange, type KeyRange } from "../../../src/state/keyspace/model.ts";
import type { MachineView } from "../../../src/state/machine/view.ts";
import { bytes, put, transaction } from "../../state/keyspace/keys.ts";
import { Harness } from "../../state/machine/harness.ts";
import { aDeclaration, aKey, register } from "../../support/values/commands.ts";

function namesOf(view: MachineView): ChangedNames {
  return new ChangedNames({ own: { view } as Caller, onStop: (stop) => onTestFinished(stop) });
}

function writeOthers(harness: Harness, count: number): void {
  for (let i = 0; i < count; i += 1) harness.ok(transaction([put("etcd/busy", "")]));
}

test.for([1_000, 5_000])("a watch of quiet keys reads only a few of %i events", async (count) => {
  const harness = new Harness();
  writeOthers(harness, count);
  const names = namesOf(harness.registry);
  await names.catchUp(7);
  expect(count - names.firstToRead(prefixRange("etcd/quiet/"), 7)).toBeLessThan(revisionsMin);
  expect(names.firstToRead({ name: "etcd/busy" }, 7)).toBe(7);
});

test("a consumer that has seen its service's last change skips the registrations of other services", async () => {
  const harness = new Harness();
  harness.ok(register("a", {}, "pay.rpc"));
  const [range, from] = [prefixRange("etcd/pay.rpc/"), harness.registry.revision + 1];
  for (let i = 0; i < 100; i += 1) harness.ok(register(`i${i}`, {}, "shop.rpc"));
  const names = namesOf(harness.registry);
  await names.catchUp(from);
  expect(names.firstToRead(range, from)).toBe(harness.registry.revision + 1);
  expect(names.firstToRead(range, from - 1)).toBe(from - 1);
});

test("no change that a watch sees is skipped, whether of a key, of a drain or of an instance", async () => {
  const harness = new Harness();
  const names = namesOf(harness.registry);
  harness.ok({ kind: "grantLease", id: "etcd/1", ttlMs: 5_000, atEnd: "delete", data: bytes("") });
  const provider = { ...aKey("10.0.0.7:9999"), service: "Arith" };
  const announcing = "etcd//rpcx_test/Arith/tcp@10.0.0.7:9999";
  const changes = [
    transaction([put("etcd/a/1", ""), put("etcd/b", "")]),
    transaction([
      put(announcing, "", { lease: "etcd/1", instance: { ...provider, declared: aDeclaration() } }),
    ]),
    {
      kind: "patch",
      ...provider,
      changes: { status: "draining" },
      ifRevision: null,
      incarnation: null,
    } as const,
    register("native", {}, "Arith"),
    transaction([{ kind: "delete", ...prefixRange("etcd/a/") }]),
  ];
  for (const change of changes) {
    writeOthers(harness, 2 * revisionsPerSpan - 1);
    harness.ok(change);
    await names.catchUp(1);
  }
  const { registry } = harness;
  const events = registry.eventsSince(0)!;
  const ranges: KeyRange[] = [
    { name: "etcd/b" },
    ...["etcd/a/", "etcd//rpcx", "etcd//rpcx_test/", "etcd//rpcx_test/Arith/"].map(prefixRange),
  ];
  for (const range of ranges) {
    const selection = selectKeys(range);
    const seen = events.filter((event) => selection.changesIn(event, registry, events).length > 0);
    expect(seen.length).toBeGreaterThan(0);
    for (const { revision } of seen)
      for (const from of [1, revision - revisionsPerSpan, revision - 1, revision])
        expect(names.firstToRead(range, from)).toBeLessThanOrEqual(revision);
  }
});
