/**
 * The order of the keys in each queue that a client of this member waits for or observes. A queue is followed once for
 * all of its clients, and a change wakes only the clients whose answer it can change.
 */

import { AgedMap } from "../../base/lib/aged-map.ts";
import { compareText } from "../../base/lib/names.ts";
import { forEachInSteps, type Steps } from "../../base/lib/steps.ts";
import type { Caller, Core } from "../../serving/contract.ts";
import type { Following, Selection } from "../../serving/follow/selection.ts";
import { isWithin } from "../../state/keyspace/keys-before.ts";
import type { Key, KeyChange, KeyRange } from "../../state/keyspace/model.ts";
import { selectKeys } from "../common/keys/key-selection.ts";

/** The revision that created a key: wakes when that key is first or gone. `"leader"`: wakes when the first key changes. */
export type Awaited = number | "leader";

/** Get it with `core.shared`. It has all keys, whatever the token of a request covers. */
export class QueueIndex {
  readonly #own: Caller;
  /** By the start of their range. */
  readonly #queues = new Map<string, Queue>();

  constructor(core: Core) {
    this.#own = core.own;
  }

  /** The oldest key in the present state. Undefined if the queue is empty, or if nobody follows it. */
  first(range: KeyRange): Key | undefined {
    return this.#queues.get(range.name)?.first();
  }

  /** `wake` must not throw. Returns a function that ends the wait, and that may be called more than once. */
  follow(range: KeyRange, awaited: Awaited, wake: () => void): () => void {
    const queue = this.#queues.getOrInsertComputed(range.name, () => new Queue(this.#own, range));
    const wakes = queue.wakes.getOrInsertComputed(awaited, () => new Set());
    wakes.add(wake);
    return () => {
      if (!wakes.delete(wake) || wakes.size > 0) return;
      queue.wakes.delete(awaited);
      if (queue.wakes.size > 0) return;
      queue.following.close();
      this.#queues.delete(range.name);
    };
  }
}

class Queue {
  readonly wakes = new Map<Awaited, Set<() => void>>();
  readonly following: Following;
  readonly #own: Caller;
  readonly #range: KeyRange;
  /** By name. Changes arrive here some time after they are applied. */
  #order = new AgedMap<string, Pick<Key, "name" | "createRevision">>();
  /** The revision at which `#order` was last read from the state. */
  #readRevision = 0;
  /** The first key when clients were last woken. */
  #announced: Key | undefined;

  constructor(own: Caller, range: KeyRange) {
    this.#own = own;
    this.#range = range;
    this.#read();
    this.following = own.follow(selectStoredKeys(range), {
      changed: (revision, changes) => this.#changed(revision, changes),
    });
    this.#announced = this.first();
  }

  /** Keys whose creation has not arrived yet are newer than all in `#order`. So the first one that still exists is right. */
  first(): Key | undefined {
    const { view } = this.#own;
    // A restore can bring back older keys.
    const hasGap =
      this.#readRevision < view.compactedRevision &&
      this.following.deliveredRevision() < view.compactedRevision;
    if (hasGap) this.#read();
    for (const { name, createRevision } of this.#order.values()) {
      const key = view.key(name);
      if (key?.createRevision === createRevision) return key;
      this.#order.delete(name);
    }
    if (this.#readRevision === view.revision) return undefined;
    this.#read();
    return this.first();
  }

  #read(): void {
    const { view } = this.#own;
    this.#order = new AgedMap();
    this.#append(view.keys(this.#range)?.keys ?? []);
    this.#readRevision = view.revision;
  }

  /** Without changes, the cursor has lost some. */
  *#changed(revision: number, changes: readonly KeyChange[]): Steps<void> {
    if (changes.length === 0) this.#read();
    const due = new Set(changes.length === 0 ? this.wakes.keys() : []);
    const moves = changes.filter(({ before, after }) => before?.createRevision !== after?.createRevision);
    for (const { before } of moves) if (before !== null) due.add(before.createRevision);
    if (revision > this.#readRevision) this.#reorder(moves);
    const [before, first] = [this.#announced, this.first()];
    this.#announced = first;
    if (first !== undefined && (first.name !== before?.name || first.modRevision !== before.modRevision))
      due.add(first.createRevision).add("leader");
    const woken = due.values().flatMap((awaited) => this.wakes.get(awaited) ?? []);
    yield* forEachInSteps(woken, (wake) => wake());
  }

  #reorder(moves: readonly KeyChange[]): void {
    for (const { before } of moves) if (before !== null) this.#order.delete(before.name);
    this.#append(moves.flatMap(({ after }) => after ?? []));
  }

  #append(keys: readonly Key[]): void {
    for (const { name, createRevision } of keys.toSorted(byAge))
      this.#order.set(name, { name, createRevision });
  }
}

/** Keys of one transaction are in the order of their names, so that all members agree. */
export function byAge(left: Key, right: Key): number {
  return left.createRevision - right.createRevision || compareText(left.name, right.name);
}

/** Unlike a list for consumers, a queue has drained providers, and no keys that are made from instances. */
function selectStoredKeys(range: KeyRange): Selection<KeyChange> {
  const forConsumers = selectKeys(range);
  return {
    ...forConsumers,
    id: `stored ${forConsumers.id}`,
    servicePrefixes: [],
    changesIn: (event) =>
      event.type === "keys"
        ? event.changes.filter(({ before, after }) => isWithin(range, (after ?? before)!.name))
        : [],
  };
}
