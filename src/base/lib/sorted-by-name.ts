/**
 * Items in the order of their names. Changes are gathered and merged in together, so a change costs little, and reading
 * never has to sort more than a sixteenth of the items.
 */

import { compareText } from "./names.ts";

export class SortedByName<Item> {
  readonly #nameOf: (item: Item) => string;
  #items: readonly Item[] = [];
  /** Null stands for a removal. */
  #changes: Map<string, Item | null> | null = null;

  constructor(nameOf: (item: Item) => string) {
    this.#nameOf = nameOf;
  }

  /** Later changes leave this array as it is. */
  get items(): readonly Item[] {
    this.#merge();
    return this.#items;
  }

  /** Null removes the item. */
  set(name: string, item: Item | null): void {
    (this.#changes ??= new Map()).set(name, item);
    if (this.#changes.size > this.#items.length / 16) this.#merge();
  }

  #merge(): void {
    if (this.#changes === null) return;
    const [before, merged] = [this.#items, [] as Item[]];
    let next = 0;
    for (const name of [...this.#changes.keys()].sort(compareText)) {
      const position = positionOf(before, name, this.#nameOf);
      while (next < position) merged.push(before[next++]!);
      if (next < before.length && this.#nameOf(before[next]!) === name) next += 1;
      const item = this.#changes.get(name)!;
      if (item !== null) merged.push(item);
    }
    // Unlike `push`, this leaves no spare room in the array.
    this.#items = merged.concat(before.slice(next));
    this.#changes = null;
  }
}

/** Where the name is among sorted items, or would be. */
export function positionOf<Item>(
  items: readonly Item[],
  name: string,
  nameOf: (item: Item) => string,
): number {
  let [first, end] = [0, items.length];
  while (first < end) {
    const middle = (first + end) >>> 1;
    if (compareText(nameOf(items[middle]!), name) < 0) first = middle + 1;
    else end = middle;
  }
  return first;
}
