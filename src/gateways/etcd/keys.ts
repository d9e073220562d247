/** Reads and writes of keys. */

import { submit } from "../../serving/submit.ts";
import { keyRoots } from "../../keyspace/model.ts";
import { readKeys } from "../keys/consumer-keys.ts";
import type { GrpcCall } from "../grpc/method.ts";
import { firstReadable } from "./compaction.ts";
import { etcdError } from "./errors.ts";
import { headerOf } from "./header.ts";
import type {
  DeleteRangeRequest,
  DeleteRangeResponse,
  Header,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RequestOp,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from "./messages.ts";
import { rangeOf } from "./names.ts";
import type { Sendable } from "../grpc/protobuf.ts";
import { readable } from "./readable.ts";
import { checkRange, rangeAnswer, readLimitOf } from "./range.ts";
import {
  checkDelete,
  checkPut,
  checkTransaction,
  hasChanged,
  partsOf,
  responsesOf,
  type PastReads,
} from "./transaction.ts";

/**
 * Resolves when this member may answer reads of keys. The client may know a revision from another member, which this
 * one has not reached yet: etcd's transactional memory (STM) does.
 */
function rangesReadable(call: GrpcCall, ranges: readonly RangeRequest[]): Promise<void> {
  const present = call.member.registry.revision;
  return readable(
    call,
    ranges.every(({ serializable, revision }) => serializable && revision <= present),
  );
}

export async function range(call: GrpcCall, request: RangeRequest): Promise<Sendable<RangeResponse>> {
  checkRange(request);
  await rangesReadable(call, [request]);
  return { header: headerOf(call.member), ...readRange(call, request) };
}

function readRange(
  { member: { registry } }: GrpcCall,
  request: RangeRequest,
): Omit<Sendable<RangeResponse>, "header"> {
  const { revision } = request;
  if (revision > registry.revision) throw etcdError("futureRevision");
  if (revision > 0 && revision < firstReadable(registry)) throw etcdError("compacted");
  const at = revision > 0 ? revision : undefined;
  const found = readKeys(registry, rangeOf(request), { limit: readLimitOf(request), at });
  if (found === null) throw etcdError("compacted");
  return rangeAnswer(request, found);
}

const noOperation = { range: null, put: null, deleteRange: null, txn: null };

export async function put(call: GrpcCall, request: PutRequest): Promise<Sendable<PutResponse>> {
  checkPut(request);
  const { header, responses } = await change(call, { ...noOperation, put: request });
  return { ...responses[0]?.put, header };
}

export async function deleteRange(
  call: GrpcCall,
  request: DeleteRangeRequest,
): Promise<Sendable<DeleteRangeResponse>> {
  checkDelete(request);
  const { header, responses } = await change(call, { ...noOperation, deleteRange: request });
  return { ...responses[0]?.deleteRange, header };
}

function change(call: GrpcCall, operation: RequestOp): Promise<TransactionAnswer> {
  return transact(call, { compare: [], success: [operation], failure: [] });
}

export async function txn(call: GrpcCall, request: TxnRequest): Promise<Sendable<TxnResponse>> {
  checkTransaction(request);
  const { compare, success } = request;
  const ranges = success.flatMap(({ range: asked }) => (asked === null ? [] : [asked]));
  // Only reads: nothing has to be replicated.
  if (compare.length > 0 || ranges.length < success.length) return transact(call, request);
  await rangesReadable(call, ranges);
  const header = headerOf(call.member);
  const responses = ranges.map((asked) => ({
    range: { header: { revision: header.revision }, ...readRange(call, asked) },
  }));
  return { header, succeeded: true, responses };
}

interface TransactionAnswer {
  readonly header: Header;
  readonly succeeded: boolean;
  readonly responses: readonly Sendable<ResponseOp>[];
}

async function transact(call: GrpcCall, request: TxnRequest): Promise<TransactionAnswer> {
  const past = await readPast(call, rangesIn(request));
  await leaveFirstRevision(call);
  const result = await submit(call, { kind: "transaction", ...partsOf(call.member.registry, request) });
  // The only checks are for keys whose value or lease should stay.
  if (result.failedCheck !== null) throw etcdError("keyNotFound");
  const { revision, succeeded, results } = result;
  const before = results.some(hasChanged) ? revision - 1 : revision;
  return {
    header: headerOf(call.member, revision),
    succeeded,
    responses: responsesOf(request, result, { before, after: revision, past }),
  };
}

/**
 * The oldest key of etcd has revision 2. Clients look for keys that are older than their own, and a limit of 0 would
 * be none: in a new cluster they would wait for themselves.
 */
async function leaveFirstRevision(call: GrpcCall): Promise<void> {
  if (call.member.registry.revision > 0) return;
  const put = { kind: "put", name: `${keyRoots.members}etcd`, value: new Uint8Array() } as const;
  await submit(call, { kind: "transaction", compare: [], success: [put], failure: [] });
}

/**
 * The reads of transactions at old revisions. These keys cannot change any more, so they are read before the
 * transaction.
 */
async function readPast(call: GrpcCall, ranges: readonly RangeRequest[]): Promise<PastReads> {
  const past = ranges.filter(({ revision }) => revision > 0);
  if (past.length > 0) await rangesReadable(call, past);
  return new Map(past.map((range) => [range, readRange(call, range)]));
}

function rangesIn({ success, failure }: TxnRequest): readonly RangeRequest[] {
  return [...success, ...failure].flatMap(({ range, txn: inner }) => {
    if (inner !== null) return rangesIn(inner);
    return range === null ? [] : [range];
  });
}
