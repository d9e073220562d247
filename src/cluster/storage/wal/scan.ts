/**
 * Reads the whole log of a data folder and verifies every record. Reports what can be trusted, whether the last
 * group is incomplete, and what is damaged. Changes nothing.
 *
 * A crash can only interrupt the last group. Everything else that cannot be read was durable once, and was
 * lost since.
 */

import type { Entry, Index } from "../../raft/types.ts";
import { DecodeError } from "../../../base/lib/message-pack.ts";
import type { Disk } from "../disk/disk.ts";
import type { Owner } from "../identity.ts";
import {
  chainStart,
  decodeGroupHeader,
  decodeLogRecord,
  decodeSegmentHeader,
  type GroupHeader,
  type LogRecord,
  type RawRecord,
  readRecord,
  recordHeaderBytes,
  recordTypes,
  type SegmentHeader,
  segmentNumber,
  segmentPath,
} from "./format.ts";
import { advance, type LogShape, nameOf, shapeAt } from "./log-shape.ts";

/** A segment of which at least the beginning can be read. */
export interface ScannedSegment {
  readonly number: number;
  /** The last index of the log when the segment began. */
  readonly indexBefore: Index;
  /** The length of the readable groups. */
  readonly bytes: number;
  readonly fileBytes: number;
  readonly groups: number;
}

/** An incomplete group at the end of the last segment. */
export interface Tail {
  readonly segment: number;
  /** Where the last whole group ends; 0 when the segment has none. */
  readonly keepBytes: number;
  readonly tornBytes: number;
}

export interface WalScan {
  readonly owner: Owner | null;
  /** In order, without segments that cannot be read at all. */
  readonly segments: readonly ScannedSegment[];
  /** The numbers of all segment files, in order. */
  readonly files: readonly number[];
  /** The readable part; null when there is none. */
  readonly shape: LogShape | null;
  /**
   * Without gaps, up to the end of `shape`. They may begin before the log's base or after it, since only
   * whole segments are removed.
   */
  readonly entries: readonly Entry[];
  readonly lastGroup: number;
  /** The checksum of the last record, which the next one repeats. */
  readonly chain: number;
  /** The checksum at the end of the group that the watermark names; null when that group was not read. */
  readonly chainAtGroup: number | null;
  /** The number of the newest watermark when the last group was written. */
  readonly watermarkGeneration: number;
  readonly tail: Tail | null;
  readonly damage: readonly string[];
}

/** `watermarkGroup`: the group that the watermark names. */
export function scanWal(disk: Disk, watermarkGroup: number): WalScan {
  const files = disk
    .list("wal")
    .map(segmentNumber)
    .filter((number) => number !== null);
  const scanner = new Scanner(watermarkGroup);
  for (const [i, number] of files.entries()) {
    if (scanner.hasStopped) break;
    const bytes = disk.read(segmentPath(number)) ?? new Uint8Array();
    scanner.readSegment(number, Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength), {
      isLast: i === files.length - 1,
    });
  }
  return scanner.result(files);
}

/** An array of three numbers: one byte, and at most nine for each number. */
const groupHeaderBytesMax = 28;

/** A whole group. */
interface Group {
  readonly header: GroupHeader;
  readonly records: readonly LogRecord[];
  readonly chain: number;
  readonly end: number;
}

/** Collects what has been read. A group counts only when all of it is valid. */
class Scanner {
  readonly #watermarkGroup: number;
  readonly #segments: ScannedSegment[] = [];
  readonly #damage: string[] = [];
  #owner: Owner | null = null;
  #shape: LogShape | null = null;
  #entries: Entry[] = [];
  #lastGroup = 0;
  #chain = chainStart;
  #chainAtGroup: number | null = null;
  #watermarkGeneration = 0;
  #tail: Tail | null = null;

  constructor(watermarkGroup: number) {
    this.#watermarkGroup = watermarkGroup;
  }

  get hasStopped(): boolean {
    return this.#tail !== null || this.#damage.length > 0;
  }

  readSegment(number: number, segment: Buffer, { isLast }: { readonly isLast: boolean }): void {
    const name = segmentPath(number);
    const first = readRecord(segment, 0);
    if (first === null) return this.#unreadable(number, segment, 0, isLast);
    try {
      const header = this.#readHeader(first, number);
      const { bytes, groups } = this.#readGroups(segment, first);
      // The header is written together with the first group. Without a whole group the segment was never
      // created.
      if (groups === 0) {
        if (this.#segments.length === 0) this.#forgetHeader();
        return this.#unreadable(number, segment, 0, isLast);
      }
      this.#segments.push({
        number,
        indexBefore: header.end.index,
        bytes,
        fileBytes: segment.length,
        groups,
      });
      if (bytes < segment.length) this.#unreadable(number, segment, bytes, isLast);
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      this.#damage.push(`${name}: ${error.message}`);
    }
  }

  result(files: readonly number[]): WalScan {
    return {
      owner: this.#owner,
      segments: this.#segments,
      files,
      shape: this.#shape,
      entries: this.#entries,
      lastGroup: this.#lastGroup,
      chain: this.#chain,
      chainAtGroup: this.#chainAtGroup,
      watermarkGeneration: this.#watermarkGeneration,
      tail: this.#tail,
      damage: this.#damage,
    };
  }

  /** Checks that the segment continues the one before it. The first one is taken as it is. */
  #readHeader(record: RawRecord, number: number): SegmentHeader {
    if (record.type !== recordTypes.segment) throw new DecodeError("it has no header");
    const header = decodeSegmentHeader(record);
    if (header.number !== number) throw new DecodeError(`its header says segment ${header.number}`);
    if (this.#shape === null || this.#owner === null) {
      this.#owner = header.owner;
      this.#shape = shapeAt(header.base, header.end, header.hardState);
      this.#lastGroup = header.groupBefore;
      return header;
    }
    const before = this.#segments.at(-1);
    if (before !== undefined && before.number !== number - 1)
      throw new DecodeError(`segment ${before.number + 1} is missing`);
    const { base, end } = this.#shape;
    const continues =
      record.chain === this.#chain &&
      header.groupBefore === this.#lastGroup &&
      nameOf(header.end) === nameOf(end) &&
      nameOf(header.base.last) === nameOf(base.last);
    if (!continues) throw new DecodeError("it does not continue the segment before it");
    return header;
  }

  #forgetHeader(): void {
    this.#owner = null;
    this.#shape = null;
    this.#lastGroup = 0;
  }

  #readGroups(segment: Buffer, first: RawRecord): { readonly bytes: number; readonly groups: number } {
    let position = first.end;
    let groups = 0;
    let chain = first.checksum;
    while (position < segment.length) {
      const group = this.#readGroup(segment, position, chain);
      if (group === null) break;
      this.#take(group);
      chain = group.chain;
      position = group.end;
      groups += 1;
    }
    return { bytes: position, groups };
  }

  /** The group at `position`; null when it is not whole. Throws DecodeError when it does not belong there. */
  #readGroup(segment: Buffer, position: number, chainBefore: number): Group | null {
    const raw = readRecord(segment, position);
    if (raw === null) return null;
    if (raw.type !== recordTypes.group || raw.chain !== chainBefore)
      throw new DecodeError(`the record at byte ${position} does not belong there`);
    const header = decodeGroupHeader(raw);
    if (header.number !== this.#lastGroup + 1)
      throw new DecodeError(`group ${header.number} follows group ${this.#lastGroup}`);
    const end = raw.end + header.bytes;
    const records: LogRecord[] = [];
    let chain = raw.checksum;
    for (let next = raw.end; next < end;) {
      const record = readRecord(segment, next);
      if (record === null) return null;
      if (record.chain !== chain || record.end > end)
        throw new DecodeError(`group ${header.number}: the record at byte ${next} does not belong there`);
      records.push(decodeLogRecord(record));
      chain = record.checksum;
      next = record.end;
    }
    return { header, records, chain, end };
  }

  /** Throws before it changes anything when the group cannot follow the log. */
  #take(group: Group): void {
    const shape = this.#shapeAfter(group);
    for (const record of group.records) this.#takeEntries(record);
    this.#shape = shape;
    this.#lastGroup = group.header.number;
    this.#chain = group.chain;
    this.#watermarkGeneration = group.header.watermarkGeneration;
    if (group.header.number === this.#watermarkGroup) this.#chainAtGroup = group.chain;
  }

  #shapeAfter(group: Group): LogShape {
    let shape = this.#shape;
    if (shape === null) throw new DecodeError("a group comes before any header");
    for (const record of group.records) {
      const next = advance(shape, record);
      if (typeof next === "string") throw new DecodeError(`group ${group.header.number}: ${next}`);
      shape = next;
    }
    return shape;
  }

  #takeEntries(record: LogRecord): void {
    const first = this.#entries[0]?.index ?? 0;
    switch (record.kind) {
      case "entry":
        this.#entries.push(record.entry);
        return;
      case "truncation":
        this.#entries.length = Math.max(0, Math.min(this.#entries.length, record.after + 1 - first));
        return;
      case "boundary":
        this.#dropUpTo(record.base.last.index);
        return;
      case "reset":
        if (record.keepTail) this.#dropUpTo(record.base.last.index);
        else this.#entries = [];
        return;
      case "hardState":
        return;
    }
  }

  #dropUpTo(index: Index): void {
    const first = this.#entries[0]?.index;
    if (first !== undefined && first <= index) this.#entries = this.#entries.slice(index + 1 - first);
  }

  /** There is no whole group after `position`: a crash interrupted it, or it was damaged since. */
  #unreadable(number: number, segment: Buffer, position: number, isLast: boolean): void {
    const where = `${segmentPath(number)} cannot be read from byte ${position} of ${segment.length} on`;
    if (!isLast) this.#damage.push(`${where}, although later segments exist`);
    else if (this.#laterGroupExists(segment, position))
      this.#damage.push(`${where}, although a later group is there`);
    else this.#tail = { segment: number, keepBytes: position, tornBytes: segment.length - position };
  }

  /**
   * A group is written only when the one before it is durable. So a whole group header further on proves that
   * the unreadable part was durable too. Its checksum distinguishes it from other bytes that look like one.
   */
  #laterGroupExists(segment: Buffer, position: number): boolean {
    for (let i = position + 1; i < segment.length; i += 1) {
      // Most positions fail here, before a checksum is computed.
      if (segment[i + 8] !== recordTypes.group || i + recordHeaderBytes > segment.length) continue;
      if (segment.readUInt32LE(i + 4) > groupHeaderBytesMax) continue;
      const record = readRecord(segment, i);
      if (record !== null && isGroupAfter(record, this.#lastGroup + 1)) return true;
    }
    return false;
  }
}

function isGroupAfter(record: RawRecord, number: number): boolean {
  try {
    return decodeGroupHeader(record).number > number;
  } catch {
    // Other bytes that look like a group header.
    return false;
  }
}
