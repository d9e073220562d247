/** The keys as they were at an earlier revision: the present ones, with every later change undone. */

import { compareText } from "../../base/lib/names.ts";
import type { ServiceEvent } from "../registry/commands.ts";
import type { KeysEvent } from "./commands.ts";
import type { Key, KeyRange } from "./model.ts";

/** @param later All events after that revision, in order. */
export function keysBefore(
  later: readonly (ServiceEvent | KeysEvent)[],
  range: KeyRange,
  present: Iterable<Key>,
): readonly Key[] {
  const keys = new Map<string, Key>();
  for (const key of present) keys.set(key.name, key);
  for (const event of later.toReversed()) {
    if (event.type !== "keys") continue;
    for (const { before, after } of event.changes) {
      const { name } = (before ?? after)!;
      if (!isWithin(range, name)) continue;
      if (before === null) keys.delete(name);
      else keys.set(name, before);
    }
  }
  return [...keys.values()].sort((left, right) => compareText(left.name, right.name));
}

export function isWithin({ name, end }: KeyRange, key: string): boolean {
  return end === undefined ? key === name : key >= name && key < end;
}
