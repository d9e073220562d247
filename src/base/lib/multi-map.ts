/** Objects by name, for indexes in which most names have one object, and a few have very many. */

export class MultiMap<Value extends object> {
  /** A set for each name would double the memory of an index. */
  readonly #byName = new Map<string, Value | Set<Value>>();

  /** In the order in which they were added. */
  get(name: string): readonly Value[] {
    const found = this.#byName.get(name);
    return found instanceof Set ? [...found] : found === undefined ? [] : [found];
  }

  add(name: string, value: Value): void {
    const found = this.#byName.get(name);
    if (found instanceof Set) found.add(value);
    else this.#byName.set(name, found === undefined ? value : new Set([found, value]));
  }

  delete(name: string, value: Value): void {
    const found = this.#byName.get(name);
    if (found === value || (found instanceof Set && found.delete(value) && found.size === 0))
      this.#byName.delete(name);
  }

  clear(): void {
    this.#byName.clear();
  }
}
