// Keys that describe instances: the two are registered, renewed, changed and removed together.

import { expect, test } from "vitest";
import type { Put } from "../../../src/state/keyspace/model.ts";
import { commandVersion, versionBefore } from "../../../src/state/common/versions.ts";
import { keyspaceLimits } from "../../../src/state/keyspace/limits.ts";
import { aDeclaration, aKey, deregister, register } from "../../support/values/commands.ts";
import { Harness } from "../machine/harness.ts";
import { bytes, inWords, put, transaction } from "./keys.ts";

const ttlMs = 10_000;

function withLeases(...ids: string[]): Harness {
  return grantLeases(new Harness(), ids);
}

function grantLeases(harness: Harness, ids: readonly string[]): Harness {
  for (const id of ids) harness.ok({ kind: "grantLease", id, ttlMs, atEnd: "delete", data: bytes("") });
  return harness;
}

function provider(id: string, value = "1", more: Partial<Put> = {}): Put {
  const instance = { ...aKey(id), declared: { ...aDeclaration(), host: value } };
  return put(`p/${id}`, value, { lease: "l", instance, ...more });
}

const keysOf = ({ registry }: Harness): string[] => inWords(registry.keys({ name: "", end: "~" })!.keys);
const kinds = ({ events }: Harness): string[] => events.map(({ type }) => type);

test("a provider and its key come, change and go together", () => {
  const harness = withLeases("l");
  harness.ok(transaction([provider("a"), put("lock", "", { lease: "l" })]));
  expect(kinds(harness)).toEqual(["keys", "put"]);
  expect(harness.find(aKey("a")).declared).toMatchObject({ host: "1", ttlMs });
  harness.ok(transaction([provider("a", "2")]));
  expect(harness.find(aKey("a")).declared.host).toBe("2");
  harness.pass(ttlMs - 1);
  harness.ok({ kind: "renewLease", id: "l" });
  harness.pass(ttlMs - 1);
  expect(harness.ids()).toEqual(["a"]);
  harness.pass(1);
  expect([harness.ids(), keysOf(harness)]).toEqual([[], []]);
  expect(harness.events.filter(({ type }) => type === "keys")).toHaveLength(1);
});

test("a put that changes nothing about the instance is a version of the key, and wakes only watches of keys", () => {
  const harness = withLeases("l");
  harness.ok(transaction([provider("a")]));
  harness.ok(transaction([provider("a")]));
  expect(kinds(harness)).toEqual(["keys"]);
  expect(harness.registry.key("p/a")).toMatchObject({ version: 2, lease: "l" });
  const { declared } = harness.find(aKey("a"));
  const busy = provider("a", "1&calls=7", { instance: { ...aKey("a"), declared } });
  harness.ok(transaction([busy]));
  expect(kinds(harness)).toEqual(["keys"]);
  expect(keysOf(harness)).toEqual(["p/a=1&calls=7"]);
});

test("whichever of the two is removed, the other one goes too", () => {
  const harness = withLeases("l");
  harness.ok(transaction([provider("a"), provider("b"), provider("c")]));
  harness.ok(transaction([{ kind: "delete", name: "p/a" }]));
  harness.ok(deregister("b"));
  harness.ok(transaction([put("p/c", "no instance", { lease: "l" })]));
  expect([harness.ids(), keysOf(harness)]).toEqual([[], ["p/c=no instance"]]);
});

test("a key cannot remove an instance that somebody else has registered since", () => {
  const harness = withLeases("l");
  harness.ok(transaction([provider("a")]));
  harness.ok(register("a", { host: "other" }));
  harness.ok(transaction([{ kind: "delete", name: "p/a" }]));
  expect(harness.find(aKey("a")).declared.host).toBe("other");
});

test("an instance that breaks our rules is not registered, but its key is written", () => {
  const harness = withLeases("l");
  const instance = { ...aKey("tcp\n"), declared: aDeclaration() };
  harness.ok(transaction([provider("a", "1", { instance })]));
  expect([harness.ids(), keysOf(harness)]).toEqual([[], ["p/a=1"]]);
});

/** Six providers, each with a lock, whose leases end together. */
function massExpiry(harness: Harness): void {
  const names = ["a", "b", "c", "d", "e", "f"];
  grantLeases(harness, names);
  for (const id of names)
    harness.ok(transaction([provider(id, "1", { lease: id }), put(`lock/${id}`, "", { lease: id })]));
  harness.pass(ttlMs);
}

test("keys go with their lease, also those of instances that mass-expiry protection keeps", () => {
  const harness = new Harness();
  massExpiry(harness);
  expect([harness.ids(), keysOf(harness)]).toEqual([["a", "b", "c"], []]);
  harness.restart();

  grantLeases(harness, ["new"]);
  harness.ok(transaction([provider("a", "1", { lease: "new" })]));
  expect(harness.find(aKey("a")).suspect).toBe(false);
  expect(harness.registry.key("p/a")).toMatchObject({ version: 1, lease: "new" });
  harness.pass(ttlMs);
  expect(keysOf(harness)).toEqual([]);
  harness.pass(300_000);
  expect(harness.ids()).toEqual([]);
});

test("before version 4 an identical put only renews", () => {
  const harness = grantLeases(new Harness(3), ["l"]);
  harness.ok(transaction([provider("a")]));
  harness.pass(ttlMs - 1);
  harness.ok(transaction([provider("a")]));
  expect(harness.events).toEqual([]);
  harness.pass(ttlMs - 1);
  expect(keysOf(harness)).toEqual(["p/a=1"]);
});

test("before version 4 one transaction may repeat a put and delete its key", () => {
  const harness = grantLeases(new Harness(3), ["l"]);
  harness.ok(transaction([provider("a")]));
  harness.ok(transaction([provider("a"), { kind: "delete", name: "p/a" }]));
  expect([keysOf(harness), harness.ids()]).toEqual([[], []]);
});

test("before version 4 mass-expiry protection keeps the keys of the instances that it keeps", () => {
  const harness = new Harness(3);
  massExpiry(harness);
  const kept = ["a", "b", "c"];
  expect(harness.ids()).toEqual(kept);
  expect(keysOf(harness)).toEqual(kept.map((id) => `p/${id}=1`));
  expect(harness.registry.key("p/a")?.lease).toBe("");
  harness.restart();

  harness.ok({ kind: "grantLease", id: "new", ttlMs, atEnd: "delete", data: bytes("") });
  harness.ok(transaction([provider("a", "1", { lease: "new" })]));
  expect(harness.find(aKey("a")).suspect).toBe(false);
  harness.pass(ttlMs - 1);
  harness.ok({ kind: "renewLease", id: "new" });
  for (let passed = 0; passed < 300_000; passed += ttlMs - 1) {
    harness.pass(ttlMs - 1);
    harness.ok({ kind: "renewLease", id: "new" });
  }
  expect([harness.ids(), keysOf(harness)]).toEqual([["a"], ["p/a=1"]]);
});

/** A key that announces the instance "a". */
function announcing(name: string, lease = "l", declared: Parameters<typeof aDeclaration>[0] = {}): Put {
  return put(name, "", { lease, instance: { ...aKey("a"), declared: aDeclaration(declared) } });
}

const removal = (name: string) => ({ kind: "delete", name }) as const;

test.for([
  ["stable", "canary"],
  ["canary", "stable"],
] as const)("an instance outlasts its key %s, and goes with its last key", ([first, last]) => {
  const harness = withLeases("l");
  harness.ok(transaction([announcing("stable"), announcing("canary")]));
  harness.ok(transaction([removal(first)]));
  expect([kinds(harness), harness.ids()]).toEqual([["keys"], ["a"]]);
  harness.ok(transaction([removal(last)]));
  expect(harness.ids()).toEqual([]);
});

test("an instance stays when one transaction moves it to another key", () => {
  const harness = withLeases("l");
  harness.ok(transaction([announcing("canary")]));
  harness.ok(transaction([removal("canary"), announcing("stable")]));
  expect([kinds(harness), harness.ids()]).toEqual([["keys"], ["a"]]);
});

test("when the newest key expires, the instance has the declaration, the TTL and the owner of the other", () => {
  const harness = withLeases("short");
  harness.ok({ kind: "grantLease", id: "l", ttlMs: 3 * ttlMs, atEnd: "delete", data: bytes("") });
  harness.ok(transaction([announcing("stable", "l", { weight: 7 })]), { by: "shop" });
  const { keyBytes } = harness.registry;
  harness.ok(transaction([announcing("canary", "short", { weight: 2 })]), { by: "trial" });
  expect(harness.find(aKey("a")).declared.weight).toBe(2);
  harness.restart();
  harness.pass(ttlMs);
  expect(kinds(harness)).toEqual(["keys", "put"]);
  expect(harness.find(aKey("a")).declared).toMatchObject({ weight: 7, ttlMs: 3 * ttlMs });
  expect([harness.registry.ownerOf(aKey("a")), harness.registry.keyBytes]).toEqual(["shop", keyBytes]);
  harness.pass(2 * ttlMs);
  expect([harness.ids(), keysOf(harness)]).toEqual([[], []]);
});

test("a deregistration deletes all keys of the instance, but none of another address with its id", () => {
  const harness = withLeases("l");
  harness.ok(
    transaction([
      announcing("other", "l", { port: 1 }),
      announcing("x"),
      announcing("y", "l", { weight: 2 }),
    ]),
  );
  harness.ok(deregister("a"));
  expect(keysOf(harness)).toEqual(["other="]);
});

test("beyond the limit of keys, the oldest one stays as an ordinary key", () => {
  const harness = withLeases("l");
  for (let i = 0; i <= keyspaceLimits.keysPerInstance; i += 1) harness.ok(transaction([announcing(`k${i}`)]));
  harness.ok(deregister("a"));
  expect(keysOf(harness)).toEqual(["k0="]);
});

test("after an upgrade, an instance lasts as long as the lease of a key that did not count before", () => {
  const harness = grantLeases(new Harness(versionBefore("severalKeys")), ["l", "dead"]);
  harness.ok(transaction([announcing("stable"), announcing("canary", "dead")]));
  harness.pass(ttlMs - 1);
  harness.ok({ kind: "renewLease", id: "l" });
  harness.version = commandVersion;
  harness.pass(ttlMs - 1);
  expect([harness.ids(), keysOf(harness)]).toEqual([["a"], ["stable="]]);
  harness.pass(1);
  expect(harness.ids()).toEqual([]);
});

test("before version 9 only the key that was written last counts, also after a restart", () => {
  const harness = grantLeases(new Harness(versionBefore("severalKeys")), ["l"]);
  harness.ok(transaction([announcing("stable"), announcing("canary")]));
  harness.restart();
  harness.ok(transaction([removal("canary")]));
  expect([harness.ids(), keysOf(harness)]).toEqual([[], ["stable="]]);
});

test("before version 9 an earlier key does not renew a protected instance, also after a restart", () => {
  const harness = grantLeases(new Harness(versionBefore("severalKeys")), ["l", "dead"]);
  harness.ok({
    kind: "setSettings",
    namespace: "default",
    service: "web",
    changes: { protectionMinInstances: 1 },
  });
  harness.ok(transaction([announcing("stable"), announcing("canary", "dead")]));
  harness.pass(ttlMs - 1);
  harness.ok({ kind: "renewLease", id: "l" });
  harness.pass(1);
  harness.restart();
  harness.ok({ kind: "renewLease", id: "l" });
  expect(harness.find(aKey("a")).suspect).toBe(true);
});

test.each([
  [versionBefore("severalKeys"), ["keys", "delete", "put"]],
  [commandVersion, ["keys"]],
])(
  "at version %i, a transaction that moves an instance to another key makes the events %j",
  (version, types) => {
    const harness = grantLeases(new Harness(version), ["l"]);
    harness.ok(transaction([announcing("old")]));
    harness.ok(transaction([removal("old"), announcing("new")]));
    expect(harness.events.map(({ type }) => type)).toEqual(types);
    expect([harness.ids(), keysOf(harness)]).toEqual([["a"], ["new="]]);
  },
);
