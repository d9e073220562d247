/**
 * Notices that a data folder was deleted, unmounted or replaced, or that it has lost log files. Writes to open files still
 * succeed then, but the next start would not find them.
 */

import * as fs from "node:fs";
import { join } from "node:path";

export class FolderPresence {
  readonly #dir: string;
  readonly #anchor: string;
  readonly #inode: bigint | undefined;
  readonly #needed: () => readonly string[];

  /** `anchor`: a file that stays open for as long as the member runs. `needed`: the files that must exist now. */
  constructor(dir: string, anchor: string, needed: () => readonly string[]) {
    this.#dir = dir;
    this.#anchor = anchor;
    this.#inode = fs.statSync(join(dir, anchor), { bigint: true, throwIfNoEntry: false })?.ino;
    this.#needed = needed;
  }

  /** What is lost; null if nothing is, or if the system cannot tell now. */
  async loss(): Promise<string | null> {
    if (await this.isGone()) return `the data folder ${this.#dir} was deleted, unmounted or replaced`;
    for (const name of this.#needed()) {
      // The member itself may have removed it meanwhile.
      if ((await this.#inodeOf(name)) === "gone" && this.#needed().includes(name))
        return `the log file ${join(this.#dir, name)} was deleted`;
    }
    return null;
  }

  /** Whether the path no longer leads to the folder that the member has opened. */
  async isGone(): Promise<boolean> {
    const inode = await this.#inodeOf(this.#anchor);
    return inode === "gone" || (inode !== "unknown" && inode !== this.#inode);
  }

  #inodeOf(name: string): Promise<bigint | "gone" | "unknown"> {
    return fs.promises.stat(join(this.#dir, name), { bigint: true }).then(
      ({ ino }) => ino,
      ({ code }: NodeJS.ErrnoException) => (code === "ENOENT" || code === "ENOTDIR" ? "gone" : "unknown"),
    );
  }
}
