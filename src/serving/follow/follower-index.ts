/** Finds the followers that an event can concern, at a cost that does not depend on how many others there are. */

import { forEachInSteps, type Steps } from "../../base/lib/steps.ts";
import type { KeyChange } from "../../state/keyspace/model.ts";
import { isOfService, type RegistryEvent } from "../../state/machine/commands.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { eventPath, type Selection } from "./selection.ts";

/** The followers with the same selection. Most followers share theirs with others. */
export interface Group<Follower> {
  readonly selection: Selection<unknown>;
  readonly followers: Set<Follower>;
}

export class FollowerIndex<Follower extends { readonly selection: Selection<unknown> }> {
  readonly #groups = new Map<string, Group<Follower>>();
  readonly #byKey = new ByPrefix<Group<Follower>>();
  readonly #byService = new ByPrefix<Group<Follower>>();

  get isEmpty(): boolean {
    return this.#groups.size === 0;
  }

  *all(): Generator<Follower> {
    for (const { followers } of this.#groups.values()) yield* followers;
  }

  add(follower: Follower): void {
    const { selection } = follower;
    const known = this.#groups.get(selection.id);
    if (known !== undefined) return void known.followers.add(follower);
    const group = { selection, followers: new Set([follower]) };
    this.#groups.set(selection.id, group);
    for (const prefix of selection.keyPrefixes) this.#byKey.add(prefix, group);
    for (const prefix of selection.servicePrefixes) this.#byService.add(prefix, group);
  }

  delete(follower: Follower): void {
    const { selection } = follower;
    const group = this.#groups.get(selection.id);
    if (group?.followers.delete(follower) !== true || group.followers.size > 0) return;
    this.#groups.delete(selection.id);
    for (const prefix of selection.keyPrefixes) this.#byKey.delete(prefix, group);
    for (const prefix of selection.servicePrefixes) this.#byService.delete(prefix, group);
  }

  /**
   * The groups that the event can concern, each with its part of the event. A transaction may change thousands of keys
   * that each have a follower, and then no group may have to search all changes for its own.
   */
  *near(event: RegistryEvent, view: MachineView): Steps<Iterable<readonly [Group<Follower>, RegistryEvent]>> {
    if (isOfService(event)) {
      const groups = this.#byService.collect(eventPath(event));
      // A drain takes the keys that announce the instance out of lists.
      if (event.type === "put")
        for (const name of view.keyNamesOf(event.instance)) this.#byKey.collect(name, groups);
      return groups.values().map((group) => [group, event]);
    }
    // Most events have one change, and this saves a third of the time for them.
    if (event.changes.length === 1)
      return [...this.#byKey.collect(nameOf(event.changes[0]!))].map((group) => [group, event]);
    const parts = new Map<Group<Follower>, KeyChange[]>();
    yield* forEachInSteps(event.changes, (change) => {
      for (const group of this.#byKey.collect(nameOf(change)))
        parts.getOrInsertComputed(group, () => []).push(change);
    });
    return parts.entries().map(([group, changes]) => [group, { ...event, changes }]);
  }
}

function nameOf({ before, after }: KeyChange): string {
  return (after ?? before)!.name;
}

/** Longer prefixes are cut, which bounds the look-ups for one name. */
const prefixLengthMax = 256;

class ByPrefix<Value> {
  /** By the length of the prefix, and then by the prefix. */
  readonly #values = new Map<number, Map<string, Set<Value>>>();

  add(whole: string, value: Value): void {
    const prefix = whole.slice(0, prefixLengthMax);
    const ofLength = this.#values.getOrInsertComputed(prefix.length, () => new Map<string, Set<Value>>());
    ofLength.getOrInsertComputed(prefix, () => new Set()).add(value);
  }

  delete(whole: string, value: Value): void {
    const prefix = whole.slice(0, prefixLengthMax);
    const ofLength = this.#values.get(prefix.length);
    const values = ofLength?.get(prefix);
    values?.delete(value);
    if (values?.size === 0) ofLength?.delete(prefix);
    if (ofLength?.size === 0) this.#values.delete(prefix.length);
  }

  /** Adds the values of all prefixes of the name to `found`. */
  collect(name: string, found = new Set<Value>()): Set<Value> {
    for (const [length, ofLength] of this.#values) {
      const values = length > name.length ? undefined : ofLength.get(name.slice(0, length));
      if (values !== undefined) for (const value of values) found.add(value);
    }
    return found;
  }
}
