/**
 * The window of recent events, from which watches are served and resumed: exactly one event for each revision,
 * without a gap.
 *
 * It is bounded by number and by size, and never by age: a watch that was idle for days continues where it was. Only
 * the log decides which events are dropped. So all members keep the same window, and a watch can continue at any of
 * them, even after a restart.
 */

import { EventBlock, EventInBlock, SingleEvent, type KeptEvent } from "./event-records.ts";
import type { RegistryEvent } from "./commands.ts";
import { ServiceChange } from "../registry/data/service-change.ts";
import type { ChangedRecords } from "../common/records.ts";
import type { EventsSince } from "./view.ts";
import { isInForce } from "../common/versions.ts";
import { labelBytes, overrideBytes } from "../registry/size.ts";

/** Part of the state machine: changing one raises commandVersion. */
export const eventLimits = {
  kept: 100_000,
  bytes: 64 * 1024 * 1024,
  /** Before version 4 of the commands events were dropped at this age, and only those of keys counted as bytes. */
  keptMsBefore4: 600_000,
} as const;

/** From this many changes on, an event takes milliseconds to encode. */
const largeEventChanges = 1_000;

export class EventWindow {
  readonly #changed: ChangedRecords;
  /** In order of revision. The places of dropped events at the start are empty. */
  readonly #events: (KeptEvent | undefined)[] = [];
  #dropped = 0;
  /** The revision of the newest event. */
  #newest = 0;
  /** Null if it is full. */
  #newestBlock: EventBlock | null = null;
  #keyBytes = 0;
  #instanceBytes = 0;
  #labelBytes = 0;
  #overrideBytes = 0;

  constructor(changed: ChangedRecords) {
    this.#changed = changed;
  }

  get size(): number {
    return this.#events.length - this.#dropped;
  }

  /** `commandVersion`: the one in force. */
  push(event: RegistryEvent | ServiceChange, now: number, commandVersion: number): void {
    this.#add(event instanceof ServiceChange ? event : this.#record(event, now, commandVersion));
    const countsInstances = isInForce("eventsOfAnyAge", { commandVersion });
    const countsLabels = isInForce("labelsCountInEvents", { commandVersion });
    const countsOverrides = isInForce("overridesCount", { commandVersion });
    const bytes = (): number =>
      this.#keyBytes +
      (countsInstances ? this.#instanceBytes : 0) +
      (countsLabels ? this.#labelBytes : 0) +
      (countsOverrides ? this.#overrideBytes : 0);
    while (this.size > eventLimits.kept || bytes() > eventLimits.bytes) this.#dropOldest();
  }

  #record(event: RegistryEvent, now: number, commandVersion: number): KeptEvent {
    if (!isInForce("blocks", { commandVersion })) {
      const single = new SingleEvent(event, now);
      this.#changed.put(single);
      return single;
    }
    const block = this.#newestBlock?.isOpen === true ? this.#newestBlock : new EventBlock();
    const changes = event.type === "keys" ? event.changes.length : 1;
    if (changes < largeEventChanges) this.#changed.put(block);
    else this.#changed.putLarge(block, changes);
    return block.add(event, now);
  }

  /** Before version 4 of the commands: drops up to `limit` events that are too old. */
  dropOld(now: number, limit: number): void {
    for (let i = 0; i < limit; i += 1) {
      const oldest = this.#events[this.#dropped];
      if (oldest === undefined || oldest.at > now - eventLimits.keptMsBefore4) return;
      this.#dropOldest();
    }
  }

  /** Drops all events, so that every older cursor needs a snapshot. */
  clear(): void {
    while (this.size > 0) this.#dropOldest();
  }

  /** The oldest revision that `since` accepts. `newest`: the registry's revision. */
  compactedRevision(newest: number): number {
    return newest - this.size;
  }

  /** The newest revision at this cluster time, or the oldest that `since` accepts. */
  revisionAt(time: number, newest: number): number {
    let low = this.compactedRevision(newest);
    let high = newest;
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (this.#ofRevision(middle).at <= time) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** The cluster time of this revision, or of the oldest event if that is newer. Null if the window has neither. */
  timeOf(revision: number): number | null {
    if (this.size === 0 || revision > this.#newest) return null;
    return this.#ofRevision(Math.max(revision, this.#newest - this.size + 1)).at;
  }

  /** @param newest The registry's revision. It is the revision of the newest event, also when the window is empty. */
  since(revision: number, newest: number): EventsSince {
    const missed = Math.max(0, newest - revision);
    if (missed > this.size) return null;
    return this.#events.slice(this.#events.length - missed).map((kept) => kept!.event);
  }

  /** Null if the window does not have it. */
  find(revision: number): RegistryEvent | null {
    const age = this.#newest - revision;
    return age >= 0 && age < this.size ? this.#ofRevision(revision).event : null;
  }

  /** At load, in order of revision. */
  load(kept: KeptEvent): void {
    if (this.size > 0 && kept.event.revision !== this.#newest + 1)
      throw new Error(`the event of revision ${this.#newest + 1} is missing`);
    this.#add(kept);
  }

  #add(kept: KeptEvent): void {
    this.#newest = kept.event.revision;
    this.#events.push(kept);
    if (kept instanceof EventInBlock) this.#newestBlock = kept.block.isOpen ? kept.block : null;
    this.#count(kept, 1);
  }

  #ofRevision(revision: number): KeptEvent {
    return this.#events[this.#events.length - 1 - (this.#newest - revision)]!;
  }

  #dropOldest(): void {
    const oldest = this.#events[this.#dropped];
    if (oldest === undefined) return;
    this.#events[this.#dropped] = undefined;
    this.#dropped += 1;
    // Many at once, because a removal from the start of an array moves all others.
    if (this.#dropped === 1_000) {
      this.#events.splice(0, this.#dropped);
      this.#dropped = 0;
    }
    this.#count(oldest, -1);
    oldest.leaveWindow(this.#changed);
  }

  #count(kept: KeptEvent, sign: 1 | -1): void {
    if (kept.event.type === "keys") this.#keyBytes += sign * kept.bytes;
    else this.#instanceBytes += sign * kept.bytes;
    if (kept.event.type !== "put") return;
    const { declared, override, health } = kept.event.instance;
    this.#labelBytes += sign * labelBytes(declared);
    this.#overrideBytes += sign * (overrideBytes(override) + (health?.checks.length ?? 0));
  }
}
