/** Long work as a generator that yields between its steps, so that other work can get its turn in between. */

export type Steps<Result> = Generator<undefined, Result>;

/** Few enough for a step with the largest instances, and many enough that the steps cost nothing. */
export const itemsPerStep = 32;

/** Takes up to `count` steps. Returns the result once the work is done, and null before. */
export function takeSteps<Result extends object>(work: Steps<Result>, count: number): Result | null {
  for (let i = 0; i < count; i += 1) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
  return null;
}

/** Takes all steps now. */
export function finish<Result>(work: Steps<Result>): Result {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

export function* forEachInSteps<Item>(items: Iterable<Item>, visit: (item: Item) => unknown): Steps<void> {
  let count = 0;
  for (const item of items) {
    visit(item);
    if ((count += 1) % itemsPerStep === 0) yield;
  }
}

/** Leaves out the items for which `convert` returns undefined. */
export function* mapInSteps<Item, Result>(
  items: Iterable<Item>,
  convert: (item: Item) => Result | undefined,
): Steps<Result[]> {
  const results: Result[] = [];
  yield* forEachInSteps(items, (item) => {
    const result = convert(item);
    if (result !== undefined) results.push(result);
  });
  return results;
}

export function filterInSteps<Item>(items: Iterable<Item>, isKept: (item: Item) => boolean): Steps<Item[]> {
  return mapInSteps(items, (item) => (isKept(item) ? item : undefined));
}

export function* groupInSteps<Item>(
  items: Iterable<Item>,
  nameOf: (item: Item) => string,
): Steps<Map<string, Item[]>> {
  const groups = new Map<string, Item[]>();
  yield* forEachInSteps(items, (item) => {
    groups.getOrInsertComputed(nameOf(item), () => []).push(item);
  });
  return groups;
}

const sortedPerStep = 2_048;

/** A merge sort. Equal items keep their order. */
export function* sortInSteps<Item>(
  items: readonly Item[],
  compare: (left: Item, right: Item) => number,
): Steps<Item[]> {
  if (items.length <= sortedPerStep) return items.toSorted(compare);
  const middle = items.length >>> 1;
  const left = yield* sortInSteps(items.slice(0, middle), compare);
  yield;
  const right = yield* sortInSteps(items.slice(middle), compare);
  const merged: Item[] = [];
  let [l, r] = [0, 0];
  while (l < left.length && r < right.length) {
    if (merged.length % sortedPerStep === 0) yield;
    merged.push(compare(left[l]!, right[r]!) <= 0 ? left[l++]! : right[r++]!);
  }
  return merged.concat(left.slice(l), right.slice(r));
}
