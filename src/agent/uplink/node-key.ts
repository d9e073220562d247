/** The secret by which the members know this machine again, whatever its token. */

import { closeSync, existsSync, mkdirSync, openSync, readFileSync, readSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export interface NodeKey {
  readonly key: string;
  /** Whether the next process will have the same key. */
  readonly isKept: boolean;
}

/** A disk that is full or read-only does not keep the machine out. */
export function nodeKeyIn(dataDir: string | null): NodeKey {
  const key = randomHex();
  if (dataDir === null) return { key, isKept: false };
  const file = join(dataDir, "rollcall-node-key");
  try {
    const stored = existsSync(file) ? readFileSync(file, "utf8").trim() : "";
    if (/^[\da-f]{32}$/.test(stored)) return { key: stored, isKept: true };
    mkdirSync(dataDir, { recursive: true, mode: 0o700 });
    writeFileSync(file, key, { mode: 0o600, flush: true });
    return { key, isKept: true };
  } catch {
    return { key, isKept: false };
  }
}

/** Loading `node:crypto` would cost memory on every machine. */
function randomHex(): string {
  const bytes = Buffer.alloc(16);
  if (process.platform === "win32") return crypto.getRandomValues(bytes).toString("hex");
  const device = openSync("/dev/urandom", "r");
  readSync(device, bytes);
  closeSync(device);
  return bytes.toString("hex");
}
