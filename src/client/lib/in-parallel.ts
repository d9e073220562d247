/** Bounded concurrency, for the command line, the links and the console. */

/**
 * Like `Promise.all` over `items.map(work)`, a few at a time. Starts no more after a failure. The default is low, so
 * that the first copy of a link does not overload the other registry.
 */
export async function inParallel<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
  parallelMax = 8,
): Promise<Result[]> {
  const results: Result[] = [];
  const queue = items.entries();
  let hasFailed = false;
  const worker = async (): Promise<void> => {
    for (const [index, item] of queue) {
      if (hasFailed) return;
      results[index] = await work(item).catch((error: unknown) => {
        hasFailed = true;
        throw error;
      });
    }
  };
  await Promise.all(Array.from({ length: parallelMax }, worker));
  return results;
}
