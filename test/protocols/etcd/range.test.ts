// Sorted ranges with a limit.

import { expect, onTestFinished, test, vi } from "vitest";
import { finish } from "../../../src/base/lib/steps.ts";
import { unstored } from "../../../src/protocols/common/keys/consumer-keys.ts";
import { rangeRequest, sortOrders, sortTargets } from "../../../src/protocols/etcd/messages.ts";
import { rangeResult } from "../../../src/protocols/etcd/range.ts";
import type { Key } from "../../../src/state/keyspace/model.ts";

/** Their values are in no order, and many are equal. */
function someKeys(count: number): Key[] {
  return Array.from({ length: count }, (_, i) => ({
    ...unstored,
    name: `etcd/${String(i).padStart(5, "0")}`,
    modRevision: i + 1,
    value: Uint8Array.of((i * 7_919) % 251),
  }));
}

function revisionsByValue(keys: readonly Key[], sortOrder: number, limit: number) {
  const request = {
    ...rangeRequest.decode(new Uint8Array()),
    sortTarget: sortTargets.value,
    sortOrder,
    limit,
  };
  const { kvs = [] } = finish(rangeResult(request, { keys, count: keys.length }));
  return [...kvs].map(({ modRevision }) => modRevision);
}

test.for([1, 30, 1_200, 2_500, 9_000])(
  "a limit of %i gives the beginning of a full, stable sort",
  (limit) => {
    const keys = someKeys(2_500);
    for (const [order, sign] of [
      [sortOrders.ascending, 1],
      [sortOrders.descending, -1],
    ] as const) {
      const sorted = keys.toSorted((left, right) => sign * Buffer.compare(left.value, right.value));
      expect(revisionsByValue(keys, order, limit)).toEqual(
        sorted.slice(0, limit).map((key) => key.modRevision),
      );
    }
  },
);

test("with a small limit, each further key costs about one comparison", () => {
  const comparisons = vi.spyOn(Buffer, "compare");
  onTestFinished(() => comparisons.mockRestore());
  const [few, many] = [1_000, 6_000].map((count) => {
    comparisons.mockClear();
    revisionsByValue(someKeys(count), sortOrders.ascending, 10);
    return comparisons.mock.calls.length;
  });
  expect(many! - few!).toBeLessThan(1.1 * 5_000);
});
