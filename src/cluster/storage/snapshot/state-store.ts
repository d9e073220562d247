/**
 * The durable snapshot of the state machine: its records and, in the same batch, a summary with the position
 * that they stand for. When a snapshot is received from another member, its store takes the place of the
 * present one.
 */

import { assert } from "../../../base/lib/assert.ts";
import type { SnapshotMeta } from "../../raft/types.ts";
import type {
  Scheduler,
  SnapshotSink,
  SnapshotSource,
  StateBatch,
  StateSnapshot,
  StateStore,
  StorageDone,
  StorageFailure,
} from "../../replica/ports.ts";
import { DiskError } from "../disk/disk.ts";
import type { Owner } from "../identity.ts";
import { failureOf, Mutex, nextTurn, run, type DiskSteps, wait } from "../steps.ts";
import { copySnapshot } from "./copy-snapshot.ts";
import { readSnapshot, readSummary, scanSnapshot, stateOf } from "./read-snapshot.ts";
import { logFile, type RecordStore, type RecordStores } from "./record-store.ts";
import { SnapshotReceiver, SnapshotSender } from "./snapshot-transfer.ts";
import { encodeSummary, summaryKey } from "./summary.ts";

export interface SnapshotStoreStart {
  readonly stores: RecordStores;
  readonly scheduler: Scheduler;
  readonly owner: Owner;
  /** The open store, and its number. */
  readonly store: RecordStore;
  readonly number: number;
}

export class SnapshotStore implements StateStore {
  readonly #stores: RecordStores;
  readonly #scheduler: Scheduler;
  readonly #owner: Owner;
  readonly #place = new Mutex();
  /** Held by a batch, and while lost files are replaced. */
  readonly #writing = new Mutex();
  /** The files that the open store has lost. It must stay open, because only it has their contents. */
  #lost: readonly string[] = [];
  /** The position of the last batch that was written to this store; 0 before the first. */
  #writtenIndex = 0;
  #store: RecordStore;
  #number: number;
  #isWriting = false;
  #failure: DiskError | null = null;
  /**
   * Why the last batch was not written. A full disk, or a lack of file descriptors, makes an open LevelDB
   * useless, but harms none of its files: it is opened again before the next batch.
   */
  #temporaryFailure: DiskError | null = null;

  constructor({ stores, scheduler, owner, store, number }: SnapshotStoreStart) {
    this.#stores = stores;
    this.#scheduler = scheduler;
    this.#owner = owner;
    this.#store = store;
    this.#number = number;
  }

  /**
   * After `failed` every later batch fails too, since LevelDB does not say what it has written. After `full`
   * and `shortage` the next batch must also hold the changes of the failed one, which may or may not be in
   * the store.
   */
  write(batch: StateBatch, done: StorageDone): void {
    assert(!this.#isWriting, "one batch is under way at a time");
    this.#isWriting = true;
    run(this.#writing.around(this.#write(batch)), (error) => {
      this.#isWriting = false;
      const failure = failureOf(error);
      if (failure?.kind === "failed") this.#failure = failure;
      done(failure);
    });
  }

  *#write(batch: StateBatch): DiskSteps {
    if (this.#failure !== null) {
      yield* nextTurn(this.#scheduler);
      throw this.#failure;
    }
    if (this.#temporaryFailure !== null) yield* this.#reopen();
    const { puts, deletes, totals, base } = batch;
    const summary = encodeSummary({ owner: this.#owner, base, totals, isReceived: false });
    const records = { puts: [...puts, [summaryKey, summary] as const], deletes };
    try {
      yield* wait((done) => this.#store.write(records, batch.sync, done));
      this.#writtenIndex = base.last.index;
    } catch (error) {
      this.#temporaryFailure = failureOf(error as Error);
      yield* this.#mustHaveFiles();
      throw error;
    }
  }

  /** The store must be as it was before the failed batch or after it. So it is verified, as at a start. */
  *#reopen(): DiskSteps {
    yield* this.#mustHaveFiles();
    yield* wait((done) => this.#store.close(() => done(null)));
    this.#store = yield* wait<RecordStore>((done) => this.#stores.open(this.#number, done));
    const summary = yield* scanSnapshot(this.#store);
    // On a full disk the store stays closed for long, and that is when people delete files.
    if ((summary?.base.last.index ?? 0) < this.#writtenIndex)
      throw new DiskError("failed", `state.${this.#number} has lost a file while it was closed`);
    this.#temporaryFailure = null;
  }

  /** A lost file is no failure of the disk: batches wait until it was replaced. */
  *#mustHaveFiles(): DiskSteps {
    const [lost] = yield* this.lostFiles();
    if (lost === undefined) return;
    const kind = this.#temporaryFailure?.kind === "full" ? "full" : "shortage";
    this.#temporaryFailure = new DiskError(kind, `${lost} was deleted, and is not replaced yet`);
    throw this.#temporaryFailure;
  }

  /** Paths within the data folder. If the system cannot tell now, those that were found earlier. */
  *lostFiles(): DiskSteps<readonly string[]> {
    const { files } = this.#store;
    if (files === undefined) return [];
    const missing = yield* wait<readonly string[]>((done) =>
      files.missing((_error, names) => done(null, names ?? [])),
    );
    if (files === this.#store.files) this.#lost = [...new Set([...this.#lost, ...missing])];
    return this.#lost.map((name) => `state.${this.#number}/${name}`);
  }

  /** Writes anew what `lostFiles` has found. After a DiskError it may be called again. */
  *replaceLostFiles(): DiskSteps {
    if (this.#lost.length === 0) return;
    if (this.#place.isTaken) throw new DiskError("shortage", "a snapshot is being received from the leader");
    yield* this.#place.around(this.#writing.around(this.#rewrite()));
  }

  *#rewrite(): DiskSteps {
    // A flush writes a few MiB at most. So it fits into the time of a stop, and onto a disk that has no space for a copy.
    if (this.#lost.every((name) => name === logFile) && (yield* this.flush())) {
      this.#lost = [];
      return;
    }
    const number = this.#nextNumber();
    const store = yield* copySnapshot(this.#store, this.#stores, number);
    yield* wait((done) => this.#switchTo(number, store, () => done(null)));
  }

  /** Returns whether the store now does without its log file. */
  *flush(): DiskSteps<boolean> {
    const { files } = this.#store;
    if (files === undefined || this.#temporaryFailure !== null) return false;
    return yield* wait<boolean>((done) => files.flush((error) => done(null, error === null)));
  }

  /** The folder of the present store may have been deleted. */
  #nextNumber(): number {
    return Math.max(this.#number, ...this.#stores.list()) + 1;
  }

  openSnapshot(done: (failure: StorageFailure | null, source: SnapshotSource | null) => void): void {
    run(this.#openSnapshot(), (error, source) => done(failureOf(error), source));
  }

  *#openSnapshot(): DiskSteps<SnapshotSource | null> {
    if (this.#temporaryFailure !== null) {
      yield* nextTurn(this.#scheduler);
      throw this.#temporaryFailure;
    }
    const store = this.#store;
    const view = store.view();
    try {
      const summary = yield* readSummary(view);
      if (summary !== null)
        return new SnapshotSender(
          view,
          summary,
          () => this.#store === store && this.#temporaryFailure === null,
        );
      view.close();
      return null;
    } catch (error) {
      view.close();
      throw error;
    }
  }

  receiveSnapshot(expected: SnapshotMeta): SnapshotSink {
    return new SnapshotReceiver({
      stores: this.#stores,
      place: this.#place,
      nextNumber: () => this.#nextNumber(),
      owner: this.#owner,
      expected,
      scheduler: this.#scheduler,
      takeOver: (number) => this.#takeOver(number),
    });
  }

  close(done: StorageDone): void {
    this.#store.close(done);
  }

  /** Goes over to a store that was received and published, and reads it back from disk as a restart would. */
  *#takeOver(number: number): DiskSteps<StateSnapshot> {
    assert(!this.#isWriting, "no batch is under way while a snapshot takes the place of this one");
    const store = yield* wait<RecordStore>((done) => this.#stores.open(number, done));
    const snapshot = yield* readSnapshot(store);
    if (snapshot === null) throw new DiskError("failed", "the received state snapshot is gone");
    this.#switchTo(number, store, () => {});
    return stateOf(snapshot);
  }

  #switchTo(number: number, store: RecordStore, removed: () => void): void {
    const old = { number: this.#number, store: this.#store };
    this.#number = number;
    this.#store = store;
    this.#lost = [];
    this.#writtenIndex = 0;
    this.#failure = null;
    this.#temporaryFailure = null;
    // The new one counts from now on. The remains of the old one are removed at the next start.
    old.store.close(() => this.#stores.remove(old.number, removed));
  }
}
