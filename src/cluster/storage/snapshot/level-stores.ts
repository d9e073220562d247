/**
 * The stores on disk: one LevelDB in each `state.<n>/`. This file only turns promises into callbacks, and
 * LevelDB's errors into ours.
 */

import * as fs from "node:fs/promises";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { Level } from "level";
import type { StateRecord } from "../../../state/common/record-format.ts";
import { makeDurableFolder, syncPath } from "../disk/durable-path.ts";
import { type DiskDone, DiskError } from "../disk/disk.ts";
import { removeDamagedTables } from "./damaged-tables.ts";
import { LevelFiles } from "./level-files.ts";
import { linkLogs, removeLogLinks, restoreLogs } from "./log-links.ts";
import type {
  ReadDone,
  RecordBatch,
  RecordStore,
  RecordStores,
  RecordView,
  StoreDone,
  StoreFiles,
} from "./record-store.ts";

type Database = Level<string, Uint8Array>;

/** In Node `Level` is `classic-level`, whose own methods its type leaves out. */
interface Compactable {
  compactRange(start: string, end: string): Promise<void>;
  approximateSize(start: string, end: string): Promise<number>;
  getProperty(name: string): string;
}

/** Keys of records begin with a lower-case letter. */
const allKeys = ["", "~"] as const;
const unusedKey = " ";

/**
 * LevelDB drops a deleted value only when it compacts its level, and the third level may have a gigabyte. So the store
 * is compacted after this many bytes of large records, or after its own size if that is more. Rewriting one key of
 * 300 KB 3,000 times grows it to 860 MiB without this.
 */
const compaction = { largeRecordBytes: 16 * 1024, afterBytesMin: 128 * 1024 * 1024 } as const;

/** How many records LevelDB hands over at once, at most. */
const iteratorBatch = 1000;

/** A small cache, because the snapshot is read only once, from one end to the other. */
const cacheBytes = 256 * 1024;

/** How many operations of a batch are handed to LevelDB in one turn of the event loop. */
const operationsPerTurn = 2_000;

export class LevelStores implements RecordStores {
  readonly #root: string;

  /** `root`: the data folder. */
  constructor(root: string) {
    this.#root = root;
  }

  list(): readonly number[] {
    return readdirSync(this.#root)
      .map((name) => /^state\.(\d{1,9})$/.exec(name)?.[1])
      .filter((digits) => digits !== undefined)
      .map(Number)
      .toSorted((a, b) => a - b);
  }

  open(number: number, done: StoreDone): void {
    finish("opening the state snapshot", storeIn(this.#folder(number)), done);
  }

  createTemporary(number: number, done: StoreDone): void {
    const folder = this.#temporary(number);
    const created = removed(folder).then(() => storeIn(folder));
    finish("creating a folder for a received state snapshot", created, done);
  }

  publish(number: number, done: DiskDone): void {
    finish("publishing a state snapshot", this.#publish(number), done);
  }

  remove(number: number, done: DiskDone): void {
    const both = Promise.all([removed(this.#folder(number)), removed(this.#temporary(number))]);
    finish("removing a state snapshot", both, done);
  }

  /** LevelDB does not report what it has synced, so every file is synced again before the name counts. */
  async #publish(number: number): Promise<void> {
    const temporary = this.#temporary(number);
    for (const name of await fs.readdir(temporary)) await syncPath(join(temporary, name));
    await syncPath(temporary);
    await fs.rename(temporary, this.#folder(number));
    await syncPath(this.#root);
  }

  #folder(number: number): string {
    return join(this.#root, `state.${number}`);
  }

  #temporary(number: number): string {
    return `${this.#folder(number)}.tmp`;
  }
}

class LevelStore implements RecordStore {
  readonly files: StoreFiles = {
    missing: (done) => finish("listing the state snapshot", this.#files.missing(), done),
    flush: (done) => finish("flushing the state snapshot", this.#flush(), done),
  };
  readonly #files: LevelFiles;
  readonly #folder: string;
  readonly #database: Database;
  /** The newest of LevelDB's log files whose name is durable. */
  #newestLog = "";
  #hasFailed = false;
  /** Bytes of large records that may be written before the next compaction. Infinity while one runs. */
  #bytesToCompaction: number = compaction.afterBytesMin;

  constructor(folder: string, database: Database) {
    this.#folder = folder;
    this.#files = new LevelFiles(folder, database as Database & Compactable);
    this.#database = database;
  }

  write({ puts, deletes }: RecordBatch, sync: boolean, done: DiskDone): void {
    finish("writing the state snapshot", this.#write(puts, deletes, sync), (error) => {
      this.#hasFailed ||= error !== null;
      done(error);
    });
  }

  view(): RecordView {
    return new LevelView(this.#database);
  }

  close(done: DiskDone): void {
    finish("closing the state snapshot", this.#close(), done);
  }

  async #close(): Promise<void> {
    // Some file systems have no hard links. There a deleted log file is found when the store is open again.
    if (this.#hasFailed) await linkLogs(this.#folder).catch(() => {});
    await this.#database.close();
  }

  /** Hands the batch over in parts, so that it does not block the event loop, and still writes it as one. */
  async #write(puts: readonly StateRecord[], deletes: readonly string[], sync: boolean): Promise<void> {
    const batch = this.#database.batch();
    for (const key of deletes) {
      batch.del(key);
      if (batch.length % operationsPerTurn === 0) await setImmediate();
    }
    for (const [key, value] of puts) {
      batch.put(key, value);
      if (batch.length % operationsPerTurn === 0) await setImmediate();
    }
    await batch.write({ sync });
    if (sync) await this.#syncLogs();
    for (const [, { length }] of puts)
      if (length >= compaction.largeRecordBytes) this.#bytesToCompaction -= length;
    if (this.#bytesToCompaction <= 0) void this.#compact();
  }

  /** Every compaction begins with a flush. It reports no error, but the next write does. */
  async #flush(): Promise<void> {
    await (this.#database as Database & Compactable).compactRange(unusedKey, unusedKey);
    await this.#write([], [unusedKey], true);
  }

  /** In the background. If it fails, the next write reports what is wrong with the disk. */
  async #compact(): Promise<void> {
    const database = this.#database as Database & Compactable;
    this.#bytesToCompaction = Infinity;
    const size = await database
      .compactRange(...allKeys)
      .then(() => database.approximateSize(...allKeys))
      .catch(() => 0);
    this.#bytesToCompaction = Math.max(compaction.afterBytesMin, size);
  }

  /**
   * LevelDB syncs the log file that the batch went to, but not the name of that file. When it has just begun
   * a new log file, earlier unsynced batches are still in the one before, until they are in a table: that
   * file has to be synced too.
   */
  async #syncLogs(): Promise<void> {
    const logs = (await this.#files.list()).filter((name) => name.endsWith(".log")).toSorted();
    if (logs.length > 1) for (const name of logs) await syncIfThere(join(this.#folder, name));
    const newest = logs.at(-1);
    // A deleted log file must not stop the member, which writes it anew.
    if (newest === undefined || newest === this.#newestLog) return;
    await syncPath(this.#folder);
    this.#newestLog = newest;
  }
}

class LevelView implements RecordView {
  readonly #database: Database;
  readonly #snapshot: ReturnType<Database["snapshot"]>;

  constructor(database: Database) {
    this.#database = database;
    this.#snapshot = database.snapshot();
  }

  read(after: string, bytesMax: number, done: ReadDone): void {
    finish("reading the state snapshot", this.#read(after, bytesMax), done);
  }

  close(): void {
    // An error means that LevelDB has closed and taken the view with it.
    this.#snapshot.close().catch(() => {});
  }

  async #read(after: string, bytesMax: number): Promise<readonly StateRecord[]> {
    const records: StateRecord[] = [];
    let bytes = 0;
    const iterator = this.#database.iterator({
      gt: after,
      snapshot: this.#snapshot,
      highWaterMarkBytes: bytesMax,
    });
    try {
      while (bytes < bytesMax) {
        const batch = await iterator.nextv(iteratorBatch);
        if (batch.length === 0) break;
        for (const record of batch) {
          // Records beyond the bound are read again with the next page.
          if (bytes >= bytesMax) break;
          records.push(record);
          bytes += record[0].length + record[1].length;
        }
      }
    } finally {
      await iterator.close();
    }
    return records;
  }
}

async function storeIn(folder: string): Promise<RecordStore> {
  await makeDurableFolder(folder);
  const damaged = await removeDamagedTables(folder);
  await restoreLogs(folder);
  const options = { keyEncoding: "utf8", valueEncoding: "view", cacheSize: cacheBytes } as const;
  const database: Database = new Level(folder, options);
  try {
    await database.open();
  } catch (error) {
    if (damaged.length === 0) throw error;
    throw new Error(`damaged files: ${damaged.join(", ")}`, { cause: error });
  }
  // A link that stays only takes space.
  await removeLogLinks(folder).catch(() => {});
  return new LevelStore(folder, database);
}

function removed(folder: string): Promise<void> {
  return fs.rm(folder, { recursive: true, force: true });
}

/** LevelDB may remove the file at any moment, and then no longer needs it. */
async function syncIfThere(path: string): Promise<void> {
  try {
    await syncPath(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}

function finish<Result>(
  attempt: string,
  work: Promise<Result>,
  done: (error: DiskError | null, result: Result | null) => void,
): void {
  work.then(
    (result) => done(null, result),
    (error: unknown) => done(diskErrorOf(attempt, error), null),
  );
}

/** Temporary shortages of the system, in its own words and in Node's codes. */
const temporary = [
  ["full", /No space left|quota exceeded/i],
  ["shortage", /Too many open files|Cannot allocate memory|temporarily unavailable|ENOMEM|EAGAIN/i],
] as const;

/** LevelDB names the system's error only in words, and puts the reason below "could not be opened". */
function diskErrorOf(attempt: string, error: unknown): DiskError {
  const causes: string[] = [];
  for (let cause = error; cause instanceof Error; cause = cause.cause) causes.push(cause.message);
  const message = `${attempt} failed: ${causes.join(": ")}`;
  return new DiskError(temporary.find(([, words]) => words.test(message))?.[0] ?? "failed", message, error);
}
