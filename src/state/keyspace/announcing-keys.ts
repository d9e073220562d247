/** The names of the keys that announce each instance, by its incarnation. Each key's record has that incarnation. */

import { isInForce } from "../common/versions.ts";
import type { StoredKey } from "./stored-key.ts";

export class AnnouncingKeys {
  readonly #inForce: { readonly commandVersion: number };
  /** Nearly all instances have one key, which needs no set. */
  readonly #names = new Map<number, string | Set<string>>();
  /**
   * Before the rule `severalKeys`: the only key that counts, for instances that have had several. It is the one that
   * was written last, and null once that is gone. No record holds this, so `findSoleKeys` works it out at load.
   */
  readonly #sole = new Map<number, string | null>();

  constructor(inForce: { readonly commandVersion: number }) {
    this.#inForce = inForce;
  }

  /** Sorted. */
  namesOf(incarnation: number): readonly string[] {
    const names = this.#counting(incarnation);
    return typeof names === "string" ? [names] : [...(names ?? [])].sort();
  }

  has({ incarnation, name }: StoredKey): boolean {
    const names = this.#counting(incarnation);
    return names instanceof Set ? names.has(name) : names === name;
  }

  add({ incarnation, name }: StoredKey): void {
    const known = this.#names.get(incarnation);
    if (known === undefined) return void this.#names.set(incarnation, name);
    this.#names.set(incarnation, (typeof known === "string" ? new Set([known]) : known).add(name));
    this.setSole(incarnation, name);
  }

  delete({ incarnation, name }: StoredKey): void {
    const known = this.#names.get(incarnation);
    if (known instanceof Set) known.delete(name);
    if (known === name || (known instanceof Set && known.size === 0)) this.#forget(incarnation);
    else if (this.#sole.get(incarnation) === name) this.#sole.set(incarnation, null);
  }

  /** The instance stays when its keys go, which they must do in the same command. */
  detach(incarnation: number): void {
    if (isInForce("severalKeys", this.#inForce)) this.#forget(incarnation);
    else this.setSole(incarnation, null);
  }

  /** With the keys that do not count before the rule `severalKeys`. In no order. */
  *entries(): Generator<readonly [incarnation: number, names: readonly string[]]> {
    for (const [incarnation, names] of this.#names)
      yield [incarnation, typeof names === "string" ? [names] : [...names]];
  }

  setSole(incarnation: number, name: string | null): void {
    if (!isInForce("severalKeys", this.#inForce)) this.#sole.set(incarnation, name);
  }

  #counting(incarnation: number): string | ReadonlySet<string> | null {
    const hasSole = !isInForce("severalKeys", this.#inForce) && this.#sole.has(incarnation);
    return (hasSole ? this.#sole : this.#names).get(incarnation) ?? null;
  }

  #forget(incarnation: number): void {
    this.#names.delete(incarnation);
    this.#sole.delete(incarnation);
  }
}
