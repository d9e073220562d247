/** Tries the changes of a transaction on a draft of the keys, to find out what to write and what to respond. */

import { RollcallError } from "../../../base/lib/errors.ts";
import { compareText } from "../../../base/lib/names.ts";
import type { Caller } from "../../../serving/contract.ts";
import type { Key, Operation } from "../../../state/keyspace/model.ts";
import { ReadBudget } from "../../common/read-budget.ts";
import { decide, emptyEntry, findEntry, pending, treeOf } from "./decide.ts";
import { entriesOf, keysIn, type Entry } from "./entry.ts";
import { traits, type Change } from "./verbs.ts";

export interface Plan {
  /** What to write. Empty if a change is refused, or if no key would change. */
  readonly operations: readonly Operation[];
  /** The changes that their keys do not allow. */
  readonly refused: readonly { readonly position: number; readonly why: RollcallError }[];
  /** Each change's part of the response: the keys that were read, and those that were written. */
  readonly shown: readonly IteratorObject<Entry>[];
}

/** Each change sees the effect of the changes before it. Throws `too_large` if the changes read too much. */
export function planChanges(caller: Caller, changes: readonly Change[]): Plan {
  const draft = new Draft(caller);
  const operations: Operation[] = [];
  const refused: { position: number; why: RollcallError }[] = [];
  const shown: IteratorObject<Entry>[] = [];
  for (const [position, change] of changes.entries()) {
    const present = traits[change.verb].target === "key" ? draft.key(change.name) : null;
    const decision = decide(caller, change, present);
    if (decision instanceof RollcallError) {
      refused.push({ position, why: decision });
      continue;
    }
    draft.apply(change, decision.after);
    operations.push(...decision.operations);
    shown.push(Iterator.from(draft.shown(change)));
  }
  return { operations: refused.length > 0 ? [] : operations, refused, shown };
}

/** Added for each key, so that many small keys use up the budget too. */
const bytesPerKey = 256;

/** The stored keys, with the changes of this transaction so far. */
class Draft {
  readonly #caller: Caller;
  /** Null for a key that does not exist. */
  readonly #changed = new Map<string, Entry | null>();
  readonly #removedTrees: string[] = [];
  readonly #budget = new ReadBudget();

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  key(name: string): Entry | null {
    const changed = this.#changed.get(name);
    if (changed !== undefined) return changed;
    if (this.#removedTrees.some((prefix) => name.startsWith(prefix))) return null;
    return findEntry(this.#caller, name);
  }

  apply({ verb, name }: Change, after: Entry | null): void {
    if (traits[verb].target === "key") this.#changed.set(name, after);
    else if (verb === "delete-tree") this.#removeTree(name);
  }

  /** The change's part of the response. */
  shown({ verb, name }: Change): Iterable<Entry> {
    const { target, returns } = traits[verb];
    if (returns === "nothing") return [];
    if (target === "tree") return this.#readTree(name);
    const entry = this.key(name);
    if (entry === null) return verb === "get-or-empty" ? [{ ...emptyEntry, name }] : [];
    if (returns === "metadata") return [{ ...entry, value: Buffer.alloc(0) }];
    this.#spendBudget([entry]);
    return [entry];
  }

  #removeTree(prefix: string): void {
    this.#removedTrees.push(prefix);
    for (const name of this.#changed.keys()) if (name.startsWith(prefix)) this.#changed.set(name, null);
  }

  #readTree(prefix: string): Iterable<Entry> {
    const storedKeys = keysIn(this.#caller.view, treeOf(prefix));
    const changedNames = [...this.#changed.keys()].filter((name) => name.startsWith(prefix));
    const written = changedNames
      .flatMap((name) => this.key(name) ?? [])
      .filter((entry) => entry.modRevision === pending);
    this.#spendBudget([...storedKeys, ...written]);
    const stored = entriesOf(storedKeys);
    if (this.#changed.size === 0 && this.#removedTrees.length === 0) return stored;
    const storedNames = stored.map((entry) => entry.name);
    const names = [...new Set([...storedNames, ...changedNames])].toSorted(compareText);
    return names.map((name) => this.key(name)).filter((entry) => entry !== null);
  }

  #spendBudget(read: readonly Pick<Key, "name" | "value">[]): void {
    this.#budget.returned(
      read.reduce((sum, { name, value }) => sum + bytesPerKey + name.length + value.length, 0),
    );
  }
}
