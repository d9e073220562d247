/** A read of keys visits as many as it returns, however many its range has. And it finds what a full scan finds. */

import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { readKeys } from "../../src/protocols/common/keys/consumer-keys.ts";
import { keysIn } from "../../src/protocols/consul/keys/entry.ts";
import { rangeRequest, sortOrders } from "../../src/protocols/etcd/messages.ts";
import { partToRead } from "../../src/protocols/etcd/range.ts";
import { Rights } from "../../src/serving/access/rights.ts";
import type { Caller } from "../../src/serving/contract.ts";
import { policies } from "../../src/serving/policy.ts";
import { View } from "../../src/serving/reads/view.ts";
import { isWithin } from "../../src/state/keyspace/keys-before.ts";
import type { Key } from "../../src/state/keyspace/model.ts";
import { SortedKeys } from "../../src/state/keyspace/sorted-keys.ts";
import type { MachineView } from "../../src/state/machine/view.ts";
import { bytes, put, transaction } from "../state/keyspace/keys.ts";
import * as random from "../state/keyspace/random-transactions.ts";
import { Harness } from "../state/machine/harness.ts";
import { checkProperty } from "../support/property.ts";
import { aDeclaration, aKey } from "../support/values/commands.ts";

const range = { name: "etcd//app/", end: "etcd//app0" };

function withToken(registry: MachineView, prefix: string): MachineView {
  const rights = new Rights([{ right: "read", on: "keys", namespace: null, prefix }], "default");
  return new View({ registry }, { rights, requireCaughtUp: () => {} } as Caller, policies.readKeys);
}

/** One of the keys announces an instance, and one was written after `earlier`. */
function filled(count: number): { readonly registry: MachineView; readonly earlier: number } {
  const harness = new Harness();
  harness.ok({ kind: "grantLease", id: "etcd/1", ttlMs: 5_000, atEnd: "delete", data: bytes("") });
  const provider = put(`${range.name}z`, "", {
    lease: "etcd/1",
    instance: { ...aKey("a"), declared: aDeclaration() },
  });
  harness.ok(
    transaction([provider, ...Array.from({ length: count - 1 }, (_, i) => put(`${range.name}${i}`, ""))]),
  );
  const earlier = harness.registry.revision;
  harness.ok(transaction([put(`${range.name}0`, "new")]));
  return { registry: harness.registry, earlier };
}

/** Returns a function that says how many keys a read has taken from the sorted keys. */
function countVisits(): (read: () => void) => number {
  const [inRange, inList] = [
    Reflect.get(SortedKeys.prototype, "range"),
    Reflect.get(SortedKeys.prototype, "list"),
  ];
  const spies = [vi.spyOn(SortedKeys.prototype, "range"), vi.spyOn(SortedKeys.prototype, "list")] as const;
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
  let visits = 0;
  spies[0].mockImplementation(function* (this: SortedKeys, name, end) {
    for (const key of inRange.call(this, name, end)) {
      visits += 1;
      yield key;
    }
  });
  spies[1].mockImplementation(function (this: SortedKeys, ...given) {
    const keys = inList.apply(this, given);
    visits += keys.length;
    return keys;
  });
  return (read) => {
    visits = 0;
    read();
    return visits;
  };
}

test.for<[what: string, read: (registry: MachineView, earlier: number) => number | undefined]>([
  ["a count", (registry) => readKeys(registry, range, { limit: 0 })?.count],
  ["a page", (registry) => readKeys(registry, range, { limit: 10 })?.count],
  ["a page at an earlier revision", (registry, at) => readKeys(registry, range, { limit: 10, at })?.count],
  [
    "a page with a limited token",
    (registry) => readKeys(withToken(registry, "app/"), range, { limit: 10 })?.count,
  ],
  [
    "the last key",
    (registry) => {
      const request = { ...rangeRequest.decode(bytes("")), limit: 1, sortOrder: sortOrders.descending };
      return readKeys(registry, range, partToRead(request))?.count;
    },
  ],
])("%s visits as many keys in a large range as in a small one", ([, read]) => {
  const visits = countVisits();
  const [few, many] = [100, 5_000].map((count) => {
    const { registry, earlier } = filled(count);
    return visits(() => expect(read(registry, earlier)).toBe(count));
  });
  expect(few).toBeGreaterThan(0);
  expect(many, "it visits more keys in a larger range").toBe(few);
});

test("a list of folders visits as many keys for large folders as for small ones", () => {
  const visits = countVisits();
  const [few, many] = [100, 5_000].map((count) => {
    const harness = new Harness();
    harness.ok(transaction(Array.from({ length: count }, (_, i) => put(`${range.name}${i % 20}/${i}`, ""))));
    return visits(() => expect(keysIn(harness.registry, range, "/")).toHaveLength(20));
  });
  expect([few, many]).toEqual([20, 20]);
});

test("a delete by prefix searches as often for many keys as for a few", () => {
  const searches = vi.spyOn(SortedKeys.prototype, "get");
  onTestFinished(() => searches.mockRestore());
  const [few, many] = [100, 5_000].map((count) => {
    const harness = new Harness();
    harness.ok(transaction(Array.from({ length: count }, (_, i) => put(`${range.name}${i}`, ""))));
    searches.mockClear();
    expect(harness.ok(transaction([{ kind: "delete", ...range }])).results).toMatchObject([{ count }]);
    return searches.mock.calls.length;
  });
  expect(many).toBe(few);
});

test("a token that covers only a part of a range counts only that part", () => {
  const found = readKeys(withToken(filled(100).registry, "app/1"), range, { limit: 2 });
  expect([found?.count, found?.keys.map(({ name }) => name)]).toEqual([11, ["etcd//app/1", "etcd//app/10"]]);
});

test("a page for a limited token ends at its limit, if the reader needs no count", () => {
  const visits = countVisits();
  const [few, many] = [100, 5_000].map((count) => {
    const view = withToken(filled(count).registry, "app/");
    const read = () => view.keys({ name: "etcd/", end: "etcd0" }, { limit: 2, stopsAtLimit: true });
    return visits(() => expect(read()?.keys).toHaveLength(2));
  });
  expect(many).toBe(few);
});

test("pages and counts equal a full scan at every revision, also after a restart", async () => {
  const command = fc.oneof(random.transaction, random.transaction, random.grantLease, random.revokeLease);
  const steps = fc.array(fc.tuple(command, fc.boolean()), { minLength: 10, maxLength: 30 });
  const all = { name: "", end: "~" };
  await checkProperty("guarantees/cost-of-keys", 60, steps, (commands) => {
    const harness = new Harness();
    const scans = new Map<number, readonly Key[]>();
    for (const [one, restarts] of commands) {
      harness.do(one);
      if (restarts) harness.restart();
      const { registry } = harness;
      const scan = registry.keys(all)!.keys;
      scans.set(registry.revision, scan);
      const announces = (key: Key): boolean => registry.instanceOf(key) !== null;
      const shown = scan.filter((key) => !announces(key));
      expect(registry.keys(all, { limit: 0, exceptAnnouncing: announces })?.count).toBe(shown.length);
      const firstOfEach = Map.groupBy(shown, ({ name }) => /^[^/]*\/?/.exec(name)![0]).values();
      const folders = firstOfEach.map(([first]) => first).toArray();
      for (const hide of [{ exceptAnnouncing: announces }, { except: announces }]) {
        expect(registry.keys(all, { ...hide, limit: 2, fromEnd: true })?.keys).toEqual(shown.slice(-2));
        expect(registry.keys(all, { ...hide, separator: "/" })?.keys).toEqual(folders);
      }
    }
    for (const [at, scan] of scans)
      for (const part of [all, { name: "etcd/b", end: "etcd0" }, { name: "etcd/b" }]) {
        const wanted = scan.filter(({ name }) => isWithin(part, name));
        const found = harness.registry.keys(part, { at, limit: 2 })!;
        const facts = ({ name, modRevision }: Key) => [name, modRevision];
        expect([found.count, found.keys.map(facts)]).toEqual([wanted.length, wanted.slice(0, 2).map(facts)]);
        const last = harness.registry.keys(part, { at, limit: 2, fromEnd: true })!;
        expect(last.keys.map(facts)).toEqual(wanted.slice(-2).map(facts));
      }
  });
});
