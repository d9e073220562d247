import { beforeEach, expect, test } from "vitest";
import { administrationLimits } from "../../../src/state/administration/commands.ts";
import type { AuditQuery } from "../../../src/state/administration/view.ts";
import { originFor } from "../../../src/state/machine/command-facts.ts";
import type { Command } from "../../../src/state/machine/commands.ts";
import { put, transaction, isMissing } from "../keyspace/keys.ts";
import { anEnvelope, Harness } from "../machine/harness.ts";
import { register } from "../../support/values/commands.ts";

const origin = { protocol: "etcd", address: "10.0.0.7" };
const lease = {
  kind: "grantLease",
  id: "etcd/1",
  ttlMs: 30_000,
  atEnd: "delete",
  data: new Uint8Array(),
} as const;
const remove = (name: string, end?: string): Command =>
  transaction([{ kind: "delete", name, ...(end && { end }) }]);

let harness: Harness;
beforeEach(() => {
  harness = new Harness();
  harness.entry();
});

function as(by: string, command: Command, idempotencyKey: string | null = null): void {
  harness.entry(
    anEnvelope(command, { by, idempotencyKey, origin: originFor(command, origin, harness.registry) }),
  );
}

/** The oldest first. */
function trail(query: Partial<AuditQuery> = {}): readonly string[] {
  const entries = harness.registry.administration.audit({ limit: Infinity, ...query });
  return entries
    .toReversed()
    .map(({ by, action, subject, detail }) => `${by} ${action} ${subject} ${detail}`.trim());
}

test("writes and deletions of keys and configurations are recorded once, with their origin and without values", () => {
  as("a", transaction([put("etcd//shop/x", "hunter2")]), "once");
  as("a", transaction([put("etcd//shop/x", "hunter2")]), "once");
  as("a", transaction([put("etcd//shop/x", "never")], [isMissing("etcd//shop/x")]));
  as("a", transaction([put("zookeeper/2/shop/y", ""), put("zookeeper/created/shop", "")]));
  as("b", transaction([put("nacos/default/G/app", "hunter2")]));
  as("b", remove("etcd//shop/x"));
  as("b", remove("etcd//shop/x"));
  harness.restart();
  expect(trail()).toEqual([
    "a key.write etcd:/shop/x",
    "a key.write zookeeper:/shop/y",
    "b configuration.write default/G/app",
    "b key.delete etcd:/shop/x",
  ]);
  const entries = harness.registry.administration.audit({ limit: 9 });
  expect(entries[0]).toMatchObject({ ...origin, member: "n1", sequence: 4 });
  expect(JSON.stringify(entries)).not.toContain("hunter2");
});

test("registrations and renewals take no more room in the log, also those by keys", () => {
  as("a", lease);
  const commands: readonly Command[] = [
    register("a1"),
    { kind: "renew", incarnations: [1] },
    lease,
    { kind: "renewLease", id: lease.id },
    transaction([put("etcd/provider", "", { lease: lease.id })]),
    transaction([put("zookeeper/1/provider", "", { lease: lease.id }), put("zookeeper/created/", "")]),
  ];
  for (const command of commands) expect(originFor(command, origin, harness.registry)).toBeUndefined();
});

test("a key with a lease is recorded when another token deletes it, or revokes its lease", () => {
  as("a", lease);
  for (const name of ["own", "taken", "revoked"])
    as("a", transaction([put(`etcd/${name}`, "", { lease: lease.id })]));
  as("a", remove("etcd/own"));
  as("b", remove("etcd/taken"));
  as("b", { kind: "revokeLease", id: lease.id });
  expect(trail()).toEqual(["b key.delete etcd:taken", "b key.delete etcd:revoked"]);
});

test("many keys at once get one entry, which a search for any of them finds", () => {
  as("a", transaction(Array.from({ length: 30 }, (_, i) => put(`consul/jobs/${i}`, ""))));
  as("b", remove("consul/", "consul0"));
  expect(trail({ subject: "jobs/17", by: "b" })).toEqual(["b key.delete consul:jobs/* 30 keys"]);
  expect(trail({ subject: "other/17" })).toEqual([]);
});

/** Each key once. */
function writeMany(by: string, count: number): void {
  for (let i = 0; i < count; i += 10)
    as(by, transaction(Array.from({ length: 10 }, (_, j) => put(`etcd/${by}/${i + j}`, ""))));
}

test("repeats by one token on one key are one entry with a count, also after a restart", () => {
  for (const by of ["a", "b", "a"]) as(by, transaction([put("etcd/busy", by)]));
  harness.restart();
  as("a", transaction([put("etcd/busy", "again")]));
  expect(harness.registry.administration.audit({ limit: 9 })).toMatchObject([
    { by: "a", count: 3, sequence: 4 },
    { by: "b", count: 1, sequence: 2 },
  ]);
});

test("a token that writes ever new keys pushes out neither the entries of another token, nor its own of other kinds (long)", () => {
  const { auditEntries } = administrationLimits;
  as("b", transaction([put(`etcd/${"long".repeat(10_000)}`, "")]));
  as("b", remove("etcd/", "etcd0"));
  writeMany("a", auditEntries);
  writeMany("b", auditEntries + 100);
  harness.restart();
  expect(trail({ by: "a" })).toHaveLength(auditEntries);
  const [deletion = "", ...writes] = trail({ by: "b" });
  expect(deletion).toMatch(/^b key.delete etcd:long.{400,510}…$/);
  expect([writes.length, writes[0]]).toEqual([auditEntries, "b key.write etcd:b/100"]);
});

test("when all tokens together have too many entries, those with the most lose their oldest (long)", () => {
  writeMany("quiet", 10);
  for (const by of ["a", "b", "c"]) {
    writeMany(by, administrationLimits.auditEntries);
    harness.restart();
  }
  expect(["quiet", "a", "b", "c"].map((by) => trail({ by }).length)).toEqual([10, 3_330, 3_330, 3_330]);
});

test("a persistent key that gets a lease is recorded, and so is a key under a lock that keeps it", () => {
  as("a", lease);
  as("a", { ...lease, id: "consul/1", atEnd: "release" });
  as("a", transaction([put("etcd/lasting", "1")]));
  as("b", transaction([{ kind: "put", name: "etcd/lasting", lease: lease.id }]));
  as("a", transaction([put("consul/locked", "1", { lease: "consul/1" })]));
  as("a", { kind: "revokeLease", id: "consul/1" });
  expect(trail()).toEqual([
    "a key.write etcd:lasting",
    "b key.write etcd:lasting",
    "a key.write consul:locked",
  ]);
});

test("a key that loses its lease and keeps its value is recorded", () => {
  as("a", lease);
  as("a", transaction([put("etcd/kept", "1", { lease: lease.id })]));
  as("a", transaction([{ kind: "put", name: "etcd/kept", lease: "" }]));
  expect(trail()).toEqual(["a key.write etcd:kept"]);
});

test("without a token only repeats from one address are one entry, and changes of members never are", () => {
  const command = transaction([put("etcd/busy", "")]);
  for (const address of ["10.0.0.1", "10.0.0.2", "10.0.0.1"])
    harness.entry(anEnvelope(command, { by: "@anonymous", origin: { ...origin, address } }));
  for (let i = 0; i < 2; i += 1) {
    as("a", { kind: "recordAction", action: "leader.transfer", subject: "n2", detail: "" });
    as("a", { kind: "setAnonymous", grants: [], networks: [] });
  }
  expect(harness.registry.administration.audit({ kind: "keys", limit: 9 })).toMatchObject([
    { address: "10.0.0.1", count: 2 },
    { address: "10.0.0.2", count: 1 },
  ]);
  expect(trail({ by: "a" })).toHaveLength(4);
});

test("ACLs, purged configurations, and Nacos' services and namespaces are recorded, but not together with their key", () => {
  as("a", transaction([put("zookeeper/1/node", ""), put("zookeeper/acl/node", "")]));
  as("b", transaction([put("zookeeper/acl/node", "other")]));
  as("a", transaction([put("nacos/.deleted/default/G/app", ""), put("nacos/.deleted/default/G/back", "")]));
  as("a", remove("nacos/.deleted/default/G/app"));
  as(
    "a",
    transaction([put("nacos/default/G/back", ""), { kind: "delete", name: "nacos/.deleted/default/G/back" }]),
  );
  as("a", transaction([put("nacos/.services/default/web", "")]));
  as("a", transaction([put("nacos/.namespaces/blue", "")]));
  expect(trail()).toEqual([
    "a key.write zookeeper:/node",
    "b key.acl zookeeper:/node",
    "a configuration.purge default/G/app",
    "a configuration.write default/G/back",
    "a service.settings default/web",
    "a namespace.write blue",
  ]);
});

test("the reversal of a link is recorded", () => {
  const record = { ...register("settings", {}, "old"), namespace: "rollcall.links" };
  const { namespace, service, id } = record;
  const changes = { metadata: [["keysDirection", "out"]] } as const;
  as("a", record);
  as("a", { kind: "patch", namespace, service, id, changes, incarnation: null, ifRevision: null });
  expect(trail()).toEqual(["a link.reverse old keys out"]);
});

test("until all members are upgraded, repeats are entries of their own", () => {
  harness = new Harness(7);
  harness.entry();
  for (const value of ["1", "2"]) as("a", transaction([put("etcd/busy", value)]));
  expect(trail()).toHaveLength(2);
});

test("a repeat shows the last address and the time of the first change, and moves its entry to the top", () => {
  const changes = [
    ["busy", "10.0.0.1", 1_000],
    ["other", "10.0.0.1", 2_000],
    ["busy", "10.0.0.2", 3_000],
  ] as const;
  for (const [key, address, at] of changes)
    harness.entry(
      anEnvelope(transaction([put(`etcd/${key}`, "")]), { by: "a", at, origin: { ...origin, address } }),
    );
  expect(harness.registry.administration.audit({ limit: 9 })).toMatchObject([
    { subject: "etcd:busy", address: "10.0.0.2", firstAt: 1_000, at: 3_000 },
    { subject: "etcd:other" },
  ]);
});

test("deleted configurations and namespaces are recorded", () => {
  for (const name of ["nacos/default/G/app", "nacos/.namespaces/blue"]) {
    as("a", transaction([put(name, "")]));
    as("b", remove(name));
  }
  expect(trail({ by: "b" })).toEqual(["b configuration.delete default/G/app", "b namespace.delete blue"]);
});

test("before version 8, a new lease of a key, a key under a lock and an ACL are not recorded", () => {
  harness = new Harness(7);
  as("a", lease);
  as("a", { ...lease, id: "consul/1", atEnd: "release" });
  as("a", transaction([put("etcd/lasting", "1"), put("etcd/same", "1")]));
  as("b", transaction([{ kind: "put", name: "etcd/lasting", lease: lease.id }]));
  as("b", transaction([{ kind: "put", name: "etcd/same" }]));
  as("a", transaction([put("consul/locked", "1", { lease: "consul/1" })]));
  as("a", transaction([put("zookeeper/acl/node", "")]));
  as("a", remove("consul/locked"));
  as("b", remove("etcd/lasting"));
  as("a", remove("etcd/same"));
  expect(trail()).toEqual([
    "a key.write etcd:lasting",
    "a key.write etcd:same",
    "b key.delete etcd:lasting",
    "a key.delete etcd:same",
  ]);
});

test("a write that takes a key from its lock has its origin", () => {
  as("a", lease);
  as("a", { ...lease, id: "consul/1", atEnd: "release" });
  as("a", transaction([put("consul/locked", "1", { lease: "consul/1" }), put("consul/lasting", "1")]));
  const originOf = (name: string) =>
    originFor(transaction([put(name, "2", { lease: lease.id })]), origin, harness.registry);
  expect([originOf("consul/locked"), originOf("consul/lasting")]).toEqual([origin, origin]);
});

test("before version 8, all tokens share one bound, and the oldest entries go (long)", () => {
  harness = new Harness(7);
  harness.entry();
  writeMany("quiet", 10);
  for (const by of ["a", "b"]) writeMany(by, 3_000);
  expect(["quiet", "a", "b"].map((by) => trail({ by }).length)).toEqual([0, 2_000, 3_000]);
});
