/** Copies the state snapshot into a new store. An open LevelDB can still read the files that were deleted under it. */

import type { StateRecord } from "../../../state/common/record-format.ts";
import { DiskError } from "../disk/disk.ts";
import { type DiskSteps, wait } from "../steps.ts";
import { scanSnapshot } from "./read-snapshot.ts";
import type { RecordStore, RecordStores } from "./record-store.ts";

const pageBytes = 256 * 1024;

/** Returns the new store, open and verified from disk. A failure leaves nothing of it. */
export function* copySnapshot(
  from: RecordStore,
  stores: RecordStores,
  number: number,
): DiskSteps<RecordStore> {
  let copy: RecordStore | null = null;
  try {
    copy = yield* wait<RecordStore>((done) => stores.createTemporary(number, done));
    const hasRecords = yield* copyRecords(from, copy);
    yield* wait((done) => copy!.close(done));
    yield* wait((done) => stores.publish(number, done));
    copy = yield* wait<RecordStore>((done) => stores.open(number, done));
    if ((yield* scanSnapshot(copy)) === null && hasRecords)
      throw new DiskError("failed", "the copy of the state snapshot is gone");
    return copy;
  } catch (error) {
    if (copy !== null) yield* wait((done) => copy!.close(() => done(null)));
    yield* wait((done) => stores.remove(number, () => done(null)));
    throw error;
  }
}

/** Returns whether there were any. */
function* copyRecords(from: RecordStore, to: RecordStore): DiskSteps<boolean> {
  const view = from.view();
  try {
    for (let after = ""; ;) {
      const puts = yield* wait<readonly StateRecord[]>((done) => view.read(after, pageBytes, done));
      if (puts.length === 0) return after !== "";
      yield* wait((done) => to.write({ puts, deletes: [] }, false, done));
      [after] = puts.at(-1)!;
    }
  } finally {
    view.close();
  }
}
