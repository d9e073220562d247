/** The addresses of all gRPC connections at one member, so that a change of an instance finds its providers. */

import type { Caller, Core } from "../../../serving/contract.ts";
import { selectServices } from "../../../serving/follow/selection.ts";
import type { RegistryEvent } from "../../../state/machine/commands.ts";
import { keyText } from "../../../state/registry/data/registration.ts";
import type { InstanceKey } from "../../../state/registry/model.ts";

interface Restorable {
  readonly key: InstanceKey;
  /** Called after each change of the instance. */
  restore(): void;
}

export class ProvidedAddresses {
  readonly writer: Caller;
  readonly #byKey = new Map<string, readonly Restorable[]>();

  constructor(core: Core) {
    this.writer = core.own;
    this.writer.follow(selectServices(), {
      changed: (_, events) => events.forEach((event) => this.#restore(event)),
    });
  }

  add(address: Restorable): void {
    const key = keyText(address.key);
    this.#byKey.set(key, [...(this.#byKey.get(key) ?? []), address]);
  }

  delete(address: Restorable): void {
    const key = keyText(address.key);
    const others = this.#byKey.get(key)?.filter((one) => one !== address) ?? [];
    if (others.length > 0) this.#byKey.set(key, others);
    else this.#byKey.delete(key);
  }

  #restore(event: RegistryEvent): void {
    if (event.type !== "put" && event.type !== "delete") return;
    for (const address of this.#byKey.get(keyText(event.type === "put" ? event.instance : event)) ?? [])
      address.restore();
  }
}
