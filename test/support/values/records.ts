/** Records of the state snapshot, for tests that do not depend on their contents. */

import { decode } from "../../../src/base/lib/message-pack.ts";
import type { StateStore } from "../../../src/cluster/replica/ports.ts";
import {
  encodeRecord,
  fieldsOf,
  type StateRecord,
  totalsOf,
} from "../../../src/state/common/record-format.ts";
import type { StateChanges } from "../../../src/state/common/records.ts";
import { decodeChunk } from "../../../src/cluster/storage/snapshot/snapshot-transfer.ts";

export function recordOf(key: string, value: string | number): StateRecord {
  return [key, encodeRecord(key, [value])];
}

export function numberIn(bytes: Uint8Array): number {
  return decode(fieldsOf(bytes), "a number", (fields) => fields.integer());
}

/** Changes for a store that has the records `before`. */
export function changesOf(
  before: Iterable<StateRecord>,
  puts: readonly StateRecord[],
  deletes: readonly string[] = [],
): StateChanges {
  const records = new Map(before);
  for (const key of deletes) records.delete(key);
  for (const [key, bytes] of puts) records.set(key, bytes);
  return { puts, deletes, totals: totalsOf(records) };
}

/** All records of a store, read as another member would. */
export function recordsIn(store: StateStore): Promise<readonly StateRecord[]> {
  return new Promise((resolve, reject) => {
    store.openSnapshot((unopened, source) => {
      const records: StateRecord[] = [];
      const read = (position: number): void =>
        source?.read(position, (failure, chunk) => {
          if (failure !== null) return reject(new Error(failure.message));
          if (chunk !== null) {
            records.push(...decodeChunk(chunk)!.records);
            return read(position + 1);
          }
          source.close();
          resolve(records);
        });
      if (unopened !== null) reject(new Error(unopened.message));
      else if (source === null) resolve([]);
      else read(0);
    });
  });
}

/** The contents by key, in a form that is fast to compare and easy to read. */
export function contentsOf(records: Iterable<StateRecord>): ReadonlyMap<string, string> {
  return new Map(Array.from(records, ([key, value]) => [key, Buffer.from(value).toString("latin1")]));
}

/** For `createCluster`, on a machine whose clock is so far behind that revisions leap to the next multiple of 2^40. */
export const restoration = { term: 1, savedAtMs: 0, nowMs: 0 };

/** What a new cluster needs besides its folder and its records. */
export const restoring = {
  restoration,
  seed: { clusterId: "c1", last: { term: 1, index: 1 }, isSurvivor: false, source: "a.backup" },
};
