/** Selects the changes in a range of keys for `caller.follow`, as the consumers of frameworks see them. */

import type { RegistryEvent } from "../../../state/machine/commands.ts";
import type { MachineView } from "../../../state/machine/view.ts";
import { isWithin } from "../../../state/keyspace/keys-before.ts";
import type { Key, KeyRange } from "../../../state/keyspace/model.ts";
import type { InstanceKey } from "../../../state/registry/model.ts";
import { servicePath, type Selection } from "../../../serving/follow/selection.ts";
import { changesForConsumers, shownService } from "./consumer-keys.ts";
import { describedByKey } from "./described-instance.ts";
import { isDrained, type ListChange } from "./drained-providers.ts";
import { environmentIn } from "./environments.ts";
import { visibleChanges } from "./visible-keys.ts";

/** The sink gets the changes of each transaction in a call of their own. */
export function selectKeys(range: KeyRange): Selection<ListChange> {
  const prefix = shownService(range);
  return {
    id: `keys ${JSON.stringify([range.name, range.end])}`,
    keyPrefixes: [commonPrefix(range)],
    servicePrefixes: prefix === null ? [] : [servicePath({ namespace: "default", prefix })],
    consumed: [],
    isBatched: false,
    changesIn: (event, view, pass) => changesWithin(range, event, view, pass),
    visibleTo: visibleChanges,
  };
}

function commonPrefix({ name, end = name }: KeyRange): string {
  let length = 0;
  while (length < name.length && name[length] === end[length]) length += 1;
  return name.slice(0, length);
}

const deletedByPass = new WeakMap<readonly RegistryEvent[], DeletedKeys>();

function changesWithin(
  range: KeyRange,
  event: RegistryEvent,
  registry: MachineView,
  pass: readonly RegistryEvent[],
): readonly ListChange[] {
  if (event.type === "keys") {
    const changes = event.changes.filter((change) => isWithin(range, nameOf(change)));
    if (range.end === undefined) return changes;
    return changes.filter(({ after }) => after === null || !isDrained(registry, after));
  }
  const deleted = deletedByPass.getOrInsertComputed(pass, () => new DeletedKeys(pass));
  // A real key that was deleted has an event of its own.
  const changes = changesForConsumers(registry, range, event, deleted.environmentOf);
  return changes.filter((change) => !deleted.has(nameOf(change)));
}

function nameOf({ before, after }: ListChange): string {
  return (after ?? before)!.name;
}

/** The keys that some events have deleted. They are looked at only if a watch needs them. */
class DeletedKeys {
  readonly #events: readonly RegistryEvent[];
  #keys: ReadonlyMap<string, Key> | null = null;
  #environments: ReadonlyMap<string, string | undefined> | null = null;

  constructor(events: readonly RegistryEvent[]) {
    this.#events = events;
  }

  get #byName(): ReadonlyMap<string, Key> {
    return (this.#keys ??= new Map(
      this.#events
        .flatMap((event) => (event.type === "keys" ? event.changes : []))
        .flatMap(({ before, after }) => (after === null && before !== null ? [[before.name, before]] : [])),
    ));
  }

  has(name: string): boolean {
    return this.#byName.has(name);
  }

  /** The environment of the key that had announced the instance. */
  readonly environmentOf = ({ service, id }: InstanceKey): string | undefined => {
    this.#environments ??= new Map(
      [...this.#byName.values()]
        .flatMap((key) => (key.lease === "" ? [] : (describedByKey(key) ?? [])))
        .map((described) => [`${described.service}/${described.id}`, environmentIn(described.declared)]),
    );
    return this.#environments.get(`${service}/${id}`);
  };
}
