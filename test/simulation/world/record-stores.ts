/**
 * LevelDB as the state snapshot uses it: numbered stores with atomic, ordered batches. A power failure can
 * take back the newest batches that were not synced.
 */

import type { StateRecord } from "../../../src/state/common/record-format.ts";
import type { DiskDone, DiskError } from "../../../src/cluster/storage/disk/disk.ts";
import type {
  RecordBatch,
  RecordStore,
  RecordStores,
  RecordView,
  StoreDone,
} from "../../../src/cluster/storage/snapshot/record-store.ts";
import type { Random } from "../random.ts";
import type { DiskTiming } from "./disk.ts";
import type { DiskQueue } from "./disk-queue.ts";
import type { SimProcess } from "./process.ts";

class Table {
  records = new Map<string, Uint8Array>();
  /** By unsynced batch, oldest first: the records that it replaced. */
  #undo: (readonly (readonly [key: string, before: Uint8Array | undefined])[])[] = [];

  write({ puts, deletes }: RecordBatch): void {
    const undo: [string, Uint8Array | undefined][] = [];
    for (const key of deletes) {
      undo.push([key, this.records.get(key)]);
      this.records.delete(key);
    }
    for (const [key, value] of puts) {
      undo.push([key, this.records.get(key)]);
      this.records.set(key, value);
    }
    this.#undo.push(undo);
  }

  sync(): void {
    this.#undo = [];
  }

  copy(): Table {
    const copy = new Table();
    copy.records = new Map(this.records);
    copy.#undo = [...this.#undo];
    return copy;
  }

  losePower(random: Random): void {
    const lost = random.below(this.#undo.length + 1);
    for (let i = 0; i < lost; i += 1) {
      for (const [key, before] of this.#undo.pop()!.toReversed()) {
        if (before === undefined) this.records.delete(key);
        else this.records.set(key, before);
      }
    }
    this.#undo = [];
  }
}

export class SimRecordStores {
  readonly #published: Map<number, Table>;
  readonly #temporary = new Map<number, Table>();
  readonly #diskQueue: DiskQueue;
  readonly #timing: DiskTiming;

  constructor(diskQueue: DiskQueue, timing: DiskTiming, published: Map<number, Table> = new Map()) {
    this.#diskQueue = diskQueue;
    this.#timing = timing;
    this.#published = published;
  }

  /** The same stores on another disk. */
  copyTo(diskQueue: DiskQueue): SimRecordStores {
    const copies = [...this.#published].map(([number, table]) => [number, table.copy()] as const);
    return new SimRecordStores(diskQueue, this.#timing, new Map(copies));
  }

  /** The numbers of the stores that exist. */
  list(): number[] {
    return [...this.#published.keys()].sort((a, b) => a - b);
  }

  /** The records of a store, for tests that read or damage them. */
  recordsOf(number: number): Map<string, Uint8Array> {
    return this.#published.get(number)?.records ?? new Map();
  }

  losePower(random: Random): void {
    for (const table of this.#published.values()) table.losePower(random);
  }

  /** Damages every snapshot, so that its checksums do not match. */
  rot(random: Random): void {
    for (const { records } of this.#published.values()) {
      const key = random.pick([...records.keys(), ""]);
      const value = records.get(key);
      if (value === undefined) continue;
      const damaged = Uint8Array.from(value);
      damaged[random.below(damaged.length)]! ^= 1 << random.below(8);
      records.set(key, damaged);
    }
  }

  openFor(process: SimProcess): RecordStores {
    const run = (name: string, isSync: boolean, complete: (failure: DiskError | null) => void): void =>
      this.#diskQueue.ask(process, {
        name: `snapshot ${name}`,
        meanMs: isSync ? this.#timing.syncMs : this.#timing.writeMs,
        // LevelDB writes a new manifest whenever it opens.
        needsRoom: name === "write" || name === "open",
        complete,
      });
    const open = (tables: Map<number, Table>, number: number, done: StoreDone): void =>
      run("open", false, (failure) => {
        if (failure !== null) return done(failure, null);
        const table = tables.get(number) ?? new Table();
        // When LevelDB opens, it first moves its log into a table and syncs that.
        table.sync();
        tables.set(number, table);
        done(null, storeOf(table, run));
      });
    return {
      list: () => this.list(),
      open: (number, done) => open(this.#published, number, done),
      createTemporary: (number, done) => {
        this.#temporary.delete(number);
        open(this.#temporary, number, done);
      },
      publish: (number, done) =>
        run("publish", true, (failure) => {
          const table = this.#temporary.get(number);
          if (failure !== null || table === undefined) return done(failure);
          this.#temporary.delete(number);
          table.sync();
          this.#published.set(number, table);
          done(null);
        }),
      remove: (number, done) =>
        run("remove", false, (failure) => {
          if (failure !== null) return done(failure);
          this.#published.delete(number);
          this.#temporary.delete(number);
          done(null);
        }),
    };
  }
}

type Run = (name: string, isSync: boolean, complete: (failure: DiskError | null) => void) => void;

function storeOf(table: Table, run: Run): RecordStore {
  return {
    write: (batch: RecordBatch, sync: boolean, done: DiskDone) =>
      run("write", sync, (failure) => {
        if (failure === null) {
          table.write(batch);
          if (sync) table.sync();
        }
        done(failure);
      }),
    view: () => viewOf(table, run),
    close: (done) => run("close", false, () => done(null)),
  };
}

function viewOf(table: Table, run: Run): RecordView {
  const keys = [...table.records.keys()].sort();
  const records = keys.map((key): StateRecord => [key, table.records.get(key)!]);
  return {
    read: (after, bytesMax, done) =>
      run("read", false, (failure) => {
        if (failure !== null) return done(failure, []);
        const start = records.findIndex(([key]) => key > after);
        if (start < 0) return done(null, []);
        let end = start;
        for (let bytes = 0; end < records.length && bytes < bytesMax; end += 1)
          bytes += records[end]![1].length;
        done(null, records.slice(start, end));
      }),
    close: () => {},
  };
}
