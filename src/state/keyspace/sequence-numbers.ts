/**
 * Numbers ZooKeeper's sequential nodes within one transaction. The next number is the version of the parent's counter.
 *
 * A link or a tool copies a queue with plain creates, which count only the items that are left. So the counter skips
 * past the numbers of such nodes: a new item neither replaces a copied one nor sorts before it.
 */

import { keyRoots, type Key, type KeyRange } from "./model.ts";
import { createdName, parentOf, pathOf } from "./node-names.ts";

const digits = 10;

/** Clients parse the number as a signed integer of 32 bits. */
const numberMax = 2 ** 31 - 1;

/** Exactly ten digits with a leading zero, because names also end in timestamps. */
const copiedNode = new RegExp(`^${keyRoots.zookeeper}\\d.*\\D(0\\d{9})$`, "s");

export function withNumber(name: string, number: number): string {
  return name + String(number).padStart(digits, "0");
}

export class SequenceNumbers {
  readonly #keysIn: (range: KeyRange) => Iterable<Key>;
  /** By the name of a counter: the number of the node that is being created. Its ACL gets the same number. */
  readonly #taken = new Map<string, number>();

  constructor(keysIn: (range: KeyRange) => Iterable<Key>) {
    this.#keysIn = keysIn;
  }

  /** The name with its number, which is at least `version`, the counter's. */
  take(name: string, counter: string, version: number): string {
    const number = this.#taken.getOrInsertComputed(counter, () => this.#firstFree(name, version));
    return withNumber(name, number);
  }

  /** For a new key whose client has given its whole name. */
  noteCreated(name: string): void {
    const [, number] = copiedNode.exec(name) ?? [];
    if (number !== undefined) this.#taken.set(createdName(parentOf(pathOf(name))), Number(number));
  }

  /** For a key that is written now: its lowest version. Above 1 only for a counter. */
  versionFor(name: string): number {
    const taken = this.#taken.get(name) ?? 0;
    this.#taken.delete(name);
    return taken + 1;
  }

  /** The range is empty unless nodes were copied without raising the counter, as earlier releases did. */
  #firstFree(name: string, version: number): number {
    let free = version;
    // The colon comes after the digits.
    for (const key of this.#keysIn({ name: withNumber(name, version), end: `${name}:` })) {
      const ending = key.name.slice(name.length);
      const number = Number(ending);
      if (/^\d{10}$/.test(ending) && (number < numberMax || number === free)) free = number + 1;
    }
    return free;
  }
}
