/** Requests that only read keys. This member serves them from its memory, without an entry in the log. */

import { isTrueForAll } from "../../state/keyspace/comparison.ts";
import type { Caller } from "../../serving/contract.ts";
import { LongResponse, type GrpcCall } from "../../serving/listeners/grpc/method.ts";
import type { Sendable } from "../../serving/listeners/grpc/protobuf.ts";
import { consumedBy, readKeys, recordConsumer } from "../common/keys/consumer-keys.ts";
import type { ReadBudget } from "../common/read-budget.ts";
import { ResponseCache } from "../../serving/reads/response-cache.ts";
import { type Steps } from "../../base/lib/steps.ts";
import { inTurns } from "../../serving/overload/long-work.ts";
import { firstReadable } from "./compaction.ts";
import { etcdError } from "./errors.ts";
import { headerOf } from "./header.ts";
import {
  rangeResponse,
  type RangeRequest,
  type RangeResponse,
  type TxnRequest,
  type TxnResponse,
} from "./messages.ts";
import { latin1, rangeOf } from "./names.ts";
import { checkRange, partToRead, rangeBudget, rangeResult, type RangeResult } from "./range.ts";
import { mustSeeRange } from "./rights.ts";
import { comparisonOf } from "./transaction.ts";

export async function range(
  { caller }: GrpcCall,
  request: RangeRequest,
  encoded: Uint8Array,
): Promise<Uint8Array | LongResponse<RangeResponse>> {
  checkRange(request);
  await untilReadable(caller, [request]);
  const cache = caller.core.shared(ResponseCache);
  const name = `etcd ${caller.member.term()} ${latin1(encoded)}`;
  const known = cache.find(caller, name);
  if (known !== null) return known;
  const [header, consumed] = [headerOf(caller), consumedBy(caller, rangeOf(request))];
  const response = { header, ...(await inTurns(readRange(caller, request, rangeBudget()), caller)) };
  if (!(response.kvs instanceof Iterator))
    return cache.keep(caller, name, header.revision, { consumed, encoded: rangeResponse.encode(response) });
  if (consumed !== null) caller.discovers(consumed, header.revision);
  return new LongResponse<RangeResponse>(response);
}

/**
 * Resolves when this member may serve these reads. The client may know a revision from another member, which this one
 * has not reached yet: etcd's transactional memory (STM) does.
 */
export function untilReadable(caller: Caller, ranges: readonly RangeRequest[]): Promise<void> {
  const present = caller.view.revision;
  const mayBeStale = ranges.length > 0 && ranges.every((one) => one.serializable && one.revision <= present);
  return caller.read({ consistency: mayBeStale ? "local" : "linearizable" });
}

/** Reads the keys now. The steps filter and sort them. */
export function readRange(caller: Caller, request: RangeRequest, budget: ReadBudget): Steps<RangeResult> {
  const { view } = caller;
  const { revision } = request;
  if (revision > view.revision) throw etcdError("futureRevision");
  if (revision > 0 && revision < firstReadable(caller)) throw etcdError("compacted");
  const requested = rangeOf(request);
  const at = revision > 0 ? revision : undefined;
  const found = readKeys(view, requested, { ...partToRead(request), at });
  if (found === null) throw etcdError("compacted");
  // A range is filtered, but "no such key" would be wrong.
  if (found.count === 0 && requested.end === undefined) mustSeeRange(caller, requested);
  return rangeResult(request, found, budget);
}

export function isReadOnly({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].every(({ range: read, txn }) =>
    txn === null ? read !== null : isReadOnly(txn),
  );
}

/** The range reads in both branches, whichever is taken. */
export function rangesIn({ success, failure }: TxnRequest): readonly RangeRequest[] {
  return [...success, ...failure].flatMap(({ range: read, txn }) => {
    if (txn !== null) return rangesIn(txn);
    return read === null ? [] : [read];
  });
}

export async function readOnlyTransaction(
  caller: Caller,
  request: TxnRequest,
): Promise<LongResponse<TxnResponse>> {
  const ranges = rangesIn(request);
  await untilReadable(caller, ranges);
  for (const read of ranges) recordConsumer(caller, rangeOf(read));
  const header = headerOf(caller);
  return new LongResponse<TxnResponse>({
    ...(await inTurns(readBranch(caller, request, rangeBudget()), caller)),
    header,
  });
}

/** Reads all keys now, so that they are of one revision. */
function readBranch(caller: Caller, request: TxnRequest, budget: ReadBudget): Steps<Sendable<TxnResponse>> {
  const { view } = caller;
  const succeeded = request.compare.map(comparisonOf).every((comparison) => {
    mustSeeRange(caller, comparison);
    const keys = view.keys(comparison)?.keys ?? [];
    budget.visited(keys.length);
    return isTrueForAll(comparison, keys);
  });
  const header = { revision: view.revision };
  const reads = (succeeded ? request.success : request.failure).map(({ range: read, txn }) =>
    read === null ? { txn: readBranch(caller, txn!, budget) } : { range: readRange(caller, read, budget) },
  );
  return (function* () {
    const responses = [];
    for (const { range: read, txn } of reads)
      responses.push(read === undefined ? { txn: yield* txn } : { range: { header, ...(yield* read) } });
    return { header: {}, succeeded, responses };
  })();
}
