/** Lets `sudo rollcall restore` leave files that the member's own user can open. */

import * as fs from "node:fs";
import { dirname, join, resolve } from "node:path";
import { isOwnFile } from "../seed.ts";

/** What `write` creates as root goes to the owner of the data folder, or of the nearest folder above it that exists. */
export async function asOwnerOf<T>(dir: string, write: () => Promise<T>): Promise<T> {
  const missing: string[] = [];
  let existing = resolve(dir);
  for (; !fs.existsSync(existing); existing = dirname(existing)) missing.push(existing);
  const { uid, gid } = fs.statSync(existing);
  if (process.geteuid?.() !== 0 || uid === 0) return write();
  const give = (path: string, isDeep = true): void => {
    const found = fs.lstatSync(path, { throwIfNoEntry: false });
    // A hard link could lead out of the data folder.
    if (found === undefined || (!found.isDirectory() && found.nlink > 1)) return;
    if (isDeep && found.isDirectory()) for (const name of fs.readdirSync(path)) give(join(path, name));
    if (found.uid === 0) fs.lchownSync(path, uid, gid);
  };
  try {
    return await write();
  } finally {
    if (fs.existsSync(dir)) for (const name of fs.readdirSync(dir).filter(isOwnFile)) give(join(dir, name));
    for (const folder of [dir, ...missing]) give(folder, false);
  }
}
