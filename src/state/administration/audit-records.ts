/** The records that hold the entries of the audit trail. */

import { auditActions } from "../../base/lib/audit.ts";
import type { FieldReader } from "../../base/lib/message-pack.ts";
import { numberKey, Recorded } from "../common/records.ts";
import { personFields, readPerson } from "./codec.ts";
import type { AuditEntry } from "./view.ts";

/** It is changed when an entry comes or goes, and deleted with its last entry. */
export abstract class AuditRecord extends Recorded {
  /** In order of sequence. */
  readonly entries: AuditEntry[] = [];
}

/** A repeat takes its entry out of an old block, which is then encoded again. So blocks are small. */
const blockLength = 32;

/** The entries that are left of consecutive sequence numbers. */
export class AuditBlock extends AuditRecord {
  readonly number: number;

  constructor(number: number) {
    super();
    this.number = number;
  }

  static numberOf(sequence: number): number {
    return Math.floor(sequence / blockLength);
  }

  /** It comes after the single entries, which are older. */
  override get recordKey(): string {
    return `trailblock/${numberKey(this.number)}`;
  }

  override recordValue(): readonly unknown[] {
    return this.entries.map((entry) => [entry.sequence, ...entryFields(entry)]);
  }

  static read(number: number, fields: FieldReader): AuditBlock {
    const block = new AuditBlock(number);
    while (fields.hasMore())
      block.entries.push(fields.nested("entry", (entry) => readEntry(entry.integer(), entry)));
    return block;
  }
}

/** One entry from before the rule `blocks`. */
export class SingleAuditEntry extends AuditRecord {
  readonly #sequence: number;

  constructor(sequence: number) {
    super();
    this.#sequence = sequence;
  }

  /** This key must sort after `meta`, so that an older release asks for an upgrade before it meets this record. */
  override get recordKey(): string {
    return `trail/${numberKey(this.#sequence)}`;
  }

  override recordValue(): readonly unknown[] {
    return entryFields(this.entries[0]!);
  }

  static read(sequence: number, fields: FieldReader): SingleAuditEntry {
    const single = new SingleAuditEntry(sequence);
    single.entries.push(readEntry(sequence, fields));
    return single;
  }
}

function entryFields(entry: AuditEntry): readonly unknown[] {
  const { at, member, by, protocol, address, action, subject, detail, count, firstAt, person } = entry;
  const fields = [at, member, by, protocol, address, action, subject, detail];
  if (person !== undefined) return [...fields, count, firstAt, ...personFields(person)];
  return count === 1 ? fields : [...fields, count, firstAt];
}

function readEntry(sequence: number, fields: FieldReader): AuditEntry {
  const at = fields.integer();
  return {
    sequence,
    at,
    member: fields.text(),
    by: fields.textOrNull(),
    protocol: fields.text(),
    address: fields.text(),
    action: fields.oneOf(auditActions),
    subject: fields.text(),
    detail: fields.text(),
    count: fields.hasMore() ? fields.integer() : 1,
    firstAt: fields.hasMore() ? fields.integer() : at,
    ...(fields.hasMore() && { person: readPerson(fields) }),
  };
}
