/**
 * The key that a path means. A path with a doubled slash has two spellings: the written one, and Consul's with single
 * slashes. It means the spelling that is stored, and the written one if both are. A list has the keys of both, and a lock
 * has one holder among all spellings.
 */

import { hasDoubledSlash, nameWithSingleSlashes } from "../../../base/lib/slashes.ts";
import type { Caller } from "../../../serving/contract.ts";
import { keyResource } from "../../../serving/access/key-resources.ts";
import { keyRoots, prefixRange, type Key, type KeyRange } from "../../../state/keyspace/model.ts";
import { hasFlag, type ConsulCall } from "../call.ts";
import { nameBytes } from "./entry.ts";

/** Names are bytes, without the root. */
export interface MeantKey {
  readonly name: string;
  /** Only for a path with a doubled slash. */
  readonly otherSpelling?: string;
}

export function writtenName({ names }: ConsulCall): string {
  return nameBytes(names["key"] ?? "");
}

function asWritten(name: string): MeantKey {
  return hasDoubledSlash(name) ? { name, otherSpelling: nameWithSingleSlashes(name) } : { name };
}

export function meantKey(call: ConsulCall): MeantKey {
  const key = asWritten(writtenName(call));
  const { name, otherSpelling } = key;
  if (otherSpelling === undefined || keepsSlashes(call, name, otherSpelling)) return key;
  return { name: otherSpelling, otherSpelling: name };
}

function keepsSlashes(call: ConsulCall, written: string, single: string): boolean {
  const { caller } = call;
  const has = (range: KeyRange): boolean => Boolean(caller.view.keys(range, { limit: 1 })?.count);
  if (has(rangeOf(call, written))) return true;
  if (has(rangeOf(call, single))) return false;
  // Neither is stored. The written spelling stays where the token's grant uses it.
  const isGranted = (name: string): boolean => caller.rights.sees(keyResource(keyRoots.consul + name)!);
  return isGranted(written) && !isGranted(single);
}

/**
 * The key for `acquire` and `release`. A session stays with the key that it holds, because the meaning of a path can change
 * meanwhile.
 */
export function keyOfLock(call: ConsulCall, session: string): MeantKey {
  const { caller } = call;
  const key = meantKey(call);
  const isHeld = (name: string): boolean => storedKey(caller, name)?.lease === keyRoots.consul + session;
  const held = [key.name, ...otherSpellings(caller, key).names].find(isHeld);
  return held === undefined || held === key.name ? key : { name: held };
}

/** The search for spellings ends when the names that it has tried add up to this size. It bounds the work for huge names. */
const searchedBytesMax = 8_192;

/**
 * Finds the names that differ from this one only in doubled slashes, also those that the token does not cover. Each is
 * either in `names`, or in one of the `emptyRanges`.
 */
export function otherSpellings(
  { core }: Caller,
  { name, otherSpelling = name }: MeantKey,
): { readonly names: readonly string[]; readonly emptyRanges: readonly KeyRange[] } {
  const single = nameWithSingleSlashes(name);
  const names = new Set([single, otherSpelling]);
  const emptyRanges: KeyRange[] = [];
  /** The beginning of a spelling, up to a segment, and where that segment is in `single`. */
  const open = [{ start: "", at: 0 }];
  let bytes = 0;
  for (const { start, at } of open) {
    const doubled = prefixRange(`${keyRoots.consul}${start}/`);
    bytes += doubled.name.length;
    if (bytes > searchedBytesMax) break;
    if (core.own.view.keys(doubled, { limit: 1 })?.keys.length) open.push({ start: `${start}/`, at });
    else emptyRanges.push(doubled);
    const next = single.indexOf("/", at) + 1;
    if (next === 0) names.add(start + single.slice(at));
    else open.push({ start: start + single.slice(at, next), at: next });
  }
  names.delete(name);
  return { names: [...names], emptyRanges };
}

/** The key with this name, or for a list, all keys that begin with it. */
export function rangeOf(call: ConsulCall, name: string): KeyRange {
  const stored = keyRoots.consul + name;
  return hasFlag(call, "recurse") || hasFlag(call, "keys") ? prefixRange(stored) : { name: stored };
}

/** The ranges of both spellings. */
export function rangesOf(call: ConsulCall, { name, otherSpelling }: MeantKey): readonly KeyRange[] {
  return (otherSpelling === undefined ? [name] : [name, otherSpelling]).map((one) => rangeOf(call, one));
}

/** Also if the caller's token does not cover the key. */
export function storedKey({ core }: Caller, name: string): Key | null {
  return core.own.view.key(keyRoots.consul + name);
}
