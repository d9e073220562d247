/** Backups as files. `cluster/replica/snapshots/backup.ts` has their format, and writes what comes from a member. */

import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { type FileHandle, open, rename, rm } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { timeAndAge } from "./age.ts";
import {
  BackupEncoder,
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
import { countRecord, type RecordCounts } from "../../../state/machine/record-counts.ts";
import { timeIn } from "../../../state/machine/record-time.ts";
import { syncPath } from "../disk/durable-path.ts";
import { StorageRefusal } from "../refusal.ts";
import { decodeChunk } from "../snapshot/snapshot-transfer.ts";

export interface BackupSummary {
  readonly header: BackupHeader;
  readonly base: LogBase;
  readonly size: Readonly<RecordCounts>;
  readonly recordCount: number;
  /** The file has no time, so `header.savedAtMs` is that of its newest record, if any record has one. */
  readonly isTimeEstimated: boolean;
}

export interface Backup extends BackupSummary {
  readonly records: readonly StateRecord[];
}

export interface ReadOptions {
  /** Called with the number of bytes that were read so far. */
  readonly onProgress?: ((bytes: number) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Twice the size of all keys, so no chunk has more. Without a limit, a damaged length would take gigabytes of memory. */
const frameBytesMax = 512 * 1024 * 1024;

/** Not all of a backup arrived, or it could not be written. Nothing is left of it. */
export class BackupBrokeOffError extends Error {}

/**
 * Writes a backup to a file, which gets its name only once all of it was read back and is durable. So every
 * file with that name can be restored. Throws BackupBrokeOffError, or StorageRefusal when what came is no
 * backup or the file cannot be created.
 */
export async function saveBackup(
  parts: AsyncIterable<Uint8Array>,
  file: string,
  options?: ReadOptions,
): Promise<BackupSummary> {
  const unfinished = `${file}.unfinished`;
  try {
    await write(parts, unfinished);
    const parser = new BackupParser((why) => `the file could not be read back: ${why}`);
    const checked = await parseFile(unfinished, parser, options);
    await rename(unfinished, file);
    await syncPath(dirname(resolve(file)));
    return checked;
  } finally {
    await rm(unfinished, { force: true });
  }
}

async function write(parts: AsyncIterable<Uint8Array>, path: string): Promise<void> {
  await using file = await create(path);
  try {
    for await (const part of parts) await file.appendFile(part);
    await file.sync();
  } catch (error) {
    throw brokeOff(error);
  }
}

async function create(path: string): Promise<FileHandle> {
  try {
    return await open(path, "w", 0o600);
  } catch (error) {
    throw new StorageRefusal(`the backup cannot be written: ${(error as Error).message}`, { cause: error });
  }
}

/** Keeps one frame in memory at a time. Throws StorageRefusal when the file is not exactly what was written. */
export function verifyBackup(path: string, options?: ReadOptions): Promise<BackupSummary> {
  return parseFile(path, new BackupParser(damageOf(path)), options);
}

/** Like `verifyBackup`, and keeps the records. */
export async function readBackup(path: string, options?: ReadOptions): Promise<Backup> {
  const records: StateRecord[] = [];
  const parser = new BackupParser(damageOf(path), { record: (record) => void records.push(record) });
  return { ...(await parseFile(path, parser, options)), records };
}

function damageOf(path: string): (why: string) => string {
  return (why) => `${path} is not a backup, or it is damaged: ${why}. Use another copy of it`;
}

async function parseFile(
  path: string,
  parser: BackupParser,
  { onProgress, signal }: ReadOptions = {},
): Promise<BackupSummary> {
  try {
    const file = createReadStream(path, { signal });
    for await (const part of file) {
      parser.push(part as Buffer);
      onProgress?.(file.bytesRead);
    }
  } catch (error) {
    if (error instanceof StorageRefusal) throw error;
    throw new StorageRefusal(`the backup ${path} cannot be read: ${(error as Error).message}`);
  }
  return parser.end();
}

/** The time of the state in a backup, and its age. */
export function ageOfBackup({ header: { savedAtMs }, isTimeEstimated }: BackupSummary): string {
  if (savedAtMs === undefined) return "unknown";
  return `${timeAndAge(savedAtMs)}${isTimeEstimated ? " or later" : ""}`;
}

/** A backup that a member is sending. */
export class IncomingBackup {
  readonly #parts: AsyncIterable<Uint8Array>;
  readonly #parser: BackupParser;
  readonly #encoder = new BackupEncoder();
  readonly #verified: Uint8Array[] = [];

  constructor(parts: AsyncIterable<Uint8Array>) {
    this.#parts = parts;
    this.#parser = new BackupParser(
      (why) => `what the member sent is not a backup, or it is damaged: ${why}`,
      {
        header: (header) => void this.#verified.push(this.#encoder.header(header)),
        chunk: (chunk) => void this.#verified.push(this.#encoder.chunk(chunk)),
      },
    );
  }

  /**
   * The last frame comes only when all is verified, so the output of a failure is never taken for a backup. Throws
   * BackupBrokeOffError or StorageRefusal.
   */
  async *bytes(): AsyncGenerator<Uint8Array> {
    try {
      for await (const part of this.#parts) {
        this.#parser.push(part);
        yield* this.#verified.splice(0);
      }
    } catch (error) {
      throw brokeOff(error);
    }
    this.#parser.end();
    yield this.#encoder.end();
  }

  /** After the last of `bytes`. */
  summary(): BackupSummary {
    return this.#parser.end();
  }
}

function brokeOff(error: unknown): Error {
  return error instanceof StorageRefusal
    ? error
    : new BackupBrokeOffError((error as Error).message, { cause: error });
}

interface Visitor {
  readonly header?: (header: BackupHeader) => void;
  readonly chunk?: (chunk: Uint8Array) => void;
  readonly record?: (record: StateRecord) => void;
}

/** Verifies a backup while its bytes arrive. Its methods throw StorageRefusal. */
class BackupParser {
  readonly #inWords: (why: string) => string;
  readonly #visitor: Visitor;
  readonly #hash = createHash("sha256");
  readonly #totals = new RecordTotals();
  readonly #size = { instances: 0, keys: 0, revision: 0 };
  /** The frame that is arriving. Its body is null until its head is complete. */
  readonly #head = Buffer.alloc(frameHeaderBytes);
  #body: Buffer | null = null;
  #filled = 0;
  #header: BackupHeader | null = null;
  #position = 0;
  #announced: Totals | null = null;
  #base: LogBase | null = null;
  #newestMs = 0;
  #hasEnded = false;

  /** `inWords` makes the error message for a damaged backup. */
  constructor(inWords: (why: string) => string, visitor: Visitor = {}) {
    this.#inWords = inWords;
    this.#visitor = visitor;
  }

  push(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      if (this.#hasEnded) this.#refuse("it goes on after its end");
      const target = this.#body ?? this.#head;
      const part = bytes.subarray(at, at + target.length - this.#filled);
      target.set(part, this.#filled);
      at += part.length;
      this.#filled += part.length;
      if (this.#filled < target.length) return;
      this.#filled = 0;
      if (this.#body === null) this.#readHead();
      else this.#readBody(this.#body);
    }
  }

  end(): BackupSummary {
    if (this.#header === null || this.#body !== null || this.#filled > 0) this.#refuse("it is truncated");
    if (!this.#hasEnded) this.#refuse("its end is missing");
    if (this.#base === null || this.#announced === null || !areEqual(this.#announced, this.#totals))
      this.#refuse("some of its records are missing");
    const isTimeEstimated = this.#header.savedAtMs === undefined;
    const header = this.#newestMs > 0 ? { ...this.#header, savedAtMs: this.#newestMs } : this.#header;
    return { header, isTimeEstimated, base: this.#base, size: this.#size, recordCount: this.#totals.count };
  }

  #readHead(): void {
    const length = this.#head.readUInt32LE(0);
    if (this.#header === null && this.#head.readUInt8(4) !== backupFrames.header)
      this.#refuse("it has no backup header");
    if (length > frameBytesMax) this.#refuse(`part ${this.#position} is damaged`);
    this.#body = Buffer.allocUnsafe(length);
  }

  #readBody(body: Buffer): void {
    this.#body = null;
    const type = this.#head.readUInt8(4);
    if (type === backupFrames.end) {
      if (!this.#hash.digest().equals(body)) this.#refuse("its checksum is wrong");
      this.#hasEnded = true;
      return;
    }
    this.#hash.update(this.#head).update(body);
    if (this.#header === null) this.#header = this.#readHeader(body);
    else this.#readChunk(type, body);
  }

  #readHeader(body: Buffer): BackupHeader {
    let header: BackupHeader | null = null;
    try {
      header = JSON.parse(body.toString()) as BackupHeader | null;
    } catch {
      // Refused below.
    }
    if (typeof header?.format !== "number") this.#refuse("it has no backup header");
    if (header.format <= backupFormat) {
      this.#visitor.header?.(header);
      return header;
    }
    throw new StorageRefusal(
      `the backup has format ${header.format}, and this version of Rollcall reads formats up to ${backupFormat}: use a newer version`,
    );
  }

  #readChunk(type: number, body: Buffer): void {
    const chunk = type === backupFrames.chunk ? decodeChunk(body) : null;
    if (chunk?.position !== this.#position) this.#refuse(`part ${this.#position} is damaged`);
    this.#position += 1;
    this.#base = chunk.base;
    this.#announced = chunk.totals;
    for (const record of chunk.records) {
      if (!isIntact(record)) this.#refuse(`the record ${record[0]} is damaged`);
      this.#totals.add(checksumOf(record[1]));
      this.#describe(record);
      this.#visitor.record?.(record);
    }
    this.#visitor.chunk?.(body);
  }

  #describe(record: StateRecord): void {
    try {
      countRecord(this.#size, record);
      if (this.#header?.savedAtMs === undefined) this.#newestMs = Math.max(this.#newestMs, timeIn(record));
    } catch (error) {
      throw new StorageRefusal(
        `this version of Rollcall cannot read the backup (${(error as Error).message}): use version ${this.#header?.version}`,
      );
    }
  }

  #refuse(why: string): never {
    throw new StorageRefusal(this.#inWords(why));
  }
}
