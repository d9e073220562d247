import { beforeEach, expect, test } from "vitest";
import { administrationLimits } from "../../src/state/administration/commands.ts";
import type { AuditQuery } from "../../src/state/administration/view.ts";
import { originFor } from "../../src/state/machine/command-facts.ts";
import type { Command } from "../../src/state/machine/commands.ts";
import { isMissing, put, transaction } from "../keyspace/keys.ts";
import { anEnvelope, Harness } from "../machine/harness.ts";
import { register } from "../support/commands.ts";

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

test("members that are not upgraded yet get no origin", () => {
  expect(originFor(remove("etcd/a"), origin, new Harness(6).registry)).toBeUndefined();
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

test("the trail is bounded, and a busy key pushes out neither deletions nor other kinds", () => {
  as("a", transaction([put(`etcd/${"long".repeat(10_000)}`, "")]));
  as("a", remove("etcd/", "etcd0"));
  as("a", { kind: "setQuota", scope: "token", name: "b", instances: 5, bytes: null });
  for (let i = 0; i < administrationLimits.auditEntries + 10; i += 1)
    as("b", transaction([put("etcd/busy", "")]));
  harness.restart();
  expect(trail({ by: "b" })).toHaveLength(administrationLimits.auditEntries);
  const [deletion = "", ...others] = trail({ by: "a" });
  expect(deletion).toMatch(/^a key.delete etcd:long.{400,510}…$/);
  expect(others).toEqual(["a quota.set token:b 5 instances"]);
});
