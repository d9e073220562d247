/**
 * What the cluster keeps for a while and may drop early, in order of age and by the token that it counts for. When
 * there is too much, the token with the largest share gives up its oldest item, so it cannot push out those of others.
 *
 * The choice depends on nothing but the items, so a member that has loaded a snapshot makes the same choice.
 */

import { assert } from "../../base/lib/assert.ts";
import { AgedMap } from "../../base/lib/aged-map.ts";
import { compareText } from "../../base/lib/names.ts";
import { DueHeap } from "./due-heap.ts";
import type { Pool, Usage } from "./usage.ts";

interface Share<Key, Value> {
  readonly owner: string | null;
  /** Its place in the heap. It differs between members. */
  readonly slot: number;
  readonly items: AgedMap<Key, Value>;
  bytes: number;
}

interface Item<Key, Value> {
  readonly value: Value;
  readonly bytes: number;
  readonly share: Share<Key, Value>;
}

export class FairQueue<Key, Value> {
  readonly #pool: Pool;
  readonly #usage: Usage;
  readonly #items = new AgedMap<Key, Item<Key, Value>>();
  readonly #shares = new Map<string | null, Share<Key, Value>>();
  readonly #bySlot: Share<Key, Value>[] = [];
  readonly #freeSlots: number[] = [];
  readonly #largest = new DueHeap((left, right) =>
    compareText(this.#bySlot[left]!.owner ?? "", this.#bySlot[right]!.owner ?? ""),
  );

  constructor(pool: Pool, usage: Usage) {
    this.#pool = pool;
    this.#usage = usage;
  }

  get size(): number {
    return this.#items.size;
  }

  get(key: Key): Value | null {
    return this.#items.get(key)?.value ?? null;
  }

  oldest(): Value | null {
    return this.#items.oldest()?.value ?? null;
  }

  /** See `AgedMap.tooOld`. */
  *tooOld(limit: number, isTooOld: (value: Value) => boolean): Generator<Value> {
    for (const { value } of this.#items.tooOld(limit, (item) => isTooOld(item.value))) yield value;
  }

  oldestOfLargestShare(): Value | null {
    return this.#bySlot[this.#largest.first()]?.items.oldest() ?? null;
  }

  /** The token's oldest item, if its items take more than this. Its only item is never too much. */
  oldestBeyond(owner: string, bytesMax: number): Value | null {
    const share = this.#shares.get(owner);
    return share !== undefined && share.bytes > bytesMax && share.items.size > 1
      ? share.items.oldest()
      : null;
  }

  /** Adds the newest item. All items without an owner are one share. */
  set(key: Key, value: Value, owner: string | null, bytes: number): void {
    this.delete(key);
    const share = this.#shares.get(owner) ?? this.#open(owner);
    share.items.set(key, value);
    this.#items.set(key, { value, bytes, share });
    this.#count(share, 1, bytes);
  }

  delete(key: Key): void {
    const item = this.#items.get(key);
    if (item === null) return;
    this.#items.delete(key);
    item.share.items.delete(key);
    this.#count(item.share, -1, -item.bytes);
  }

  #open(owner: string | null): Share<Key, Value> {
    const slot = this.#freeSlots.pop() ?? this.#bySlot.length;
    const share = { owner, slot, items: new AgedMap<Key, Value>(), bytes: 0 };
    this.#bySlot[slot] = share;
    this.#shares.set(owner, share);
    return share;
  }

  #count(share: Share<Key, Value>, count: 1 | -1, bytes: number): void {
    share.bytes += bytes;
    this.#usage.addToPool(this.#pool, share.owner, count, bytes);
    if (share.items.size > 0) return this.#largest.set(share.slot, -share.bytes);
    assert(share.bytes === 0, "a share without items has no bytes");
    this.#largest.delete(share.slot);
    this.#shares.delete(share.owner);
    this.#freeSlots.push(share.slot);
  }
}
