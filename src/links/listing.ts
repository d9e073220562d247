/** What a link knows of one side: its last complete list, and how far that list can be trusted. No I/O. */

import type { Durability, Entry } from "./side.ts";

export interface ListingRules {
  /** How long the absence of an entry proves nothing after a doubtful list. */
  readonly keepMs: number;
  readonly isHome: boolean;
  readonly durability: Durability;
}

/** A witnessed removal is remembered this long, so that it applies even if the target is down for a while. */
const removalsKeptMs = 600_000;
const removalsKeptMax = 100_000;

export class Listing<Value> {
  /** Null until the first complete list. */
  entries: ReadonlyMap<string, Entry<Value>> | null = null;
  /** Null while the list is current. */
  outage: { readonly since: number; readonly reason: string } | null;
  readonly #rules: ListingRules;
  #entries = new Map<string, Entry<Value>>();
  #doubtedUntil = Number.NEGATIVE_INFINITY;
  /** Oldest first. */
  readonly #removals = new Map<string, { readonly entry: Entry<Value>; readonly at: number }>();

  constructor(rules: ListingRules, now: number) {
    this.#rules = rules;
    this.outage = { since: now, reason: "not read yet" };
  }

  get isHome(): boolean {
    return this.#rules.isHome;
  }

  listed(entries: readonly Entry<Value>[], now: number, isContinued = false): void {
    const before = this.#entries;
    this.#entries = new Map();
    for (const entry of entries) this.#add(entry, before.get(entry.id));
    const lost = [...before.values()].filter(({ id }) => !this.#entries.has(id));
    // The last key of a prefix is over half of it, too.
    const isOneDeletion = isContinued && lost.length === 1;
    if (!isOneDeletion && this.#mayHaveLostData([...before.values()], lost))
      this.#doubtedUntil = now + this.#rules.keepMs;
    // A side may come back from an outage with older data. Persistent keys must outlast that.
    else if (this.outage === null || isContinued) for (const entry of lost) this.#removed(entry, now);
    this.entries = this.#entries;
    this.outage = null;
  }

  /** A registry that has lost its data lists only the providers that have come back. */
  #mayHaveLostData(before: readonly Entry<Value>[], lost: readonly Entry<Value>[]): boolean {
    const { durability, isHome } = this.#rules;
    if (durability === "authoritative") return false;
    const originalsIn = (all: readonly Entry<Value>[]): number =>
      all.filter(({ owner }) => owner === "original").length;
    const hasLostMost = lost.length > before.length / 2;
    if (durability === "volatile") return this.outage !== null || (hasLostMost && originalsIn(lost) > 0);
    // A link that has just started has no list to compare with, and can tell only by an empty one.
    if (this.outage !== null && this.#entries.size === 0 && !isHome) return true;
    // The copies alone prove nothing, because they expire during a long outage.
    return hasLostMost && originalsIn(lost) > originalsIn(before) / 2;
  }

  changed(entries: readonly Entry<Value>[], removedIds: readonly string[], now: number): void {
    if (this.entries === null) return;
    for (const id of removedIds) {
      const entry = this.#entries.get(id);
      this.#entries.delete(id);
      if (entry !== undefined) this.#removed(entry, now);
    }
    for (const entry of entries) this.#add(entry, this.#entries.get(entry.id));
    this.outage = null;
  }

  failed(reason: string, now: number): void {
    this.outage = { since: this.outage?.since ?? now, reason };
  }

  /** Whether an entry may exist although the list lacks it. */
  isDoubted(now: number): boolean {
    return this.outage !== null || now < this.#doubtedUntil;
  }

  /** The entries that were lately seen to go, and have not come back. */
  *removals(now: number): Generator<Entry<Value>> {
    for (const [id, { entry, at }] of this.#removals) {
      if (now - at > removalsKeptMs) this.#removals.delete(id);
      else yield entry;
    }
  }

  /** An unchanged entry stays the same object, so that what was computed from it can be reused. */
  #add(entry: Entry<Value>, known: Entry<Value> | undefined): void {
    const isSame = known?.version === entry.version && known.owner === entry.owner;
    this.#entries.set(entry.id, isSame ? known : entry);
    this.#removals.delete(entry.id);
  }

  #removed(entry: Entry<Value>, at: number): void {
    if (this.#removals.size >= removalsKeptMax) this.#removals.clear();
    this.#removals.set(entry.id, { entry, at });
  }
}
