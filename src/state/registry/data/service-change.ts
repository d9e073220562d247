/**
 * One visible change of a service. Its event for watches and its line of history are two views of it.
 *
 * Most changes have made an instance what it still is. Such a change is part of the instance's record. Others have a
 * record of their own, until neither the window of events nor the history has them. That record holds the event only
 * while the window has it.
 */

import { checksBytes } from "../checks.ts";
import { serviceEventFields } from "../codec.ts";
import type { Previous, ServiceEvent } from "../commands.ts";
import { textLength } from "../declaration.ts";
import type { Instance } from "../model.ts";
import { labelBytes, overrideBytes } from "../size.ts";
import { type ChangedRecords, numberKey, Recorded } from "../../common/records.ts";
import type { HistoryEvent } from "../view.ts";
import { type HistoryEntry, historyFields } from "./history.ts";
import { isInForce } from "../../common/versions.ts";

/** The registration of an instance that is still as the change has made it. */
interface ChangedInstance extends Recorded {
  change: ServiceChange | null;
}

/**
 * Null if the window of events has dropped it. `stored`: the same, but the record still holds it, as before version 8
 * of the commands.
 */
type KeptEvent = ServiceEvent | "stored" | null;

interface ChangeParts {
  /** Cluster time. */
  readonly at: number;
  readonly line: HistoryEvent;
  readonly event: KeptEvent;
}

export class ServiceChange extends Recorded implements HistoryEntry {
  readonly at: number;
  readonly namespace: string;
  readonly service: string;
  readonly line: HistoryEvent;
  #event: KeptEvent;
  /** Null if the change has a record of its own. */
  #partOf: ChangedInstance | null;
  #isInHistory = true;

  constructor(
    service: { readonly namespace: string; readonly name: string },
    { at, line, event }: ChangeParts,
    partOf: ChangedInstance | null,
  ) {
    super();
    this.at = at;
    this.namespace = service.namespace;
    this.service = service.name;
    this.line = line;
    this.#event = event;
    this.#partOf = partOf;
    if (partOf !== null) partOf.change = this;
  }

  get event(): ServiceEvent {
    if (this.#event === null || this.#event === "stored")
      throw new Error(`the event of revision ${this.line.revision} is no longer kept`);
    return this.#event;
  }

  get bytes(): number {
    return bytesOf(this.event);
  }

  /** The instance is changed again, or removed. */
  leaveInstance(changed: ChangedRecords): void {
    this.#partOf = null;
    changed.put(this);
  }

  leaveWindow(changed: ChangedRecords): void {
    const keepsOwnRecord = this.#isInHistory && this.#partOf === null;
    if (keepsOwnRecord && !isInForce("historyBudget", changed)) {
      changed.encodeNow(this);
      this.#event = "stored";
      return;
    }
    this.#event = null;
    if (keepsOwnRecord) changed.put(this);
    if (!this.#isInHistory) this.#remove(changed);
  }

  leaveHistory(changed: ChangedRecords): void {
    this.#isInHistory = false;
    if (this.#event === null || this.#event === "stored") this.#remove(changed);
  }

  dropStoredEvent(changed: ChangedRecords): void {
    if (this.#event !== "stored") return;
    this.#event = null;
    changed.put(this);
  }

  /**
   * The stored record of an instance keeps the change until it is written anew, and loading drops it. Otherwise every
   * instance would be written twice.
   */
  #remove(changed: ChangedRecords): void {
    const instance = this.#partOf;
    if (instance === null) return changed.remove(this);
    if (isInForce("lastChangeStays", changed)) changed.encodeNow(instance);
    else changed.put(instance);
    instance.change = null;
  }

  override get recordKey(): string {
    return `event/${numberKey(this.line.revision)}`;
  }

  override recordValue(): readonly unknown[] {
    const event = this.#event === null ? null : serviceEventFields(this.event);
    return [this.at, event, [this.namespace, this.service, ...historyFields(this.line)]];
  }

  /** As part of the instance's record. */
  fieldsInInstance(): readonly unknown[] {
    return [this.at, ...historyFields(this.line)];
  }
}

/** About how much memory an event takes: the same on every member. */
export function bytesOf(event: ServiceEvent): number {
  if (event.type === "put") return instanceBytes(event.instance) + previousBytes(event);
  if (event.type === "delete") return 512 + previousBytes(event);
  const { trafficSplit = [] } = event;
  return trafficSplit.reduce((sum, [version]) => sum + 64 + version.length, 512);
}

function instanceBytes({ declared, checks }: Instance): number {
  return 512 + textLength(declared) + checksBytes(checks);
}

function previousBytes({ previous }: Previous): number {
  if (previous === undefined) return 0;
  return instanceBytes(previous) + labelBytes(previous.declared) + overrideBytes(previous.override);
}
