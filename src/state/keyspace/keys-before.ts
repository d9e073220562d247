/** The keys as they were at an earlier revision: the present ones, with every later change undone. */

import { compareText } from "../../base/lib/names.ts";
import type { ServiceEvent } from "../registry/commands.ts";
import type { KeysEvent } from "./commands.ts";
import type { Keyspace } from "./keyspace.ts";
import type { Key, KeyRange } from "./model.ts";
import { withinLimit, type KeyQuery, type KeysFound } from "./view.ts";

/**
 * Visits the later changes, and of the other keys only as many as `Keyspace.find` does.
 *
 * @param later All events after that revision, in order.
 */
export function keysBefore(
  keyspace: Keyspace,
  later: readonly (ServiceEvent | KeysEvent)[],
  range: KeyRange,
  query: KeyQuery,
): KeysFound {
  const { limit = Infinity, except, exceptAnnouncing } = query;
  const earlier = new Map<string, Key | null>();
  for (const event of later) {
    if (event.type !== "keys") continue;
    for (const { before, after } of event.changes) {
      const { name } = (before ?? after)!;
      if (isWithin(range, name)) earlier.getOrInsert(name, before);
    }
  }
  if (earlier.size === 0) return keyspace.find(range, query);
  const isShown = (key: Key | null): key is Key =>
    key !== null && except?.(key) !== true && exceptAnnouncing?.(key) !== true;
  const restored = [...earlier.values()].filter(isShown);
  const replaced = [...earlier.keys()].filter((name) => isShown(keyspace.keys.get(name))).length;
  const present = keyspace.find(range, { ...query, limit: limit + replaced });
  const keys = [...present.keys.filter(({ name }) => !earlier.has(name)), ...restored];
  keys.sort((left, right) => compareText(left.name, right.name));
  return { keys: withinLimit(keys, query), count: present.count - replaced + restored.length };
}

export function isWithin({ name, end }: KeyRange, key: string): boolean {
  return end === undefined ? key === name : key >= name && key < end;
}
