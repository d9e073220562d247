/**
 * Notices that a data folder was deleted, unmounted or replaced. Writes to open files still succeed then, but the next
 * start would not find them.
 */

import * as fs from "node:fs";
import { join } from "node:path";

export class FolderPresence {
  readonly #dir: string;
  readonly #inodes: ReadonlyMap<string, bigint>;

  /** `names`: files and folders in `dir` that stay in place for as long as the member runs. */
  constructor(dir: string, names: readonly string[]) {
    this.#dir = dir;
    this.#inodes = new Map(names.map((name) => [name, fs.statSync(join(dir, name), { bigint: true }).ino]));
  }

  /** Why the folder is no longer the one that was opened; null if it is, or if the system cannot tell now. */
  async loss(): Promise<string | null> {
    for (const [name, inode] of this.#inodes) {
      const isGone = await fs.promises.stat(join(this.#dir, name), { bigint: true }).then(
        ({ ino }) => ino !== inode,
        ({ code }: NodeJS.ErrnoException) => code === "ENOENT" || code === "ENOTDIR",
      );
      if (isGone) return `${name} in the data folder ${this.#dir} was deleted, unmounted or replaced`;
    }
    return null;
  }
}
