/**
 * Makes the names of files and folders durable. A new, renamed or removed name survives a power loss only
 * after its parent folder was synced: POSIX allows a folder to vanish although each file in it was synced.
 */

import * as fs from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { StorageRefusal } from "../refusal.ts";

export async function syncPath(path: string): Promise<void> {
  await using handle = await fs.open(path, "r");
  await handle.sync();
}

/**
 * Creates the folder and missing parents, for this user only. Existing folders that this user could have
 * created are synced too: a process may have been killed before its own sync.
 *
 * Not with Node's recursive `mkdir`, which never ends on a file system that returns ENOENT, such as /proc.
 */
export async function makeDurablePath(path: string): Promise<void> {
  const folder = resolve(path);
  const above = dirname(folder);
  if (above === folder) return;
  if (!(await isFolder(folder))) await makeDurablePath(above);
  else if (await isWritable(above)) await makeDurablePath(above);
  else return;
  await makeDurableFolder(folder);
}

/** Creates the folder, or syncs it if it exists. Its parent exists and is durable. */
export async function makeDurableFolder(folder: string): Promise<void> {
  const above = dirname(folder);
  try {
    await fs.mkdir(folder, { mode: 0o700 });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT") throw new StorageRefusal(`no folder can be created in ${above}`, { cause: error });
    // It exists: from an earlier start, or just created by another member on this machine.
    if (code !== "EEXIST" || !(await isFolder(folder))) throw error;
  }
  await syncPath(above);
}

async function isWritable(folder: string): Promise<boolean> {
  try {
    await fs.access(folder, fs.constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

async function isFolder(path: string): Promise<boolean> {
  try {
    return (await fs.stat(path)).isDirectory();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return false;
    throw error;
  }
}
