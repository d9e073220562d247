/** The conditions of transactions. */

import type { Comparison, Key } from "./model.ts";

/** `keys` are the keys in the range of the comparison. */
export function isTrueForAll(comparison: Comparison, keys: Iterable<Key>): boolean {
  let isEmpty = true;
  for (const key of keys) {
    isEmpty = false;
    if (!isTrue(comparison, key)) return false;
  }
  return !isEmpty || isTrue(comparison, null);
}

/** `key`: null for a missing one. */
function isTrue({ target, is, value }: Comparison, key: Key | null): boolean {
  if (target === "value") {
    if (key === null) return false;
    return isOrdered(is, Buffer.compare(key.value, value));
  }
  const actual = key?.[target] ?? (target === "lease" ? "" : 0);
  return isOrdered(is, actual === value ? 0 : actual < value ? -1 : 1);
}

function isOrdered(is: Comparison["is"], order: number): boolean {
  switch (is) {
    case "=":
      return order === 0;
    case "!=":
      return order !== 0;
    case "<":
      return order < 0;
    case ">":
      return order > 0;
  }
}
