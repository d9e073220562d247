/** Finds the newest state snapshot in a data folder that is whole, and reads and verifies it. */

import type { StateSnapshot } from "../../replica/ports.ts";
import {
  areEqual,
  checksumOf,
  isIntact,
  RecordTotals,
  type StateRecord,
} from "../../../state/common/record-format.ts";
import { DiskError } from "../disk/disk.ts";
import { emptyBase } from "../log-base.ts";
import { type DiskSteps, wait } from "../steps.ts";
import type { RecordStore, RecordStores, RecordView } from "./record-store.ts";
import { decodeSummary, type SnapshotSummary, summaryKey } from "./summary.ts";

/** How much is read from the store at a time. */
const pageBytes = 1024 * 1024;

export interface LoadedSnapshot {
  readonly summary: SnapshotSummary;
  /** In order of their keys. They can be read more than once. */
  readonly records: Iterable<StateRecord>;
}

/** A snapshot, and the open store that it is in. */
export interface StoredSnapshot extends LoadedSnapshot {
  readonly number: number;
  readonly store: RecordStore;
}

export interface SnapshotSearch {
  /** The newest one that is complete; null when there is none. */
  readonly snapshot: StoredSnapshot | null;
  /** Why newer ones cannot be used. */
  readonly damage: readonly string[];
}

/** Tries the stores from the newest to the oldest. Throws StorageRefusal when one has another format. */
export function* findSnapshot(stores: RecordStores): DiskSteps<SnapshotSearch> {
  const damage: string[] = [];
  for (const number of stores.list().toReversed()) {
    try {
      const snapshot = yield* readStore(stores, number);
      if (snapshot !== null) return { snapshot, damage };
    } catch (error) {
      // LevelDB cannot open without disk space and file descriptors. That says nothing about the snapshot.
      if (!(error instanceof DiskError) || error.kind !== "failed") throw error;
      damage.push(`state.${number}: ${error.message}`);
    }
  }
  return { snapshot: null, damage };
}

/** Leaves the store open only when there is a snapshot in it. */
function* readStore(stores: RecordStores, number: number): DiskSteps<StoredSnapshot | null> {
  const store = yield* wait<RecordStore>((done) => stores.open(number, done));
  let snapshot: LoadedSnapshot | null = null;
  try {
    snapshot = yield* readSnapshot(store);
    return snapshot === null ? null : { ...snapshot, number, store };
  } finally {
    if (snapshot === null) yield* wait((done) => store.close(done));
  }
}

/**
 * Reads everything in the store. Null when nothing is in it. Throws a DiskError when it is not what was
 * written.
 */
export function* readSnapshot(store: RecordStore): DiskSteps<LoadedSnapshot | null> {
  const pages: Buffer[] = [];
  const summary = yield* scanSnapshot(store, (page) => void pages.push(packed(page)));
  return summary === null ? null : { summary, records: { [Symbol.iterator]: () => unpacked(pages) } };
}

/** Like `readSnapshot`, but keeps no records. */
export function* scanSnapshot(
  store: RecordStore,
  onPage?: (page: readonly StateRecord[]) => void,
): DiskSteps<SnapshotSummary | null> {
  const view = store.view();
  try {
    const summary = yield* readSummary(view);
    if (summary === null) return null;
    const found = new RecordTotals();
    let last = summaryKey;
    for (;;) {
      const page = yield* readPage(view, last, pageBytes);
      const end = page.at(-1);
      if (end === undefined) break;
      for (const record of page) {
        if (!isIntact(record)) throw new DiskError("failed", `the record ${record[0]} is damaged`);
        found.add(checksumOf(record[1]));
      }
      onPage?.(page);
      [last] = end;
    }
    const { totals } = summary;
    if (!areEqual(found, totals)) {
      const message = `it has ${found.count} records with the sum ${found.sum}, but should have ${totals.count} with the sum ${totals.sum}`;
      throw new DiskError("failed", message);
    }
    return summary;
  } finally {
    view.close();
  }
}

/**
 * Copies the records of a page into one piece of memory outside the heap: the key and the bytes of each, after their
 * lengths. As objects, small records take as much of the heap as the state that is made of them.
 */
function packed(records: readonly StateRecord[]): Buffer {
  const size = records.reduce((sum, [key, bytes]) => sum + 8 + Buffer.byteLength(key) + bytes.length, 0);
  const page = Buffer.allocUnsafe(size);
  let at = 0;
  for (const [key, bytes] of records) {
    const keyLength = page.write(key, at + 8);
    page.writeUInt32LE(keyLength, at);
    page.writeUInt32LE(bytes.length, at + 4);
    page.set(bytes, at + 8 + keyLength);
    at += 8 + keyLength + bytes.length;
  }
  return page;
}

function* unpacked(pages: readonly Buffer[]): Generator<StateRecord> {
  for (const page of pages) {
    for (let at = 0; at < page.length;) {
      const keyEnd = at + 8 + page.readUInt32LE(at);
      const end = keyEnd + page.readUInt32LE(at + 4);
      yield [page.toString("utf8", at + 8, keyEnd), page.subarray(keyEnd, end)];
      at = end;
    }
  }
}

/** Null when nothing is in the store. Throws a DiskError when the summary is damaged. */
export function* readSummary(view: RecordView): DiskSteps<SnapshotSummary | null> {
  const [first] = yield* readPage(view, "", 1);
  if (first === undefined) return null;
  const summary = first[0] === summaryKey ? decodeSummary(first[1]) : null;
  if (summary === null) throw new DiskError("failed", "the summary of the state snapshot is damaged");
  return summary;
}

function* readPage(view: RecordView, after: string, bytesMax: number): DiskSteps<readonly StateRecord[]> {
  return yield* wait<readonly StateRecord[]>((done) => view.read(after, bytesMax, done));
}

/** For the member that starts from it. `null` stands for an empty state. */
export function stateOf(loaded: LoadedSnapshot | null): StateSnapshot {
  if (loaded === null) return { base: emptyBase, records: [] };
  const { summary, records } = loaded;
  return { base: summary.base, records };
}
