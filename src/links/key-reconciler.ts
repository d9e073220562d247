/**
 * Decides what to write for persistent keys. They have no room for a mark, and no provider would bring one back. So the link
 * replaces only the last value that both sides shared, and deletes that value only if it saw the original deleted. It
 * reports every other difference. No I/O and no clock.
 */

import { compareText } from "../base/lib/names.ts";
import { Attempts } from "./attempts.ts";
import { mayBeHidden } from "./delete-keys.ts";
import { areEqual, foldersIn, obstacleOf, pairsOf, type Pair } from "./key-comparison.ts";
import { isPersistent, type Key, type KeyEntry } from "./keys.ts";
import type { Listing } from "./listing.ts";
import type { Note, Plan, Planner } from "./reconciler.ts";
import type { Put, Refusal } from "./side.ts";

/** The digests that the next working process needs. They are stored before a plan is written. */
export interface KnownValues {
  /** The target has these, and the source had them. They count in both directions. */
  readonly shared: readonly string[];
  /** The target may turn out to have these. They count only in this direction, because it may also have refused them. */
  readonly expected: readonly string[];
}

/** What is known of one name at the target. */
interface History {
  /** As the last plan saw it. */
  readonly present: KeyEntry | undefined;
  /** The digest of the last value that both sides shared. Null after somebody else has written to the target. */
  readonly shared: string | null;
  /** The digests of the writes that name `present` as their condition. */
  sent: readonly string[];
  sentAt?: number;
  /** One of these writes was accepted. If the shared value comes back after that, somebody else has restored it. */
  isReplaced: boolean;
}

/** More writes of one key have an unknown outcome only while the target fails. */
const sentMax = 8;
/** How long a write may take to show in the target's list. */
const echoMs = 120_000;

export class KeyReconciler implements Planner<Key> {
  readonly #source: Listing<Key>;
  readonly #target: Listing<Key>;
  readonly #isSelected: (key: Key) => boolean;
  readonly #onlyAtTarget: string;
  #attempts = new Attempts<Key>();
  #histories = new Map<string, History>();
  /** The originals that left the source's list, and those that turned out not to be deleted. */
  #deleted = new Map<string, KeyEntry>();
  readonly #refuted = new WeakSet<KeyEntry>();
  #isInLedger: ((present: KeyEntry) => boolean) | null = null;

  constructor(source: Listing<Key>, target: Listing<Key>, isSelected: (key: Key) => boolean) {
    this.#source = source;
    this.#target = target;
    this.#isSelected = isSelected;
    this.#onlyAtTarget = `only ${target.isHome ? "this cluster" : "the other registry"} lists it`;
  }

  /** Goes on from what was stored. Only the next plan asks, so both lists must be newer than the last write of a link. */
  resume(isInLedger: (present: KeyEntry) => boolean): void {
    this.#attempts = new Attempts();
    this.#histories.clear();
    this.#isInLedger = isInLedger;
  }

  /** Null unless both lists are current. */
  plan(now: number): Plan<Key> | null {
    const [originals, entries] = [this.#source.entries, this.#target.entries];
    if (originals === null || entries === null || this.#source.outage || this.#target.outage) return null;
    this.#attempts.expire(now);
    // A key that ended with a lease or a session was not deleted by a user.
    const gone = this.#source.removals(now).filter(({ value }) => isPersistent(value) && !value.isUnreadable);
    this.#deleted = new Map(gone.filter((key) => !this.#refuted.has(key)).map((key) => [key.id, key]));
    let folders: ReadonlySet<string> | undefined;
    const isFolder = (name: string): boolean => (folders ??= foldersIn(entries)).has(name);

    const [puts, removals]: [Put<Key>[], KeyEntry[]] = [[], []];
    const [skipped, incomplete]: [Note[], Note[]] = [[], []];
    let pending = 0;
    const skip = (pair: Pair, why: string): void =>
      void skipped.push({ id: pair.name, why, values: valuesOf(pair) });
    /** Counts a difference, and says whether it is time to write it. */
    const isDue = (pair: Pair): boolean => {
      const { name, original, present } = pair;
      const result = this.#attempts.resultOf(name, { present, digest: original?.digest ?? null });
      if (typeof result === "string") skip(pair, result);
      else pending += 1;
      return result === undefined;
    };

    const histories = new Map<string, History>();
    for (const pair of pairsOf(originals, entries, this.#isSelected)) {
      const { name: id, original, present } = pair;
      const history = this.#historyOf(pair);
      histories.set(id, history);
      if (areEqual(original, present)) {
        this.#attempts.forget(id);
        const why = lossOf(pair);
        if (why !== undefined) incomplete.push({ id, why });
        continue;
      }
      const obstacle = obstacleOf(pair);
      if (obstacle !== undefined) skip(pair, obstacle);
      else if (original === undefined) {
        if (isCopy(history) && this.#deleted.has(id)) {
          if (isDue(pair)) removals.push(present!);
        } else if (!isFolder(id)) skip(pair, this.#onlyAtTarget);
      } else if (present !== undefined && !isCopy(history) && !isPlaceholder(pair, isFolder))
        skip(pair, "the two sides have different values, and the link wrote neither");
      else if (isDue(pair)) {
        const { value, digest } = original;
        puts.push({ copy: { id, value, digest, omitted: value.omitted }, present });
        if (!history.sent.includes(digest)) history.sent = [...history.sent, digest].slice(-sentMax);
        history.sentAt = now;
      }
    }
    // An original may be deleted before the target has listed its copy.
    for (const [id, history] of this.#histories)
      if (now - (history.sentAt ?? -Infinity) < echoMs && !histories.has(id))
        histories.set(id, { ...history, present: undefined });
    [this.#histories, this.#isInLedger] = [histories, null];
    puts.sort((left, right) => compareText(left.copy.id, right.copy.id));
    removals.sort((left, right) => compareText(right.id, left.id));
    return { puts, removals, copies: this.copies(), pending, kept: [], skipped, incomplete, rivals: [] };
  }

  copies(): readonly KeyEntry[] {
    return [...this.#histories.values()].filter(isCopy).map(({ present }) => present!);
  }

  /** As of the last plan. */
  knownValues(): KnownValues {
    const [shared, expected]: [string[], string[]] = [[], []];
    for (const history of this.#histories.values()) {
      if (history.shared !== null) (isCopy(history) ? shared : expected).push(history.shared);
      expected.push(...history.sent);
    }
    return { shared, expected };
  }

  putDone({ copy: { id, digest }, present }: Put<Key>, refusal: Refusal, now: number): void {
    this.#attempts.add(id, { present, digest }, refusal, now);
    if (refusal === null) this.#histories.get(id)!.isReplaced = true;
  }

  removalDone(present: KeyEntry, refusal: Refusal, now: number): void {
    if (refusal === mayBeHidden) return void this.#refuted.add(this.#deleted.get(present.id)!);
    this.#attempts.add(present.id, { present, digest: null }, refusal, now);
    if (refusal === null) this.#histories.get(present.id)!.isReplaced = true;
  }

  #historyOf({ name, original, present }: Pair): History {
    const last = this.#histories.get(name);
    // The key may only be hidden, and come back as it was.
    if (present === undefined || present.value.isUnreadable)
      return { shared: null, sent: [], isReplaced: false, ...last, present };
    const { digest } = present;
    if (last?.present === present)
      return digest === original?.digest && !isCopy(last) ? { ...last, shared: digest } : last;
    const isShared =
      digest === original?.digest ||
      (digest === last?.shared && !last.isReplaced) ||
      last?.sent.includes(digest) ||
      this.#isInLedger?.(present);
    return { present, shared: isShared ? digest : null, sent: [], isReplaced: false };
  }
}

/** The value of a lock or an election changes with its holder, and is no setting. */
function valuesOf({ original, present }: Pair): string {
  return [original, present].map((key) => key && (isPersistent(key.value) ? key.digest : "held")).join();
}

/** Whether the target still has the last value that both sides shared. */
function isCopy({ present, shared }: History): boolean {
  return present?.digest === shared;
}

/** Writing a znode creates its missing parents, empty. */
function isPlaceholder({ name, original, present }: Pair, isFolder: (name: string) => boolean): boolean {
  return present?.value.isBareNode === true && (original?.value.isBareNode === true || isFolder(name));
}

/** What a copy lacks although its value is equal. */
function lossOf({ original, present }: Pair): string | undefined {
  const unsupported = present?.value.unsupported === undefined ? original?.value.unsupported : undefined;
  return unsupported ?? original?.value.omitted ?? present?.warning;
}
