/** One protocol's keys as names and values. A `key` is bytes as that protocol's clients know it; a `name` is stored. */

import { progressOf, writeOnceIf } from "../../../serving/writes/repeats.ts";
import { isUnchanged } from "../../../serving/writes/update.ts";
import type { Comparison, Key, KeyRange, Operation } from "../../../state/keyspace/model.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import type { Steps } from "../../../base/lib/steps.ts";
import type { Caller } from "../../../serving/contract.ts";
import { keyAsText } from "../../../api/key-text.ts";

export interface Store {
  /** Throws `invalid_argument` for a key that the protocol cannot have. */
  nameOf(key: string): string;
  keyOf(name: string): string;
  valueOf(stored: Key): Uint8Array;
  /** The stored keys that begin with the prefix, as ranges in the order of a list. `after`: from this key on. */
  ranges(caller: Caller, prefix: string, after: string | null): Iterable<KeyRange>;
  /** What the caller may list of one level: the names that begin with the prefix, up to their next slash. */
  level(caller: Caller, prefix: string, after: string | null): IteratorObject<Entry>;
  /** For a protocol with permissions of its own, beside those of the token. */
  isListed?(caller: Caller, key: string): boolean;
  mustBeReadable?(caller: Caller, key: string): void;
  /** These decide on the present state, and throw a RollcallError if it does not allow the change. */
  put(caller: Caller, key: string, value: Uint8Array, present: Key | null): Change;
  remove(caller: Caller, key: string): Change;
}

/** One item of a list. A ZooKeeper node with children is both a key and a folder. */
export interface Entry {
  /** The `after` that continues the list. */
  readonly cursor: string;
  readonly stored?: Key | undefined;
  /** The prefix of the keys below it, which ends with a slash. */
  readonly folder?: string | undefined;
}

export interface Change {
  /** What the decision relied on, besides the key itself. */
  readonly compare?: readonly Comparison[];
  readonly operations: readonly Operation[];
  /** The decision relies on `compare` alone, so the key's revision is compared only for `ifRevision`. */
  readonly isBlind?: boolean;
  /** If the change includes records of the gateway that the token does not cover. */
  readonly by?: Caller;
}

/** The part of a range that follows a name. */
export function rangeAfter(range: KeyRange, name: string): KeyRange {
  return name < range.name ? range : { ...range, name: `${name}\0` };
}

interface Wanted {
  readonly prefix: string;
  readonly after: string | null;
  readonly limit: number;
}

/** The first `limit` keys that the caller may list. */
export function listKeys(caller: Caller, store: Store, wanted: Wanted): readonly Key[] {
  return keysInOrder(caller, store, wanted, wanted.limit)
    .filter(({ name }) => store.isListed?.(caller, store.keyOf(name)) ?? true)
    .take(wanted.limit)
    .toArray();
}

const searchedPerStep = 256;

/** A name can have a megabyte, so a longer one than this is a step of its own. */
const shortNameBytes = 1_024;

/** Like `listKeys`, for the keys that contain `part`. A key that is written during the search may be missed. */
export function* searchKeys(caller: Caller, store: Store, wanted: Wanted, part: string): Steps<Key[]> {
  const found: Key[] = [];
  const lowerPart = inLowerCase(part);
  let searched = 0;
  for (const stored of keysInOrder(caller, store, wanted, searchedPerStep)) {
    const key = store.keyOf(stored.name);
    const isFound = inLowerCase(key).includes(lowerPart) && (store.isListed?.(caller, key) ?? true);
    if (isFound && found.push(stored) === wanted.limit) break;
    if ((searched += 1) % searchedPerStep === 0 || key.length > shortNameBytes) yield;
  }
  return found;
}

/** Only A to Z, because the other characters of a key are bytes. */
function inLowerCase(key: string): string {
  return key.replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

/** Reads `limit` keys at a time. */
function* keysInOrder(
  caller: Caller,
  store: Store,
  { prefix, after }: Wanted,
  limit: number,
): Generator<Key> {
  for (const whole of store.ranges(caller, prefix, after)) {
    for (let range = whole; ;) {
      const page = caller.view.keys(range, { limit, stopsAtLimit: true })?.keys ?? [];
      yield* page;
      if (page.length < limit) break;
      range = rangeAfter(whole, page.at(-1)!.name);
    }
  }
}

export function noSuchKey(key: string): RollcallError {
  return new RollcallError("not_found", `There is no key ${keyAsText(key)}.`);
}

export interface KeyToChange {
  readonly name: string;
  /** The revision of the key's last change, or 0 if it must not exist. */
  readonly ifRevision: number | undefined;
  readonly decide: (present: Key | null) => Change;
}

/**
 * Decides on the newest state, and writes all keys together, only if that has not changed meanwhile. Resolves with the
 * revision of the write.
 */
export async function changeKeys(
  caller: Caller,
  keys: readonly KeyToChange[],
  { timeoutMs, repeatId }: { readonly timeoutMs: number; readonly repeatId: string | null },
): Promise<number> {
  await caller.read({ consistency: "linearizable", waitMs: timeoutMs });
  const attempt = async (): Promise<number> => {
    const { revision, idempotencyKey } = progressOf(caller, repeatId);
    if (revision !== null) return revision;
    const changes = keys.map((key) => changeOf(caller, key));
    const compare = changes.flatMap((one) => one.compare ?? []);
    const operations = changes.flatMap((one) => one.operations);
    return writeOnceIf(changes[0]!.by ?? caller, compare, operations, { timeoutMs, idempotencyKey });
  };
  return caller.update(keys[0]!.name, attempt, { timeoutMs });
}

function changeOf({ view }: Caller, { name, ifRevision, decide }: KeyToChange): Change {
  const present = view.key(name);
  const currentRevision = present?.modRevision ?? 0;
  if (ifRevision !== undefined && ifRevision !== currentRevision) {
    const why =
      ifRevision === 0
        ? "exists already"
        : present === null
          ? "was deleted meanwhile"
          : "was modified meanwhile";
    throw new RollcallError("precondition_failed", `The key ${why}.`, { currentRevision });
  }
  const change = decide(present);
  if (change.isBlind === true && ifRevision === undefined) return change;
  return { ...change, compare: [isUnchanged(view, name), ...(change.compare ?? [])] };
}
