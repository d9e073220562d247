/**
 * The histories of all services together stay within registryLimits.historyBytes.
 *
 * The service with the longest history gives up its oldest line. So a busy service shortens only its own history, until
 * that is as short as the others. The choice depends on nothing but the lines, so a member that has loaded a snapshot
 * makes the same choice.
 */

import { assert } from "../../../base/lib/assert.ts";
import { DueHeap } from "../../common/due-heap.ts";
import type { ChangedRecords } from "../../common/records.ts";
import type { Usage } from "../../common/usage.ts";
import { isInForce } from "../../common/versions.ts";
import { registryLimits } from "../limits.ts";
import { bytesOfLine, type HistoryEntry } from "./history.ts";
import type { Service } from "./service.ts";

export class HistoryBudget {
  readonly #changed: ChangedRecords;
  readonly #usage: Usage;
  /** The services with a history, by their `historySlot`. */
  readonly #services: (Service | null)[] = [];
  readonly #freeSlots: number[] = [];
  /** Among equally long histories, the one with the oldest line is first. */
  readonly #longest = new DueHeap((left, right) => this.#oldestRevision(left) - this.#oldestRevision(right));
  #mayStoreEvents = true;

  constructor(changed: ChangedRecords, usage: Usage) {
    this.#changed = changed;
    this.#usage = usage;
  }

  /** Only after an upgrade, until enough entries have called `trim`. */
  get isExceeded(): boolean {
    return (
      this.#usage.historyBytes > registryLimits.historyBytes && isInForce("historyBudget", this.#changed)
    );
  }

  /** Adds the newest entry to the history of a service. */
  add(service: Service, entry: HistoryEntry): void {
    if (service.history.length === 0) {
      service.historySlot = this.#freeSlots.pop() ?? this.#services.length;
      this.#services[service.historySlot] = service;
    }
    service.history.push(entry);
    this.#usage.historyBytes += bytesOfLine(entry.line);
    if (service.history.length > registryLimits.historyPerService) this.#dropOldest(service);
    else this.#longest.set(service.historySlot, -service.history.length);
  }

  clear(service: Service): void {
    while (service.history.length > 0) this.#dropOldest(service);
  }

  /**
   * At the end of each entry. It drops as much as the entry has added, and a bounded amount more.
   * @param bytesBefore The size of all histories before the entry.
   */
  trim(bytesBefore: number): void {
    if (!isInForce("historyBudget", this.#changed)) return;
    const { historyBytes, historyBytesTidiedPerEntry } = registryLimits;
    const goal = Math.max(historyBytes, bytesBefore - historyBytesTidiedPerEntry);
    while (this.#usage.historyBytes > goal) {
      const service = this.#services[this.#longest.first()]!;
      // The line may still be stored with its event or its instance, and loading must not bring it back.
      service.firstRevision = service.history[0]!.line.revision + 1;
      this.#changed.put(service);
      this.#dropOldest(service);
    }
    if (this.#mayStoreEvents && !this.isExceeded) this.#dropStoredEvents();
  }

  /** Once, when an upgraded state first fits the budget. After a restart it finds nothing to do. */
  #dropStoredEvents(): void {
    this.#mayStoreEvents = false;
    for (const service of this.#services)
      for (const entry of service?.history ?? []) entry.dropStoredEvent?.(this.#changed);
  }

  #dropOldest(service: Service): void {
    const { history, historySlot: slot } = service;
    assert(this.#services[slot] === service, "a service with a history has a slot of its own");
    const oldest = history.shift()!;
    this.#usage.historyBytes -= bytesOfLine(oldest.line);
    oldest.leaveHistory(this.#changed);
    if (history.length > 0) return this.#longest.set(slot, -history.length);
    this.#longest.delete(slot);
    this.#services[slot] = null;
    this.#freeSlots.push(slot);
  }

  #oldestRevision(slot: number): number {
    return this.#services[slot]!.history[0]!.line.revision;
  }
}
