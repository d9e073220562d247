/** Storage for tests of the replica. Durable data is in plain fields and survives a crash. */

import { emptyBase } from "../../../src/cluster/storage/log-base.ts";
import { compareText } from "../../../src/base/lib/names.ts";
import {
  type BootState,
  type Entry,
  type HardState,
  type Membership,
} from "../../../src/cluster/raft/types.ts";
import type {
  Clock,
  SnapshotSink,
  SnapshotSource,
  LogStore,
  LogWrite,
  RecoveredState,
  Scheduler,
  StateBatch,
  StateSnapshot,
  StateStore,
  StorageDone,
  StorageFailure,
} from "../../../src/cluster/replica/ports.ts";
import type { LogBase } from "../../../src/cluster/raft/types.ts";
import type { StateRecord } from "../../../src/state/common/record-format.ts";

/** The data folder of a member. */
export class VirtualDisk {
  hardState: HardState = { term: 0, vote: null };
  base: LogBase = emptyBase;
  entries: Entry[] = [];
  snapshot: { base: LogBase; records: Map<string, Uint8Array> } = { base: emptyBase, records: new Map() };
  recovering = false;
  /** How long a durable write takes, milliseconds. */
  syncMs = 1;
  /** The number of steps of a durable write. Each takes `syncMs`, and the event loop runs in between. */
  stepsPerWrite = 1;
  /** No write ends while this is set. */
  isHanging = false;
  /** The next operations fail with this. */
  failure: StorageFailure | null = null;
  /** The next operations on the state snapshot fail with this. */
  snapshotFailure: StorageFailure | null = null;
  /** Reading the snapshot fails with this after the first chunk. */
  snapshotDamage: StorageFailure | null = null;

  /** The folder of a founding member: one membership entry, which is committed. */
  static bootstrapped(membership: Membership): VirtualDisk {
    const disk = new VirtualDisk();
    disk.hardState = { term: 1, vote: null };
    disk.entries = [{ kind: "membership", term: 1, index: 1, clusterTime: 0, membership }];
    return disk;
  }

  recover(): RecoveredState {
    if (!this.#hasSnapshotInLog) {
      this.base = this.snapshot.base;
      this.entries = [];
    }
    const { hardState, base, recovering } = this;
    const boot: BootState = {
      hardState,
      base,
      entries: [...this.entries],
      appliedIndex: this.snapshot.base.last.index,
      recovering,
    };
    return { boot, snapshot: this.readSnapshot() };
  }

  /** False if a crash came after a snapshot was received and before the log was reset to it. */
  get #hasSnapshotInLog(): boolean {
    const { last } = this.snapshot.base;
    return [this.base.last, ...this.entries].some(
      ({ index, term }) => index === last.index && term === last.term,
    );
  }

  readSnapshot(): StateSnapshot {
    const records = [...this.snapshot.records].sort(([left], [right]) => compareText(left, right));
    return { base: this.snapshot.base, records };
  }
}

export class VirtualLog implements LogStore {
  readonly #disk: VirtualDisk;
  readonly #scheduler: Scheduler & Clock;
  #busyUntil: (() => void)[] = [];
  #isBusy = false;
  #busySinceMs = 0;

  constructor(disk: VirtualDisk, scheduler: Scheduler & Clock) {
    this.#disk = disk;
    this.#scheduler = scheduler;
  }

  persist(write: LogWrite, done: StorageDone): void {
    this.#enqueue(done, () => {
      const disk = this.#disk;
      if (write.hardState !== null) disk.hardState = write.hardState;
      const { truncateAfter } = write;
      if (truncateAfter !== null) disk.entries = disk.entries.filter((entry) => entry.index <= truncateAfter);
      disk.entries.push(...write.entries);
    });
  }

  compact(base: LogBase, done: StorageDone): void {
    this.#enqueue(done, () => this.#cutTo(base, true));
  }

  reset(base: LogBase, keepTail: boolean, done: StorageDone): void {
    this.#enqueue(done, () => this.#cutTo(base, keepTail));
  }

  markRecovered(done: StorageDone): void {
    this.#enqueue(done, () => {
      this.#disk.recovering = false;
    });
  }

  probe(done: StorageDone): void {
    this.#enqueue(
      (failure) => done(failure?.kind === "failed" ? failure : null),
      () => {},
    );
  }

  oldestPendingMs(nowMs: number): number {
    return this.#isBusy ? nowMs - this.#busySinceMs : 0;
  }

  #cutTo(base: LogBase, keepTail: boolean): void {
    this.#disk.base = base;
    this.#disk.entries = this.#disk.entries.filter((entry) => keepTail && entry.index > base.last.index);
  }

  /** Writes are done one group after the other. */
  #enqueue(done: StorageDone, change: () => void): void {
    this.#busyUntil.push(() => {
      const failure = this.#disk.failure;
      if (failure === null) change();
      done(failure);
    });
    if (!this.#isBusy) this.#next();
  }

  #next(): void {
    this.#isBusy = this.#busyUntil.length > 0;
    if (!this.#isBusy) return;
    this.#busySinceMs = this.#scheduler.monotonicMs();
    this.#wait(this.#disk.stepsPerWrite, () => {
      const group = this.#busyUntil;
      this.#busyUntil = [];
      for (const finish of group) finish();
      this.#next();
    });
  }

  /** Waits as long as the disk takes, and longer while it hangs. */
  #wait(steps: number, then: () => void): void {
    this.#scheduler.after(this.#disk.syncMs, () => {
      if (this.#disk.isHanging) this.#wait(steps, then);
      else if (steps > 1) this.#wait(steps - 1, then);
      else then();
    });
  }
}

export class VirtualState implements StateStore {
  readonly #disk: VirtualDisk;
  readonly #scheduler: Scheduler;

  constructor(disk: VirtualDisk, scheduler: Scheduler) {
    this.#disk = disk;
    this.#scheduler = scheduler;
  }

  write(batch: StateBatch, done: StorageDone): void {
    this.#scheduler.after(this.#disk.syncMs, () => {
      const { snapshot } = this.#disk;
      const failure = this.#disk.failure ?? this.#disk.snapshotFailure;
      if (failure !== null) return done(failure);
      for (const key of batch.deletes) snapshot.records.delete(key);
      for (const [key, value] of batch.puts) snapshot.records.set(key, value);
      snapshot.base = batch.base;
      done(null);
    });
  }

  openSnapshot(done: (failure: StorageFailure | null, source: SnapshotSource | null) => void): void {
    const snapshot = this.#disk.readSnapshot();
    this.#scheduler.after(this.#disk.syncMs, () =>
      done(null, new VirtualSource(snapshot, this.#disk, this.#scheduler)),
    );
  }

  receiveSnapshot(): SnapshotSink {
    return new VirtualSink(this.#disk, this.#scheduler);
  }
}

/** The first chunk is the base. Each other chunk is one record. */
class VirtualSource implements SnapshotSource {
  readonly base: LogBase;
  readonly #chunks: Uint8Array[];
  readonly #disk: VirtualDisk;
  readonly #scheduler: Scheduler;

  constructor(snapshot: StateSnapshot, disk: VirtualDisk, scheduler: Scheduler) {
    this.#disk = disk;
    this.base = snapshot.base;
    const records = Array.from(snapshot.records, ([key, value]) => [
      key,
      Buffer.from(value).toString("base64"),
    ]);
    this.#chunks = [snapshot.base, ...records].map((each) => Buffer.from(JSON.stringify(each)));
    this.#scheduler = scheduler;
  }

  read(position: number, done: (failure: StorageFailure | null, chunk: Uint8Array | null) => void): void {
    const { snapshotDamage } = this.#disk;
    if (position > 0 && snapshotDamage !== null) this.#scheduler.soon(() => done(snapshotDamage, null));
    else this.#scheduler.soon(() => done(null, this.#chunks[position] ?? null));
  }

  close(): void {
    this.#chunks.length = 0;
  }
}

class VirtualSink implements SnapshotSink {
  readonly #disk: VirtualDisk;
  readonly #scheduler: Scheduler;
  readonly #received: unknown[] = [];

  constructor(disk: VirtualDisk, scheduler: Scheduler) {
    this.#disk = disk;
    this.#scheduler = scheduler;
  }

  write(chunk: Uint8Array, done: StorageDone): void {
    this.#received.push(JSON.parse(new TextDecoder().decode(chunk)));
    this.#scheduler.soon(() => done(null));
  }

  commit(done: (failure: StorageFailure | null, snapshot: StateSnapshot | null) => void): void {
    this.#scheduler.after(this.#disk.syncMs, () => {
      const [base, ...texts] = this.#received as [LogBase, ...(readonly [key: string, value: string])[]];
      const records = texts.map(([key, value]): StateRecord => [key, Buffer.from(value, "base64")]);
      this.#disk.snapshot = { base, records: new Map(records) };
      done(null, this.#disk.readSnapshot());
    });
  }

  abort(): void {
    this.#received.length = 0;
  }
}
