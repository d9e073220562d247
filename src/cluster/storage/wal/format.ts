/**
 * The bytes of a log segment. A segment is a row of records; records are written in groups, one write and one
 * sync for each. README.md shows the layout.
 *
 * Each record repeats the checksum of the one before it (`chain`). This reveals records that are missing,
 * repeated, or left over from an earlier use of the same disk blocks, although their own checksum is right.
 */

import { crc32 } from "node:zlib";
import { decode, DecodeError, encode, type FieldReader } from "../../../base/lib/message-pack.ts";
import { assert } from "../../../base/lib/assert.ts";
import type { Entry, EntryId, HardState, Index, LogBase } from "../../raft/types.ts";
import { entryToArray, readEntry } from "../../raft/wire.ts";
import { mustHaveOurFormat, type Owner, storageFormat } from "../identity.ts";
import { baseToArray, readBase } from "../log-base.ts";

/**
 * checksum u32 of all that follows, length of the body u32, type u8, chain u32; little-endian, the body
 * follows.
 */
export const recordHeaderBytes = 13;

/** The chain of the very first record. */
export const chainStart = 0;

/** A record whose body has not been looked at. */
export interface RawRecord {
  readonly type: number;
  /** The checksum of the record before. */
  readonly chain: number;
  readonly checksum: number;
  readonly body: Uint8Array;
  /** Where the next record begins. */
  readonly end: number;
}

/** Writes a record at `position`, and returns its checksum, which the next record has to repeat. */
function writeRecord(
  target: Buffer,
  position: number,
  { type, chain, body }: Pick<RawRecord, "type" | "chain" | "body">,
): number {
  target.writeUInt32LE(body.length, position + 4);
  target.writeUInt8(type, position + 8);
  target.writeUInt32LE(chain, position + 9);
  target.set(body, position + recordHeaderBytes);
  const sum = crc32(target.subarray(position + 4, position + recordHeaderBytes + body.length));
  target.writeUInt32LE(sum, position);
  return sum;
}

/** The record at `position`; null when there is no whole record with a right checksum. */
export function readRecord(segment: Buffer, position: number): RawRecord | null {
  if (position + recordHeaderBytes > segment.length) return null;
  const end = position + recordHeaderBytes + segment.readUInt32LE(position + 4);
  if (end > segment.length) return null;
  const checksum = segment.readUInt32LE(position);
  if (checksum !== crc32(segment.subarray(position + 4, end))) return null;
  return {
    type: segment.readUInt8(position + 8),
    chain: segment.readUInt32LE(position + 9),
    checksum,
    body: segment.subarray(position + recordHeaderBytes, end),
    end,
  };
}

/** The numbers are on disks: never give one another meaning. */
export const recordTypes = {
  segment: 1,
  group: 2,
  hardState: 3,
  entry: 4,
  truncation: 5,
  boundary: 6,
  reset: 7,
} as const;

/** The first record of a segment. It repeats what the earlier segments said, so that they can be removed. */
export interface SegmentHeader {
  readonly owner: Owner;
  readonly number: number;
  /** The group before the first one of this segment. */
  readonly groupBefore: number;
  /** Where the log ended when the segment began. */
  readonly end: EntryId;
  readonly hardState: HardState;
  readonly base: LogBase;
}

/** The records that one fdatasync made durable together. A group counts as a whole or not at all. */
export interface GroupHeader {
  /** Counts up by one from group to group, through all segments. */
  readonly number: number;
  /** The size of the records in the group. */
  readonly bytes: number;
  /** The newest watermark that was durable before this group, by its generation. */
  readonly watermarkGeneration: number;
}

/** A change of the log. */
export type LogRecord =
  | { readonly kind: "hardState"; readonly hardState: HardState }
  | { readonly kind: "entry"; readonly entry: Entry }
  | { readonly kind: "truncation"; readonly after: Index }
  | { readonly kind: "boundary"; readonly base: LogBase }
  | { readonly kind: "reset"; readonly base: LogBase; readonly keepTail: boolean };

function encodeSegmentHeader(header: SegmentHeader): Uint8Array {
  const { owner, end, hardState } = header;
  return encode([
    storageFormat,
    owner.clusterId,
    owner.memberId,
    owner.incarnation,
    header.number,
    header.groupBefore,
    [end.term, end.index],
    [hardState.term, hardState.vote],
    baseToArray(header.base),
  ]);
}

/** Throws StorageRefusal when the segment has another format. */
export function decodeSegmentHeader(record: RawRecord): SegmentHeader {
  return decode(record.body, "segment header", (fields) => {
    mustHaveOurFormat(fields.integer(), "the log");
    return {
      owner: { clusterId: fields.text(), memberId: fields.text(), incarnation: fields.text() },
      number: fields.integer(),
      groupBefore: fields.integer(),
      end: fields.nested("end of the log", (id) => ({ term: id.integer(), index: id.integer() })),
      hardState: fields.nested("hard state", readHardState),
      base: fields.nested("log base", readBase),
    };
  });
}

export function decodeGroupHeader(record: RawRecord): GroupHeader {
  return decode(record.body, "group header", (fields) => ({
    number: fields.integer(),
    bytes: fields.integer(),
    watermarkGeneration: fields.integer(),
  }));
}

/** The type and the body of a record. */
function encodeLogRecord(record: LogRecord): readonly [type: number, body: Uint8Array] {
  switch (record.kind) {
    case "hardState":
      return [recordTypes.hardState, encode([record.hardState.term, record.hardState.vote])];
    case "entry":
      return [recordTypes.entry, encode(entryToArray(record.entry))];
    case "truncation":
      return [recordTypes.truncation, encode([record.after])];
    case "boundary":
      return [recordTypes.boundary, encode(baseToArray(record.base))];
    case "reset":
      return [recordTypes.reset, encode([baseToArray(record.base), record.keepTail])];
  }
}

/** Throws a DecodeError when the body makes no sense. The result shares no memory with the segment. */
export function decodeLogRecord({ type, body }: RawRecord): LogRecord {
  switch (type) {
    case recordTypes.hardState:
      return { kind: "hardState", hardState: decode(body, "hard state", readHardState) };
    case recordTypes.entry: {
      const entry = decode(body, "log entry", readEntry);
      if (entry.kind !== "command") return { kind: "entry", entry };
      // `Buffer.from` puts small copies into one larger allocation, which saves about 200 bytes for each
      // entry.
      return { kind: "entry", entry: { ...entry, payload: Buffer.from(entry.payload) } };
    }
    case recordTypes.truncation:
      return { kind: "truncation", after: decode(body, "truncation", (fields) => fields.integer()) };
    case recordTypes.boundary:
      return { kind: "boundary", base: decode(body, "boundary", readBase) };
    case recordTypes.reset:
      return decode(body, "reset", (fields) => ({
        kind: "reset",
        base: fields.nested("log base", readBase),
        keepTail: fields.boolean(),
      }));
    default:
      throw new DecodeError(`a record of the unknown type ${type}`);
  }
}

export interface GroupContents {
  /** The checksum of the last record before the group. */
  readonly chain: number;
  /** When the group begins a segment. */
  readonly segment: SegmentHeader | null;
  readonly header: Omit<GroupHeader, "bytes">;
  /** At least one. */
  readonly records: readonly LogRecord[];
}

export interface EncodedGroup {
  readonly bytes: Uint8Array;
  /** The checksum of the last record, which the next one has to repeat. */
  readonly chain: number;
}

/** The bytes of one write: a group, and before it the header of a new segment if one begins. */
export function encodeGroup({ chain, segment, header, records }: GroupContents): EncodedGroup {
  const contents = records.map(encodeLogRecord);
  const groupHeader = encode([header.number, sizeOf(contents), header.watermarkGeneration]);
  const all: (readonly [type: number, body: Uint8Array])[] = [
    ...(segment === null ? [] : [[recordTypes.segment, encodeSegmentHeader(segment)] as const]),
    [recordTypes.group, groupHeader],
    ...contents,
  ];
  const bytes = Buffer.allocUnsafe(sizeOf(all));
  let position = 0;
  let last = chain;
  for (const [type, body] of all) {
    last = writeRecord(bytes, position, { type, chain: last, body });
    position += recordHeaderBytes + body.length;
  }
  return { bytes, chain: last };
}

/** Including the header of each record. */
function sizeOf(records: readonly (readonly [type: number, body: Uint8Array])[]): number {
  return records.reduce((sum, [, body]) => sum + recordHeaderBytes + body.length, 0);
}

function readHardState(fields: FieldReader): HardState {
  return { term: fields.integer(), vote: fields.textOrNull() };
}

const nameDigits = 10;

/** Segment 7 is `wal/0000000007.wal`. */
export function segmentPath(number: number): string {
  assert(number > 0 && number < 10 ** nameDigits, `segment ${number} has no name`);
  return `wal/${number.toString().padStart(nameDigits, "0")}.wal`;
}

/** The number in a segment's file name; null for other names. */
export function segmentNumber(name: string): number | null {
  return /^\d{10}\.wal$/.test(name) ? Number(name.slice(0, nameDigits)) : null;
}
