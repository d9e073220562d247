/** Tells listeners when a service changes. It runs after the turn in which the member applied the change. */

import { joinNames } from "../../base/lib/names.ts";
import { isOfService, type RegistryEvent } from "../../state/machine/commands.ts";
import type { RegistryMember } from "../../cluster/replica/registry-member.ts";

/** A service; with an empty name, any service in the namespace; or `others`: anything that is not a service. */
export type Changing = { readonly namespace: string; readonly service: string } | "others";

export class Changes {
  readonly #member: Pick<RegistryMember, "registry">;
  readonly #reportBug: (error: unknown) => void;
  readonly #listeners = new Map<string, Set<() => void>>();
  #collected: RegistryEvent[] = [];
  #revision: number;

  constructor(member: Pick<RegistryMember, "registry">, reportBug: (error: unknown) => void) {
    this.#member = member;
    this.#reportBug = reportBug;
    this.#revision = member.registry.revision;
  }

  /** Listeners have been told every change up to this revision. */
  get revision(): number {
    return this.#revision;
  }

  /** Calls `listener` once for each turn in which one of these has changed. Returns how to stop. */
  listen(awaited: readonly Changing[], listener: () => void): () => void {
    const keys = awaited.map(keyOf);
    for (const key of keys) this.#listeners.set(key, (this.#listeners.get(key) ?? new Set()).add(listener));
    return () => {
      for (const key of keys) {
        const listeners = this.#listeners.get(key);
        listeners?.delete(listener);
        if (listeners?.size === 0) this.#listeners.delete(key);
      }
    };
  }

  /** The member is still applying entries. Their changes are told together, right afterwards. */
  collect(events: readonly RegistryEvent[]): void {
    if (this.#collected.length === 0) setImmediate(() => this.tell());
    for (const event of events) this.#collected.push(event);
  }

  /** Call it regularly too: a snapshot from the leader changes the state without events. */
  tell(): void {
    const { revision } = this.#member.registry;
    const fresh = this.#collected.filter((event) => event.revision > this.#revision);
    const isComplete = fresh.length === revision - this.#revision;
    this.#collected = [];
    const keys = this.#listeners.size > 0 && isComplete ? fresh.flatMap(keysOf) : this.#listeners.keys();
    const listeners = new Set([...new Set(keys)].flatMap((key) => [...(this.#listeners.get(key) ?? [])]));
    for (const listener of listeners) {
      try {
        listener();
      } catch (error) {
        this.#reportBug(error);
      }
    }
    this.#revision = revision;
  }
}

function keyOf(changing: Changing): string {
  return typeof changing === "string" ? changing : joinNames(changing.namespace, changing.service);
}

function keysOf(event: RegistryEvent): readonly string[] {
  if (!isOfService(event)) return [keyOf("others")];
  const { namespace, service } = event.type === "put" ? event.instance : event;
  return [keyOf({ namespace, service }), keyOf({ namespace, service: "" })];
}
