/**
 * The files of one data folder, as storage uses them. `node-disk.ts` implements this on a real file system,
 * the tests and the simulator in memory.
 *
 * Everything that changes the disk is started by a call and ends with exactly one callback, never within the
 * call itself. So a simulator decides when each operation ends, and what of it survives a crash. Reading is
 * synchronous: it happens only while a member starts, before there is anything else to do.
 *
 * Paths are relative to the data folder, with forward slashes. A new, renamed or removed name is durable only
 * after `syncFolder`.
 */

import type { StorageFailure } from "../../replica/ports.ts";

/**
 * Why the disk refused an operation. The message names the operation and the reason of the operating system.
 */
export class DiskError extends Error implements StorageFailure {
  override readonly name = "DiskError";
  readonly kind: StorageFailure["kind"];

  constructor(kind: StorageFailure["kind"], message: string, cause?: unknown) {
    super(message, { cause });
    this.kind = kind;
  }
}

export type DiskDone = (error: DiskError | null) => void;

/** An open file. Its operations run in the order of the calls. */
export interface DiskFile {
  /** Writes all the bytes at `position`. The bytes must not change before `done`. */
  write(position: number, bytes: Uint8Array, done: DiskDone): void;
  /** Cuts the file to `length` bytes. */
  truncate(length: number, done: DiskDone): void;
  /**
   * Makes everything written so far survive a power loss. After an error nobody knows what is
   * durable, so it must not be tried again.
   */
  sync(done: DiskDone): void;
  close(done: DiskDone): void;
}

export interface Disk {
  /** The whole file; null when it does not exist. Throws a DiskError when it exists and cannot be read. */
  read(path: string): Uint8Array | null;
  /** The names in a folder, sorted; empty when it does not exist. */
  list(folder: string): readonly string[];

  /** Creates the folder (0700) if it is missing; its parent exists. */
  makeFolder(path: string, done: DiskDone): void;
  /** Opens a file for writing, and creates it (0600) if it is missing. */
  open(path: string, done: (error: DiskError | null, file: DiskFile | null) => void): void;
  /** Replaces `to` if it exists. */
  rename(from: string, to: string, done: DiskDone): void;
  /** Removes a file. A missing file is not an error. */
  remove(path: string, done: DiskDone): void;
  /** Makes the names in a folder durable; "" is the data folder itself. */
  syncFolder(path: string, done: DiskDone): void;
}
