/** Random transactions and leases over few names, so that they meet each other. */

import * as fc from "fast-check";
import type { Command } from "../../../src/state/machine/commands.ts";
import {
  keyRoots,
  type Comparison,
  type KeyRange,
  type Operation,
} from "../../../src/state/keyspace/model.ts";

import { aDeclaration, aKey } from "../../support/values/commands.ts";

type Of<Kind extends Command["kind"]> = fc.Arbitrary<Extract<Command, { kind: Kind }>>;

const { etcd, consul, zookeeper } = keyRoots;
const name = fc.constantFrom(`${etcd}a`, `${etcd}b`, `${etcd}b1`, `${etcd}c`, `${consul}ÿ`, `${zookeeper}/x`);
const leaseId = fc.constantFrom(`${etcd}1`, `${etcd}2`, `${consul}s`);
const value = fc.constantFrom("", "x", "y").map((text) => new TextEncoder().encode(text));

const range: fc.Arbitrary<KeyRange> = fc.record(
  { name, end: fc.constantFrom("etcd/c", "etcd0", "z", "a") },
  { requiredKeys: ["name"] },
);

const number = fc.constantFrom(0, 0, 1, 2, 7);
const condition = fc.oneof(
  fc.record({ target: fc.constantFrom("createRevision", "modRevision", "version"), value: number }),
  fc.record({ target: fc.constant("lease"), value: fc.oneof(fc.constant(""), leaseId) }),
  fc.record({ target: fc.constant("value"), value }),
);

const comparison = fc
  .tuple(range, fc.constantFrom("=", "!=", "<", ">"), condition)
  .map(([keys, is, rest]) => ({ ...keys, is, ...rest }) as Comparison);

const comparisons = fc.array(comparison, { maxLength: 1 });

const instance = fc
  .tuple(fc.constantFrom("a", "b", "c", "not/a/name"), fc.constantFrom("h1", "h2"))
  .map(([id, host]) => ({ ...aKey(id), declared: aDeclaration({ host }) }));

const put = fc.record(
  {
    kind: fc.constant("put" as const),
    name,
    value,
    numberedBy: name,
    lease: fc.oneof(fc.constant(""), leaseId),
    withBefore: fc.boolean(),
    instance,
  },
  { requiredKeys: ["kind", "name", "withBefore"] },
);

const { operations } = fc.letrec<{ operations: Operation[]; operation: Operation }>((tie) => ({
  operations: fc.array(tie("operation"), { maxLength: 4 }),
  operation: fc.oneof(
    { depthSize: "small" },
    { weight: 8, arbitrary: put },
    { weight: 1, arbitrary: range.map((keys) => ({ kind: "delete" as const, ...keys, withBefore: true })) },
    {
      weight: 2,
      arbitrary: fc
        .tuple(range, fc.nat(3))
        .map(([keys, limit]) => ({ kind: "read" as const, ...keys, limit })),
    },
    { weight: 1, arbitrary: fc.record({ kind: fc.constant("check" as const), comparisons }) },
    {
      weight: 1,
      arbitrary: fc.record({
        kind: fc.constant("branch" as const),
        compare: comparisons,
        success: tie("operations"),
        failure: tie("operations"),
      }),
    },
  ),
}));

export const transaction: Of<"transaction"> = fc.record(
  {
    kind: fc.constant("transaction"),
    compare: comparisons,
    success: operations,
    failure: operations,
    session: leaseId,
  },
  { requiredKeys: ["kind", "compare", "success", "failure"] },
);

const node = fc.record({
  path: fc.constantFrom("/a", "/a/ä", "/b"),
  data: fc.option(value),
  isSequential: fc.boolean(),
  isEphemeral: fc.boolean(),
  isContainer: fc.boolean(),
  accessList: fc.option(value, { freq: 2 }),
  replacesLease: fc.option(leaseId, { freq: 2 }),
  instance: fc.option(instance, { nil: undefined, freq: 2 }),
});

export const nodeWrites: Of<"nodeWrites"> = fc.record({
  kind: fc.constant("nodeWrites"),
  session: leaseId,
  resumed: fc.constantFrom(0, 0, 0, 1),
  writes: fc.array(
    fc.oneof(
      fc.record({ kind: fc.constant("create" as const), node, aclRevision: fc.constantFrom(0, 0, 0, 1) }),
      fc.record({ kind: fc.constant("operations" as const), compare: comparisons, success: operations }),
    ),
    { maxLength: 4 },
  ),
});

export const grantLease: Of<"grantLease"> = fc.record({
  kind: fc.constant("grantLease"),
  id: leaseId,
  ttlMs: fc.constantFrom(1_000, 3_000, 999),
  atEnd: fc.constantFrom("delete", "release"),
  data: value,
});

export const renewLease: Of<"renewLease"> = fc.record({ kind: fc.constant("renewLease"), id: leaseId });
export const revokeLease: Of<"revokeLease"> = fc.record({ kind: fc.constant("revokeLease"), id: leaseId });
