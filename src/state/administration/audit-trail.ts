/** The audit trail: the newest entries of each kind, each with its record. */

import { AgedMap } from "../../base/lib/aged-map.ts";
import { auditActions, kindOfAction } from "../../base/lib/audit.ts";
import type { FieldReader } from "../../base/lib/message-pack.ts";
import { type ChangedRecords, numberKey, Recorded } from "../common/records.ts";
import type { Origin, Sender } from "../common/shared-state.ts";
import { administrationLimits } from "./commands.ts";
import type { Action, AuditEntry, AuditQuery } from "./view.ts";

export class AuditRecord extends Recorded {
  readonly entry: AuditEntry;

  constructor(entry: AuditEntry) {
    super();
    this.entry = entry;
  }

  /** It comes after `meta`, where older releases end with the right advice. */
  override get recordKey(): string {
    return `trail/${numberKey(this.entry.sequence)}`;
  }

  override recordValue(): readonly unknown[] {
    const { at, member, by, protocol, address, action, subject, detail } = this.entry;
    return [at, member, by, protocol, address, action, subject, detail];
  }

  static read(sequence: number, fields: FieldReader): AuditRecord {
    return new AuditRecord({
      sequence,
      at: fields.integer(),
      member: fields.text(),
      by: fields.textOrNull(),
      protocol: fields.text(),
      address: fields.text(),
      action: fields.oneOf(auditActions),
      subject: fields.text(),
      detail: fields.text(),
    });
  }
}

export class AuditTrail {
  readonly #changed: ChangedRecords;
  /** By what is bounded together, and then by sequence. */
  readonly #queues = new Map<string, AgedMap<number, AuditRecord>>();
  /** The newest entry is never dropped, so this needs no record. */
  #sequence = 0;

  constructor(changed: ChangedRecords) {
    this.#changed = changed;
  }

  add(
    { at, member, by }: Sender,
    { protocol, address }: Origin,
    { action, subject, detail }: Action,
  ): AuditEntry {
    const record = new AuditRecord({
      sequence: this.#sequence + 1,
      at,
      member,
      by,
      protocol,
      address,
      action,
      subject: shortened(subject),
      detail: shortened(detail),
    });
    this.load(record);
    this.#changed.put(record);
    const queue = this.#queueOf(record.entry);
    if (queue.size > administrationLimits.auditEntries) {
      this.#changed.remove(queue.oldest()!);
      queue.deleteOldest();
    }
    return record.entry;
  }

  /** In order of sequence. */
  load(record: AuditRecord): void {
    this.#sequence = record.entry.sequence;
    this.#queueOf(record.entry).set(this.#sequence, record);
  }

  /** The newest first. */
  select(query: AuditQuery): readonly AuditEntry[] {
    const found: AuditEntry[] = [];
    for (const queue of this.#queues.values())
      for (const { entry } of queue.values()) if (matches(entry, query)) found.push(entry);
    return found.sort((left, right) => right.sequence - left.sequence).slice(0, query.limit);
  }

  #queueOf({ action }: Action): AgedMap<number, AuditRecord> {
    const name = action === "key.delete" ? action : kindOfAction[action];
    const queue = this.#queues.get(name) ?? new AgedMap();
    this.#queues.set(name, queue);
    return queue;
  }
}

function shortened(text: string): string {
  const { auditTextChars } = administrationLimits;
  return (text.length <= auditTextChars ? text : `${text.slice(0, auditTextChars - 1)}…`).toWellFormed();
}

function matches(entry: AuditEntry, { kind, by, subject, before = Infinity }: AuditQuery): boolean {
  return (
    entry.sequence < before &&
    (kind === undefined || kindOfAction[entry.action] === kind) &&
    (by === undefined || entry.by === by) &&
    (subject === undefined || entry.subject.includes(subject) || isAmongMany(subject, entry.subject))
  );
}

/** Whether an entry for many keys, such as `etcd:/jobs/*`, covers this key. The store may be left out. */
function isAmongMany(key: string, subject: string): boolean {
  if (!subject.endsWith("*")) return false;
  const prefix = subject.slice(0, -1);
  return key.startsWith(prefix) || key.startsWith(prefix.replace(/^[a-z]+:/, ""));
}
