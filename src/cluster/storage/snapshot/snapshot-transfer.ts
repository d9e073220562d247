/**
 * A snapshot as it travels from one member to another: in chunks, counted from 0, each with a checksum, the
 * last one with the totals that the whole must come to. Backups hold the same chunks.
 */

import { crc32 } from "node:zlib";
import { decode, encode } from "../../../base/lib/message-pack.ts";
import { assert, must } from "../../../base/lib/assert.ts";
import type { LogBase, SnapshotMeta } from "../../raft/types.ts";
import type {
  Scheduler,
  SnapshotSink,
  SnapshotSource,
  StateSnapshot,
  StorageDone,
  StorageFailure,
} from "../../replica/ports.ts";
import {
  areEqual,
  checksumOf,
  isIntact,
  RecordTotals,
  type StateRecord,
  type Totals,
} from "../../../state/common/record-format.ts";
import { DiskError } from "../disk/disk.ts";
import type { Owner } from "../identity.ts";
import { baseToArray, readBase } from "../log-base.ts";
import { failureOf, nextTurn, run, type DiskSteps, type Mutex, wait } from "../steps.ts";
import type { RecordStore, RecordStores, RecordView } from "./record-store.ts";
import { encodeSummary, type SnapshotSummary, summaryKey } from "./summary.ts";

/** A member that does not know this format cannot install the snapshot. */
const transferFormat = 1;

/** checksum u32, little-endian, before the body. */
const chunkHeaderBytes = 4;

/** About how much a chunk holds. */
const chunkBytes = 256 * 1024;

export interface SnapshotChunk {
  readonly position: number;
  /**
   * The position in the log that the snapshot stands for. In every chunk, so that chunks of two snapshots never mix.
   */
  readonly base: LogBase;
  readonly records: readonly StateRecord[];
  /** In the last chunk, which has no records. */
  readonly totals: Totals | null;
}

export function encodeChunk({ position, base, records, totals }: SnapshotChunk): Uint8Array {
  const body = encode([
    transferFormat,
    position,
    baseToArray(base),
    records,
    totals === null ? null : [totals.count, totals.sum],
  ]);
  const bytes = Buffer.allocUnsafe(chunkHeaderBytes + body.length);
  bytes.writeUInt32LE(crc32(body), 0);
  bytes.set(body, chunkHeaderBytes);
  return bytes;
}

/** Null when the bytes are not a chunk that this version knows. */
export function decodeChunk(bytes: Uint8Array): SnapshotChunk | null {
  if (bytes.length < chunkHeaderBytes) return null;
  const body = bytes.subarray(chunkHeaderBytes);
  const stored = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength).getUint32(0, true);
  if (stored !== crc32(body)) return null;
  try {
    return decode(body, "snapshot chunk", (fields) => {
      if (fields.integer() !== transferFormat) fields.refuse("it has another format");
      return {
        position: fields.integer(),
        base: fields.nested("log base", readBase),
        records: fields.list("records", (item) =>
          item.nested("record", (record) => [record.text(), record.bytes()] as const),
        ),
        totals: fields.nestedOrNull("totals", (totals) => ({
          count: totals.integer(),
          sum: totals.integer(),
        })),
      };
    });
  } catch {
    // The checksum is right, so another version has made it.
    return null;
  }
}

const closedMeanwhile = {
  kind: "full",
  message: "the state snapshot was closed meanwhile; try again",
} as const;

/**
 * Cuts a consistent view of the present snapshot into chunks, as they are asked for. A chunk that is asked
 * for again is the same.
 */
export class SnapshotSender implements SnapshotSource {
  readonly base: LogBase;
  readonly #view: RecordView;
  readonly #totals: Totals;
  readonly #isOpen: () => boolean;
  /** The key before the first one of each chunk known so far. */
  readonly #keysBefore: string[] = [summaryKey];
  /** How many chunks there are; null until the end was reached. */
  #chunks: number | null = null;

  /** `isOpen`: false once the store was closed. An error after that says nothing about the disk. */
  constructor(view: RecordView, { base, totals }: SnapshotSummary, isOpen: () => boolean) {
    this.base = base;
    this.#view = view;
    this.#totals = totals;
    this.#isOpen = isOpen;
  }

  read(position: number, done: (failure: StorageFailure | null, chunk: Uint8Array | null) => void): void {
    run(this.#read(position), (error, chunk) => {
      const failure = failureOf(error);
      done(failure === null || this.#isOpen() ? failure : closedMeanwhile, chunk);
    });
  }

  close(): void {
    this.#view.close();
  }

  *#read(position: number): DiskSteps<Uint8Array | null> {
    // A receiver that resumes asks for a later chunk first: find where the ones before it begin.
    while (this.#chunks === null && position >= this.#keysBefore.length)
      yield* this.#readChunk(this.#keysBefore.length - 1);
    return yield* this.#readChunk(position);
  }

  *#readChunk(position: number): DiskSteps<Uint8Array | null> {
    const isAfterEnd = this.#chunks !== null && position >= this.#chunks;
    const after = must(this.#keysBefore.at(isAfterEnd ? -1 : position), "a known chunk");
    const records = yield* wait<readonly StateRecord[]>((done) => this.#view.read(after, chunkBytes, done));
    if (isAfterEnd) return null;
    for (const record of records) mustBeWhole(record);
    const last = records.at(-1);
    if (last === undefined) this.#chunks = position + 1;
    else if (position + 1 === this.#keysBefore.length) this.#keysBefore.push(last[0]);
    assert(last === undefined || this.#keysBefore[position + 1] === last[0], "a view never changes");
    return encodeChunk({
      position,
      base: this.base,
      records,
      totals: last === undefined ? this.#totals : null,
    });
  }
}

export interface ReceiverOptions {
  readonly stores: RecordStores;
  /** There is one temporary store at a time. The next snapshot has to wait until an aborted one was removed. */
  readonly place: Mutex;
  readonly nextNumber: () => number;
  readonly owner: Owner;
  readonly expected: SnapshotMeta;
  readonly scheduler: Scheduler;
  /** Replaces the present store by the published one, and returns what it holds. */
  readonly takeOver: (number: number) => DiskSteps<StateSnapshot>;
}

/**
 * Receives a snapshot into a temporary store, which takes the place of the present one after all of it was
 * verified from disk. A crash leaves either the old snapshot or the new one, since a temporary store never
 * counts.
 */
export class SnapshotReceiver implements SnapshotSink {
  readonly #options: ReceiverOptions;
  #store: { readonly number: number; readonly records: RecordStore } | null = null;
  #isWriting = false;
  #chunks = 0;
  readonly #totals = new RecordTotals();
  /** The totals that the last chunk announced. */
  #announced: Totals | null = null;
  /** Whether a chunk was damaged or did not belong here: then this never becomes a snapshot. */
  #isSpoiled = false;
  #isOver = false;

  constructor(options: ReceiverOptions) {
    this.#options = options;
  }

  /** A wrong chunk is not a failure of the disk: `commit` then ends without a snapshot. */
  write(bytes: Uint8Array, done: StorageDone): void {
    run(this.#write(bytes), (error) => done(failureOf(error)));
  }

  commit(done: (failure: StorageFailure | null, snapshot: StateSnapshot | null) => void): void {
    run(this.#commit(), (error, snapshot) => done(failureOf(error), snapshot));
  }

  abort(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    // A write that is under way discards the store when it ends.
    if (!this.#isWriting) this.#discard();
  }

  *#write(bytes: Uint8Array): DiskSteps {
    const chunk = decodeChunk(bytes);
    if (chunk === null || !this.#take(chunk)) {
      this.#isSpoiled = true;
      return yield* nextTurn(this.#options.scheduler);
    }
    this.#isWriting = true;
    try {
      const { records } = (this.#store ??= yield* this.#createStore());
      const batch = { puts: chunk.records, deletes: [] };
      if (!this.#isOver) yield* wait((done) => records.write(batch, false, done));
    } finally {
      this.#isWriting = false;
      if (this.#isOver) this.#discard();
    }
  }

  *#commit(): DiskSteps<StateSnapshot | null> {
    const { stores, place, takeOver, scheduler } = this.#options;
    const store = this.#store;
    const isComplete = this.#announced !== null && areEqual(this.#announced, this.#totals);
    if (store === null || !isComplete || this.#isSpoiled || this.#isWriting) {
      this.abort();
      yield* nextTurn(scheduler);
      return null;
    }
    this.#isOver = true;
    const { number, records } = store;
    const summary = { puts: [[summaryKey, this.#summary()] as const], deletes: [] };
    try {
      yield* wait((done) => records.write(summary, true, done));
      yield* wait((done) => records.close(done));
      yield* wait((done) => stores.publish(number, done));
      return yield* takeOver(number);
    } finally {
      place.release();
    }
  }

  *#createStore(): DiskSteps<{ readonly number: number; readonly records: RecordStore }> {
    const { stores, place } = this.#options;
    yield* place.acquire();
    try {
      const number = this.#options.nextNumber();
      const records = yield* wait<RecordStore>((done) => stores.createTemporary(number, done));
      return { number, records };
    } catch (error) {
      place.release();
      throw error;
    }
  }

  #discard(): void {
    const store = this.#store;
    if (store === null) return;
    this.#store = null;
    const { stores, place } = this.#options;
    // Files that cannot be removed now are removed at the next start.
    store.records.close(() => stores.remove(store.number, () => place.release()));
  }

  #summary(): Uint8Array {
    const { owner, expected } = this.#options;
    const { id: _, ...base } = expected;
    return encodeSummary({ owner, base, totals: this.#totals, isReceived: true });
  }

  /** Counts the chunk. False when it does not belong here. */
  #take({ position, base, records, totals }: SnapshotChunk): boolean {
    const { last } = this.#options.expected;
    const isExpected = base.last.index === last.index && base.last.term === last.term;
    if (this.#isOver || this.#isSpoiled || position !== this.#chunks || !isExpected) return false;
    for (const record of records) {
      if (!isIntact(record) || record[0] === summaryKey) return false;
      this.#totals.add(checksumOf(record[1]));
    }
    this.#chunks += 1;
    this.#announced = totals;
    return true;
  }
}

function mustBeWhole(record: StateRecord): void {
  if (!isIntact(record))
    throw new DiskError("failed", `the record ${record[0]} of the state snapshot is damaged`);
}
