/**
 * The key that keeps the time of Nacos' lists from going back. That time is cluster time, plus a step for each term,
 * plus the offset in this key. The Nacos gateway raises the offset, and so does a restore.
 */

import { nacosKeyName } from "./configuration-keys.ts";
import type { Key, Put } from "./model.ts";

export const listClockKey = nacosKeyName(".clock");

/** A raised offset is this far ahead of the wall clock, so that drift rarely causes a write. */
export const aheadMs = 5_000;

/**
 * A new leader continues cluster time from the last entry in its log, so that time goes back by what has passed since.
 * This step covers it. Where an election takes less from cluster time, lists get further ahead of the wall clock.
 */
export const perTermMs = 3_000;

interface ListClockRecord {
  readonly offsetMs: number;
  /** How far the offset was ahead of the wall clock when it was written. Absent: `aheadMs`. */
  readonly leadMs?: number;
}

export function readListClock(key: Key | null): Required<ListClockRecord> {
  const stored = key === null ? {} : (JSON.parse(Buffer.from(key.value).toString()) as ListClockRecord);
  return { offsetMs: 0, leadMs: aheadMs, ...stored };
}

export function putListClock(record: ListClockRecord): Put {
  return { kind: "put", name: listClockKey, value: Buffer.from(JSON.stringify(record)), lease: "" };
}
