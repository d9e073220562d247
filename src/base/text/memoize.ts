/** Keeps the results of a function for the texts that it was called with lately. */

import { LRUCache } from "lru-cache";

/** Longer texts seldom come again. */
const charsMax = 256;
const resultsMax = 1_000;

/**
 * `compute` must return the same result for the same text, whatever its other arguments are. Errors and undefined are
 * not kept.
 */
export function memoize<More extends readonly unknown[], Result>(
  compute: (text: string, ...more: More) => Result,
): (text: string, ...more: More) => Result {
  const known = new LRUCache<string, Result & {}, { readonly more: More }>({
    // With `max`, each of the many caches would allocate all its places at once.
    maxSize: resultsMax,
    sizeCalculation: () => 1,
    memoMethod: (text, _stale, { context }) => compute(text, ...context.more)!,
  });
  return (text, ...more) =>
    text.length > charsMax ? compute(text, ...more) : known.memo(text, { context: { more } });
}
