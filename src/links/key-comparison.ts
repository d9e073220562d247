/**
 * The one comparison of two sides' persistent keys. The link's state, its alert, the dry run, `links reverse`,
 * `links settle` and `links status` all rest on it. No I/O.
 */

import { isIP } from "node:net";
import { isDeepStrictEqual } from "node:util";
import { isPersistent, isShared, type Key, type KeyEntry } from "./keys.ts";

type Keys = ReadonlyMap<string, KeyEntry>;

/** What two sides have under one name. At least one of the two is a persistent key. */
export interface Pair {
  readonly name: string;
  readonly original: KeyEntry | undefined;
  readonly present: KeyEntry | undefined;
}

/** Every selected name of either side, once. */
export function* pairsOf(source: Keys, target: Keys, isSelected: (key: Key) => boolean): Generator<Pair> {
  const counts = (entry: KeyEntry | undefined): boolean =>
    entry !== undefined && isPersistent(entry.value) && isSelected(entry.value);
  for (const [name, original] of source) {
    const present = target.get(name);
    if (counts(original) || counts(present)) yield { name, original, present };
  }
  for (const [name, present] of target)
    if (!source.has(name) && counts(present)) yield { name, original: undefined, present };
}

/** A key that is missing or unreadable equals nothing. */
export function areEqual(left: KeyEntry | undefined, right: KeyEntry | undefined): boolean {
  if (left === undefined || left.digest !== right?.digest || left.value.isUnreadable) return false;
  const [one, other] = [left.value.extras, right.value.extras];
  return one === undefined || other === undefined || isDeepStrictEqual(one, other);
}

/** Why nothing may be written for this pair, whichever value is the right one. */
export function obstacleOf({ original, present }: Pair): string | undefined {
  if (present?.value.isUnreadable) return present.value.unsupported;
  if ([original, present].some((entry) => entry !== undefined && !isPersistent(entry.value)))
    return "the two sides have different values, and a client holds one, perhaps as a lock";
  return original?.value.unsupported;
}

const dubboFolder = /^\/.+\/(?:providers|consumers|configurators|routers|mapping|metadata)$/;
/** They stay when their last provider has gone. */
const frameworkFolder = /^\/(?:dubbo|services(?:\/[^/]+)?)$/;

/**
 * The znodes that only hold others, so that a side loses nothing by lacking them. Any other empty znode counts as a key,
 * because its name may be the data.
 */
export function foldersIn(keys: Keys): ReadonlySet<string> {
  const parentOf = (path: string): string => path.slice(0, path.lastIndexOf("/"));
  const folders = new Set<string>();
  for (const { id, value } of keys.values()) {
    if (keys.get(parentOf(id))?.value.isBareNode) folders.add(parentOf(id));
    if (value.isBareNode && frameworkFolder.test(id)) folders.add(id);
    if (!dubboFolder.test(id) && !isShared(value)) continue;
    for (let path = id; path.startsWith("/"); path = parentOf(path)) {
      const key = keys.get(path)?.value;
      // Curator writes its own IP address into a znode that is created without data.
      if (key?.isBareNode || (key?.isBareNode === false && isIP(key.bytes.toString()) !== 0))
        folders.add(path);
    }
  }
  return folders;
}
