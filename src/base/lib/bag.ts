/**
 * A set of things that come and go with every request, such as writes that wait for a response.
 *
 * A `Set` or `Map` would keep finished requests in memory until the next full garbage collection, which costs a sixth of
 * a busy member's throughput. Each has a table, which is replaced when it is full, and V8 keeps a pointer from the old
 * table to the new one. Once V8 treats one of them as long-lived, whatever is put in later counts as used too, with all
 * that it refers to.
 */

/** What can be in a bag, and in one only. */
export interface InBag {
  /** Where it is, or -1. Only the bag changes it. */
  place: number;
}

export class Bag<Item extends InBag> {
  readonly #items: Item[] = [];

  get size(): number {
    return this.#items.length;
  }

  add(item: Item): void {
    item.place = this.#items.push(item) - 1;
  }

  has(item: Item): boolean {
    return this.#items[item.place] === item;
  }

  /** Returns whether it was there. */
  delete(item: Item): boolean {
    if (!this.has(item)) return false;
    const { place } = item;
    const last = this.#items.pop()!;
    if (last !== item) {
      this.#items[place] = last;
      last.place = place;
    }
    item.place = -1;
    return true;
  }

  find(matches: (item: Item) => boolean): Item | null {
    return this.#items.find(matches) ?? null;
  }

  /** Roughly from the newest to the oldest. Any of them may be deleted meanwhile. */
  *[Symbol.iterator](): Generator<Item, void> {
    for (let i = this.#items.length - 1; i >= 0; i -= 1) {
      const item = this.#items[i];
      if (item !== undefined) yield item;
    }
  }
}
