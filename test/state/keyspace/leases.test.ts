// Leases of keys: they live by the cluster clock, as those of instances.

import { expect, test } from "vitest";
import type { GrantLease } from "../../../src/state/keyspace/commands.ts";
import { versionBefore } from "../../../src/state/common/versions.ts";
import { Harness } from "../machine/harness.ts";
import { bytes, inWords, put, transaction } from "./keys.ts";

const grant = (id: string, ttlMs: number, atEnd: GrantLease["atEnd"] = "delete"): GrantLease => ({
  kind: "grantLease",
  id,
  ttlMs,
  atEnd,
  data: bytes("data"),
});

const keysOf = ({ registry }: Harness): string[] => inWords(registry.keys({ name: "", end: "~" })!.keys);

test("all keys of a lease that has expired go in one revision", () => {
  const harness = new Harness();
  harness.ok(grant("l", 10_000));
  harness.ok(transaction([put("a", "1", { lease: "l" }), put("b", "1"), put("c", "1", { lease: "l" })]));
  harness.pass(9_999);
  expect(keysOf(harness)).toEqual(["a=1", "b=1", "c=1"]);
  harness.pass(1);
  expect(keysOf(harness)).toEqual(["b=1"]);
  expect(harness.events).toMatchObject([
    { type: "keys", revision: 2, changes: [{ after: null }, { after: null }] },
  ]);
  expect(harness.registry.lease("l")).toBeNull();
  expect(harness.registry.hasLeases).toBe(false);
});

test("a renewal, by name or by number, gives a lease its full TTL again, also after a restart", () => {
  const harness = new Harness();
  harness.ok(grant("l", 10_000));
  harness.ok(transaction([put("a", "1", { lease: "l" })]));
  harness.restart();
  harness.pass(9_000);
  expect(harness.ok({ kind: "renewLease", id: "l" }).ttlMs).toBe(10_000);
  harness.pass(9_000);
  const { incarnation } = harness.registry.lease("l")!;
  expect(harness.ok({ kind: "renew", incarnations: [incarnation, -99] }).ttlsMs).toEqual([10_000, 0]);
  harness.restart();
  harness.pass(9_999);
  expect(keysOf(harness)).toEqual(["a=1"]);
  harness.pass(1);
  expect(keysOf(harness)).toEqual([]);
  expect(harness.fails({ kind: "renewLease", id: "l" }).code).toBe("not_found");
});

test("a lease that releases its keys leaves them without a lease", () => {
  const harness = new Harness();
  harness.ok(grant("l", 10_000, "release"));
  harness.ok(transaction([put("a", "1", { lease: "l" })]));
  harness.ok({ kind: "revokeLease", id: "l" });
  expect(harness.registry.key("a")).toMatchObject({ lease: "", version: 2, value: bytes("1") });
});

test("a key that was written without the lease, or with another one, outlives it", () => {
  const harness = new Harness();
  harness.ok(grant("l", 10_000));
  harness.ok(grant("m", 20_000));
  expect(harness.fails(grant("m", 20_000)).code).toBe("conflict");
  harness.ok(transaction(["a", "b", "c"].map((name) => put(name, "1", { lease: "l" }))));
  harness.ok(transaction([put("a", "2", { lease: "" }), put("b", "2", { lease: "m" })]));
  expect(harness.registry.lease("m")).toMatchObject({ data: bytes("data"), dueAt: 20_000 });
  expect(harness.registry.lease("m")?.keys()).toEqual(["b"]);
  harness.pass(10_000);
  expect(keysOf(harness)).toEqual(["a=2", "b=2"]);
  harness.pass(10_000);
  expect(keysOf(harness)).toEqual(["a=2"]);
});

test("a lease belongs to the token that was granted it, once all members know of owners", () => {
  const harness = new Harness(versionBefore("leaseOwners"));
  harness.ok(grant("old", 10_000), { by: "team-a" });
  harness.version += 1;
  harness.ok(grant("new", 10_000), { by: "team-a" });
  harness.ok(grant("open", 10_000), { by: null });
  harness.restart();
  const owners = ["old", "new", "open"].map((id) => harness.registry.lease(id)?.owner);
  expect(owners).toEqual([null, "team-a", null]);
});

test("a protocol lists its own leases, without those that have ended", () => {
  const harness = new Harness();
  for (const id of ["etcd/2", "consul/1", "etcd/1", "etcd/3"]) harness.ok(grant(id, 10_000));
  harness.ok({ kind: "revokeLease", id: "etcd/2" });
  const idsIn = (root: "etcd/" | "consul/"): string[] =>
    harness.registry
      .leases(root)
      .map(({ id }) => id)
      .sort();
  expect(idsIn("etcd/")).toEqual(["etcd/1", "etcd/3"]);
  expect(idsIn("consul/")).toEqual(["consul/1"]);
});
