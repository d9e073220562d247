/**
 * Random requests over few keys, so that they meet each other. Revisions count from the beginning of a run, and
 * 0 stands for none.
 */

import * as fc from "fast-check";
import type { Compare, RangeRequest, RequestOp, TxnRequest } from "../../../src/protocols/etcd/messages.ts";
import type { Sendable } from "../../../src/serving/listeners/grpc/protobuf.ts";
import type { Asked } from "./etcd-client.ts";

const bytes = (...texts: readonly string[]): fc.Arbitrary<Uint8Array> =>
  fc.constantFrom(...texts.map((text) => Buffer.from(text, "latin1")));

const key = fc.oneof(
  { weight: 40, arbitrary: bytes("a", "a", "a/1", "a/2", "b", "b", "\xff") },
  { weight: 1, arbitrary: bytes("") },
);
const value = bytes("", "1", "2", "\x00\xff");
/** "" for one key, "\0" for all keys from the first on. */
const rangeEnd = bytes("", "", "", "", "a0", "b", "c", "\x00");
const lease = fc.constantFrom(0n, 0n, 0n, 7n, 8n);
const revision = fc.oneof(
  { weight: 4, arbitrary: fc.constant(0) },
  { weight: 1, arbitrary: fc.integer({ min: 1, max: 15 }) },
);
const rarely = fc.constantFrom(false, false, false, false, false, true);

const range: fc.Arbitrary<Sendable<RangeRequest>> = fc.record({
  key,
  rangeEnd,
  limit: fc.constantFrom(0, 0, 1, 2),
  revision,
  sortOrder: fc.constantFrom(0, 0, 1, 2),
  sortTarget: fc.constantFrom(0, 1, 2, 3, 4),
  keysOnly: rarely,
  countOnly: rarely,
  minModRevision: revision,
  maxModRevision: revision,
  minCreateRevision: revision,
  maxCreateRevision: revision,
});

const put = fc.record({ key, value, lease, prevKv: fc.boolean(), ignoreValue: rarely, ignoreLease: rarely });
const deleteRange = fc.record({ key, rangeEnd, prevKv: fc.boolean() });

/** With the one value that belongs to the target. */
const compare = fc
  .tuple(
    fc.record({ result: fc.nat(3), key, rangeEnd }),
    fc.oneof(
      fc.record({ target: fc.constant(0), version: fc.nat(2) }),
      fc.record({ target: fc.constant(1), createRevision: revision }),
      fc.record({ target: fc.constant(2), modRevision: revision }),
      fc.record({ target: fc.constant(3), value }),
      fc.record({ target: fc.constant(4), lease }),
    ),
  )
  .map(([what, target]): Sendable<Compare> => ({ ...what, ...target }));

export const { txn } = fc.letrec<{ txn: Sendable<TxnRequest>; operation: Sendable<RequestOp> }>((tie) => ({
  txn: fc.record({
    compare: fc.array(compare, { maxLength: 2 }),
    success: fc.array(tie("operation"), { maxLength: 3 }),
    failure: fc.array(tie("operation"), { maxLength: 2 }),
  }),
  operation: fc.oneof(
    { maxDepth: 2 },
    fc.record({ put }),
    // An unknown revision fails the transaction here even in the branch that is not taken.
    fc.record({ range: range.map((asked) => ({ ...asked, revision: 0 })) }),
    // etcd does not see that a deletion without an end covers the key of a put.
    fc.record({ deleteRange: deleteRange.filter((asked) => asked.rangeEnd[0] !== 0) }),
    fc.record({ txn: tie("txn") }),
  ),
}));

const leaseId = fc.constantFrom(7n, 8n);

export const requests: fc.Arbitrary<readonly Asked[]> = fc.array(
  fc.oneof(
    { weight: 6, arbitrary: put.map((request): Asked => ["put", request]) },
    { weight: 6, arbitrary: range.map((request): Asked => ["range", request]) },
    { weight: 3, arbitrary: deleteRange.map((request): Asked => ["deleteRange", request]) },
    { weight: 6, arbitrary: txn.map((request): Asked => ["txn", request]) },
    { weight: 2, arbitrary: leaseId.map((id): Asked => ["leaseGrant", { id, ttl: 1_000 }]) },
    { weight: 1, arbitrary: leaseId.map((id): Asked => ["leaseRevoke", { id }]) },
    { weight: 1, arbitrary: leaseId.map((id): Asked => ["leaseTimeToLive", { id, keys: true }]) },
  ),
  { maxLength: 25 },
);
