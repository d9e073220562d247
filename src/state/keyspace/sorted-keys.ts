/**
 * The keys in order of their names, in arrays of up to 512. So the cost of a range depends only on its keys, and a
 * new key moves only a few others.
 */

import type { StoredKey } from "./stored-key.ts";

const chunkLength = 512;

export class SortedKeys {
  /** None is empty. */
  readonly #chunks: StoredKey[][] = [];

  get(name: string): StoredKey | null {
    const number = this.#chunkOf(name);
    const key = this.#chunks[number]?.[this.#positionIn(number, name)];
    return key?.name === name ? key : null;
  }

  /** Replaces the key of the same name. */
  set(key: StoredKey): void {
    const number = this.#chunkOf(key.name);
    const chunk = this.#chunks[number];
    if (chunk === undefined) return void this.#chunks.push([key]);
    const position = this.#positionIn(number, key.name);
    if (chunk[position]?.name === key.name) chunk[position] = key;
    else chunk.splice(position, 0, key);
    if (chunk.length <= chunkLength) return;
    // Keys often come in order. Then full chunks stay behind.
    const half = position === chunkLength ? chunkLength : chunkLength / 2;
    this.#chunks.splice(number + 1, 0, chunk.splice(half));
  }

  delete(name: string): void {
    if (this.get(name) === null) return;
    const number = this.#chunkOf(name);
    const chunk = this.#chunks[number]!;
    chunk.splice(this.#positionIn(number, name), 1);
    if (chunk.length === 0) this.#chunks.splice(number, 1);
  }

  /** From `name` up to but without `end`. The keys must not change meanwhile. */
  *range(name: string, end: string): Generator<StoredKey> {
    const first = this.#chunkOf(name);
    let position = this.#positionIn(first, name);
    for (let number = first; number < this.#chunks.length; number += 1, position = 0) {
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
    const [first, last] = [this.#chunkOf(name), this.#chunkOf(end)];
    let count = this.#positionIn(last, end) - this.#positionIn(first, name);
    for (let number = first; number < last; number += 1) count += this.#chunks[number]!.length;
    return count;
  }

  *[Symbol.iterator](): Generator<StoredKey> {
    for (const chunk of this.#chunks) yield* chunk;
  }

  /** The last chunk that begins at or before the name, or the first one. */
  #chunkOf(name: string): number {
    return Math.max(0, firstWhere(this.#chunks.length, (i) => this.#chunks[i]![0]!.name > name) - 1);
  }

  /** Where the name is in its chunk, or would be. */
  #positionIn(number: number, name: string): number {
    const chunk = this.#chunks[number] ?? [];
    return firstWhere(chunk.length, (i) => chunk[i]!.name >= name);
  }
}

/** The first position from which on the condition holds, by binary search; `length` for none. */
function firstWhere(length: number, holds: (position: number) => boolean): number {
  let [from, to] = [0, length];
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (holds(middle)) to = middle;
    else from = middle + 1;
  }
  return from;
}
