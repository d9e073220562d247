/** Reads keys: filters, sorts and cuts off as etcd does. */

import { ReadBudget, readLimits } from "../common/read-budget.ts";
import type { Key } from "../../state/keyspace/model.ts";
import type { KeyQuery, KeysFound } from "../../state/keyspace/view.ts";
import { etcdError } from "./errors.ts";
import { sortOrders, sortTargets, type KeyValue, type RangeRequest, type RangeResponse } from "./messages.ts";
import { keyValueOf } from "./names.ts";
import type { Sendable } from "../../serving/listeners/grpc/protobuf.ts";
import { filterInSteps, forEachInSteps, sortInSteps, type Steps } from "../../base/lib/steps.ts";

/** The body of a response, without its header. */
export type RangeResult = Omit<Sendable<RangeResponse>, "header">;

/** Counts what one request reads, in all its ranges. */
export function rangeBudget(): ReadBudget {
  return new ReadBudget((_, limit) => etcdError(limit === "bytes" ? "responseTooLarge" : "tooLarge"));
}

type Compare = (a: Key, b: Key) => number;

/** For all targets but the name. */
const comparisons = new Map<number, Compare>([
  [sortTargets.version, (a, b) => a.version - b.version],
  [sortTargets.create, (a, b) => a.createRevision - b.createRevision],
  [sortTargets.mod, (a, b) => a.modRevision - b.modRevision],
  [sortTargets.value, (a, b) => Buffer.compare(a.value, b.value)],
]);

export function checkRange({ key, sortOrder, sortTarget }: RangeRequest): void {
  if (key.length === 0) throw etcdError("emptyKey");
  const isTarget = sortTarget === sortTargets.key || comparisons.has(sortTarget);
  if (sortOrder < 0 || sortOrder > sortOrders.descending || !isTarget) throw etcdError("invalidSort");
}

/** How many keys to read from the beginning of the range; undefined for all, which sorting and filtering need. */
export function readLimitOf(request: RangeRequest): number | undefined {
  const { limit, sortOrder, sortTarget, countOnly } = request;
  if (countOnly) return 0;
  const needsAll =
    sortOrder === sortOrders.descending ||
    (sortOrder !== sortOrders.none && sortTarget !== sortTargets.key) ||
    hasFilter(request);
  // One extra key shows whether there are more.
  return limit > 0 && !needsAll ? limit + 1 : undefined;
}

/** `readLimitOf` for a read that can also begin at the end of the range. A read in the log cannot. */
export function partToRead(request: RangeRequest): Pick<KeyQuery, "limit" | "fromEnd"> {
  const fromEnd = request.sortOrder === sortOrders.descending && request.sortTarget === sortTargets.key;
  return { limit: readLimitOf(fromEnd ? { ...request, sortOrder: sortOrders.ascending } : request), fromEnd };
}

function hasFilter(request: RangeRequest): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  return minModRevision !== 0 || maxModRevision !== 0 || minCreateRevision !== 0 || maxCreateRevision !== 0;
}

/** `count`: the number of keys in the range, including those that were not read. */
export function rangeResult(
  request: RangeRequest,
  found: KeysFound,
  budget = rangeBudget(),
): Steps<RangeResult> {
  budget.visited(found.count);
  return resultInSteps(request, found, budget);
}

/** Longer lists are sent in turns. */
const keysPerTurn = 1_000;

function* resultInSteps(
  request: RangeRequest,
  { keys, count }: KeysFound,
  budget: ReadBudget,
): Steps<RangeResult> {
  const { limit, keysOnly, countOnly } = request;
  if (countOnly) return { count };
  const found = hasFilter(request) ? yield* filterInSteps(keys, isWithin(request)) : keys;
  const more = limit > 0 && found.length > limit;
  const shown = yield* firstInOrder(request, found, more ? limit : found.length);
  let [nameBytes, valueBytes] = [0, 0];
  yield* forEachInSteps(shown, ({ name, value }) => {
    nameBytes += name.length;
    if (!keysOnly) valueBytes += value.length;
  });
  if (valueBytes > readLimits.bytes) throw etcdError("responseTooLarge");
  budget.returned(nameBytes + valueBytes);
  const itemOf = keysOnly ? withoutValue : keyValueOf;
  return { count, more, kvs: shown.length > keysPerTurn ? shown.values().map(itemOf) : shown.map(itemOf) };
}

function withoutValue(key: Key): Sendable<KeyValue> {
  const { value: _value, lease: _lease, ...rest } = keyValueOf(key);
  return rest;
}

/** A limit of 0 is none. */
function isWithin(request: RangeRequest): (key: Key) => boolean {
  const { minModRevision, minCreateRevision } = request;
  const maxModRevision = request.maxModRevision || Infinity;
  const maxCreateRevision = request.maxCreateRevision || Infinity;
  return ({ modRevision, createRevision }) =>
    modRevision >= minModRevision &&
    modRevision <= maxModRevision &&
    createRevision >= minCreateRevision &&
    createRevision <= maxCreateRevision;
}

/** Keys come in the order of their names. */
function* firstInOrder(
  { sortOrder, sortTarget }: RangeRequest,
  keys: readonly Key[],
  count: number,
): Steps<readonly Key[]> {
  const isDescending = sortOrder === sortOrders.descending;
  if (sortTarget === sortTargets.key)
    return isDescending ? keys.slice(keys.length - count).reverse() : keys.slice(0, count);
  const compare = comparisons.get(sortTarget)!;
  return yield* smallest(keys, count, isDescending ? (a, b) => compare(b, a) : compare);
}

/** The first `count` keys of a stable sort. Most of the others are compared only once. */
function* smallest(keys: readonly Key[], count: number, compare: Compare): Steps<readonly Key[]> {
  const partLength = Math.max(count, keysPerTurn);
  let best: readonly Key[] = [];
  for (let from = 0; from < keys.length; from += partLength) {
    const last = best[count - 1];
    const part = keys.slice(from, from + partLength);
    const better = yield* filterInSteps(part, (key) => last === undefined || compare(key, last) < 0);
    best = (yield* sortInSteps(best.concat(better), compare)).slice(0, count);
  }
  return best;
}
