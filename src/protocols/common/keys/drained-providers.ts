/**
 * Providers that announce themselves by a key, and were drained by somebody else. Lists of keys, and watches of lists,
 * do without them, so that consumers call others. A provider looks for its key by name, and finds it. Otherwise it
 * would register again.
 */

import type { DescribedInstance, Key, KeyChange, KeyRange } from "../../../state/keyspace/model.ts";
import { isWithin } from "../../../state/keyspace/keys-before.ts";
import type { MachineView } from "../../../state/machine/view.ts";
import { statusOf, type Instance } from "../../../state/registry/model.ts";
import { describedByKey } from "./described-instance.ts";

/** A change as consumers see it. */
export interface ListChange extends KeyChange {
  /** The key is still there: only lists have changed. */
  readonly isOnlyInLists?: true;
  /** The key is stored nowhere: it was made from an instance of this service. */
  readonly madeFor?: string;
}

export function isDrained(registry: MachineView, key: Key): boolean {
  const instance = registry.instanceOf(key);
  return instance !== null && !isUpForKeys(registry, instance) && saysUp(key);
}

/** A provider that calls itself inactive in one of its keys means only that key. */
function isUpForKeys(registry: MachineView, instance: Instance): boolean {
  if (statusOf(instance) === "up") return true;
  if (statusOf({ ...instance, declared: { ...instance.declared, status: "up" } }) !== "up") return false;
  return !keysOf(registry, instance).every(saysUp);
}

/** `keys` leaves out what a limited token does not cover, where `key` would throw. */
function keysOf(registry: MachineView, instance: Instance): readonly Key[] {
  return registry.keyNamesOf(instance).flatMap((name) => registry.keys({ name })?.keys ?? []);
}

/** Consumers of rpcx read in the key itself that its provider is inactive, and its own pages list it. */
function saysUp(key: Key): boolean {
  return describedByKey(key)?.declared.status === "up";
}

/**
 * What a change of the instance means for the lists in the range. If something else than the status
 * has changed, it repeats the key, which does no harm.
 */
export function listChanges(
  registry: MachineView,
  range: KeyRange,
  instance: Instance,
): readonly ListChange[] {
  const { revision, incarnation } = instance;
  const isUp = isUpForKeys(registry, instance);
  // A new registration comes with an event of its key.
  if ((isUp && revision === incarnation) || range.end === undefined) return [];
  const names = registry.keyNamesOf(instance).filter((name) => isWithin(range, name));
  return names.flatMap((name) => {
    const key = registry.key(name);
    if (key === null || !saysUp(key)) return [];
    const shown = { ...key, createRevision: revision, modRevision: revision, version: 1 };
    const change = isUp ? { before: null, after: shown } : { before: key, after: null };
    return { ...change, isOnlyInLists: true } as const;
  });
}

/** Providers of rpcx write their key every minute. Such a write does not end a drain. */
export function stillDrained(
  registry: MachineView,
  name: string,
  described: DescribedInstance | undefined,
): DescribedInstance | undefined {
  if (described?.declared.status !== "up") return described;
  const key = registry.key(name);
  if (key === null || !isDrained(registry, key)) return described;
  const instance = registry.instanceOf(key)!;
  if (!keysOf(registry, instance).every(saysUp)) return described;
  const { status } = instance.declared;
  return { ...described, declared: { ...described.declared, status } };
}
