/** Reads keys: filters, sorts and cuts off as etcd does. */

import { ReadBudget, readLimits } from "../common/read-budget.ts";
import type { Key } from "../../state/keyspace/model.ts";
import type { KeysFound } from "../../state/keyspace/view.ts";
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

const comparisons = new Map<number, Compare>([
  [sortTargets.key, (a, b) => (a.name < b.name ? -1 : Number(a.name > b.name))],
  [sortTargets.version, (a, b) => a.version - b.version],
  [sortTargets.create, (a, b) => a.createRevision - b.createRevision],
  [sortTargets.mod, (a, b) => a.modRevision - b.modRevision],
  [sortTargets.value, (a, b) => Buffer.compare(a.value, b.value)],
]);

export function checkRange({ key, sortOrder, sortTarget }: RangeRequest): void {
  if (key.length === 0) throw etcdError("emptyKey");
  if (sortOrder < 0 || sortOrder > sortOrders.descending || !comparisons.has(sortTarget))
    throw etcdError("invalidSort");
}

/** How many keys to read; undefined for all, which sorting and filtering need. */
export function readLimitOf(request: RangeRequest): number | undefined {
  const { limit, sortOrder, sortTarget, countOnly } = request;
  if (countOnly) return 0;
  const needsAll =
    sortOrder === sortOrders.descending ||
    (sortOrder !== sortOrders.none && sortTarget !== sortTargets.key) ||
    request.minModRevision !== 0 ||
    request.maxModRevision !== 0 ||
    request.minCreateRevision !== 0 ||
    request.maxCreateRevision !== 0;
  // One extra key shows whether there are more.
  return limit > 0 && !needsAll ? limit + 1 : undefined;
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
  const found = yield* sorted(request, yield* filterInSteps(keys, isWithin(request)));
  const more = limit > 0 && found.length > limit;
  const shown = more ? found.slice(0, limit) : found;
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
function* sorted({ sortOrder, sortTarget }: RangeRequest, keys: readonly Key[]): Steps<readonly Key[]> {
  const compare = comparisons.get(sortTarget);
  if (compare === undefined || (sortOrder !== sortOrders.descending && sortTarget === sortTargets.key))
    return keys;
  return yield* sortInSteps(keys, sortOrder === sortOrders.descending ? (a, b) => compare(b, a) : compare);
}
