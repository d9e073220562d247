/** Common operations on files that leave nothing half done after a crash. */

import { type DiskSteps, wait } from "../steps.ts";
import type { Disk, DiskFile } from "./disk.ts";

/**
 * Opens a file for writing, creates it if it is missing, and makes its present content durable. A process that was
 * killed before its own sync leaves bytes that can be read, and that a power loss would still take away.
 */
export function* syncedFile(disk: Disk, path: string): DiskSteps<DiskFile> {
  const file = yield* wait<DiskFile>((done) => disk.open(path, done));
  yield* wait((done) => file.sync(done));
  yield* wait((done) => disk.syncFolder(folderOf(path), done));
  return file;
}

/** Replaces a small file as a whole: after a crash either the old bytes or the new ones are there. */
export function* replaceFile(disk: Disk, path: string, bytes: Uint8Array): DiskSteps {
  const temporary = `${path}.tmp`;
  const file = yield* wait<DiskFile>((done) => disk.open(temporary, done));
  try {
    yield* wait((done) => file.truncate(0, done));
    yield* wait((done) => file.write(0, bytes, done));
    // Before the rename, or the new name might stand for an empty file.
    yield* wait((done) => file.sync(done));
  } finally {
    yield* wait((done) => file.close(done));
  }
  yield* wait((done) => disk.rename(temporary, path, done));
  yield* wait((done) => disk.syncFolder(folderOf(path), done));
}

/** Removes the files, and makes that durable. */
export function* removeFiles(disk: Disk, folder: string, names: readonly string[]): DiskSteps {
  for (const name of names) yield* wait((done) => disk.remove(`${folder}/${name}`, done));
  if (names.length > 0) yield* wait((done) => disk.syncFolder(folder, done));
}

function folderOf(path: string): string {
  return path.includes("/") ? path.slice(0, path.lastIndexOf("/")) : "";
}
