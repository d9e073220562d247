/** Which member can hear which. Each cut has one direction, and a partition is a set of cuts. */

import type { NodeId } from "../../../src/cluster/raft/types.ts";
import type { Random } from "../random.ts";

export const partitionShapes = ["isolate", "halves", "ring", "bridge", "oneWay", "deaf"] as const;
export type PartitionShape = (typeof partitionShapes)[number];

export class Links {
  /** By sender: the members that do not hear it. */
  readonly #cuts = new Map<NodeId, Set<NodeId>>();
  /** A member, and another one to which it cannot open a new connection. Their open connections go on. */
  #hiddenFaults: (readonly [NodeId, NodeId])[] = [];

  isCut(from: NodeId, to: NodeId): boolean {
    return this.#cuts.get(from)?.has(to) === true;
  }

  heal(): void {
    this.#cuts.clear();
    this.#hiddenFaults = [];
  }

  canOpen(from: NodeId, to: NodeId): boolean {
    const isHidden = this.#hiddenFaults.some((fault) => fault[0] === from && fault[1] === to);
    return !isHidden && !this.isCut(from, to) && !this.isCut(to, from);
  }

  hideFault(from: NodeId, to: NodeId): void {
    this.#hiddenFaults.push([from, to]);
  }

  /** Every connection has to be opened again. */
  revealFaults(): void {
    for (const [from, to] of this.#hiddenFaults) this.#separate([from], [to]);
  }

  /**
   * Separates two groups. `in`: only the first group does not hear the other. `out`: only the other does not
   * hear the first.
   */
  split(first: readonly NodeId[], second: readonly NodeId[], direction: "both" | "in" | "out"): void {
    for (const a of first) {
      for (const b of second) {
        if (direction !== "in") this.#cutOneWay(a, b);
        if (direction !== "out") this.#cutOneWay(b, a);
      }
    }
  }

  /** `order` decides the place of each member. Every shape affects the first one. */
  partition(shape: PartitionShape, order: readonly NodeId[], random: Random): void {
    const [first, second] = order;
    if (first === undefined || second === undefined) return;
    switch (shape) {
      case "isolate":
        return this.#separate([first], order.slice(1));
      case "halves": {
        const middle = random.integer(1, order.length - 1);
        return this.#separate(order.slice(0, middle), order.slice(middle));
      }
      // Each member only hears its neighbours.
      case "ring":
        return this.#cutWhere(order, (i, j) => Math.min(Math.abs(i - j), order.length - Math.abs(i - j)) > 1);
      // Two groups that do not hear each other, but both hear one member.
      case "bridge": {
        const middle = 1 + Math.floor((order.length - 1) / 2);
        return this.#separate(order.slice(1, middle), order.slice(middle));
      }
      case "oneWay":
        return this.#cutOneWay(first, second);
      // One member can send but hears nobody.
      case "deaf":
        for (const other of order.slice(1)) this.#cutOneWay(other, first);
    }
  }

  #separate(one: readonly NodeId[], other: readonly NodeId[]): void {
    this.split(one, other, "both");
  }

  #cutWhere(order: readonly NodeId[], isCut: (i: number, j: number) => boolean): void {
    order.forEach((a, i) => order.forEach((b, j) => i !== j && isCut(i, j) && this.#cutOneWay(a, b)));
  }

  #cutOneWay(from: NodeId, to: NodeId): void {
    const deaf = this.#cuts.get(from);
    if (deaf === undefined) this.#cuts.set(from, new Set([to]));
    else deaf.add(to);
  }
}
