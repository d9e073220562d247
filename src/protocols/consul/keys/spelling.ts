/**
 * The key that a path means. A path with a doubled slash has two spellings: the written one, and Consul's with single
 * slashes. It means the spelling that is stored, and the written one if both are.
 */

import { nameWithSingleSlashes } from "../../../base/lib/slashes.ts";
import type { Caller } from "../../../serving/contract.ts";
import { keyResource } from "../../../serving/access/key-resources.ts";
import type { Resource } from "../../../serving/access/rights.ts";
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

export function meantKey(call: ConsulCall): MeantKey {
  const written = writtenName(call);
  if (!written.startsWith("/") && !written.includes("//")) return { name: written };
  const single = nameWithSingleSlashes(written);
  return keepsSlashes(call, written, single)
    ? { name: written, otherSpelling: single }
    : { name: single, otherSpelling: written };
}

function keepsSlashes(call: ConsulCall, written: string, single: string): boolean {
  const { caller } = call;
  const has = (range: KeyRange): boolean => Boolean(caller.view.keys(range, { limit: 1 })?.count);
  if (has(rangeOf(call, written))) return true;
  if (has(rangeOf(call, single))) return false;
  // Neither is stored. The written spelling stays where keys, older members or the token's grant use it.
  const folder = written.slice(0, `/${written}`.lastIndexOf("//") + 1);
  const isGranted = (name: string): boolean => caller.rights.sees(resourceOf(name));
  return (
    has(prefixRange(keyRoots.consul + folder)) ||
    hasOlderMember(caller) ||
    (isGranted(written) && !isGranted(single))
  );
}

/**
 * The keys that `acquire` takes together. Which spelling a path means can change while the lock is held. So a lock always
 * takes the single spelling, and also the written one if other clients may take that alone.
 */
export function keysToLock(call: ConsulCall, key: MeantKey): readonly MeantKey[] {
  const { caller } = call;
  const isWrittenInUse = key.name === writtenName(call) || hasOlderMember(caller);
  return spellingsOf(key).filter(
    (one) => one === key || (isWrittenInUse && caller.rights.may("write", resourceOf(one.name))),
  );
}

/** The keys that `release` frees together: those that the session holds, or else the meant one, which refuses. */
export function keysToUnlock({ caller }: ConsulCall, key: MeantKey, session: string): readonly MeantKey[] {
  const held = spellingsOf(key).filter(
    ({ name }) => storedKey(caller, name)?.lease === keyRoots.consul + session,
  );
  return held.length > 0 ? held : [key];
}

function spellingsOf(key: MeantKey): readonly MeantKey[] {
  const { name, otherSpelling } = key;
  return otherSpelling === undefined ? [key] : [key, { name: otherSpelling, otherSpelling: name }];
}

function hasOlderMember({ member }: Caller): boolean {
  return member.oldestPeerProtocol() < singleSlashesProtocol;
}

function resourceOf(name: string): Resource {
  return keyResource(keyRoots.consul + name)!;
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
