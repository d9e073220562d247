/**
 * Decides whether a history of calls to one key is linearizable: whether the calls could have taken effect
 * one at a time, each between its start and its end. The algorithm is by Wing and Gong (1993), with Lowe's
 * cache of visited configurations (2017).
 *
 * A call with an unknown outcome may take effect at any time after its start, or never.
 */

import type { Operation } from "./operation.ts";

export type CheckResult =
  | { readonly kind: "linearizable" }
  /** `operation`: where the longest explanation ends. */
  | { readonly kind: "notLinearizable"; readonly operation: Operation }
  /** There were too many configurations to decide. */
  | { readonly kind: "undecided" };

/**
 * The start or the end of a call, in a linked list ordered by time. Calls that are explained are taken out,
 * and put back when the search goes back.
 */
interface Node {
  readonly position: number;
  readonly operation: Operation;
  /** For the start of a call: its end. Null for an end. */
  readonly returns: Node | null;
  previous: Node | null;
  next: Node | null;
}

/** The checker gives up after this many configurations. */
export const configurationsMax = 2_000_000;

type Value = string | null;

/** `initial`: the value before the first call. */
export function checkHistory(
  operations: readonly Operation[],
  initial: Value = null,
  limit: number = configurationsMax,
): CheckResult {
  // A read with an unknown outcome has no effect.
  const known = operations.filter(({ input, output }) => input.kind !== "read" || output !== null);
  return new Search(known, initial, limit).run();
}

class Search {
  readonly #head: Node;
  readonly #count: number;
  readonly #mustEnd: number;
  /** One bit for each operation that has taken effect. */
  readonly #done: Uint32Array;
  readonly #seen = new Set<string>();
  readonly #limit: number;
  #value: Value;
  #ended = 0;
  #furthest = 0;
  #stuck: Operation | null = null;

  constructor(operations: readonly Operation[], initial: Value, limit: number) {
    this.#count = operations.length;
    this.#mustEnd = operations.filter((operation) => operation.endedMs < Infinity).length;
    this.#done = new Uint32Array(Math.ceil(operations.length / 32));
    this.#value = initial;
    this.#limit = limit;
    this.#head = linked(operations);
  }

  run(): CheckResult {
    if (this.#count === 0) return { kind: "linearizable" };
    const path: { readonly call: Node; readonly before: Value }[] = [];
    let node = this.#head.next;
    while (this.#ended < this.#mustEnd) {
      if (node !== null && node.returns !== null) {
        const after = apply(node.operation, this.#value);
        if (after !== undefined && this.#isNew(node, after)) {
          if (this.#seen.size > this.#limit) return { kind: "undecided" };
          path.push({ call: node, before: this.#value });
          this.#take(node, after);
          node = this.#head.next;
        } else {
          node = node.next;
        }
        continue;
      }
      // This call has ended without taking effect, or the list is over: go back to the last choice.
      if (node !== null) this.#note(node.operation);
      const last = path.pop();
      if (last === undefined) return { kind: "notLinearizable", operation: this.#stuck ?? node!.operation };
      this.#putBack(last.call, last.before);
      node = last.call.next;
    }
    return { kind: "linearizable" };
  }

  #isNew(call: Node, after: Value): boolean {
    const word = call.position >> 5;
    const bit = 1 << (call.position & 31);
    this.#done[word]! |= bit;
    const key = `${this.#done.join(",")} ${after ?? ""}`;
    this.#done[word]! &= ~bit;
    if (this.#seen.has(key)) return false;
    this.#seen.add(key);
    return true;
  }

  #take(call: Node, after: Value): void {
    this.#done[call.position >> 5]! |= 1 << (call.position & 31);
    this.#value = after;
    if (call.operation.endedMs < Infinity) this.#ended += 1;
    lift(call);
    lift(call.returns!);
  }

  #putBack(call: Node, before: Value): void {
    this.#done[call.position >> 5]! &= ~(1 << (call.position & 31));
    this.#value = before;
    if (call.operation.endedMs < Infinity) this.#ended -= 1;
    putBack(call.returns!);
    putBack(call);
  }

  #note(operation: Operation): void {
    if (this.#stuck !== null && this.#ended < this.#furthest) return;
    this.#furthest = this.#ended;
    this.#stuck = operation;
  }
}

/** The value after the operation. Undefined if the operation could not have been answered as it was. */
function apply({ input, output }: Operation, value: Value): Value | undefined {
  switch (input.kind) {
    case "set":
      return output === "absent" ? undefined : input.value;
    case "change":
      return effect(output, value, input.value);
    case "remove":
      return effect(output, value, null);
    case "read":
      return typeof output === "object" && output !== null && output.value === value ? value : undefined;
  }
}

/** The effect of an operation that needs a value to be there. */
function effect(output: Operation["output"], value: Value, after: Value): Value | undefined {
  if (output === "done") return value === null ? undefined : after;
  if (output === "absent") return value === null ? null : undefined;
  return value === null ? null : after;
}

/**
 * Starts and ends of calls, ordered by time. At the same time starts come first, so that the calls overlap.
 */
function linked(operations: readonly Operation[]): Node {
  const ends: { readonly atMs: number; readonly isCall: boolean; readonly node: Node }[] = [];
  operations.forEach((operation, position) => {
    const returns: Node = { position, operation, returns: null, previous: null, next: null };
    const call: Node = { position, operation, returns, previous: null, next: null };
    ends.push({ atMs: operation.beganMs, isCall: true, node: call });
    ends.push({ atMs: operation.endedMs, isCall: false, node: returns });
  });
  ends.sort((a, b) => (a.atMs === b.atMs ? Number(b.isCall) - Number(a.isCall) : a.atMs - b.atMs));
  const head: Node = {
    position: -1,
    operation: ends[0]?.node.operation as Operation,
    returns: null,
    previous: null,
    next: null,
  };
  let last = head;
  for (const { node } of ends) {
    last.next = node;
    node.previous = last;
    last = node;
  }
  return head;
}

function lift(node: Node): void {
  node.previous!.next = node.next;
  if (node.next !== null) node.next.previous = node.previous;
}

function putBack(node: Node): void {
  node.previous!.next = node;
  if (node.next !== null) node.next.previous = node;
}
