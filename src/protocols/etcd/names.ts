/** etcd's keys and leases as the keyspace names them: strings with one character for each byte, after a root. */

import { keyRoots, type Key, type KeyRange } from "../../state/keyspace/model.ts";
import type { KeyValue, RangeRequest } from "./messages.ts";

const root = keyRoots.etcd;
/** Comes after all names with the root, which ends with a slash. */
const rootEnd = `${root.slice(0, -1)}0`;

export const allKeys: KeyRange = { name: root, end: rootEnd };

/** One character for each byte. */
export function latin1(key: Uint8Array): string {
  const bytes = Buffer.isBuffer(key) ? key : Buffer.from(key.buffer, key.byteOffset, key.length);
  return bytes.toString("latin1");
}

export function nameOf(key: Uint8Array): string {
  return root + latin1(key);
}

export function bytesOf(name: string): Uint8Array {
  return Buffer.from(name.slice(root.length), "latin1");
}

/** Without an end it is one key. The end "\0" stands for that of all keys. */
export function rangeOf({ key, rangeEnd }: Pick<RangeRequest, "key" | "rangeEnd">): KeyRange {
  if (rangeEnd.length === 0) return { name: nameOf(key) };
  const isOpen = rangeEnd.length === 1 && rangeEnd[0] === 0;
  return { name: nameOf(key), end: isOpen ? rootEnd : nameOf(rangeEnd) };
}

/** 0 stands for no lease, as "" does in the keyspace. */
export function leaseNameOf(id: bigint): string {
  return id === 0n ? "" : root + BigInt.asUintN(64, id).toString(16).padStart(16, "0");
}

export function leaseIdOf(name: string): bigint {
  return name === "" ? 0n : BigInt(`0x${name.slice(root.length)}`);
}

export function keyValueOf({ name, value, lease, createRevision, modRevision, version }: Key): KeyValue {
  return { key: bytesOf(name), value, lease: leaseIdOf(lease), createRevision, modRevision, version };
}
