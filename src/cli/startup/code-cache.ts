/**
 * Keeps what V8 has compiled for a member, so that its next start is quicker. Each part of the built program has a file
 * beside it, so writing the cache takes the same rights as changing the code. The build fills the cache for its own Node.
 * With another Node, a member fills it if the folder is writable.
 */

import { chmodSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { Script } from "node:vm";
import { crc32 } from "node:zlib";

export const cacheSuffix = `.${process.version}-${process.platform}-${process.arch}.cache`;

/** V8 checks only the length of the source, and would crash on a damaged cache. So a file begins with a checksum of both. */
const checksumBytes = 4;

export class CodeCache {
  /** The parts without a valid file. */
  #missing: { readonly file: string; readonly script: Script; readonly checksum: number }[] = [];

  /** Returns the function of a CommonJS module. `code` must be ASCII. */
  compile(file: string, code: Buffer): (...locals: unknown[]) => void {
    const checksum = crc32(code);
    const cachedData = read(file, checksum);
    const source = `(function (exports, require, module, __filename, __dirname) {${code.toString("latin1")}\n})`;
    const script = new Script(source, { filename: file, cachedData });
    if (script.cachedDataRejected !== false) this.#missing.push({ file, script, checksum });
    return script.runInThisContext() as (...locals: unknown[]) => void;
  }

  /** Call it when the start is over: V8 compiles most functions at their first call. */
  save(): void {
    for (const { file, script, checksum } of this.#missing.splice(0)) {
      // Several members may write at once.
      const partial = `${file}.${process.pid}.partial`;
      try {
        // First, so that a read-only folder costs nothing.
        writeFileSync(partial, "");
        const data = script.createCachedData();
        const head = Buffer.alloc(checksumBytes);
        head.writeUInt32BE(crc32(data, checksum));
        writeFileSync(partial, Buffer.concat([head, data]));
        // The member's umask would hide it from other users.
        chmodSync(partial, 0o644);
        renameSync(partial, file + cacheSuffix);
      } catch {
        return remove(partial);
      }
    }
  }
}

function read(file: string, checksum: number): Buffer | undefined {
  try {
    const bytes = readFileSync(file + cacheSuffix);
    const data = bytes.subarray(checksumBytes);
    return bytes.readUInt32BE() === crc32(data, checksum) ? data : undefined;
  } catch {
    return undefined;
  }
}

function remove(file: string): void {
  try {
    rmSync(file, { force: true });
  } catch {
    // The folder is read-only.
  }
}
