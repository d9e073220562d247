/** The two files by which a member knows, also after a restart, whether a restore has replaced its cluster. */

import * as fs from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { syncPath } from "./disk/durable-path.ts";

export class SuccessionMarks {
  /** Its name alone is the mark, because a full disk or a crash may leave it empty. */
  readonly replacedPath: string;
  readonly #dir: string;
  readonly #contactPath: string;

  constructor(dir: string) {
    this.#dir = dir;
    this.replacedPath = join(dir, "replaced.json");
    this.#contactPath = join(dir, "last-contact");
  }

  /** When the member last had a leader, ms since 1970; null if unknown. The log cannot say: an idle cluster writes none. */
  lastContactMs(): number | null {
    try {
      return Date.parse(fs.readFileSync(this.#contactPath, "utf8").trim()) || null;
    } catch {
      return null;
    }
  }

  /** In place and without fsync, so that it costs little and a crash leaves an earlier time. Never rejects. */
  async saveContact(atMs: number): Promise<void> {
    const options = { flag: fs.constants.O_WRONLY | fs.constants.O_CREAT, mode: 0o600 };
    await writeFile(this.#contactPath, `${new Date(atMs).toISOString()}\n`, options)
      // An outdated time could stop a cluster that has kept working. An unknown time stops nothing.
      .catch(() => rm(this.#contactPath))
      .catch(() => {});
  }

  /** Why the member must not serve; null if it may. */
  replaced(): string | null {
    if (!fs.existsSync(this.replacedPath)) return null;
    try {
      return (JSON.parse(fs.readFileSync(this.replacedPath, "utf8")) as { readonly why: string }).why;
    } catch {
      return "another cluster has taken the place of this member's";
    }
  }

  async markReplaced(why: string): Promise<void> {
    await writeFile(this.replacedPath, `${JSON.stringify({ why }, null, 2)}\n`, { mode: 0o600, flush: true });
    await syncPath(this.#dir);
  }
}
