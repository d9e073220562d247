/**
 * In a running member, events and kept results share their instances and keys with the state and with each other.
 * Records hold a copy in each place. Loading takes the original for each copy, or else a member would need up to three
 * times as much memory after a restart as before it.
 *
 * A member that installs a snapshot holds two states for a moment. They share what is equal in them, too.
 */

import type { Key, KeyChange } from "../keyspace/model.ts";
import type { RegistryResult } from "../registry/commands.ts";
import { wholeInstanceFields } from "../registry/codec.ts";
import { isSame } from "../registry/declaration.ts";
import type { Instance } from "../registry/model.ts";
import type { CommandResult, RegistryEvent } from "./commands.ts";
import type { MachineState } from "./state.ts";

export class Originals {
  readonly #state: MachineState;
  readonly #earlier: MachineState | null;
  /** The latest copies that have no original in the state: instances by incarnation, keys by name. */
  readonly #instances = new Map<number, Instance>();
  readonly #keys = new Map<string, Key>();

  /** @param earlier The state that `state` will replace. */
  constructor(state: MachineState, earlier: MachineState | null) {
    this.#state = state;
    this.#earlier = earlier;
  }

  /** For the state itself. */
  storedInstance(copy: Instance): Instance {
    const earlier = this.#earlier?.registry.catalog.find(copy)?.instance;
    return earlier === undefined ? copy : originalInstance(copy, [earlier]);
  }

  storedKey(copy: Key): Key {
    return originalKey(copy, this.#earlier?.keyspace.keys.get(copy.name));
  }

  /** After all instances and keys of the state, in order of revision. */
  event(event: RegistryEvent): RegistryEvent {
    const earlier = this.#earlier?.events.find(event.revision);
    const known = earlier && "previous" in earlier ? earlier.previous : undefined;
    const previous = "previous" in event && { previous: this.#instance(event.previous, known) };
    if (event.type === "put") {
      const instance = this.#instance(event.instance, earlier?.type === "put" ? earlier.instance : undefined);
      return { ...event, instance, ...previous };
    }
    if (event.type === "delete") return { ...event, ...previous };
    if (event.type !== "keys") return event;
    const changes = earlier?.type === "keys" ? earlier.changes : [];
    return { ...event, changes: event.changes.map((change, i) => this.#change(change, changes[i])) };
  }

  /** After all events. */
  result(result: CommandResult): CommandResult {
    if (!result.ok) return result;
    if (result.kind === "batch")
      return { ...result, results: result.results.map((one) => this.result(one) as RegistryResult) };
    return "instance" in result ? { ...result, instance: this.#instance(result.instance) } : result;
  }

  #instance(copy: Instance, inEarlierEvent?: Instance): Instance {
    const present = this.#state.registry.catalog.find(copy)?.instance;
    const earlier = inEarlierEvent ?? this.#earlier?.registry.catalog.find(copy)?.instance;
    const instance = originalInstance(copy, [present, this.#instances.get(copy.incarnation), earlier]);
    if (instance !== present) this.#instances.set(copy.incarnation, instance);
    return instance;
  }

  #change({ before: old, after: changed }: KeyChange, earlier: KeyChange | undefined): KeyChange {
    const before =
      old && originalKey(old, this.#keys.get(old.name) ?? earlier?.before ?? this.storedKey(old));
    const present = changed && this.#state.keyspace.keys.get(changed.name);
    const after = changed && originalKey(originalKey(changed, earlier?.after), present);
    if (before !== null) this.#keys.delete(before.name);
    if (after !== null && after !== present) this.#keys.set(after.name, after);
    return { before, after };
  }
}

/** The revision alone is not trusted: the earlier state may differ from those of the other members. */
function originalInstance(copy: Instance, known: readonly (Instance | undefined)[]): Instance {
  const same = known.find(
    (one) => one?.revision === copy.revision && isSame(wholeInstanceFields(one), wholeInstanceFields(copy)),
  );
  if (same !== undefined) return same;
  // A change of status makes a new instance with the same tags and metadata.
  const similar = known.find((one) => one !== undefined && hasSameLabels(one, copy));
  if (similar === undefined) return copy;
  const { tags, metadata } = similar.declared;
  return { ...copy, declared: { ...copy.declared, tags, metadata } };
}

function hasSameLabels({ declared: left }: Instance, { declared: right }: Instance): boolean {
  return isSame(left.tags, right.tags) && isSame(left.metadata, right.metadata);
}

/** A transaction can change a key twice in one revision, so everything is compared. */
function originalKey(copy: Key, known: Key | null | undefined): Key {
  const isEqual =
    known?.name === copy.name &&
    known.modRevision === copy.modRevision &&
    known.createRevision === copy.createRevision &&
    known.version === copy.version &&
    known.lease === copy.lease &&
    known.createdAt === copy.createdAt &&
    known.modifiedAt === copy.modifiedAt &&
    Buffer.compare(known.value, copy.value) === 0;
  return isEqual ? known : copy;
}
