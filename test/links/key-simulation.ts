/**
 * The persistent keys of two registries, with users who write, lock and roll back, and a link made of the real listings,
 * reconciler and deletion. The link crashes, is refused, is shown only a part, and is reversed by force. A seed decides
 * everything. The rules are checked against the true stores, and it throws at the first broken one.
 */

import { silentLogger } from "../../src/base/observability/logger.ts";
import { deleteKeys } from "../../src/links/delete-keys.ts";
import { KeyReconciler, type KnownValues } from "../../src/links/key-reconciler.ts";
import { keyEntry, unreadableKey, type Key, type KeyEntry } from "../../src/links/keys.ts";
import { Listing } from "../../src/links/listing.ts";
import type { Plan } from "../../src/links/reconciler.ts";
import type { Refusal } from "../../src/links/side.ts";
import { seededRandom } from "../support/random.ts";

const [tickMs, faultyMs, calmMs] = [1_000, 600_000, 150_000];
const names = ["a", "b", "c", "d", "e", "f", "g", "h"];
const { signal } = new AbortController();

export type PlantedBug =
  | "trusts a filtered list"
  | "takes a refused value for a copy"
  | "compares one way"
  | "stores a value only after writing it";

const textOf = (entry: KeyEntry | undefined): string | undefined => entry?.value.bytes.toString();

class Store {
  readonly name: string;
  /** It sends changes. Otherwise it is polled. */
  readonly pushes: boolean;
  readonly keys = new Map<string, KeyEntry>();
  /** Until when a key is left out of lists, is listed without its value, or cannot be written. */
  readonly until = {
    hidden: new Map<string, number>(),
    unreadable: new Map<string, number>(),
    refused: new Map<string, number>(),
  };
  /** By name: the values that it has had. Each value belongs to one name. */
  readonly had = new Map(names.map((name) => [name, new Set<string>()]));
  /** The values that a user has deleted or replaced here. */
  readonly retired = new Set<string>();
  downUntil = 0;
  /** The names whose change is not sent yet. Null while the link has no connection. */
  unsent: Set<string> | null = null;
  #version = 0;

  constructor(name: string, pushes: boolean) {
    this.name = name;
    this.pushes = pushes;
  }

  /** Without a text, it deletes the key. */
  set(name: string, text: string | undefined, isLeased = false): void {
    this.unsent?.add(name);
    if (text === undefined) return void this.keys.delete(name);
    const [key, version] = [
      { name, bytes: Buffer.from(text), facts: "", isLeased },
      String((this.#version += 1)),
    ];
    this.keys.set(name, keyEntry(key, { version, mayAnnounce: false }));
    this.had.get(name)!.add(text);
  }

  setByUser(name: string, text: string | undefined, isLeased = false): void {
    for (const before of this.had.get(name)!) if (before !== text) this.retired.add(before);
    this.set(name, text, isLeased);
  }

  is(trouble: keyof Store["until"], name: string, now: number): boolean {
    return now < (this.until[trouble].get(name) ?? 0);
  }

  shown(wanted: Iterable<string>, now: number): KeyEntry[] {
    return [...wanted]
      .filter((name) => this.keys.has(name) && !this.is("hidden", name, now))
      .map((name) =>
        this.is("unreadable", name, now) ? unreadableKey(name, "denied") : this.keys.get(name)!,
      );
  }
}

/** How often each thing happened, so that a test can tell that the rules had something to judge. */
export type KeyOutcome = Record<
  "replaced" | "deleted" | "reversed" | "rolledBack" | "inSync" | "converged",
  number
>;

export async function simulateKeys(seed: number, bug?: PlantedBug): Promise<KeyOutcome> {
  const random = seededRandom(seed);
  const happens = (chance: number): boolean => random() < chance;
  const pick = <Item>(items: readonly Item[]): Item => items[Math.floor(random() * items.length)]!;
  const outcome = { replaced: 0, deleted: 0, reversed: 0, rolledBack: 0, inSync: 0, converged: 0 };
  let [now, values] = [0, 0];
  const fail = (rule: string): never => {
    throw new Error(`seed ${seed}, after ${now / 1_000} s: ${rule}`);
  };
  let [source, target] = [new Store("old", happens(0.5)), new Store("new", happens(0.5))];
  const stores = [source, target];
  /** Without accidents, users write only at the source, and the link is reversed only while it is in sync. */
  const hasAccidents = seed % 3 !== 0;
  /** The names that may need an operator. */
  const conflicts = new Set<string>();
  /** The names that were deleted at the source since the link last heard from it. */
  const unseen = new Set<string>();
  const differs = (name: string): boolean => textOf(source.keys.get(name)) !== textOf(target.keys.get(name));
  const mayConflict = (all: readonly string[]): void => all.forEach((name) => conflicts.add(name));

  let ledger: KnownValues & { readonly target: Store } = { shared: [], expected: [], target };
  let listings = new Map<Store, Listing<Key>>();
  let reconciler: KeyReconciler | null = null;
  const crash = (): void => {
    const rules = { keepMs: 300_000, isHome: false, durability: "durable" } as const;
    listings = new Map(stores.map((store) => [store, new Listing<Key>(rules, now)]));
    reconciler = null;
    for (const store of stores) store.unsent = null;
    // The next process has not seen these deletions.
    mayConflict(names.filter((name) => differs(name) && !source.keys.has(name)));
  };
  crash();

  const follow = (store: Store, mustList: boolean): void => {
    const listing = listings.get(store)!;
    const isDown = now < store.downUntil;
    if (store === source && (isDown || store.unsent === null)) mayConflict([...unseen]);
    if (isDown) {
      store.unsent = null;
      return listing.failed("down", now);
    }
    if (mustList || store.unsent === null || happens(store.pushes ? 0.03 : 0.3)) {
      const lost = [...(listing.entries?.keys() ?? [])].filter(
        (name) => store.shown([name], now).length === 0,
      );
      // That may be a loss of data.
      if (store === source && lost.length > (listing.entries?.size ?? 0) / 2) mayConflict(lost);
      listing.listed(store.shown(names, now), now);
    } else if (store.pushes && happens(0.6))
      listing.changed(
        store.shown(store.unsent, now),
        [...store.unsent].filter((name) => !store.keys.has(name)),
        now,
      );
    else return;
    store.unsent = new Set();
    if (store === source) unseen.clear();
  };

  /** `isFresh`: from new lists, as for `links reverse`. A process that begins to work always takes new ones. */
  const plan = (isFresh: boolean): Plan<Key> | null => {
    for (const store of stores) follow(store, isFresh || reconciler === null);
    if (stores.some(({ unsent }) => unsent === null)) return null;
    if (reconciler === null) {
      const countsExpected = ledger.target === target || bug === "takes a refused value for a copy";
      const known = new Set([...ledger.shared, ...(countsExpected ? ledger.expected : [])]);
      reconciler = new KeyReconciler(listings.get(source)!, listings.get(target)!, () => true);
      reconciler.resume(({ digest }) => known.has(digest));
    }
    const planned = reconciler.plan(now);
    ledger = { ...reconciler.knownValues(), target };
    if (bug === "stores a value only after writing it") ledger = { ...ledger, expected: [] };
    return planned;
  };

  const checkInSync = ({ pending, skipped }: Plan<Key>): boolean => {
    if (pending > 0 || skipped.some(({ id }) => bug !== "compares one way" || source.keys.has(id)))
      return false;
    outcome.inSync += 1;
    // A lock is no persistent key. And no link knows of a key that every list hides.
    const isKey = (name: string): boolean =>
      stores.some((store) => store.shown([name], now)[0]?.value.isLeased === false);
    const name = names.find((one) => differs(one) && isKey(one));
    return name === undefined || fail(`the link is in sync, but ${name} differs`);
  };

  /** A conditional write. Undefined if its response is lost, whether or not it was applied. */
  const write = (
    name: string,
    present: KeyEntry | undefined,
    text: string | undefined,
  ): Refusal | undefined => {
    if (target.is("refused", name, now) || target.is("hidden", name, now)) return "denied";
    const result = now < faultyMs ? pick(["done", "done", "done", "lost", "unknown"]) : "done";
    if (result !== "lost" && target.keys.get(name)?.version === present?.version) {
      const before = textOf(present);
      if (
        before !== undefined &&
        (!source.retired.has(before) || (text === undefined && source.keys.has(name)))
      )
        fail(`${before} has vanished from ${target.name}, but no user deleted or replaced it`);
      if (present?.value.isLeased) fail(`the link wrote over the lock ${name}`);
      if (before !== undefined) outcome[text === undefined ? "deleted" : "replaced"] += 1;
      target.set(name, text);
    }
    return result === "done" ? null : undefined;
  };

  const carryOut = async ({ puts, removals }: Plan<Key>): Promise<void> => {
    for (const put of puts) {
      const result = write(put.copy.id, put.present, put.copy.value.bytes.toString());
      if (result !== undefined) reconciler!.putDone(put, result, now);
    }
    for (const key of removals) {
      // It is back, and a poll may miss that it is deleted again.
      if (source.keys.has(key.id)) conflicts.add(key.id);
      const lacks = async (name: string) =>
        bug === "trusts a filtered list" || (!source.keys.has(name) && !source.is("hidden", name, now));
      const remove = async (gone: readonly KeyEntry[]) =>
        gone
          .map((one) => write(one.id, one, undefined))
          .map((result) => (result === undefined ? "lost" : result));
      const ends = { source: { lacks }, target: { name: target.name, remove }, logger: silentLogger };
      const [result = null] = await deleteKeys(ends, [key], signal);
      if (result !== "lost") reconciler!.removalDone(key, result, now);
    }
  };

  const reverse = (): void => {
    mayConflict(names.filter(differs));
    [source, target, reconciler] = [target, source, null];
    outcome.reversed += 1;
  };

  const use = (): void => {
    const name = pick(names);
    const key = source.keys.get(name);
    if (key?.value.isLeased) source.setByUser(name, textOf(key));
    else if (happens(0.1)) source.setByUser(name, happens(0.5) && key ? textOf(key) : `v${++values}`, true);
    else if (happens(0.8)) source.setByUser(name, `v${++values}`);
    else {
      // As far as the link knows, it has ended with its lock.
      if (listings.get(source)!.entries?.get(name)?.value.isLeased) conflicts.add(name);
      source.setByUser(name, undefined);
      unseen.add(name);
    }
  };

  const haveAccident = (): void => {
    const [name, store] = [pick(names), pick(stores)];
    conflicts.add(name);
    pick([
      () => target.setByUser(name, `v${++values}`, happens(0.2)),
      () => target.setByUser(name, undefined),
      () => store.until.hidden.set(name, now + random() * 60_000),
      () => store.until.unreadable.set(name, now + random() * 60_000),
      reverse,
      () => {
        mayConflict(names);
        store.keys.clear();
        store.downUntil = now + 1;
      },
    ])();
  };

  /** An operator restores the value before the last one at the target. */
  const rollBack = (name: string): void => {
    const earlier = [...target.had.get(name)!].at(-2);
    const isCopied = reconciler!.copies().includes(target.keys.get(name)!) && !differs(name);
    if (earlier === undefined || !isCopied || earlier === textOf(target.keys.get(name))) return;
    target.setByUser(name, earlier);
    source.had.get(name)!.delete(earlier);
    source.retired.delete(earlier);
    conflicts.add(name);
    outcome.rolledBack += 1;
  };

  for (; now < faultyMs + calmMs; now += tickMs) {
    const isFaulty = now < faultyMs;
    if (isFaulty) {
      if (happens(0.4)) use();
      if (happens(0.02)) crash();
      if (happens(0.005)) pick(stores).downUntil = now + random() * 30_000;
      if (happens(0.01)) target.until.refused.set(pick(names), now + random() * 60_000);
      if (hasAccidents && happens(0.03)) haveAccident();
    } else
      for (const store of stores)
        for (const key of store.keys.values()) if (key.value.isLeased) store.setByUser(key.id, textOf(key));
    const isFresh = happens(0.15);
    const planned = plan(isFresh);
    if (planned === null) continue;
    const isInSync = isFresh && checkInSync(planned);
    await carryOut(planned);
    if (!isFaulty || !isFresh) continue;
    const hasLocks = source.keys.values().some(({ value }) => value.isLeased);
    if (isInSync && !hasAccidents) conflicts.clear();
    if (isInSync && !hasLocks && happens(0.2)) reverse();
    else if (hasAccidents && planned.pending === 0 && happens(0.1)) rollBack(pick(names));
    // An operator settles what is reported.
    else if (happens(0.2))
      for (const { id } of planned.skipped.filter((note) => conflicts.has(note.id)))
        target.setByUser(id, textOf(source.keys.get(id)));
  }

  const { pending, skipped } = plan(true)!;
  if (pending > 0) fail("the link still writes while nothing changes");
  for (const name of names) {
    if (!differs(name)) outcome.converged += 1;
    else if (!conflicts.has(name)) fail(`${name} stays different without a conflict`);
    else if (!skipped.some(({ id }) => id === name)) fail(`${name} differs, and is not reported`);
  }
  return outcome;
}
