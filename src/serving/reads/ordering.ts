/** The orders in which discovery can list instances. */

import { LRUCache } from "lru-cache";
import { effective, type Instance } from "../../state/registry/model.ts";
import { mapInSteps, sortInSteps, type Steps } from "../../base/lib/steps.ts";
import { zoneOf } from "../../state/registry/labels.ts";

export const orders = ["id", "random", "weighted", "roundRobin", "near"] as const;
export type Order = (typeof orders)[number];

/**
 * The turns of this many lists are remembered, with filters of this length. The list that was not asked for longest is forgotten, and
 * starts again.
 */
const remembered = { lists: 10_000, characters: 4 * 1024 * 1024 };

/**
 * Counts how often each list was asked for, so that `order=roundRobin` starts one instance further each time.
 */
export class Rotation {
  readonly #next = new LRUCache<string, number>({ max: remembered.lists, maxSize: remembered.characters });

  /** 0, 1, 2, ... for each list. */
  turn(list: string): number {
    const turn = this.#next.get(list) ?? 0;
    this.#next.set(list, turn + 1, { size: 1 + list.length });
    return turn;
  }
}

export interface OrderInput {
  readonly order: Order;
  /** For `near`: the zone to list first. */
  readonly nearZone: string;
  /** For `roundRobin`: how often this list was asked for before. */
  readonly turn: () => number;
  /** In [0, 1). */
  readonly random: () => number;
}

/** @param instances Sorted by id. */
export function* ordered(instances: readonly Instance[], input: OrderInput): Steps<readonly Instance[]> {
  switch (input.order) {
    case "id":
      return instances;
    case "random":
      return yield* sortedBy(instances, () => input.random());
    case "weighted":
      return yield* weighted(instances, (instance) => effective(instance).weight, input.random);
    case "roundRobin":
      return rotated(instances, input.turn());
    case "near":
      return yield* nearFirst(instances, input);
  }
}

/**
 * Draws one instance after the other, each with a chance in proportion to its weight. Sorting by -ln(random)
 * / weight does the same in one step (Efraimidis and Spirakis 2006, "Weighted random sampling with a
 * reservoir"). Instances with weight 0 come last.
 */
export function weighted<Item>(
  items: readonly Item[],
  weightOf: (item: Item) => number,
  random: () => number,
): Steps<Item[]> {
  return sortedBy(items, (item) => {
    const weight = weightOf(item);
    // 1 - random() is in (0, 1], where the logarithm is finite.
    return weight === 0 ? Number.POSITIVE_INFINITY : -Math.log(1 - random()) / weight;
  });
}

function rotated(instances: readonly Instance[], turn: number): Instance[] {
  const start = instances.length === 0 ? 0 : turn % instances.length;
  return [...instances.slice(start), ...instances.slice(0, start)];
}

/** The zone's instances first. Both parts are in random order, or all clients would use the same instance. */
function nearFirst(instances: readonly Instance[], { nearZone, random }: OrderInput): Steps<Instance[]> {
  return sortedBy(instances, (instance) => (zoneOf(instance.declared) === nearZone ? 0 : 1) + random());
}

/** Calls `key` once for each item. */
function* sortedBy<Item>(items: readonly Item[], key: (item: Item) => number): Steps<Item[]> {
  const ranked = yield* mapInSteps(items, (item) => ({ item, rank: key(item) }));
  const sorted = yield* sortInSteps(ranked, (left, right) =>
    left.rank < right.rank ? -1 : Number(left.rank > right.rank),
  );
  return yield* mapInSteps(sorted, ({ item }) => item);
}
