/**
 * A map that knows its oldest entry. Setting a key again makes it the newest.
 *
 * A Map keeps the order too, but cannot find its first entry quickly: `values().next()` walks over everything
 * that was deleted before it. As a queue of 100,000 entries it takes 0.3 ms for each.
 */

interface Entry<Key, Value> {
  readonly key: Key;
  readonly value: Value;
  older: Entry<Key, Value> | null;
  newer: Entry<Key, Value> | null;
}

export class AgedMap<Key, Value> {
  readonly #entries = new Map<Key, Entry<Key, Value>>();
  #oldest: Entry<Key, Value> | null = null;
  #newest: Entry<Key, Value> | null = null;

  get size(): number {
    return this.#entries.size;
  }

  get(key: Key): Value | null {
    return this.#entries.get(key)?.value ?? null;
  }

  oldest(): Value | null {
    return this.#oldest?.value ?? null;
  }

  set(key: Key, value: Value): void {
    this.delete(key);
    const entry = { key, value, older: this.#newest, newer: null };
    if (this.#newest === null) this.#oldest = entry;
    else this.#newest.newer = entry;
    this.#newest = entry;
    this.#entries.set(key, entry);
  }

  delete(key: Key): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    if (entry.older === null) this.#oldest = entry.newer;
    else entry.older.newer = entry.newer;
    if (entry.newer === null) this.#newest = entry.older;
    else entry.newer.older = entry.older;
  }

  deleteOldest(): void {
    if (this.#oldest !== null) this.delete(this.#oldest.key);
  }

  /** The oldest first. Each may be deleted when its turn comes. */
  *values(): Generator<Value> {
    for (let entry = this.#oldest; entry !== null; entry = entry.newer) yield entry.value;
  }

  /** Up to `limit` of the oldest values that are too old. Each may be deleted when its turn comes. */
  *tooOld(limit: number, isTooOld: (value: Value) => boolean): Generator<Value> {
    let left = limit;
    for (const value of this.values()) {
      if (left === 0 || !isTooOld(value)) return;
      left -= 1;
      yield value;
    }
  }
}
