/**
 * Lets only one process use a data folder. Node cannot lock files, but LevelDB can: `lock/` is an empty
 * LevelDB that is opened only for its lock. The kernel releases the lock when the process ends, however it
 * ends. A file with the process id would not do, since ids are reused: in a container every process has the
 * same one.
 */

import { lchown, lstat, mkdir, readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { Level } from "level";
import { StorageRefusal } from "../refusal.ts";

/** The file that is locked. Without it, a second process could use the folder. */
export const lockPath = "lock/LOCK";

export interface FolderLock {
  release(): Promise<void>;
}

/** Throws StorageRefusal when another process uses the folder. */
export async function lockFolder(dir: string): Promise<FolderLock> {
  const folder = join(dir, "lock");
  const database = await lockedDatabase(folder, dir).catch(async (error: unknown) => {
    if (error instanceof StorageRefusal) throw error;
    // LevelDB takes the lock before it reads anything, so this is damage, and nobody holds the lock.
    await rm(folder, { recursive: true, force: true });
    return lockedDatabase(folder, dir);
  });
  return { release: () => database.close() };
}

async function lockedDatabase(folder: string, dir: string): Promise<Level> {
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const database = new Level(folder, { cacheSize: 0 });
  try {
    await database.open();
    return database;
  } catch (error) {
    const cause =
      error instanceof Error ? (error.cause as { readonly code?: string } | undefined) : undefined;
    if (cause?.code !== "LEVEL_LOCKED") throw error;
    throw new StorageRefusal(
      `the data folder ${dir} is in use by another process: stop that one first, or choose another folder`,
    );
  } finally {
    // Some file systems refuse this even to root. The lock works all the same.
    await giveToOwner(folder, dir).catch(() => {});
  }
}

/** LevelDB writes files whenever it is opened. After a tool was run with sudo, they must still be the member's. */
async function giveToOwner(folder: string, dir: string): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  const { uid, gid } = await stat(dir);
  // Links could lead out of the data folder.
  if (uid === 0 || !(await lstat(folder)).isDirectory()) return;
  for (const name of await readdir(folder)) {
    const path = join(folder, name);
    const isOfLevel = /^(CURRENT|LOCK|LOG(\.old)?|MANIFEST-\d+|\d+\.log)$/.test(name);
    if (isOfLevel && (await lstat(path)).nlink === 1) await lchown(path, uid, gid);
  }
  await lchown(folder, uid, gid);
}
