/** The data folder on a real file system. */

import * as fs from "node:fs";
import { join } from "node:path";
import { type Disk, type DiskDone, DiskError, type DiskFile } from "./disk.ts";

const fileMode = 0o600;
const folderMode = 0o700;

type NodeError = NodeJS.ErrnoException;

/** Temporary shortages of the system, by error code. Everything else means that the disk failed. */
const temporary: Readonly<Record<string, "full" | "shortage">> = {
  ENOSPC: "full",
  EDQUOT: "full",
  EMFILE: "shortage",
  ENFILE: "shortage",
  ENOMEM: "shortage",
  EAGAIN: "shortage",
};

/** How long to wait for a file descriptor before the next attempt, milliseconds. */
const retryMs = 100;

/** `path`: for operations on an open file, whose errors do not name it. */
function diskErrorOf(error: NodeError, path?: string): DiskError {
  const message = path === undefined ? error.message : `${error.message} '${path}'`;
  return new DiskError(temporary[error.code ?? ""] ?? "failed", message, error);
}

/** Passes the end of an operation of Node on to `done`. */
function ending(done: DiskDone, path?: string): (error?: NodeError | null) => void {
  return (error) => done(error === null || error === undefined ? null : diskErrorOf(error, path));
}

/** A missing file or folder is not an error. Every other error is thrown. */
function orIfMissing<T>(read: () => T, missing: T): T {
  try {
    return read();
  } catch (error) {
    if ((error as NodeError).code === "ENOENT") return missing;
    throw diskErrorOf(error as NodeError);
  }
}

class NodeFile implements DiskFile {
  readonly #handle: number;
  readonly #path: string;

  constructor(handle: number, path: string) {
    this.#handle = handle;
    this.#path = path;
  }

  write(position: number, bytes: Uint8Array, done: DiskDone): void {
    fs.write(this.#handle, bytes, 0, bytes.length, position, (error, written) => {
      if (error !== null) return done(diskErrorOf(error, this.#path));
      // The system may take less than it was given, for example just before the disk is full. Writing the
      // rest shows why.
      if (written === bytes.length) return done(null);
      this.write(position + written, bytes.subarray(written), done);
    });
  }

  truncate(length: number, done: DiskDone): void {
    fs.ftruncate(this.#handle, length, ending(done, this.#path));
  }

  sync(done: DiskDone): void {
    // fdatasync also writes a changed length; it only leaves out times and the like.
    fs.fdatasync(this.#handle, ending(done, this.#path));
  }

  close(done: DiskDone): void {
    fs.close(this.#handle, ending(done, this.#path));
  }
}

export class NodeDisk implements Disk {
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
  }

  read(path: string): Uint8Array | null {
    return orIfMissing(() => fs.readFileSync(this.#resolve(path)), null);
  }

  list(folder: string): readonly string[] {
    return orIfMissing(() => fs.readdirSync(this.#resolve(folder)), []).toSorted();
  }

  makeFolder(path: string, done: DiskDone): void {
    const end = ending(done);
    fs.mkdir(this.#resolve(path), { mode: folderMode }, (error) =>
      end(error?.code === "EEXIST" ? null : error),
    );
  }

  open(path: string, done: (error: DiskError | null, file: DiskFile | null) => void): void {
    const resolved = this.#resolve(path);
    fs.open(resolved, fs.constants.O_RDWR | fs.constants.O_CREAT, fileMode, (error, handle) => {
      if (error === null) done(null, new NodeFile(handle, resolved));
      else done(diskErrorOf(error), null);
    });
  }

  rename(from: string, to: string, done: DiskDone): void {
    fs.rename(this.#resolve(from), this.#resolve(to), ending(done));
  }

  remove(path: string, done: DiskDone): void {
    const end = ending(done);
    fs.unlink(this.#resolve(path), (error) => end(error?.code === "ENOENT" ? null : error));
  }

  syncFolder(path: string, done: DiskDone): void {
    const end = ending(done);
    fs.open(this.#resolve(path), fs.constants.O_RDONLY, (openError, handle) => {
      // Tried again here, because what the folder names has been written already, and cannot be taken back.
      if (openError !== null && temporary[openError.code ?? ""] === "shortage")
        return void setTimeout(() => this.syncFolder(path, done), retryMs);
      if (openError !== null) return end(openError);
      fs.fsync(handle, (syncError) => fs.close(handle, (closeError) => end(syncError ?? closeError)));
    });
  }

  #resolve(path: string): string {
    return join(this.#root, path);
  }
}
