/** The single rules for persistent keys. `simulation.test.ts` has them together. */

import { expect, test } from "vitest";
import { KeyReconciler } from "../../src/links/key-reconciler.ts";
import { keyEntry, unreadableKey, type Key, type KeyEntry } from "../../src/links/keys.ts";
import { Listing } from "../../src/links/listing.ts";

let versions = 0;
function key(name: string, text = "1", more: Partial<Key> = {}): KeyEntry {
  const given = {
    name,
    bytes: Buffer.from(text),
    facts: "",
    isLeased: false,
    isBareNode: text === "",
    ...more,
  };
  return keyEntry(given, { version: String((versions += 1)), mayAnnounce: false });
}

/** A link that has made its first plan. `steps` plans again, and takes every write for accepted. */
function link(originals: readonly KeyEntry[], entries = originals) {
  const [source, target] = [originals, entries].map((listed) => {
    const listing = new Listing<Key>({ keepMs: 1_000, isHome: false, durability: "durable" }, 0);
    listing.listed(listed, 0);
    return listing;
  }) as [Listing<Key>, Listing<Key>];
  const reconciler = new KeyReconciler(source, target, () => true);
  reconciler.plan(0);
  const steps = (now = 1): readonly string[] => {
    const { puts, removals, skipped, incomplete } = reconciler.plan(now)!;
    for (const put of puts) reconciler.putDone(put, null, now);
    return [
      ...puts.map(({ copy }) => `put ${copy.id}`),
      ...removals.map(({ id }) => `delete ${id}`),
      ...[...skipped, ...incomplete].map(({ id }) => `report ${id}`),
    ];
  };
  return { source, target, steps };
}

const [a, b, c, d] = [key("a"), key("b"), key("c"), key("d")];

test("a deletion arrives at once, from a watch and from a poll", () => {
  const { source, steps } = link([a, b, c]);
  source.changed([], ["a"], 1);
  source.listed([c], 1);
  expect(steps()).toEqual(["delete b", "delete a"]);
});

test("a key that vanishes during an outage stays, and is reported", () => {
  const { source, steps } = link([a, b, c]);
  source.failed("down", 1);
  source.listed([b, c], 1);
  expect(steps(5_000)).toEqual(["report a"]);
});

test("the copies of a lost prefix stay while an operator puts the originals back", () => {
  const { source, steps } = link([a, b, c, d]);
  source.listed([], 1);
  source.listed([a, b, c], 5_000);
  expect(steps(5_000)).toEqual(["report d"]);
});

test("a changed copy outlasts the deletion of its original", () => {
  const { source, target, steps } = link([a]);
  target.changed([key("a", "mine")], [], 1);
  source.changed([], ["a"], 1);
  expect(steps()).toEqual(["report a"]);
});

test.each([true, false])("a rollback at the target stays. The link had seen its own write: %s", (isSeen) => {
  const { source, target, steps } = link([a]);
  source.changed([key("a", "2")], [], 1);
  expect(steps()).toEqual(["put a"]);
  if (isSeen) target.changed([key("a", "2")], [], 1);
  expect(steps()).toEqual([]);
  target.changed([key("a", "1")], [], 1);
  expect(steps()).toEqual(["report a"]);
});

test.each([
  ["locked", key("a", "1", { isLeased: true }), []],
  ["locked with another value", key("a", "2", { isLeased: true }), ["report a"]],
  ["given an ACL", key("a", "1", { unsupported: "it has an ACL" }), ["report a"]],
  ["unreadable", unreadableKey("a", "denied"), ["report a"]],
])("an original that is %s keeps its copy, which follows it again afterwards", (_, changed, expected) => {
  const { source, steps } = link([a]);
  source.changed([changed], [], 1);
  expect(steps()).toEqual(expected);
  source.changed([key("a", "3")], [], 1);
  expect(steps()).toEqual(["put a"]);
});

test("a key that ends with its lock keeps its copy", () => {
  const { source, steps } = link([a]);
  source.changed([key("a", "1", { isLeased: true })], [], 1);
  source.changed([], ["a"], 1);
  expect(steps()).toEqual(["report a"]);
});

test("a key that is unreadable on both sides is different, and a lock on one side is no key", () => {
  const unreadable = unreadableKey("a", "denied");
  expect(link([unreadable, key("lock", "", { isLeased: true })], [unreadable]).steps()).toEqual(["report a"]);
});

test("an empty znode is a key, unless it only holds others", () => {
  const atTarget = ["/allowed", "/allowed/10.0.0.1", "/services", "/services/web", "/emptied"];
  const { steps } = link(
    [key("/allowed"), key("/emptied")],
    atTarget.map((path) => key(path, "")),
  );
  expect(steps()).toEqual(["put /allowed", "report /emptied", "report /allowed/10.0.0.1"]);
});

test("a description that only the target's configuration has stays, and is reported", () => {
  const { source, target, steps } = link([a]);
  target.changed([key("a", "1", { details: { desc: "kept" } })], [], 1);
  source.changed([key("a", "2")], [], 1);
  expect(steps()).toEqual(["report a"]);
});

test("a key that is deleted before its copy is listed loses that copy", () => {
  const { source, target, steps } = link([a], []);
  expect(steps()).toEqual(["put a"]);
  source.changed([], ["a"], 1);
  expect(steps()).toEqual([]);
  target.changed([a], [], 1);
  expect(steps()).toEqual(["delete a"]);
});
