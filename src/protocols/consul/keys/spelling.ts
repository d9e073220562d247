/**
 * The key that a path means. A path with a doubled slash has two spellings: the written one, and Consul's with single
 * slashes. It means the spelling that is stored, and the written one if both are.
 */

import { hasDoubledSlash, nameWithSingleSlashes } from "../../../base/lib/slashes.ts";
import type { Caller } from "../../../serving/contract.ts";
import { keyResource } from "../../../serving/access/key-resources.ts";
import { keyRoots, prefixRange, type Key, type KeyRange } from "../../../state/keyspace/model.ts";
import { hasFlag, type ConsulCall } from "../call.ts";
import { nameBytes } from "./entry.ts";

/** Members that speak an earlier version of the peer protocol take every path as it is written. */
const singleSlashesProtocol = 4;

/** Names are bytes, without the root. */
export interface MeantKey {
  readonly name: string;
  /** Only for a path with a doubled slash. */
  readonly otherSpelling?: string;
}

export function writtenName({ names }: ConsulCall): string {
  return nameBytes(names["key"] ?? "");
}

export function asWritten(name: string): MeantKey {
  return hasDoubledSlash(name) ? { name, otherSpelling: nameWithSingleSlashes(name) } : { name };
}

export function meantKey(call: ConsulCall): MeantKey {
  const key = asWritten(writtenName(call));
  const { name, otherSpelling } = key;
  return otherSpelling === undefined || keepsSlashes(call, name, otherSpelling) ? key : otherKey(key);
}

function keepsSlashes(call: ConsulCall, written: string, single: string): boolean {
  const { caller } = call;
  const has = (range: KeyRange): boolean => Boolean(caller.view.keys(range, { limit: 1 })?.count);
  if (has(rangeOf(call, written))) return true;
  if (has(rangeOf(call, single))) return false;
  // Neither is stored. The written spelling stays where keys, older members or the token's grant use it.
  const folder = written.slice(0, `/${written}`.lastIndexOf("//") + 1);
  const isGranted = (name: string): boolean => caller.rights.sees(keyResource(keyRoots.consul + name)!);
  return (
    has(prefixRange(keyRoots.consul + folder)) ||
    hasOlderMember(caller) ||
    (isGranted(written) && !isGranted(single))
  );
}

/**
 * The key for `acquire` and `release`. A session stays with the key that it holds, because the meaning of a path can change
 * meanwhile. An older member sees only the written key, so a new lock must be there.
 */
export function keyOfLock(call: ConsulCall, session: string): MeantKey {
  const { caller } = call;
  const key = hasOlderMember(caller) ? asWritten(writtenName(call)) : meantKey(call);
  if (key.otherSpelling === undefined) return key;
  const isHeld = ({ name }: MeantKey): boolean =>
    storedKey(caller, name)?.lease === keyRoots.consul + session;
  return [key, otherKey(key)].find(isHeld) ?? key;
}

function otherKey({ name, otherSpelling }: MeantKey): MeantKey {
  return otherSpelling === undefined ? { name } : { name: otherSpelling, otherSpelling: name };
}

function hasOlderMember({ member }: Caller): boolean {
  return member.oldestPeerProtocol() < singleSlashesProtocol;
}

/** The key with this name, or for a list, all keys that begin with it. */
export function rangeOf(call: ConsulCall, name: string): KeyRange {
  const stored = keyRoots.consul + name;
  return hasFlag(call, "recurse") || hasFlag(call, "keys") ? prefixRange(stored) : { name: stored };
}

/** Also if the caller's token does not cover the key. */
export function storedKey({ core }: Caller, name: string): Key | null {
  return core.own.view.key(keyRoots.consul + name);
}
