/**
 * The free space on the disk of a data folder, and a reserve: a file that is deleted when the disk is full.
 */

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

  constructor(dir: string, reserveBytes: number) {
    this.#dir = dir;
    this.#path = join(dir, reserveName);
    this.#reserveBytes = reserveBytes;
    this.#isReserved = reserveBytes === 0 || sizeOf(this.#path) >= reserveBytes;
  }

  measure(done: (freeBytes: number | null) => void): void {
    fs.statfs(this.#dir, (error, stats) => done(error === null ? stats.bavail * stats.bsize : null));
  }

  releaseReserve(): void {
    this.#isReserved = false;
    // An error means that there is no such file, which is fine.
    fs.unlink(this.#path, () => {});
  }

  restoreReserve(): void {
    if (this.#isReserved) return;
    this.#isReserved = true;
    fs.open(this.#path, "w", 0o600, (error, file) => {
      if (error === null) this.#fill(file, 0);
      else this.#isReserved = false;
    });
  }

  /** Writes zeros, because a length alone takes no disk space. */
  #fill(file: number, written: number): void {
    const bytes = Math.min(stepBytes, this.#reserveBytes - written);
    if (bytes <= 0 || !this.#isReserved) return fs.close(file, () => {});
    fs.write(file, new Uint8Array(bytes), 0, bytes, written, (error, count) => {
      if (error === null) return this.#fill(file, written + count);
      fs.close(file, () => this.releaseReserve());
    });
  }
}

function sizeOf(path: string): number {
  return fs.statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}
