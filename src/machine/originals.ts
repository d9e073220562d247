/**
 * In a running member, events and kept results share their instances and keys with the state and with each other.
 * Records hold a copy in each place. Loading takes the original for each copy, or else a member would need up to three
 * times as much memory after a restart as before it.
 */

import type { Key, KeyChange } from "../keyspace/model.ts";
import type { RegistryResult } from "../registry/commands.ts";
import { changedFields } from "../registry/declaration.ts";
import type { Instance } from "../registry/model.ts";
import type { CommandResult, RegistryEvent } from "./commands.ts";
import type { MachineState } from "./state.ts";

export class Originals {
  readonly #state: MachineState;
  /** The latest copies that have no original in the state: instances by incarnation, keys by name. */
  readonly #instances = new Map<number, Instance>();
  readonly #keys = new Map<string, Key>();

  /** @param state With all its instances and keys. */
  constructor(state: MachineState) {
    this.#state = state;
  }

  /** In order of revision. */
  event(event: RegistryEvent): RegistryEvent {
    if (event.type === "put") return { ...event, instance: this.#instance(event.instance) };
    if (event.type !== "keys") return event;
    return { ...event, changes: event.changes.map((change) => this.#change(change)) };
  }

  /** After all events. */
  result(result: CommandResult): CommandResult {
    if (!result.ok) return result;
    if (result.kind === "batch")
      return { ...result, results: result.results.map((one) => this.result(one) as RegistryResult) };
    return "instance" in result ? { ...result, instance: this.#instance(result.instance) } : result;
  }

  #instance(copy: Instance): Instance {
    const present = this.#state.registry.catalog.find(copy)?.instance;
    const known = [present, this.#instances.get(copy.incarnation)];
    const same = known.find((one) => one?.revision === copy.revision);
    if (same !== undefined) return same;
    // A change of status makes a new instance with the same tags and metadata.
    const { tags, metadata } =
      known.find((one) => one && hasSameLabels(one, copy))?.declared ?? copy.declared;
    const instance = { ...copy, declared: { ...copy.declared, tags, metadata } };
    this.#instances.set(copy.incarnation, instance);
    return instance;
  }

  #change(change: KeyChange): KeyChange {
    const before = change.before && original(change.before, this.#keys.get(change.before.name));
    const after = change.after && original(change.after, this.#state.keyspace.keys.get(change.after.name));
    if (before !== null) this.#keys.delete(before.name);
    if (after !== null && after === change.after) this.#keys.set(after.name, after);
    return { before, after };
  }
}

function hasSameLabels(left: Instance, right: Instance): boolean {
  return !changedFields(left.declared, right.declared).some((name) => name === "tags" || name === "metadata");
}

/** A transaction can change a key twice in one revision, so everything is compared. */
function original(copy: Key, known: Key | null | undefined): Key {
  const isSame =
    known?.modRevision === copy.modRevision &&
    known.createRevision === copy.createRevision &&
    known.version === copy.version &&
    known.lease === copy.lease &&
    known.createdAt === copy.createdAt &&
    known.modifiedAt === copy.modifiedAt &&
    Buffer.compare(known.value, copy.value) === 0;
  return isSame ? known : copy;
}
