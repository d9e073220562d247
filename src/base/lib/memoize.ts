/** Keeps the results of a function for the texts that it was called with lately. */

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
  const known = new Map<string, Result>();
  return (text, ...more) => {
    const before = known.get(text);
    if (before !== undefined) return before;
    const result = compute(text, ...more);
    if (result === undefined || text.length > charsMax) return result;
    // Clearing everything is cheaper than keeping track of the order of use.
    if (known.size >= resultsMax) known.clear();
    known.set(text, result);
    return result;
  };
}
