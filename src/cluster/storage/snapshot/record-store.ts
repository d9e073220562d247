/**
 * The interface of the key-value stores that hold state snapshots, and of the folder that holds the stores. LevelDB
 * implements it on disk, the simulator in memory.
 *
 * A store is not trusted to return the right data: everything in it carries checksums of our own. Each operation ends
 * with exactly one callback, never within the call itself.
 */

import type { StateRecord } from "../../../state/common/record-format.ts";
import type { DiskDone, DiskError } from "../disk/disk.ts";

export interface RecordBatch {
  readonly puts: readonly StateRecord[];
  readonly deletes: readonly string[];
}

/** A view that later writes do not change. */
export interface RecordView {
  /**
   * The records whose keys follow `after` in the order of their UTF-8 bytes, about `bytesMax` of them; none
   * at the end.
   */
  read(after: string, bytesMax: number, done: ReadDone): void;
  close(): void;
}

export type ReadDone = (error: DiskError | null, records: readonly StateRecord[] | null) => void;

export interface RecordStore {
  /** All of it or nothing. With `sync` this and everything written before survives a power loss. */
  write(batch: RecordBatch, sync: boolean, done: DiskDone): void;
  view(): RecordView;
  close(done: DiskDone): void;
  /** Absent for a store in memory. */
  readonly files?: StoreFiles;
}

export interface StoreFiles {
  /** The names of the files that the store needs to open again, and that are gone. */
  missing(done: (error: DiskError | null, names: readonly string[] | null) => void): void;
  /** Writes the recent batches from memory into a table, so that the log file is no longer needed. */
  flush(done: DiskDone): void;
}

/** Stands for a missing log file, whose number only LevelDB knows. */
export const logFile = "*.log";

/** Numbered stores. The one with the highest number is the present one. */
export interface RecordStores {
  /** The numbers of the stores that exist, in order. */
  list(): readonly number[];
  /** Opens a store, and creates it when it is missing. */
  open(number: number, done: StoreDone): void;
  /** An empty store that does not count until it is published. */
  createTemporary(number: number, done: StoreDone): void;
  /** Gives a temporary store its number, once every byte of it is durable. It must be closed. */
  publish(number: number, done: DiskDone): void;
  /** Removes a store and the temporary one of the same number, if they exist. */
  remove(number: number, done: DiskDone): void;
}

export type StoreDone = (error: DiskError | null, store: RecordStore | null) => void;
