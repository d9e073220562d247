/**
 * The durable snapshot of the state machine: its records and, in the same batch, a summary with the position
 * that they stand for. When a snapshot is received from another member, its store takes the place of the
 * present one.
 */

import { assert } from "../../raft/assert.ts";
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
import { failureOf, nextTurn, run, type DiskSteps, wait } from "../steps.ts";
import { readSnapshot, readSummary, stateOf } from "./read-snapshot.ts";
import type { RecordStore, RecordStores } from "./record-store.ts";
import { SnapshotReceiver, SnapshotSender, TemporaryPlace } from "./snapshot-transfer.ts";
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
  readonly #place = new TemporaryPlace();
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
    run(this.#write(batch), (error) => {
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
    } catch (error) {
      this.#temporaryFailure = failureOf(error as Error);
      throw error;
    }
  }

  /** The store must be as it was before the failed batch or after it. So it is verified, as at a start. */
  *#reopen(): DiskSteps {
    yield* wait((done) => this.#store.close(() => done(null)));
    this.#store = yield* wait<RecordStore>((done) => this.#stores.open(this.#number, done));
    yield* readSnapshot(this.#store);
    this.#temporaryFailure = null;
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
    const old = { number: this.#number, store: this.#store };
    this.#number = number;
    this.#store = store;
    this.#failure = null;
    this.#temporaryFailure = null;
    // The new one counts from now on. The remains of the old one are removed at the next start.
    old.store.close(() => this.#stores.remove(old.number, () => {}));
    return stateOf(snapshot);
  }
}
