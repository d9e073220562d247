/**
 * The free space on the disk of a data folder, and a reserve: a file that is deleted when the disk is full.
 */

import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { join } from "node:path";
import type { DiskVolume } from "../../replica/ports.ts";

const reserveName = "reserve";

/** The reserve is written in steps of this size, so that it does not delay other writes. */
const stepBytes = 1024 * 1024;

export class NodeDiskVolume implements DiskVolume {
  readonly #dir: string;
  readonly #path: string;
  readonly #reserveBytes: number;
  /** Whether the reserve is complete, or being written. */
  #isReserved: boolean;
  #isBusy = false;

  constructor(dir: string, reserveBytes: number) {
    this.#dir = dir;
    this.#path = join(dir, reserveName);
    this.#reserveBytes = reserveBytes;
    this.#isReserved = allocatedBytes(this.#path) >= reserveBytes;
  }

  measure(done: (freeBytes: number | null) => void): void {
    fs.statfs(this.#dir, (error, stats) => done(error === null ? freeBytesIn(stats) : null));
  }

  releaseReserve(): void {
    this.#isReserved = false;
    // An error means that there is no such file, which is fine.
    fs.unlink(this.#path, () => {});
  }

  restoreReserve(): void {
    if (this.#isBusy || this.#reserveBytes === 0) return;
    this.#isBusy = true;
    void this.#restore()
      .catch(() => this.releaseReserve())
      .finally(() => (this.#isBusy = false));
  }

  /** Writes random bytes, because zeros take no space on a file system that compresses. */
  async #restore(): Promise<void> {
    // Somebody may have deleted it.
    if (this.#isReserved && (await fs.promises.stat(this.#path).catch(() => null)) !== null) return;
    this.#isReserved = true;
    await using file = await fs.promises.open(this.#path, "w", 0o600);
    for (let left = this.#reserveBytes; left > 0 && this.#isReserved; left -= stepBytes)
      await file.appendFile(randomBytes(Math.min(stepBytes, left)));
  }
}

/** Blocks count in `frsize`, which Node 26.0 lacks. On Docker Desktop's bind mounts, `bsize` is 256 times that. */
export function freeBytesIn({
  bavail,
  bsize,
  frsize = 0,
}: {
  readonly bavail: number;
  readonly bsize: number;
  readonly frsize?: number;
}): number {
  return bavail * (frsize > 0 ? frsize : bsize);
}

function allocatedBytes(path: string): number {
  return (fs.statSync(path, { throwIfNoEntry: false })?.blocks ?? 0) * 512;
}
