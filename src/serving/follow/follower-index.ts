/** Finds the watches that an event can concern, at a cost that does not depend on how many others there are. */

import type { KeyRange } from "../../state/keyspace/model.ts";
import type { RegistryEvent } from "../../state/machine/commands.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { shownService } from "../../protocols/common/keys/consumer-keys.ts";

/** Most watches have the same range as others. */
export interface SameRange<Watch> {
  readonly range: KeyRange;
  readonly watches: Set<Watch>;
}

export class WatchIndex<Watch extends { readonly range: KeyRange }> {
  readonly #ranges = new Map<string, SameRange<Watch>>();
  /** By the prefix that all keys of the range have. */
  readonly #byKey = new ByPrefix<SameRange<Watch>>();
  /** The ranges in which consumers see instances, by the prefix of the services. */
  readonly #byService = new ByPrefix<SameRange<Watch>>();

  get isEmpty(): boolean {
    return this.#ranges.size === 0;
  }

  *all(): Generator<Watch> {
    for (const { watches } of this.#ranges.values()) yield* watches;
  }

  add(watch: Watch): void {
    const { range } = watch;
    const known = this.#ranges.get(idOf(range));
    if (known !== undefined) return void known.watches.add(watch);
    const same = { range, watches: new Set([watch]) };
    this.#ranges.set(idOf(range), same);
    this.#byKey.add(commonPrefix(range), same);
    const service = shownService(range);
    if (service !== null) this.#byService.add(service, same);
  }

  delete(watch: Watch): void {
    const { range } = watch;
    const same = this.#ranges.get(idOf(range));
    if (same?.watches.delete(watch) !== true || same.watches.size > 0) return;
    this.#ranges.delete(idOf(range));
    this.#byKey.delete(commonPrefix(range), same);
    const service = shownService(range);
    if (service !== null) this.#byService.delete(service, same);
  }

  near(event: RegistryEvent, registry: MachineView): ReadonlySet<SameRange<Watch>> {
    const found = new Set<SameRange<Watch>>();
    if (event.type === "keys")
      for (const { before, after } of event.changes) this.#byKey.collect((after ?? before)!.name, found);
    else if (event.type === "delete") this.#byService.collect(event.service, found);
    else if (event.type === "put") {
      this.#byService.collect(event.instance.service, found);
      const name = registry.keyNameOf(event.instance);
      if (name !== null) this.#byKey.collect(name, found);
    }
    return found;
  }
}

function idOf({ name, end }: KeyRange): string {
  return JSON.stringify([name, end]);
}

function commonPrefix({ name, end = name }: KeyRange): string {
  let length = 0;
  while (length < name.length && name[length] === end[length]) length += 1;
  return name.slice(0, length);
}

/** Longer prefixes are cut, which bounds the look-ups for one name. */
const prefixLengthMax = 256;

class ByPrefix<Value> {
  /** By the length of the prefix, and then by the prefix. */
  readonly #values = new Map<number, Map<string, Set<Value>>>();

  add(whole: string, value: Value): void {
    const prefix = whole.slice(0, prefixLengthMax);
    const ofLength = this.#values.get(prefix.length) ?? new Map<string, Set<Value>>();
    this.#values.set(prefix.length, ofLength);
    ofLength.set(prefix, (ofLength.get(prefix) ?? new Set()).add(value));
  }

  delete(whole: string, value: Value): void {
    const prefix = whole.slice(0, prefixLengthMax);
    const ofLength = this.#values.get(prefix.length);
    const values = ofLength?.get(prefix);
    values?.delete(value);
    if (values?.size === 0) ofLength?.delete(prefix);
    if (ofLength?.size === 0) this.#values.delete(prefix.length);
  }

  /** Adds the values of all prefixes of the name. */
  collect(name: string, found: Set<Value>): void {
    for (const [length, ofLength] of this.#values) {
      const values = length > name.length ? undefined : ofLength.get(name.slice(0, length));
      if (values !== undefined) for (const value of values) found.add(value);
    }
  }
}
