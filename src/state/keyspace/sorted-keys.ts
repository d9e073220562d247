/**
 * The keys in order of their names, in arrays of up to 512. So the cost of a range depends only on its keys, and a
 * new key moves only a few others.
 */

import type { StoredKey } from "./stored-key.ts";

const chunkLength = 512;

/** Where a name is, or would be. */
interface Place {
  readonly name: string;
  /** Of the last chunk that begins at or before the name, or of the first one. */
  readonly number: number;
  readonly position: number;
}

export class SortedKeys {
  /** None is empty. */
  readonly #chunks: StoredKey[][] = [];
  /** The last search, until a key is added or deleted. A put looks for the same name three times. */
  #found: Place | null = null;

  get(name: string): StoredKey | null {
    const { number, position } = this.#placeOf(name);
    const key = this.#chunks[number]?.[position];
    return key?.name === name ? key : null;
  }

  /** Replaces the key of the same name. */
  set(key: StoredKey): void {
    const { number, position } = this.#placeOf(key.name);
    this.#found = null;
    const chunk = this.#chunks[number];
    if (chunk === undefined) return void this.#chunks.push([key]);
    if (chunk[position]?.name === key.name) chunk[position] = key;
    else chunk.splice(position, 0, key);
    if (chunk.length <= chunkLength) return;
    // Keys often come in order. Then full chunks stay behind.
    const half = position === chunkLength ? chunkLength : chunkLength / 2;
    this.#chunks.splice(number + 1, 0, chunk.splice(half));
  }

  delete(name: string): void {
    if (this.get(name) === null) return;
    const { number, position } = this.#placeOf(name);
    this.#found = null;
    const chunk = this.#chunks[number]!;
    chunk.splice(position, 1);
    if (chunk.length === 0) this.#chunks.splice(number, 1);
  }

  /** Deletes the keys in `range(name, end)`. It visits only their chunks. Returns their number. */
  deleteRange(name: string, end: string): number {
    const count = this.count(name, end);
    if (count === 0) return 0;
    const [first, last] = [this.#placeOf(name), this.#placeOf(end)];
    this.#found = null;
    const before = this.#chunks[first.number]!.slice(0, first.position);
    const after = this.#chunks[last.number]!.slice(last.position);
    const kept = before.length + after.length <= chunkLength ? [before.concat(after)] : [before, after];
    const filled = kept.filter((chunk) => chunk.length > 0);
    this.#chunks.splice(first.number, last.number - first.number + 1, ...filled);
    return count;
  }

  /**
   * Up to `limit` keys of `range(name, end)`: the first ones, or with `fromEnd` the last ones. It copies parts of chunks
   * and reads no key, which saves 25 ms for 100,000 keys.
   */
  list(name: string, end: string, limit = Infinity, fromEnd = false): StoredKey[] {
    const count = this.count(name, end);
    const first = this.#placeOf(name);
    let left = Math.min(limit, count);
    let position = first.position + (fromEnd ? count - left : 0);
    const parts: StoredKey[][] = [];
    for (let { number } = first; left > 0; number += 1) {
      const chunk = this.#chunks[number]!;
      const part = chunk.slice(position, position + left);
      if (part.length > 0) parts.push(part);
      left -= part.length;
      position = Math.max(0, position - chunk.length);
    }
    return ([] as StoredKey[]).concat(...parts);
  }

  /** From `name` up to but without `end`. The keys must not change meanwhile. */
  *range(name: string, end: string): Generator<StoredKey> {
    for (
      let { number, position } = this.#placeOf(name);
      number < this.#chunks.length;
      number += 1, position = 0
    ) {
      const chunk = this.#chunks[number]!;
      for (; position < chunk.length; position += 1) {
        const key = chunk[position]!;
        if (key.name >= end) return;
        yield key;
      }
    }
  }

  /** The number of keys in `range(name, end)`. It visits only their chunks. */
  count(name: string, end: string): number {
    if (end <= name) return 0;
    const [first, last] = [this.#placeOf(name), this.#placeOf(end)];
    let count = last.position - first.position;
    for (let number = first.number; number < last.number; number += 1) count += this.#chunks[number]!.length;
    return count;
  }

  *[Symbol.iterator](): Generator<StoredKey> {
    for (const chunk of this.#chunks) yield* chunk;
  }

  #placeOf(name: string): Place {
    if (this.#found?.name === name) return this.#found;
    const number = Math.max(0, firstWhere(this.#chunks.length, (i) => this.#chunks[i]![0]!.name > name) - 1);
    const chunk = this.#chunks[number] ?? [];
    return (this.#found = {
      name,
      number,
      position: firstWhere(chunk.length, (i) => chunk[i]!.name >= name),
    });
  }
}

/** The first position from which on the condition holds, by binary search; `length` for none. */
function firstWhere(length: number, isMet: (position: number) => boolean): number {
  let [from, to] = [0, length];
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (isMet(middle)) to = middle;
    else from = middle + 1;
  }
  return from;
}
