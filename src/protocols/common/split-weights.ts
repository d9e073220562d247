/**
 * A traffic split for protocols that have only weights: their lists show weights that add up to each version's share.
 * Stored weights stay as they are. A list of bare addresses can only leave out a version at 0%.
 */

import { scaleFor, type Weighted } from "../../base/lib/split-scale.ts";
import { filterInSteps, finish, type Steps } from "../../base/lib/steps.ts";
import { sumOf, type TrafficSplit } from "../../base/lib/traffic-split.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { versionOf } from "../../state/registry/labels.ts";
import { effective, type Declaration, type Instance } from "../../state/registry/model.ts";

/** The split of the service that has these instances. Call it in the step that has read them. */
export function splitOf(registry: MachineView, [first]: readonly Instance[]): TrafficSplit {
  if (first === undefined) return [];
  return registry.settings(first.namespace, first.service).trafficSplit;
}

/** Undefined unless the instance is up. */
export function weightedIfUp(instance: Instance): Weighted | undefined {
  const shown = effective(instance);
  return shown.status === "up" ? { version: versionOf(shown), weight: shown.weight } : undefined;
}

export function hasShare(split: TrafficSplit, instance: Instance): boolean {
  const own = versionOf(effective(instance));
  return (split.find(([version]) => version === own)?.[1] ?? 100 - sumOf(split)) > 0;
}

/**
 * For a list that gives its reader nothing to filter by. `selected`: all that the query selects, before any cut to size.
 * The versions at 0% stay if no other instance can be called, because a forgotten split must not stop a service.
 */
export function* withoutVersionsAtZero(
  split: TrafficSplit,
  selected: readonly Instance[],
): Steps<readonly Instance[]> {
  if (split.length === 0) return selected;
  let isCallable = false;
  const kept = yield* filterInSteps(selected, (instance) => {
    if (!hasShare(split, instance)) return false;
    isCallable ||= (weightedIfUp(instance)?.weight ?? 0) > 0;
    return true;
  });
  return isCallable ? kept : selected;
}

type Metadata = Readonly<Record<string, string>>;

/** How a protocol lists the instances of a service. */
interface Listing {
  /** The names of the lists that have this instance, besides the list of all: its cluster, or its tags. */
  readonly listsOf: (shown: Declaration) => readonly string[];
  readonly weightOf: (shown: Declaration) => number;
}

/**
 * Keeps the stored weight if a program writes the weight that is listed for the `present` instance. A script may disable
 * instances after it has read the list. So the weight is also compared with lists in which those instances are up.
 * `fieldOf` reads the field that is written, if the protocol has a second weight.
 */
export function weightToStore(
  registry: MachineView,
  present: Instance,
  { weight, metadata }: { readonly weight: number; readonly metadata: Metadata | null | undefined },
  { listsOf, weightOf }: Listing,
  fieldOf = weightOf,
): number {
  const stored = fieldOf(present.declared);
  if (weight === 0 || weight === stored) return weight;
  const [split, own] = [splitOf(registry, [present]), effective(present)];
  const version = versionOf(own);
  if (split.length === 0 || (metadata?.["version"] || version) !== version) return weight;
  const weighted = (shown: Declaration): Weighted => ({ version: versionOf(shown), weight: weightOf(shown) });
  const all = registry
    .instances(present.namespace, present.service)
    .map((one) => (one.id === present.id ? own : effective(one)));
  const lists = listsOf(own).map((name) => all.filter((one) => listsOf(one).includes(name)));
  const isListed = [all, ...lists.filter(({ length }) => length < all.length)].some((list) => {
    const up = list.filter(({ status }) => status === "up");
    const before = [["up"], ["up", "draining"]].map((statuses) =>
      list.filter((one) => one === own || statuses.includes(one.status)),
    );
    return [up, ...before.filter(({ length }) => length > up.length)].some(
      (called) => finish(scaleFor(split, called.map(weighted)))({ version, weight: fieldOf(own) }) === weight,
    );
  });
  return isListed ? stored : weight;
}
