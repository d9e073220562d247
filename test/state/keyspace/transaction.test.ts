// Transactions, as the protocols of other registries need them.

import { expect, test } from "vitest";
import { keyspaceLimits } from "../../../src/state/keyspace/limits.ts";
import { eventLimits } from "../../../src/state/machine/events.ts";
import type { Operation } from "../../../src/state/keyspace/model.ts";
import { Harness } from "../machine/harness.ts";
import { bytes, inWords, isMissing, put, transaction } from "./keys.ts";

const everyKey = { name: "", end: "~" };

function keysOf(harness: Harness): string[] {
  return inWords(harness.registry.keys(everyKey)!.keys);
}

test("a transaction is one revision and one event with every change and the keys before", () => {
  const harness = new Harness();
  harness.ok(transaction([put("a", "1"), put("b", "1")]));
  const { revision } = harness.ok(transaction([put("b", "2"), { kind: "delete", name: "a" }, put("c", "1")]));
  expect(revision).toBe(2);
  expect(harness.events).toMatchObject([
    {
      type: "keys",
      revision: 2,
      changes: [
        { before: { name: "b", version: 1 }, after: { version: 2, createRevision: 1, modRevision: 2 } },
        { before: { name: "a" }, after: null },
        { before: null, after: { name: "c", createRevision: 2 } },
      ],
    },
  ]);
  expect(keysOf(harness)).toEqual(["b=2", "c=1"]);
});

test("a transaction that changes nothing has no revision and no event", () => {
  const harness = new Harness();
  harness.ok(transaction([put("a", "1")]));
  const operations: Operation[] = [
    { kind: "read", name: "a" },
    { kind: "delete", name: "x" },
    put("y", ""),
    { kind: "delete", name: "y" },
  ];
  expect(harness.ok(transaction(operations)).revision).toBe(1);
  expect(harness.events).toEqual([]);
});

test("the comparisons choose the operations, also those of branches before anything is changed", () => {
  const harness = new Harness();
  const create = transaction([put("a", "1")], [isMissing("a")], [{ kind: "read", name: "a" }]);
  expect(harness.ok(create).succeeded).toBe(true);
  const again = harness.ok(create);
  expect(again).toMatchObject({
    succeeded: false,
    results: [{ kind: "read", count: 1, keys: [{ name: "a" }] }],
  });

  const branch: Operation = {
    kind: "branch",
    compare: [isMissing("b")],
    success: [put("c", "1")],
    failure: [],
  };
  expect(harness.ok(transaction([put("b", "1"), branch])).results[1]).toMatchObject({ succeeded: true });
  expect(keysOf(harness)).toEqual(["a=1", "b=1", "c=1"]);
});

test("a comparison holds for a range if it holds for each key in it, and a missing key counts as zeros", () => {
  const harness = new Harness();
  harness.ok(transaction([put("a1", "x"), put("a2", "x"), put("b", "y")]));
  const holds = (comparison: object): boolean =>
    harness.ok(transaction([], [{ is: "=", ...comparison } as never])).succeeded;
  expect(holds({ name: "a", end: "b", target: "value", value: bytes("x") })).toBe(true);
  expect(holds({ name: "a", end: "c", target: "value", value: bytes("x") })).toBe(false);
  expect(holds({ name: "a", end: "b", target: "version", value: 0 })).toBe(false);
  expect(holds({ name: "c", end: "d", target: "version", value: 0 })).toBe(true);
  expect(holds({ name: "c", end: "d", target: "version", is: ">", value: 0 })).toBe(false);
  expect(holds({ name: "c", target: "value", is: "!=", value: bytes("x") })).toBe(false);
  expect(holds({ name: "c", target: "lease", value: "" })).toBe(true);
});

test("a check sees the operations before it, and if it fails, nothing is changed", () => {
  const harness = new Harness();
  const exists: Operation = {
    kind: "check",
    comparisons: [{ name: "a", target: "version", is: "=", value: 1 }],
  };
  expect(harness.ok(transaction([put("a", "1"), exists])).failedCheck).toBeNull();
  const failed = harness.ok(transaction([put("a", "2"), put("b", "1"), exists, put("c", "1")]));
  expect(failed).toMatchObject({ succeeded: false, failedCheck: 2, revision: 1 });
  expect(keysOf(harness)).toEqual(["a=1"]);
});

test("a put can take its number from another key, and keep the value or the lease", () => {
  const harness = new Harness();
  const create = transaction([put("q/x-", "1", { numberedBy: "count" }), put("count", "")]);
  harness.ok(create);
  expect(harness.ok(create).results[0]).toMatchObject({ key: { name: "q/x-0000000001" } });

  harness.ok({ kind: "grantLease", id: "l", ttlMs: 5_000, atEnd: "delete", data: bytes("") });
  harness.ok(transaction([put("k", "1", { lease: "l" })]));
  harness.ok(transaction([put("k", "2")]));
  expect(harness.registry.key("k")).toMatchObject({ lease: "l", version: 2 });
  harness.ok(transaction([{ kind: "put", name: "k", lease: "" }]));
  expect(harness.registry.key("k")).toMatchObject({ lease: "", value: bytes("2") });
  expect(harness.fails(transaction([{ kind: "put", name: "unknown" }])).code).toBe("precondition_failed");
});

test("the keys of earlier revisions can be read while their events are kept", () => {
  const harness = new Harness();
  harness.ok(transaction([put("a", "1"), put("b", "1")]));
  harness.ok(transaction([put("a", "2"), { kind: "delete", name: "b" }]));
  harness.ok(transaction([put("b", "3")]));
  const at = (revision: number): unknown => {
    const found = harness.registry.keys({ name: "a", end: "c" }, { at: revision, limit: 1 });
    return found && [...inWords(found.keys), found.count];
  };
  expect([1, 2, 3].map(at)).toEqual([
    ["a=1", 2],
    ["a=2", 1],
    ["a=2", 2],
  ]);
  harness.registry.leapAhead();
  expect(at(2)).toBeNull();
  expect(at(harness.registry.compactedRevision)).not.toBeNull();
});

const { keyNameBytes, keyValueBytes, operationsPerTransaction, transactionBytes, leaseBytes } =
  keyspaceLimits;
const large = "x".repeat(1024 * 1024);

test.for<[what: string, operations: Operation[], code: string]>([
  ["a long name", [put("a".repeat(keyNameBytes + 1), "")], "too_large"],
  ["a large value", [put("a", "x".repeat(keyValueBytes + 1))], "too_large"],
  ["too many operations", Array<Operation>(operationsPerTransaction).fill(put("a", "")), "too_large"],
  ["many large values", ["a", "b", "c", "d", "e"].map((name) => put(name, large)), "too_large"],
  [
    "many large values for one lease",
    ["a", "b", "c"].map((name) => put(name, large, { lease: "l" })),
    "too_large",
  ],
  ["an unknown lease", [put("a", "", { lease: "unknown" })], "not_found"],
])("%s is refused, and nothing is changed", ([, operations, code]) => {
  expect(transactionBytes).toBeGreaterThan(leaseBytes);
  const harness = new Harness();
  harness.ok({ kind: "grantLease", id: "l", ttlMs: 5_000, atEnd: "delete", data: bytes("") });
  expect(harness.fails(transaction([put("z", "1"), ...operations])).code).toBe(code);
  expect(harness.registry.revision).toBe(0);
  expect(keysOf(harness)).toEqual([]);
});

test("events of large keys are kept for a shorter time, so that they fit into memory", () => {
  const harness = new Harness();
  // Each event holds the key before and after.
  const most = eventLimits.bytes / (2 * keyValueBytes);
  const operations = [put("a", "x".repeat(keyValueBytes))];
  for (let i = 0; i < most + 2; i += 1) harness.ok(transaction(operations));
  const kept = harness.registry.revision - harness.registry.compactedRevision;
  expect(kept).toBeGreaterThan(most - 2);
  expect(kept).toBeLessThanOrEqual(most);
});

test("nothing is written for a session that is over", () => {
  const harness = new Harness();
  harness.ok({ kind: "grantLease", id: "s", ttlMs: 5_000, atEnd: "delete", data: bytes("") });
  const write = { ...transaction([put("a", "1")]), session: "s" };
  expect(harness.ok(write).succeeded).toBe(true);
  harness.pass(5_000);
  expect(harness.fails(write).code).toBe("not_found");
  expect(harness.registry.key("a")?.version).toBe(1);
});

test("keys beyond the limit of a read are counted exactly", () => {
  const harness = new Harness();
  const names = Array.from({ length: 3_000 }, (_, i) => `k${(i * 7_919) % 3_000}`);
  harness.ok(transaction(names.map((name) => put(name, ""))));
  for (const [name, end] of [
    ["", "z"],
    ["k1", "k2"],
    ["k15", "k2999"],
    ["k7", "k7"],
    ["k9", "k1"],
  ] as const) {
    const expected = names.filter((one) => one >= name && one < end).length;
    expect(harness.registry.keys({ name, end }, { limit: 1 })?.count).toBe(expected);
  }
});
