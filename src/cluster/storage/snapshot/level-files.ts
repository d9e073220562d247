/**
 * Finds out which files a LevelDB has lost. It does not notice that while it is open. Without its log file or
 * `CURRENT` it even opens again without an error, and has an older state or none.
 */

import { readdir } from "node:fs/promises";
import { logFile } from "./record-store.ts";

/** The files that every LevelDB needs, and that are not among `names`. */
export function missingAmong(names: readonly string[]): readonly string[] {
  return [
    ...(names.some((name) => /^\d+\.log$/.test(name)) ? [] : [logFile]),
    ...(names.includes("CURRENT") ? [] : ["CURRENT"]),
    ...(names.some((name) => /^MANIFEST-\d+$/.test(name)) ? [] : ["MANIFEST-*"]),
  ];
}

/** The files of an open LevelDB, which creates and removes files at any moment. */
export class LevelFiles {
  readonly #folder: string;
  readonly #database: { getProperty(name: string): string };
  /** The last listing of the folder that was complete. */
  #complete: string | null = null;

  constructor(folder: string, database: { getProperty(name: string): string }) {
    this.#folder = folder;
    this.#database = database;
  }

  async missing(): Promise<readonly string[]> {
    const first = await this.list();
    // Asking LevelDB takes its mutex, so a hanging disk could block the event loop.
    if (first.join() === this.#complete) return [];
    // A compaction removes no table that is in use both before and after a listing.
    const before = new Set(this.#tables());
    const names = new Set([...first, ...(await this.list())]);
    const tables = this.#tables().filter((name) => before.has(name) && !names.has(name));
    const missing = [...missingAmong([...names]), ...tables];
    this.#complete = missing.length === 0 && names.size === first.length ? first.join() : null;
    return missing;
  }

  #tables(): readonly string[] {
    const lines = this.#database.getProperty("leveldb.sstables").matchAll(/^ (\d+):\d+\[/gm);
    return [...lines].map(([, number = ""]) => `${number.padStart(6, "0")}.ldb`);
  }

  /** Empty if the folder is gone. */
  list(): Promise<readonly string[]> {
    return readdir(this.#folder).catch((error: NodeJS.ErrnoException) => {
      if (error.code === "ENOENT") return [];
      throw error;
    });
  }
}
