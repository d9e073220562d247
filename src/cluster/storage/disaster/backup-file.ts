/** Backups as files. `cluster/replica/snapshots/backup.ts` has their format, and writes what comes from a member. */

import { createHash } from "node:crypto";
import { type FileHandle, open, readFile, rename, rm } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import {
  type BackupHeader,
  backupFormat,
  backupFrames,
  frameHeaderBytes,
} from "../../replica/snapshots/backup.ts";
import {
  areEqual,
  checksumOf,
  isIntact,
  RecordTotals,
  type StateRecord,
  type Totals,
} from "../../../state/common/record-format.ts";
import type { LogBase } from "../../raft/types.ts";
import { Machine } from "../../../state/machine/machine.ts";
import { syncPath } from "../disk/durable-path.ts";
import { StorageRefusal } from "../refusal.ts";
import type { StateSize } from "./read-folder.ts";
import { decodeChunk } from "../snapshot/snapshot-transfer.ts";

export interface Backup {
  readonly header: BackupHeader;
  readonly base: LogBase;
  readonly records: readonly StateRecord[];
  readonly size: StateSize & { readonly keys: number };
}

/** Not all of a backup arrived, or it could not be written. Nothing is left of it. */
export class BackupBrokeOffError extends Error {}

/**
 * Writes a backup to a file, which gets its name only once all of it was read back and is durable. So every
 * file with that name can be restored. Throws BackupBrokeOffError, or StorageRefusal when what came is no
 * backup or the file cannot be created.
 */
export function saveBackup(parts: AsyncIterable<Uint8Array>, file: string): Promise<Backup> {
  return writeBackup(parts, file, readBackup);
}

/** Like `saveBackup`, with a check of the caller's choice before the file gets its name. */
export async function writeBackup<Checked>(
  parts: AsyncIterable<Uint8Array>,
  file: string,
  check: (path: string) => Promise<Checked>,
): Promise<Checked> {
  const unfinished = `${file}.unfinished`;
  try {
    await write(parts, unfinished);
    const checked = await check(unfinished);
    await rename(unfinished, file);
    await syncPath(dirname(resolve(file)));
    return checked;
  } finally {
    await rm(unfinished, { force: true });
  }
}

async function write(parts: AsyncIterable<Uint8Array>, path: string): Promise<void> {
  const file = await create(path);
  try {
    for await (const part of parts) await file.appendFile(part);
    await file.sync();
  } catch (error) {
    throw new BackupBrokeOffError((error as Error).message, { cause: error });
  } finally {
    await file.close();
  }
}

async function create(path: string): Promise<FileHandle> {
  try {
    return await open(path, "w", 0o600);
  } catch (error) {
    throw new StorageRefusal(`the backup cannot be written: ${(error as Error).message}`, { cause: error });
  }
}

/** Throws StorageRefusal when the file is not exactly what a member has sent. */
export async function readBackup(path: string): Promise<Backup> {
  const bytes = await readFile(path).catch((error: Error) => {
    throw new StorageRefusal(`the backup ${path} cannot be read: ${error.message}`);
  });
  return decodeBackup(bytes, path);
}

/** Like `readBackup`, for a backup in memory. `name` is for the error message. */
export function decodeBackup(bytes: Buffer, name: string): Backup {
  try {
    return parse(bytes);
  } catch (error) {
    if (error instanceof StorageRefusal) throw error;
    throw new StorageRefusal(
      `${name} is not a backup, or it is damaged: ${(error as Error).message}. Use another copy of it`,
      { cause: error },
    );
  }
}

function parse(bytes: Buffer): Backup {
  const frames = framesOf(bytes);
  const [first, ...rest] = frames;
  const end = rest.pop();
  if (first?.type !== backupFrames.header) throw new Error("it has no backup header");
  const header = JSON.parse(Buffer.from(first.body).toString()) as BackupHeader;
  if (header.format > backupFormat) {
    throw new StorageRefusal(
      `the backup has format ${header.format}, and this version of Rollcall reads formats up to ${backupFormat}: use a newer version`,
    );
  }
  if (end?.type !== backupFrames.end) throw new Error("its end is missing");
  const digest = createHash("sha256").update(bytes.subarray(0, end.from)).digest();
  if (!digest.equals(end.body)) throw new Error("its checksum is wrong");
  const chunks = new ChunkReader();
  const records = rest.flatMap((frame) => chunks.read(frame));
  const base = chunks.end();
  const machine = Machine.load(records);
  const keys = machine.keys({ name: "", end: "\xff" }, { limit: 0 })?.count ?? 0;
  return {
    header,
    base,
    records,
    size: { instances: machine.instanceCount, keys, revision: machine.revision },
  };
}

interface Frame {
  readonly from: number;
  readonly type: number;
  readonly body: Buffer;
}

function framesOf(bytes: Buffer): readonly Frame[] {
  const frames: Frame[] = [];
  for (let from = 0; from < bytes.length;) {
    if (from + frameHeaderBytes > bytes.length) throw new Error("it is truncated");
    const to = from + frameHeaderBytes + bytes.readUInt32LE(from);
    if (to > bytes.length) throw new Error("it is truncated");
    frames.push({ from, type: bytes.readUInt8(from + 4), body: bytes.subarray(from + frameHeaderBytes, to) });
    from = to;
  }
  return frames;
}

/** Checks the chunks of one backup, in their order. It keeps none of their records. */
class ChunkReader {
  readonly #totals = new RecordTotals();
  #position = 0;
  #announced: Totals | null = null;
  #base: LogBase | null = null;

  read({ type, body }: Frame): readonly StateRecord[] {
    const chunk = type === backupFrames.chunk ? decodeChunk(body) : null;
    if (chunk === null || chunk.position !== this.#position)
      throw new Error(`part ${this.#position} is damaged`);
    this.#position += 1;
    this.#base = chunk.base;
    this.#announced = chunk.totals;
    for (const record of chunk.records) {
      if (!isIntact(record)) throw new Error(`the record ${record[0]} is damaged`);
      this.#totals.add(checksumOf(record[1]));
    }
    return chunk.records;
  }

  end(): LogBase {
    if (this.#base === null || this.#announced === null || !areEqual(this.#announced, this.#totals))
      throw new Error("some of its records are missing");
    return this.#base;
  }
}

/**
 * Checks every checksum that `readBackup` checks, with one frame in memory at a time. A running member has no room for a
 * second state.
 */
export async function verifyBackup(path: string, signal: AbortSignal): Promise<void> {
  const file = await open(path);
  try {
    const { size } = await file.stat();
    const bytesAt = async (from: number, length: number): Promise<Buffer> => {
      if (from + length > size) throw new Error("it is truncated");
      return (await file.read(Buffer.alloc(length), 0, length, from)).buffer;
    };
    const hash = createHash("sha256");
    const chunks = new ChunkReader();
    for (let from = 0; ;) {
      signal.throwIfAborted();
      const head = await bytesAt(from, frameHeaderBytes);
      const type = head.readUInt8(4);
      const body = await bytesAt(from + frameHeaderBytes, head.readUInt32LE(0));
      const to = from + frameHeaderBytes + body.length;
      if (to === size) {
        if (type !== backupFrames.end) throw new Error("its end is missing");
        if (!hash.digest().equals(body)) throw new Error("its checksum is wrong");
        chunks.end();
        return;
      }
      if (from > 0) chunks.read({ from, type, body });
      hash.update(head).update(body);
      from = to;
    }
  } catch (error) {
    throw new StorageRefusal(`the file could not be read back: ${(error as Error).message}`, {
      cause: error,
    });
  } finally {
    await file.close();
  }
}
