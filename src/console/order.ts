/** Sorts names as people count: web-9 before web-10, and 10.0.0.9 before 10.0.0.10. */

import { compareText } from "../base/lib/names.ts";

/** Every draw sorts again, and `Intl.Collator` takes 160 ms for 20,000 ids. */
const keys = new Map<string, string>();
const keysMax = 100_000;

export function compareNames(left: string, right: string): number {
  return compareText(keyOf(left), keyOf(right)) || compareText(left, right);
}

function keyOf(name: string): string {
  const known = keys.get(name);
  if (known !== undefined) return known;
  if (keys.size >= keysMax) keys.clear();
  // A number begins with its length, so that a longer one comes later.
  const key = name
    .toLowerCase()
    .replaceAll(/0*(\d+)/g, (_, digits: string) => String(digits.length).padStart(3, "0") + digits);
  keys.set(name, key);
  return key;
}
