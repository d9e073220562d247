/** Requests that change keys. */

import type { Caller } from "../../serving/contract.ts";
import type { GrpcCall, LongResponse } from "../../serving/listeners/grpc/method.ts";
import type { Sendable } from "../../serving/listeners/grpc/protobuf.ts";
import { finish } from "../../base/lib/steps.ts";
import { replaceRecord } from "../common/records.ts";
import { etcdError } from "./errors.ts";
import { headerOf } from "./header.ts";
import type {
  DeleteRangeRequest,
  DeleteRangeResponse,
  Header,
  PutRequest,
  PutResponse,
  RangeRequest,
  RequestOp,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from "./messages.ts";
import { rangeBudget } from "./range.ts";
import { isReadOnly, rangesIn, readOnlyTransaction, readRange, untilReadable } from "./reads.ts";
import { policies } from "./rights.ts";
import {
  checkDelete,
  checkPut,
  checkTransaction,
  hasChanged,
  partsOf,
  responsesOf,
  type PastReads,
} from "./transaction.ts";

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

function change({ caller }: GrpcCall, operation: RequestOp): Promise<TransactionOutcome> {
  return transact(caller, { compare: [], success: [operation], failure: [] });
}

export async function txn(
  call: GrpcCall,
  request: TxnRequest,
): Promise<Sendable<TxnResponse> | LongResponse<TxnResponse>> {
  checkTransaction(request);
  if (!isReadOnly(request)) return transact(await call.caller.admit(policies.write), request);
  const policy = call.caller.rights.has("read", null) ? policies.read : policies.compare;
  return readOnlyTransaction(await call.caller.admit(policy), request);
}

interface TransactionOutcome {
  readonly header: Header;
  readonly succeeded: boolean;
  readonly responses: readonly Sendable<ResponseOp>[];
}

async function transact(caller: Caller, request: TxnRequest): Promise<TransactionOutcome> {
  const ofPast = rangesIn(request).filter(({ revision }) => revision > 0);
  const past = ofPast.length === 0 ? noPastReads : await readPast(caller, ofPast);
  // The oldest key of etcd has revision 2. Clients look for keys that are older than their own, and a limit of 0 would be
  // none: in a new cluster they would wait for themselves.
  if (caller.view.revision === 0) await replaceRecord(caller, "etcd", new Uint8Array());
  const result = await caller.write({ kind: "transaction", ...partsOf(caller.view, request) });
  // The only checks are for keys whose value or lease should stay.
  if (result.failedCheck !== null) throw etcdError("keyNotFound");
  const { revision, succeeded, results } = result;
  const before = results.some(hasChanged) ? revision - 1 : revision;
  return {
    header: headerOf(caller, revision),
    succeeded,
    responses: responsesOf(request, result, { before, after: revision, past }),
  };
}

/**
 * The reads of transactions at old revisions. These keys cannot change any more, so they are read before the
 * transaction.
 */
async function readPast(caller: Caller, ranges: readonly RangeRequest[]): Promise<PastReads> {
  await untilReadable(caller, ranges);
  const budget = rangeBudget();
  return new Map(ranges.map((range) => [range, finish(readRange(caller, range, budget))]));
}

const noPastReads: PastReads = new Map();
