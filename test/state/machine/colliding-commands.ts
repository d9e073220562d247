/**
 * What the gateways send for providers, locks and configurations, with so few names, addresses, leases and tokens that
 * everything collides. The gateways' own code recognises the providers. Nearly all of these commands succeed, and
 * random-commands.ts adds the odd ones.
 */

import * as fc from "fast-check";
import { describedByKey } from "../../../src/protocols/common/keys/described-instance.ts";
import { nacosKeyName } from "../../../src/state/keyspace/configuration-keys.ts";
import { prefixRange, type Operation, type Put } from "../../../src/state/keyspace/model.ts";
import { accessListName, nodeName, removalOf } from "../../../src/state/keyspace/node-names.ts";
import type { Command } from "../../../src/state/machine/commands.ts";
import { probeDefaults, serviceCheckId, type CheckDefinition } from "../../../src/state/registry/checks.ts";
import { nodesPlace, type InstanceKey } from "../../../src/state/registry/model.ts";
import { aNode, bytes, isMissing, put, transaction } from "../keyspace/keys.ts";
import { checked } from "../../support/values/checks.ts";
import { aDeclaration, aKey } from "../../support/values/commands.ts";
import { command as anyCommand, type RandomEntry } from "./random-commands.ts";

const pick = fc.constantFrom;
const host = pick("h", "h", "h2");
const service = pick("web", "web", "web", "api", "WEB");
const token = pick("somebody", "another", "somebody-old");
const etcdLease = pick("etcd/1", "etcd/2");
const session = pick("zookeeper/1", "zookeeper/2");
const lease = fc.oneof(etcdLease, session, pick("consul/s"));
const text = pick("", "x", "\u{1f600}".repeat(20));

function weighted<Value>(
  ...choices: readonly (readonly [number, fc.Arbitrary<Value>])[]
): fc.Arbitrary<Value> {
  return fc.oneof(...choices.map(([weight, arbitrary]) => ({ weight, arbitrary })));
}

function announcement(name: string, value: string, lease?: string): Put {
  // With this lease, the key with the id 7 counts as go-zero's.
  const instance = describedByKey({ name, value: bytes(value), lease: "etcd/7" });
  return put(name, value, { lease, instance });
}

/** Providers of gRPC, rpcx and go-zero. */
const provider = fc
  .tuple(pick("stable", "canary", "beta"), service, host, etcdLease, pick(1, 1, 2), pick(0, 0, 0, 1, 2, 3))
  .map(([base, name, at, held, weight, framework]) => {
    const rpcx = `rpcx_${base}/${name}/tcp@${at}:1`;
    return [
      () => announcement(`etcd/${base}/${name}/${at}:1`, `{"Addr":"${at}:1","Metadata":null}`, held),
      () => announcement(`etcd/${rpcx}`, `weight=${weight}`, held),
      () => announcement(`consul/${rpcx}`, `weight=${weight}`, "consul/s"),
      () => announcement(`etcd/${base}/${name}/7`, `${at}:1`, held),
    ][framework]!();
  });

const plainKey = pick(
  "etcd/lock",
  "consul/lock",
  "members/shared",
  nacosKeyName("default", "G", "ä"),
  nacosKeyName(".deleted", "default", "G", "ä"),
  nacosKeyName(".services", "default", "web"),
);

const operation = weighted<Operation>(
  [8, provider],
  [3, provider.map(({ name }) => ({ kind: "delete", name, withBefore: true }))],
  [
    1,
    provider.map(({ name }) => ({
      kind: "branch",
      compare: [isMissing(name)],
      success: [],
      failure: [{ kind: "put", name }],
    })),
  ],
  [
    1,
    pick("etcd/stable/", "etcd/canary/", "etcd/").map((name) => ({ kind: "delete", ...prefixRange(name) })),
  ],
  [
    2,
    fc
      .tuple(plainKey, text, fc.oneof(pick(""), lease))
      .map(([name, value, held]) => put(name, value, { lease: held })),
  ],
  [1, plainKey.map((name) => ({ kind: "delete", name }))],
);

/** Those of a token with limited grants. */
const limits = pick(undefined, undefined, undefined, { servicePrefixes: ["w"], leaseOwners: ["somebody"] });

/** Curator creates the parents first. */
const curator = fc.tuple(pick("/s", "/t"), pick("a", "b"), host).map(([base, id, address]) => {
  const path = `${base}/web/${id}`;
  const written = announcement(nodeName(path), JSON.stringify({ name: "web", id, address, port: 1 }));
  const node = aNode(path, { data: written.value!, instance: written.instance, isEphemeral: true });
  return { path, written, nodes: [aNode(base), aNode(`${base}/web`, { isContainer: true }), node] };
});

const queueItem = pick(
  aNode("/job-0000000003"),
  aNode("/job-", { isSequential: true, data: null }),
  aNode("/job-", { isSequential: true, isEphemeral: true, accessList: bytes("closed") }),
);

const creates = fc
  .oneof(
    curator.map(({ nodes }) => nodes),
    fc.array(queueItem, { maxLength: 2 }),
  )
  .map((nodes) => nodes.map((node) => ({ kind: "create" as const, node, aclRevision: 0 })));

const nodeChanges = fc.tuple(curator, fc.nat(2)).map(([{ path, written }, which]) => {
  const success = [removalOf(path), [written], [put(accessListName(path), "closed")]][which]!;
  return [{ kind: "operations" as const, compare: [], success }];
});

const onKeys = weighted<Command>(
  [
    8,
    fc
      .tuple(fc.array(operation, { minLength: 1, maxLength: 3 }), limits)
      .map(([all, limits]) => ({ ...transaction(all), limits })),
  ],
  [
    3,
    fc.record({
      kind: pick("nodeWrites"),
      session,
      resumed: pick(0),
      limits,
      writes: fc.oneof(creates, nodeChanges),
    }),
  ],
  [
    6,
    fc.tuple(lease, pick(3_000, 3_000, 30_000)).map(([id, ttlMs]) => ({
      kind: "grantLease",
      id,
      ttlMs,
      atEnd: id === "consul/s" ? "release" : "delete",
      data: bytes(""),
    })),
  ],
  [3, fc.record({ kind: pick("renewLease"), id: lease })],
  [1, fc.record({ kind: pick("revokeLease"), id: lease, owners: pick(undefined, ["somebody"]) })],
);

const instance = weighted<InstanceKey>(
  [5, fc.tuple(pick("a", "b", "c"), service).map(([id, name]) => aKey(id, name))],
  [1, provider.map(({ instance }) => aKey(instance!.id, instance!.service))],
  [1, pick({ ...nodesPlace, id: "h" })],
);

const probe = { kind: "tcp", ...probeDefaults, id: "p" } as const;
const ttlCheck = {
  kind: "ttl",
  id: "t",
  name: "",
  notes: "",
  ttlMs: 3_000,
  deregisterAfterMs: null,
} as const;
const checks = pick<(readonly CheckDefinition[])[]>(
  [],
  [probe],
  [{ ...probe, deregisterAfterMs: 3_000 }],
  [{ ...ttlCheck, deregisterAfterMs: 3_000 }],
  [{ ...probe, reach: [{ namespace: null, prefix: "w" }] }, ttlCheck],
).map((all) => all.map((definition) => ({ definition })));

/** As our API and Eureka, Nacos over HTTP and gRPC, and Consul register. */
const manner = fc.oneof(
  pick({}, { session: "s1" }, { health: { keepDownMs: 3_000, checks: "" } }, { session: "connection:1" }),
  checks.map((all) => ({ monitoring: { checks: all, hasLease: false, node: "h" } })),
);

const registration = fc.tuple(instance, host, manner).map(([key, at, more]): Command => {
  const declared = aDeclaration({ host: at, port: 1, ttlMs: 3_000 });
  return { kind: "register", ...key, declared, session: null, ifAbsent: false, ifRevision: null, ...more };
});

const report = fc
  .tuple(
    instance,
    pick("p", "t", serviceCheckId),
    pick("passing", "passing", "silent", "silent", "refused", "critical"),
    text,
  )
  .map(([key, check, outcome, output]) => ({ ...key, incarnation: null, check, outcome, output }));

const settings = pick(
  { protectionMinInstances: 1, protectionHoldMs: 5_000 },
  { protectionMinInstances: 1, protectionMaxExpiredPercent: 0 },
  { check: { ...probe, id: serviceCheckId } },
  { check: null },
);

const override = { weight: 2, tags: ["x"], status: null, reason: "", endsInMs: null };
const changes = pick({ drained: true }, { drained: false }, { ttlMs: 1_000 }, { weight: 3 });

const onInstances = weighted<Command>(
  [7, registration],
  [
    5,
    fc.record({
      kind: pick("reportChecks"),
      reports: fc.array(report, { maxLength: 8 }),
      voters: pick(["n1"], ["n1", "n2"]),
    }),
  ],
  [1, instance.map((key) => ({ kind: "renewOne", ...key, incarnation: null, status: null }))],
  [2, instance.map((key) => ({ kind: "deregister", ...key, incarnation: null }))],
  [
    2,
    fc
      .tuple(instance, changes)
      .map(([key, changes]) => ({ kind: "patch", ...key, changes, incarnation: null, ifRevision: null })),
  ],
  [
    2,
    fc
      .tuple(instance, pick(null, override, { ...override, endsInMs: 3_000 }))
      .map(([key, override]) => ({ kind: "setOverride", ...key, override })),
  ],
  [1, fc.record({ kind: pick("setSettings"), namespace: pick("default"), service, changes: settings })],
);

const grants = pick([
  { right: "write", on: "services", namespace: "blue", prefix: "w", isExact: true },
] as const);
const digest = pick(..."abc".split("").map((digit) => digit.repeat(64)));

const onTokens = fc.oneof<fc.Arbitrary<Command>[]>(
  fc.record({ kind: pick("addToken"), name: token, digest, grants, lifetimeMs: pick(null, 500) }),
  fc.record({ kind: pick("rotateToken"), name: token, digest, overlapMs: pick(0, 500) }),
  fc.record({
    kind: pick("setQuota"),
    scope: pick("token"),
    name: token,
    instances: pick(null, 2),
    bytes: pick(null, 600, 9_000),
  }),
);

const protection = fc.record({
  kind: pick("setSettings"),
  namespace: pick("default"),
  service: pick("web"),
  changes: settings,
});
const keyOfOne = provider.filter(({ instance }) => instance?.service === "web" && instance.id === "h:1");

/** One gRPC provider in a protected service. */
const onOneProvider = fc.oneof<fc.Arbitrary<Command>[]>(
  protection,
  fc.record({
    kind: pick("grantLease"),
    id: etcdLease,
    ttlMs: pick(3_000),
    atEnd: pick("delete"),
    data: pick(bytes("")),
  }),
  fc.array(keyOfOne, { minLength: 1, maxLength: 2 }).map((puts) => transaction(puts)),
  fc.record({ kind: pick("renew"), incarnations: fc.subarray([-1, -2, -4, -5]) }),
  changes.map((changes) => ({ kind: "patch", ...aKey("h:1"), changes, incarnation: null, ifRevision: null })),
  onKeys,
);

/** The probes of one protected service. */
const onOneService = fc.oneof<fc.Arbitrary<Command>[]>(
  protection,
  registration,
  fc.tuple(pick("a", "b", "c"), pick("passing", "silent", "silent")).map(([id, outcome]) => {
    const reports = ["p", serviceCheckId].map((check) => ({
      ...aKey(id),
      incarnation: null,
      check,
      outcome,
      output: "",
    }));
    return { kind: "reportChecks", reports, voters: ["n1"] };
  }),
);

/** Consul services that are held, removed for silence, and heard again. */
const onSilentServices = fc.oneof<fc.Arbitrary<Command>[]>(
  fc
    .tuple(pick("a", "b", "c"), pick(1, 2, 3), pick<CheckDefinition[]>(probe, ttlCheck))
    .map(([id, port, check]) => ({
      ...checked(id, [{ ...check, id: "p", deregisterAfterMs: 1_000 }], { node: "h" }),
      declared: aDeclaration({ host: "h", port }),
    })),
  pick({ kind: "expire" }, { kind: "expire" }, { kind: "noteTrouble", cause: "slow", member: null }),
  onOneService,
  onInstances,
);

function entryOf(command: fc.Arbitrary<Command>): fc.Arbitrary<RandomEntry> {
  const envelope = fc.record({
    command: weighted<Command>(
      [20, command],
      [4, pick({ kind: "expire" })],
      [1, pick({ kind: "noteTrouble", cause: "member", member: "n1" })],
      [1, onTokens],
      [3, anyCommand],
    ),
    member: pick("n1", "n1", "n2"),
    at: fc.nat(1_000),
    idempotencyKey: pick(null, null, null, null, null, null, null, null, "k1", "k2"),
    by: fc.option(token),
    origin: pick(undefined, { protocol: "native", address: "h" }),
  });
  return fc.record({
    passMs: weighted([20, pick(0, 0, 0, 500, 1_500)], [1, pick(30_000, 700_000, 3_600_000, 259_200_000)]),
    envelopes: fc.array(envelope, { minLength: 1, maxLength: 4 }),
  });
}

/** Each log keeps to one of these, or else few of its commands would meet. */
export const collidingEntries = [
  onKeys,
  onInstances,
  fc.oneof(onKeys, onInstances),
  onOneProvider,
  onOneService,
  onSilentServices,
].map(entryOf);
