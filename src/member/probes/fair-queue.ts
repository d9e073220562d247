/**
 * Probes that wait for a connection or have one, in nested groups such as token, zone and service. At each level, the
 * group with the fewest connections goes first, and the group with the most gives one up (max-min fairness).
 */

class Group<Item> {
  /** With those of the groups below. */
  open = 0;
  waiting = 0;
  /** The next one first. A group exists while it has an item. */
  readonly below = new Map<string, Group<Item>>();
  /** At the lowest level. Oldest first. */
  readonly items = { open: new Set<Item>(), waiting: new Set<Item>() };
}

interface Place {
  readonly path: readonly string[];
  readonly state: "open" | "waiting";
}

export class FairQueue<Item> {
  readonly #root = new Group<Item>();
  readonly #places = new Map<Item, Place>();

  get open(): number {
    return this.#root.open;
  }

  /** `path`: the names of its groups, from the top. All paths have the same length. Its groups go to the back. */
  set(item: Item, path: readonly string[], state: Place["state"]): void {
    this.delete(item);
    this.#places.set(item, { path, state });
    let group = this.#root;
    group[state] += 1;
    for (const name of path) {
      const next = group.below.get(name) ?? new Group();
      if (state === "open") group.below.delete(name);
      group.below.set(name, next);
      group = next;
      group[state] += 1;
    }
    group.items[state].add(item);
  }

  delete(item: Item): void {
    const place = this.#places.get(item);
    if (place === undefined) return;
    this.#places.delete(item);
    let group = this.#root;
    group[place.state] -= 1;
    for (const name of place.path) {
      const next = group.below.get(name)!;
      next[place.state] -= 1;
      if (next.open + next.waiting === 0) group.below.delete(name);
      group = next;
    }
    group.items[place.state].delete(item);
  }

  /** The waiting item that gets the next connection. */
  next(): Item | undefined {
    return nextIn(this.#root);
  }

  /** The open item that gives up its connection first. */
  victim(): Item | undefined {
    return victimIn(this.#root);
  }

  /** A waiting item, and an open one of a group that has at least two connections more. */
  exchange(): readonly [waiting: Item, open: Item] | undefined {
    return exchangeIn(this.#root);
  }
}

function nextIn<Item>(group: Group<Item>): Item | undefined {
  const below = leastServed(group);
  return below === undefined ? group.items.waiting.values().next().value : nextIn(below);
}

/** The newest, so that the older probes reach their timeout. */
function victimIn<Item>(group: Group<Item>): Item | undefined {
  const below = mostServed(group);
  return below === undefined ? [...group.items.open].at(-1) : victimIn(below);
}

function exchangeIn<Item>(group: Group<Item>): readonly [Item, Item] | undefined {
  if (group.waiting === 0 || group.open < 2) return undefined;
  const [least, most] = [leastServed(group), mostServed(group)];
  if (least === undefined || most === undefined) return undefined;
  if (most.open > least.open + 1) return [nextIn(least)!, victimIn(most)!];
  for (const below of group.below.values()) {
    const pair = exchangeIn(below);
    if (pair !== undefined) return pair;
  }
  return undefined;
}

function leastServed<Item>({ below }: Group<Item>): Group<Item> | undefined {
  let least: Group<Item> | undefined;
  for (const group of below.values()) {
    if (group.waiting > 0 && group.open < (least?.open ?? Infinity)) least = group;
    if (least?.open === 0) break;
  }
  return least;
}

/** Among equals, the one that was served last. */
function mostServed<Item>({ below }: Group<Item>): Group<Item> | undefined {
  let most: Group<Item> | undefined;
  for (const group of below.values()) if (group.open >= (most?.open ?? 1)) most = group;
  return most;
}
