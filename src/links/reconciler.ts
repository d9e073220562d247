/**
 * Compares the listings of two sides, and decides what to write to the target. No I/O and no clock: `flow.ts` runs it,
 * and so does the simulation in `test/links/`. README.md has the rules and their reasons. Persistent keys have their own:
 * see `key-reconciler.ts`.
 */

import { compareText } from "../base/lib/names.ts";
import { Attempts } from "./attempts.ts";
import type { Listing } from "./listing.ts";
import type { Copy, Entry, Put, Refusal, Unsupported } from "./side.ts";

/** What one flow copies. */
export interface Rules<Value> {
  /** What the target should hold for an entry of the source. Null if this flow does not copy it. */
  copyOf(entry: Entry<Value>): Copy<Value> | Unsupported | null;
  /** Whether an entry of the target is a copy that this flow may change and remove. */
  owns(entry: Entry<Value>): boolean;
  /** Equal for two entries that stand for one provider. Null if only the id can tell. */
  placeOf(value: Value): string | null;
  /** For providers. */
  serviceOf?(value: Value): string | undefined;
  /** Whether consumers would call it. Default: yes. */
  isUp?(value: Value): boolean;
  /** Whether somebody has taken it out of service on purpose. */
  isDraining?(value: Value): boolean;
  /** The places of draining originals that the target does not list. */
  drainedPlaces?(): ReadonlySet<string | null>;
  /** Whether the original of a copy may be in a part of the source that cannot be read. */
  mayBeHidden?(copy: Entry<Value>, originals: ReadonlyMap<string, Entry<Value>>): boolean;
  /** What to do if the id is taken by an entry that the flow does not own. Default: leave it, as that entry wins. */
  onTaken?(copy: Copy<Value>, present: Entry<Value>): Copy<Value> | Unsupported | null;
}

export interface Note {
  readonly id: string;
  readonly why: string;
  /** Of a provider. */
  readonly service?: string | undefined;
  /** Of a persistent key that differs: changes with the value of either side. */
  readonly values?: string;
}

export interface Plan<Value> {
  /** Sorted by id, so that parents come before their children. */
  readonly puts: readonly Put<Value>[];
  /** In reverse order of ids. Write the puts first, so that a service is never empty in between. */
  readonly removals: readonly Entry<Value>[];
  /** The copies that the target holds. */
  readonly copies: readonly Entry<Value>[];
  /** Differences that are written now, or were and are not listed yet. */
  readonly pending: number;
  /** Copies whose original is missing from a doubted list. */
  readonly kept: readonly Entry<Value>[];
  /** What cannot be copied or removed. */
  readonly skipped: readonly Note[];
  /** Copies that lack something. */
  readonly incomplete: readonly Note[];
  /** The ids of the target's originals that keep a copy out. */
  readonly rivals: readonly string[];
}

export type Planner<Value> = Pick<Reconciler<Value>, "plan" | "copies" | "putDone" | "removalDone">;

export class Reconciler<Value> {
  readonly #source: Listing<Value>;
  readonly #target: Listing<Value>;
  readonly #rules: Rules<Value>;
  readonly #attempts = new Attempts<Value>();

  constructor(source: Listing<Value>, target: Listing<Value>, rules: Rules<Value>) {
    this.#source = source;
    this.#target = target;
    this.#rules = rules;
  }

  /** Null until both sides were listed, and while the target's list is out of date. */
  plan(now: number): Plan<Value> | null {
    const [originals, entries, rules] = [this.#source.entries, this.#target.entries, this.#rules];
    if (originals === null || entries === null || this.#target.outage !== null) return null;
    this.#attempts.expire(now);

    const skipped: Note[] = [];
    const { wanted, beaten, rivals } = this.#wanted(originals, entries, skipped);
    let pending = 0;
    /** Counts a difference, and says whether it is time to write it. */
    const isDue = (entry: Copy<Value>, digest: string | null): boolean => {
      const result = this.#attempts.resultOf(entry.id, { present: entries.get(entry.id), digest });
      if (typeof result === "string") skipped.push(this.#note(entry, result));
      else pending += 1;
      return result === undefined;
    };

    const puts: Put<Value>[] = [];
    for (const own of wanted.values()) {
      const present = entries.get(own.id);
      const isTaken = present !== undefined && !rules.owns(present);
      if (isTaken) rivals.push(own.id);
      const copy = isTaken ? (rules.onTaken?.(own, present) ?? null) : own;
      if (copy === null) continue;
      if ("unsupported" in copy) skipped.push(this.#note(own, copy.unsupported));
      else if (present?.digest === copy.digest) continue;
      // The original of a source that is silent may have gone since.
      else if (present === undefined && this.#source.outage !== null) continue;
      else if (isDue(copy, copy.digest)) puts.push({ copy, present });
    }

    const copies = this.copies();
    const orphans = copies.filter(({ id }) => !wanted.has(id));
    // A provider that registers again may do so under another id.
    const current = orphans.length === 0 ? [] : copies.filter(({ id }) => wanted.has(id));
    const places = new Set(
      current.map(({ value }) => rules.placeOf(value)).filter((place) => place !== null),
    );
    const isReplaced = (value: Value): boolean => beaten(value) || places.has(rules.placeOf(value) ?? "");
    const hidden = orphans.filter((copy) => rules.mayBeHidden?.(copy, originals) && !isReplaced(copy.value));
    const kept = new Set([...hidden, ...this.#kept(orphans, isReplaced, now)]);
    const removals = orphans.filter((copy) => !kept.has(copy) && isDue(copy, null));
    const incomplete = [...wanted.values()].flatMap((copy) => {
      const why = copy.omitted ?? entries.get(copy.id)?.warning;
      return why ? [this.#note(copy, why)] : [];
    });
    return {
      puts: puts.sort((left, right) => compareText(left.copy.id, right.copy.id)),
      removals: removals.sort((left, right) => compareText(right.id, left.id)),
      copies,
      pending,
      kept: [...kept],
      skipped,
      incomplete,
      rivals,
    };
  }

  /** The copies in the target's last list. They must be kept alive even while there is no plan. */
  copies(): readonly Entry<Value>[] {
    return [...(this.#target.entries?.values() ?? [])].filter((entry) => this.#rules.owns(entry));
  }

  putDone({ copy, present }: Put<Value>, refusal: Refusal, now: number): void {
    this.#attempts.add(copy.id, { present, digest: copy.digest }, refusal, now);
  }

  removalDone(present: Entry<Value>, refusal: Refusal, now: number): void {
    this.#attempts.add(present.id, { present, digest: null }, refusal, now);
  }

  #note({ id, value }: Pick<Entry<Value>, "id" | "value">, why: string): Note {
    return { id, why, service: this.#rules.serviceOf?.(value) };
  }

  /** `beaten`: whether the target has an original for the same provider. */
  #wanted(
    originals: ReadonlyMap<string, Entry<Value>>,
    entries: ReadonlyMap<string, Entry<Value>>,
    skipped: Note[],
  ) {
    const rules = this.#rules;
    const isUp = (value: Value): boolean => rules.isUp?.(value) ?? true;
    const wins = (value: Value): boolean => isUp(value) || rules.isDraining?.(value) === true;
    const isDrained = (value: Value): boolean => rules.drainedPlaces?.().has(rules.placeOf(value)) === true;
    const byPlace = new Map<string | null, Entry<Value>>();
    for (const entry of entries.values()) {
      const place = entry.owner === "original" ? rules.placeOf(entry.value) : null;
      if (place !== null && (!byPlace.has(place) || wins(entry.value))) byPlace.set(place, entry);
    }
    // A provider that has moved may leave a failing registration behind, which must not hide the provider.
    const rivalOf = (value: Value): Entry<Value> | undefined => {
      const rival = byPlace.size === 0 ? undefined : byPlace.get(rules.placeOf(value));
      return rival !== undefined && (wins(rival.value) || !isUp(value)) ? rival : undefined;
    };

    const wanted = new Map<string, Copy<Value>>();
    const rivals: string[] = [];
    for (const original of originals.values()) {
      const copy = rules.copyOf(original);
      if (copy === null) continue;
      if ("unsupported" in copy) {
        skipped.push(this.#note(original, copy.unsupported));
        continue;
      }
      if (isDrained(copy.value)) continue;
      // Another link's copy may stand for that very registration, and must not hide its failure.
      const rival =
        original.owner === "another link" ? byPlace.get(rules.placeOf(copy.value)) : rivalOf(copy.value);
      const twin = wanted.get(copy.id);
      if (rival !== undefined) rivals.push(rival.id);
      else if (twin === undefined || (!isUp(twin.value) && isUp(copy.value))) wanted.set(copy.id, copy);
    }
    return { wanted, rivals, beaten: (value: Value) => rivalOf(value) !== undefined || isDrained(value) };
  }

  /** The orphans to keep for now. An orphan goes at once if its original was seen to go, or its provider is listed anew. */
  #kept(
    orphans: readonly Entry<Value>[],
    isReplaced: (value: Value) => boolean,
    now: number,
  ): ReadonlySet<Entry<Value>> {
    if (orphans.length === 0 || !this.#source.isDoubted(now)) return new Set();
    const witnessed = new Set<string>();
    for (const gone of this.#source.removals(now)) {
      const copy = this.#rules.copyOf(gone);
      if (copy !== null && "id" in copy) witnessed.add(copy.id);
    }
    return new Set(orphans.filter(({ id, value }) => !witnessed.has(id) && !isReplaced(value)));
  }
}

/** Remembers the result for each entry or value. They never change, and every plan needs all results again. */
export function remembered<Key extends object, Result extends object | string | null>(
  compute: (key: Key) => Result,
): (key: Key) => Result {
  const known = new WeakMap<Key, Result>();
  return (key) => {
    const before = known.get(key);
    if (before !== undefined) return before;
    const result = compute(key);
    known.set(key, result);
    return result;
  };
}
