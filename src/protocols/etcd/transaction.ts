/** Translates a transaction of etcd to one of the keyspace, and its result back. */

import type {
  Comparison,
  KeyRange,
  Operation,
  OperationResult,
  TransactionParts,
} from "../../state/keyspace/model.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { linkOfLease, withOrigin } from "../common/keys/copied-keys.ts";
import { etcdLeaseIn, instanceToPut } from "../common/keys/described-instance.ts";
import { stillDrained } from "../common/keys/drained-providers.ts";
import { etcdError } from "./errors.ts";
import {
  compareResults,
  compareTargets,
  type Compare,
  type DeleteRangeRequest,
  type Header,
  type PutRequest,
  type RangeRequest,
  type RangeResponse,
  type RequestOp,
  type ResponseOp,
  type TxnRequest,
} from "./messages.ts";
import { keyValueOf, latin1, leaseNameOf, nameOf, rangeOf } from "./names.ts";
import type { Sendable } from "../../serving/listeners/grpc/protobuf.ts";
import { finish } from "../../base/lib/steps.ts";
import { checkRange, rangeResult, readLimitOf } from "./range.ts";

/** Comparisons or operations in one list, less those of the transaction around it. */
const listMax = 128;

/** Operations in all nested transactions together. etcd has no limit for this. */
const operationsMax = 2_048;

/** Throws for transactions that etcd refuses without looking at any key. */
export function checkTransaction(request: TxnRequest): void {
  if (checkLists(request, listMax) > operationsMax) throw etcdError("tooManyOperations");
  checkWrites(request.success);
  checkWrites(request.failure);
}

/** Returns the number of all operations. */
function checkLists({ compare, success, failure }: TxnRequest, max: number): number {
  const longest = Math.max(compare.length, success.length, failure.length);
  if (longest > max) throw etcdError("tooManyOperations");
  if (compare.some(({ key }) => key.length === 0)) throw etcdError("emptyKey");
  if (compare.some(({ result, target }) => !signs.has(result) || target < 0 || target > compareTargets.lease))
    throw etcdError("invalidCompare");
  let count = 0;
  for (const { range, put, deleteRange, txn } of [...success, ...failure]) {
    count += txn === null ? 1 : checkLists(txn, max - longest);
    if (range !== null) checkRange(range);
    else if (put !== null) checkPut(put);
    else if (deleteRange !== null) checkDelete(deleteRange);
    else if (txn === null) throw etcdError("keyNotFound");
  }
  return count;
}

export function checkPut({ key, value, lease, ignoreValue, ignoreLease }: PutRequest): void {
  if (key.length === 0) throw etcdError("emptyKey");
  if (ignoreValue && value.length > 0) throw etcdError("valueProvided");
  if (ignoreLease && lease !== 0n) throw etcdError("leaseProvided");
}

export function checkDelete({ key }: DeleteRangeRequest): void {
  if (key.length === 0) throw etcdError("emptyKey");
}

interface Writes {
  readonly puts: Set<string>;
  readonly deletes: KeyRange[];
}

/**
 * A transaction must not write a key twice. Only one list of a nested transaction is run. etcd overlooks it if a
 * range without an end is deleted.
 */
function checkWrites(operations: readonly RequestOp[]): Writes {
  const puts = new Set<string>();
  const deletes = operations.flatMap(({ deleteRange }) =>
    deleteRange === null ? [] : [rangeOf(deleteRange)],
  );
  const add = (names: Iterable<string>): void => {
    for (const name of names) {
      if (puts.has(name) || deletes.some((range) => includes(range, name))) throw etcdError("duplicateKey");
      puts.add(name);
    }
  };
  for (const { txn } of operations) {
    if (txn === null) continue;
    const [success, failure] = [checkWrites(txn.success), checkWrites(txn.failure)];
    add(new Set([...success.puts, ...failure.puts]));
    deletes.push(...success.deletes, ...failure.deletes);
  }
  add(operations.flatMap(({ put }) => (put === null ? [] : [nameOf(put.key)])));
  return { puts, deletes };
}

function includes({ name: first, end }: KeyRange, name: string): boolean {
  return end === undefined ? name === first : name >= first && name < end;
}

export function partsOf(registry: MachineView, { compare, success, failure }: TxnRequest): TransactionParts {
  return {
    compare: compare.map(comparisonOf),
    success: operationsOf(registry, success),
    failure: operationsOf(registry, failure),
  };
}

const signs = new Map<number, Comparison["is"]>([
  [compareResults.equal, "="],
  [compareResults.greater, ">"],
  [compareResults.less, "<"],
  [compareResults.notEqual, "!="],
]);

export function comparisonOf(compare: Compare): Comparison {
  const range = rangeOf(compare);
  const is = signs.get(compare.result) ?? "=";
  switch (compare.target) {
    case compareTargets.create:
      return { ...range, is, target: "createRevision", value: compare.createRevision };
    case compareTargets.mod:
      return { ...range, is, target: "modRevision", value: compare.modRevision };
    case compareTargets.lease:
      return { ...range, is, target: "lease", value: leaseNameOf(compare.lease) };
    case compareTargets.value:
      return { ...range, is, target: "value", value: compare.value };
    default:
      return { ...range, is, target: "version", value: compare.version };
  }
}

function exists(range: KeyRange): Comparison {
  return { ...range, is: ">", target: "version", value: 0 };
}

/** Begins with a check if some key must exist. */
function operationsOf(registry: MachineView, operations: readonly RequestOp[]): readonly Operation[] {
  const comparisons = operations.flatMap(({ put }) =>
    put !== null && (put.ignoreValue || put.ignoreLease) ? [exists({ name: nameOf(put.key) })] : [],
  );
  const translated = operations.map((operation) => operationOf(registry, operation));
  return comparisons.length === 0 ? translated : [{ kind: "check", comparisons }, ...translated];
}

function operationOf(registry: MachineView, { range, put, deleteRange, txn }: RequestOp): Operation {
  if (range !== null) {
    // Reads at old revisions are in `PastReads`.
    const limit = range.revision > 0 ? 0 : readLimitOf(range);
    return { kind: "read", ...rangeOf(range), limit };
  }
  if (put !== null) {
    const name = nameOf(put.key);
    const lease = put.ignoreLease ? etcdLeaseIn(registry.key(name)?.lease) : put.lease;
    const described = put.ignoreValue ? undefined : instanceToPut("etcd", latin1(put.key), put.value, lease);
    return {
      kind: "put",
      name,
      value: put.ignoreValue ? undefined : put.value,
      lease: put.ignoreLease ? undefined : leaseNameOf(put.lease),
      withBefore: put.prevKv,
      instance: withOrigin(stillDrained(registry, name, described), () => linkOfLease(registry, put.lease)),
    };
  }
  if (deleteRange !== null)
    return { kind: "delete", ...rangeOf(deleteRange), withBefore: deleteRange.prevKv };
  if (txn !== null) return { kind: "branch", ...partsOf(registry, txn) };
  throw etcdError("keyNotFound");
}

/** The results of reads at old revisions. */
export type PastReads = ReadonlyMap<RangeRequest, Omit<Sendable<RangeResponse>, "header">>;

interface Revisions {
  readonly before: number;
  readonly after: number;
  readonly past: PastReads;
}

interface TransactionOutcome {
  readonly succeeded: boolean;
  readonly results: readonly OperationResult[];
}

/**
 * The responses to the operations of the chosen list, each with the revision after it: `before` until the first change,
 * and `after` from then on.
 */
export function responsesOf(
  { success, failure }: TxnRequest,
  { succeeded, results }: TransactionOutcome,
  { before, after, past }: Revisions,
): readonly Sendable<ResponseOp>[] {
  const operations = succeeded ? success : failure;
  let revision = before;
  return results
    .filter(({ kind }) => kind !== "check")
    .map((result, i) => {
      const revisions = { before: revision, after, past };
      if (hasChanged(result)) revision = after;
      return responseOf(operations[i], result, { revision }, revisions);
    });
}

export function hasChanged(result: OperationResult): boolean {
  if (result.kind === "branch") return result.results.some(hasChanged);
  return result.kind === "put" || (result.kind === "delete" && result.count > 0);
}

function responseOf(
  request: RequestOp | undefined,
  result: OperationResult,
  header: Sendable<Header>,
  revisions: Revisions,
): Sendable<ResponseOp> {
  switch (result.kind) {
    case "put":
      return { put: { header, prevKv: result.before === null ? null : keyValueOf(result.before) } };
    case "delete":
      return { deleteRange: { header, deleted: result.count, prevKvs: result.before.map(keyValueOf) } };
    case "read":
      if (request?.range == null) break;
      return {
        range: {
          header,
          ...(revisions.past.get(request.range) ?? finish(rangeResult(request.range, result))),
        },
      };
    case "branch": {
      if (request?.txn == null) break;
      const responses = responsesOf(request.txn, result, revisions);
      return { txn: { header: {}, succeeded: result.succeeded, responses } };
    }
    case "check":
      break;
  }
  throw new Error(`a transaction answered with an unexpected ${result.kind}`);
}
