/** Registrations by something that their instances have, such as their node. */

import { assert } from "../../../base/lib/assert.ts";
import type { Instance } from "../model.ts";
import type { Registration } from "./registration.ts";

export class InstanceIndex {
  readonly #keyOf: (instance: Instance) => string | null;
  /** Most keys have one instance, and a set takes four times the memory of an entry here. */
  readonly #byKey = new Map<string, Registration | Set<Registration>>();

  /** `keyOf`: null for an instance that is left out. */
  constructor(keyOf: (instance: Instance) => string | null) {
    this.#keyOf = keyOf;
  }

  add(registration: Registration): void {
    const key = this.#keyOf(registration.instance);
    if (key === null) return;
    const known = this.#byKey.get(key);
    if (known instanceof Set) known.add(registration);
    else this.#byKey.set(key, known === undefined ? registration : new Set([known, registration]));
  }

  /** To be called while the registration still has the instance that it was added with. */
  delete(registration: Registration): void {
    const key = this.#keyOf(registration.instance);
    if (key === null) return;
    const known = this.#byKey.get(key);
    const isThere = known instanceof Set ? known.has(registration) : known === registration;
    assert(isThere, "a registration leaves an index under the key with which it was added");
    if (known instanceof Set && known.size > 1) known.delete(registration);
    else this.#byKey.delete(key);
  }

  /** In no order. */
  on(key: string): Registration[] {
    const known = this.#byKey.get(key);
    return known instanceof Set ? [...known] : known === undefined ? [] : [known];
  }
}
