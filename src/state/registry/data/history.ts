/**
 * A service's history: which instances registered, what changed, and when and why an instance left. It has one line for
 * each visible change, and keeps the newest ones: `history-budget.ts` decides how many.
 */

import { reasonCodes, reasonsInWords } from "../../common/wording.ts";
import type { FieldReader } from "../../../base/lib/message-pack.ts";
import { joinNames } from "../../../base/lib/names.ts";
import { type ChangedRecords, Recorded, numberKey } from "../../common/records.ts";
import { historyTypes, type HistoryEvent, type HistoryQuery } from "../view.ts";

export interface HistoryEntry {
  readonly line: HistoryEvent;
  /** The history drops it. */
  leaveHistory(changed: ChangedRecords): void;
  /** Writes the record anew if it holds an event that the window has dropped. */
  dropStoredEvent?(changed: ChangedRecords): void;
}

/** About how much memory a line takes: the same on every member. */
export function bytesOfLine({ id, reason, by, member, place }: HistoryEvent): number {
  const placeBytes = place === null ? 0 : 48 + place.host.length + (place.version?.length ?? 0);
  return (
    256 + placeBytes + (id?.length ?? 0) + (reason?.length ?? 0) + (by?.length ?? 0) + (member?.length ?? 0)
  );
}

/** A line with a record of its own, as entries before version 5 of the commands make it. */
export class HistoryLine extends Recorded implements HistoryEntry {
  readonly namespace: string;
  readonly service: string;
  readonly line: HistoryEvent;

  constructor(namespace: string, service: string, line: HistoryEvent) {
    super();
    this.namespace = namespace;
    this.service = service;
    this.line = line;
  }

  leaveHistory(changed: ChangedRecords): void {
    changed.remove(this);
  }

  override get recordKey(): string {
    return joinNames("history", this.namespace, this.service, numberKey(this.line.revision));
  }

  override recordValue(): readonly unknown[] {
    return historyFields(this.line);
  }
}

/** Everything but the revision: records have it in their key. */
export function historyFields(line: HistoryEvent): readonly unknown[] {
  const { at, type, id, incarnation, reason, by, member, lastRenewal, place, reasonCode } = line;
  const fields = [at, type, id, incarnation, reason, by, member, lastRenewal];
  if (place === null && reasonCode === undefined) return fields;
  const placed = [...fields, place && [place.host, place.port, place.version]];
  return reasonCode === undefined ? placed : [...placed, reasonCode];
}

export function readHistoryEvent(revision: number, fields: FieldReader): HistoryEvent {
  return {
    revision,
    at: fields.integer(),
    type: fields.oneOf(historyTypes),
    id: fields.textOrNull(),
    incarnation: fields.integerOrNull(),
    reason: fields.textOrNull(),
    by: fields.textOrNull(),
    member: fields.textOrNull(),
    lastRenewal: fields.integerOrNull(),
    place: fields.hasMore() ? fields.nestedOrNull("place", readPlace) : null,
    ...(fields.hasMore() && { reasonCode: fields.oneOf(reasonCodes) }),
  };
}

function readPlace(fields: FieldReader): HistoryEvent["place"] {
  return { host: fields.text(), port: fields.integer(), version: fields.textOrNull() };
}

function inWords(line: HistoryEvent): HistoryEvent {
  return line.reasonCode === undefined ? line : { ...line, reason: reasonsInWords[line.reasonCode] };
}

/** Newest first. Changes of the service itself are included only without an id. */
export function selectHistory(
  history: readonly HistoryEntry[],
  query: HistoryQuery,
): readonly HistoryEvent[] {
  const { id, types, beforeRevision, limit } = query;
  const found: HistoryEvent[] = [];
  for (let i = history.length - 1; i >= 0 && found.length < limit; i -= 1) {
    const { line } = history[i]!;
    const isWanted =
      (id === null || line.id === id) &&
      (types === undefined || types.includes(line.type)) &&
      (beforeRevision === null || line.revision < beforeRevision);
    if (isWanted) found.push(inWords(line));
  }
  return found;
}
