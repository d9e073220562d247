/** The records of events that are not changes of a service. Those have their own: registry/data/service-change.ts. */

import type { FieldReader } from "../../base/lib/message-pack.ts";
import { type ChangedRecords, numberKey, Recorded } from "../common/records.ts";
import { bytesOfChange } from "../keyspace/keyspace.ts";
import { bytesOf } from "../registry/data/service-change.ts";
import type { RegistryEvent } from "./commands.ts";
import { eventFields, readEvent } from "./event-codec.ts";

/** An event as the window keeps it. */
export interface KeptEvent {
  readonly event: RegistryEvent;
  /** Cluster time. */
  readonly at: number;
  /** About how much memory it takes: the same on every member. */
  readonly bytes: number;
  leaveWindow(changed: ChangedRecords): void;
}

/** A block is encoded again with each addition, so it stays small: about 100 events. Part of the state machine. */
const blockBytes = 64 * 1024;

/** Events of keys in one record. It only grows, and is deleted whole when its last event leaves the window. */
export class EventBlock extends Recorded {
  readonly events: EventInBlock[] = [];
  #bytes = 0;
  #isDeleted = false;

  get isOpen(): boolean {
    return this.#bytes < blockBytes && !this.#isDeleted;
  }

  add(event: RegistryEvent, at: number): EventInBlock {
    const kept = new EventInBlock(event, at, this);
    this.events.push(kept);
    this.#bytes += kept.bytes;
    return kept;
  }

  delete(changed: ChangedRecords): void {
    this.#isDeleted = true;
    changed.remove(this);
  }

  /** This key must sort after `meta`, so that an older release asks for an upgrade before it meets this record. */
  override get recordKey(): string {
    return `window/${numberKey(this.events[0]!.event.revision)}`;
  }

  override recordValue(): readonly unknown[] {
    return this.events.map(({ event, at }) => [event.revision, at, eventFields(event)]);
  }

  /** @param share Returns an equal event whose keys are in memory already. */
  static read(fields: FieldReader, share: (event: RegistryEvent) => RegistryEvent): EventBlock {
    const block = new EventBlock();
    while (fields.hasMore())
      fields.nested("kept event", (kept) => {
        const [revision, at] = [kept.integer(), kept.integer()];
        block.add(share(kept.nested("event", (inner) => readEvent(revision, inner))), at);
      });
    return block;
  }
}

export class EventInBlock implements KeptEvent {
  readonly event: RegistryEvent;
  readonly at: number;
  readonly bytes: number;
  readonly block: EventBlock;

  constructor(event: RegistryEvent, at: number, block: EventBlock) {
    this.event = event;
    this.at = at;
    this.bytes = bytesOfEvent(event);
    this.block = block;
  }

  leaveWindow(changed: ChangedRecords): void {
    if (this.block.events.at(-1) === this) this.block.delete(changed);
  }
}

/** An event with a record of its own: of keys before the rule `blocks`, or any before `oneRecordPerChange`. */
export class SingleEvent extends Recorded implements KeptEvent {
  readonly event: RegistryEvent;
  readonly at: number;

  constructor(event: RegistryEvent, at: number) {
    super();
    this.event = event;
    this.at = at;
  }

  get bytes(): number {
    return bytesOfEvent(this.event);
  }

  override get recordKey(): string {
    return `event/${numberKey(this.event.revision)}`;
  }

  override recordValue(): readonly unknown[] {
    return [this.at, eventFields(this.event)];
  }

  leaveWindow(changed: ChangedRecords): void {
    changed.remove(this);
  }
}

function bytesOfEvent(event: RegistryEvent): number {
  if (event.type === "keys") return event.changes.reduce((sum, change) => sum + bytesOfChange(change), 0);
  return bytesOf(event);
}
