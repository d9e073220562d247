/**
 * A key as Consul's clients know it. Fields that only Consul has (flags, the number of locks) are kept in front of
 * the value.
 */

import { RollcallError } from "../../../base/lib/errors.ts";
import { uint32At } from "../../../base/lib/uint32-at.ts";
import { keyspaceLimits } from "../../../state/keyspace/limits.ts";
import { keyRoots, type Comparison, type Key, type KeyRange } from "../../../state/keyspace/model.ts";
import { fromByteString } from "../../../state/keyspace/node-names.ts";
import type { MachineView } from "../../../state/machine/view.ts";
import { readKeys, shownService } from "../../common/keys/consumer-keys.ts";
import { readLimits } from "../../common/read-budget.ts";
import { toIndex } from "../blocking.ts";

export interface Entry {
  readonly name: string;
  readonly createRevision: number;
  readonly modRevision: number;
  /** The id of the session that has locked it; "" for none. */
  readonly session: string;
  /** 64 bits, of any meaning. */
  readonly flags: bigint;
  /** How often it was locked. */
  readonly lockIndex: number;
  /**
   * For how long nobody may lock it after the session that holds it has ended, milliseconds. 0 after a release.
   */
  readonly lockDelayMs: number;
  readonly value: Uint8Array;
}

export type Content = Pick<Entry, "flags" | "lockIndex" | "lockDelayMs" | "value">;

const headBytes = 16;

export const valueBytesMax = keyspaceLimits.keyValueBytes - headBytes;

export function packContent({ flags, lockIndex, lockDelayMs, value }: Content): Buffer {
  const bytes = Buffer.alloc(headBytes + value.length);
  bytes.writeBigUInt64BE(flags);
  bytes.writeUInt32BE(lockIndex, 8);
  bytes.writeUInt32BE(lockDelayMs, 12);
  bytes.set(value, headBytes);
  return bytes;
}

export function entryOf({ name, createRevision, modRevision, lease, value }: Key): Entry {
  // Too short for a head, so it was not written by this gateway.
  const bytes = value.length < headBytes ? Buffer.concat([Buffer.alloc(headBytes), value]) : value;
  return {
    name: name.slice(keyRoots.consul.length),
    createRevision,
    modRevision,
    session: lease.slice(keyRoots.consul.length),
    flags: (BigInt(uint32At(bytes, 0)) << 32n) | BigInt(uint32At(bytes, 4)),
    lockIndex: uint32At(bytes, 8),
    lockDelayMs: uint32At(bytes, 12),
    value: bytes.subarray(headBytes),
  };
}

/**
 * Comparisons that hold while the key has this session and this head, with any value. Null if the key has no head, or
 * a lock delay, which counts from its last change.
 */
export function sameHeadAs(key: Key | null): readonly Comparison[] | null {
  if (key === null || key.value.length < headBytes) return null;
  if (key.lease === "" && entryOf(key).lockDelayMs > 0) return null;
  const { name, lease } = key;
  const head = Buffer.from(key.value.subarray(0, headBytes));
  // Values compare byte by byte. The lower bound lacks the last byte of the lock delay, which the session determines.
  const next = Buffer.from(head);
  next.writeUInt32BE(head.readUInt32BE(12) + 1, 12);
  return [
    { name, target: "lease", is: "=", value: lease },
    { name, target: "value", is: ">", value: head.subarray(0, headBytes - 1) },
    { name, target: "value", is: "<", value: next },
  ];
}

/** The flags of keys with a lock, in all of HashiCorp's and libkv's clients. They touch no other keys. */
const lockFlags = 3304740253564472344n;

/** The keys in a range, and those that instances have for consumers of rpcx. `separator`: see `KeyQuery`. */
export function keysIn(registry: MachineView, range: KeyRange, separator = ""): readonly Key[] {
  const keys = readKeys(registry, range, { separator })?.keys ?? [];
  if (shownService(range) === null) return keys;
  return keys.map((key) => {
    // Not `key`, which would refuse a token that may read only the service.
    if (registry.keys({ name: key.name })?.count !== 0) return key;
    const { value } = key;
    return { ...key, value: packContent({ flags: lockFlags, lockIndex: 0, lockDelayMs: 0, value }) };
  });
}

/** Decodes keys for a response, as they are read. Throws `too_large`. */
export function entriesOf(keys: readonly Key[]): IteratorObject<Entry> {
  const bytes = keys.reduce((sum, { value }) => sum + value.length, 0);
  if (bytes <= readLimits.bytes) return keys.values().map(entryOf);
  throw new RollcallError("too_large", `These keys take ${bytes} bytes. Ask for a longer prefix.`);
}

/** A name is stored as its UTF-8 bytes, with one character for each byte. */
export function nameBytes(text: string): string {
  return Buffer.from(text).toString("latin1");
}

export function nameText(name: string): string {
  return fromByteString(name);
}

/**
 * The flags can have more digits than a number holds. Raw JSON and an undefined `Session` stay out of ordinary entries,
 * because they take `JSON.stringify` off its fast path: 50 ms for 100,000 keys.
 */
export function entryJson(entry: Entry): object {
  const flags = Number(entry.flags);
  const json = {
    LockIndex: entry.lockIndex,
    Key: nameText(entry.name),
    Flags: Number.isSafeInteger(flags) ? flags : JSON.rawJSON(String(entry.flags)),
    Value: entry.value.length === 0 ? null : entry.value.toBase64(),
    CreateIndex: toIndex(entry.createRevision),
    ModifyIndex: toIndex(entry.modRevision),
  };
  if (entry.session === "") return json;
  const { CreateIndex, ModifyIndex, ...head } = json;
  return { ...head, Session: entry.session, CreateIndex, ModifyIndex };
}
