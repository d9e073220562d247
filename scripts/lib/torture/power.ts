/**
 * Power failures of a real member. The member is killed, and then its files lose everything that was not
 * synced. `power-shim.c` is preloaded into the member and records each fsync. This file takes back bytes, and
 * `power-names.ts` takes back file names.
 */

import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { identityOf, UnsyncedNames } from "./power-names.ts";

const shimSources = ["power-shim.c", "name-shim.c"].map((name) =>
  fileURLToPath(new URL(name, import.meta.url)),
);
const headerBytes = 40;
const sectorBytes = 512;

/**
 * What is synced of a file: its first `size` bytes, or for a small file, which may be rewritten in place, its
 * whole content.
 */
interface Synced {
  readonly size: number;
  readonly content: Uint8Array | null;
}

/** What a power failure took. */
interface Taken {
  readonly bytes: number;
  /** Files and folders that were created, renamed or removed. */
  readonly names: number;
}

/** Returns the path of the compiled library. */
export function compileShim(folder: string): string {
  const library = join(folder, "power-shim.so");
  execFileSync("gcc", ["-std=c23", "-shared", "-fPIC", "-O2", "-o", library, ...shimSources, "-ldl"], {
    stdio: "inherit",
  });
  return library;
}

/** Makes a member's disk fail with EIO, take 2 s for each sync, or hang. */
export class BrokenDisk {
  readonly #control: string;

  constructor(dataFolder: string) {
    this.#control = `${dataFolder}.fail`;
  }

  environment(): Record<string, string> {
    return { POWER_SHIM_FAIL: this.#control };
  }

  /** Null: nothing fails any more. */
  fails(what: "sync" | "write" | "slow" | "hang" | null): void {
    fs.writeFileSync(this.#control, what ?? "");
  }
}

export class PowerSupply {
  readonly #dataFolder: string;
  readonly #journal: string;
  readonly #names: UnsyncedNames;
  #synced = new Map<string, Synced>();

  constructor(dataFolder: string) {
    this.#dataFolder = dataFolder;
    this.#journal = `${dataFolder}.power`;
    this.#names = new UnsyncedNames(dataFolder);
  }

  /** The environment of the member. */
  environment(shim: string): Record<string, string> {
    return {
      LD_PRELOAD: shim,
      POWER_SHIM_JOURNAL: this.#journal,
      ...this.#names.environment(),
    };
  }

  /** Call this after the member was killed. Leaves the data folder as a power failure would. */
  cut(random: () => number): Taken {
    this.#readJournal();
    const names = this.#names.cut(random);
    let bytes = 0;
    for (const path of filesIn(this.#dataFolder)) bytes += this.#cutFile(path, random);
    // What is left was on the disk, so it is synced.
    this.#synced = new Map(
      filesIn(this.#dataFolder).map((path) => {
        const { key, size } = about(path);
        return [key, { size, content: size <= 16_384 ? fs.readFileSync(path) : null }];
      }),
    );
    return { bytes, names };
  }

  #readJournal(): void {
    if (!fs.existsSync(this.#journal)) return;
    const bytes = fs.readFileSync(this.#journal);
    for (let at = 0; at + headerBytes <= bytes.length;) {
      const field = (n: number): bigint => bytes.readBigUInt64LE(at + 8 * n);
      const size = Number(field(3));
      const hasContent = field(4) === 1n;
      const end = at + headerBytes + (hasContent ? size : 0);
      // The member was killed while it recorded this sync, so nobody was told that the sync had succeeded.
      if (end > bytes.length) break;
      const content = hasContent ? bytes.subarray(at + headerBytes, end) : null;
      this.#synced.set(`${field(0)}-${field(1)}-${field(2)}`, { size, content });
      at = end;
    }
    fs.rmSync(this.#journal);
  }

  #cutFile(path: string, random: () => number): number {
    const { key, size } = about(path);
    const synced = this.#synced.get(key) ?? { size: 0, content: null };
    if (synced.content !== null && size <= Math.max(synced.size, sectorBytes * 16))
      return tear(path, synced.content, random);
    const extra = size - synced.size;
    if (extra <= 0) return 0;
    const kept = synced.size + Math.floor(extra * [0, 1, random()][Math.floor(random() * 3)]!);
    fs.truncateSync(path, kept);
    // The length of a file may be written before its bytes.
    if (random() < 0.3) zero(path, synced.size + Math.floor((kept - synced.size) * random()), kept);
    return size - kept;
  }
}

/** Each sector of a file that is rewritten in place is either the old or the new one. */
function tear(path: string, synced: Uint8Array, random: () => number): number {
  const now = fs.readFileSync(path);
  const torn = Buffer.from(now);
  let changed = 0;
  for (let at = 0; at < now.length; at += sectorBytes) {
    const old = synced.subarray(at, at + sectorBytes);
    if (Buffer.compare(old, now.subarray(at, at + sectorBytes)) === 0 || random() < 0.5) continue;
    torn.fill(0, at, Math.min(at + sectorBytes, torn.length));
    torn.set(old, at);
    changed += sectorBytes;
  }
  fs.writeFileSync(path, torn);
  return changed;
}

function zero(path: string, from: number, to: number): void {
  const file = fs.openSync(path, "r+");
  fs.writeSync(file, Buffer.alloc(to - from), 0, to - from, from);
  fs.closeSync(file);
}

function about(path: string): { readonly key: string; readonly size: number } {
  return { key: identityOf(path) ?? "", size: fs.statSync(path).size };
}

/** Every regular file below the folder, sorted. */
function filesIn(folder: string): string[] {
  if (!fs.existsSync(folder)) return [];
  return fs
    .readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .toSorted();
}
