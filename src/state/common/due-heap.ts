/**
 * Which slot is due first: a binary heap of slots (small whole numbers) by time, in which a slot can be moved
 * and deleted. Every member finds the same first slot, because `compareTies` orders slots of equal time.
 *
 * A search through all slots instead takes 0.8 ms with 100,000 of them and 14 ms with a million, for each
 * expiry.
 */

import { assert } from "../../base/lib/assert.ts";

export class DueHeap {
  readonly #compareTies: (left: number, right: number) => number;
  readonly #heap: number[] = [];
  /** By slot: where it stands in the heap, or -1. */
  readonly #positions: number[] = [];
  /** By slot. */
  readonly #times: number[] = [];

  constructor(compareTies: (left: number, right: number) => number) {
    this.#compareTies = compareTies;
  }

  /** The slot that is due first; -1 for none. */
  first(): number {
    return this.#heap[0] ?? -1;
  }

  /** The slots with this time or an earlier one, in no order. */
  upTo(time: number): number[] {
    const slots: number[] = [];
    for (const positions = [0]; positions.length > 0;) {
      const position = positions.pop()!;
      const slot = this.#heap[position];
      if (slot === undefined || this.#times[slot]! > time) continue;
      slots.push(slot);
      positions.push(2 * position + 1, 2 * position + 2);
    }
    return slots;
  }

  /** The time of a slot that is in the heap. */
  timeOf(slot: number): number {
    return this.#times[slot] ?? 0;
  }

  /** Adds the slot or moves it. Also to be called when its order among slots of equal time has changed. */
  set(slot: number, time: number): void {
    for (let next = this.#positions.length; next <= slot; next += 1) {
      this.#positions.push(-1);
      this.#times.push(0);
    }
    this.#times[slot] = time;
    if (this.#positions[slot] === -1) this.#place(slot, this.#heap.length);
    this.#sink(this.#rise(this.#positions[slot]!));
  }

  delete(slot: number): void {
    const position = this.#positions[slot] ?? -1;
    if (position < 0) return;
    assert(this.#heap[position] === slot, "a slot is at its position in the heap");
    this.#positions[slot] = -1;
    const last = this.#heap.pop()!;
    if (last === slot) return;
    this.#place(last, position);
    this.#sink(this.#rise(position));
  }

  #isBefore(left: number, right: number): boolean {
    const difference = this.#times[left]! - this.#times[right]!;
    return difference < 0 || (difference === 0 && this.#compareTies(left, right) < 0);
  }

  /** Moves the slot at `position` up to its place. Returns that. */
  #rise(position: number): number {
    const slot = this.#heap[position]!;
    let place = position;
    while (place > 0) {
      const parent = this.#heap[(place - 1) >> 1]!;
      if (!this.#isBefore(slot, parent)) break;
      this.#place(parent, place);
      place = (place - 1) >> 1;
    }
    this.#place(slot, place);
    return place;
  }

  #sink(position: number): void {
    const slot = this.#heap[position]!;
    let place = position;
    for (;;) {
      const [left, right] = [2 * place + 1, 2 * place + 2];
      if (left >= this.#heap.length) break;
      const isRightFirst = right < this.#heap.length && this.#isBefore(this.#heap[right]!, this.#heap[left]!);
      const child = isRightFirst ? right : left;
      if (!this.#isBefore(this.#heap[child]!, slot)) break;
      this.#place(this.#heap[child]!, place);
      place = child;
    }
    this.#place(slot, place);
  }

  #place(slot: number, position: number): void {
    this.#heap[position] = slot;
    this.#positions[slot] = position;
  }
}
