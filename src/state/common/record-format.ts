/**
 * A record as it is stored and sent: its checksum, and its fields in MessagePack. It is encoded once.
 *
 * The totals over all checksums are the state hash, which members compare. They are also stored with the snapshot: a
 * checksum does not notice that a whole batch was lost, which leaves older values that are correct in themselves.
 *
 * So members must encode a record alike, whenever they do it: its bytes may depend on nothing but its own fields.
 */

import { crc32 } from "node:zlib";
import { encode } from "../../base/lib/message-pack.ts";

/** A key in words, and the bytes of the record. */
export type StateRecord = readonly [key: string, bytes: Uint8Array];

/** u32, little-endian, before the fields. It covers the key too, so that a value under the wrong key is noticed. */
const checksumBytes = 4;

export function encodeRecord(key: string, fields: readonly unknown[]): Uint8Array {
  const bytes = encode(fields, checksumBytes);
  bytes.writeUInt32LE(crc32(fieldsOf(bytes), crc32(key)), 0);
  return bytes;
}

/** The fields in MessagePack. */
export function fieldsOf(bytes: Uint8Array): Uint8Array {
  return bytes.subarray(checksumBytes);
}

/** The checksum of a record, as a signed number. */
export function checksumOf(bytes: Uint8Array): number {
  return bytes[0]! | (bytes[1]! << 8) | (bytes[2]! << 16) | (bytes[3]! << 24);
}

/** Whether the bytes are those that were encoded for this key. */
export function isIntact([key, bytes]: StateRecord): boolean {
  return bytes.length >= checksumBytes && checksumOf(bytes) === (crc32(fieldsOf(bytes), crc32(key)) | 0);
}

/**
 * The number of records and the sum over their checksums: the same in any order, and almost certainly different for
 * different records.
 */
export interface Totals {
  readonly count: number;
  readonly sum: number;
}

/** Small enough that one more addition stays exact. */
const modulus = 2 ** 48;

export class RecordTotals implements Totals {
  count = 0;
  sum = 0;

  /** @param checksum As `checksumOf` returns it. */
  add(checksum: number): void {
    this.count += 1;
    this.sum = (this.sum + (mix(checksum) >>> 0)) % modulus;
  }

  subtract(checksum: number): void {
    this.count -= 1;
    this.sum = (this.sum - (mix(checksum) >>> 0) + modulus) % modulus;
  }
}

export function totalsOf(records: Iterable<StateRecord>): Totals {
  const totals = new RecordTotals();
  for (const [, bytes] of records) totals.add(checksumOf(bytes));
  return totals;
}

export function areEqual(left: Totals, right: Totals): boolean {
  return left.count === right.count && left.sum === right.sum;
}

/**
 * CRCs are linear: two records that swap a bit change their CRCs by the same mask, and in a plain sum the two changes
 * could cancel out. This is the last step of MurmurHash3, in which every bit of the input affects every bit of the
 * result.
 */
export function mix(value: number): number {
  let mixed = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}
