/** The audit trail: the newest entries of each kind and each token, each with its record. */

import { AgedMap } from "../../base/lib/aged-map.ts";
import { anonymousName } from "../../base/lib/anonymous.ts";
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
    const { at, member, by, protocol, address, action, subject, detail, count, firstAt } = this.entry;
    const fields = [at, member, by, protocol, address, action, subject, detail];
    return count === 1 ? fields : [...fields, count, firstAt];
  }

  static read(sequence: number, fields: FieldReader): AuditRecord {
    const at = fields.integer();
    return new AuditRecord({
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
    });
  }
}

/** By sequence, the oldest first. */
type Queue = AgedMap<number, AuditRecord>;

/** The entries that are bounded together. */
interface Pool {
  size: number;
  readonly byToken: Map<string | null, Queue>;
}

export class AuditTrail {
  readonly #changed: ChangedRecords;
  readonly #pools = new Map<string, Pool>();
  /** The newest entry for each `repeatKeyOf`. */
  readonly #repeatable = new Map<string, AuditRecord>();
  /** The newest entry is never dropped, so this needs no record. */
  #sequence = 0;

  constructor(changed: ChangedRecords) {
    this.#changed = changed;
  }

  /** `isByToken`: whether the rule `auditByToken` is in force. */
  add(sender: Sender, origin: Origin, { action, subject, detail }: Action, isByToken: boolean): AuditEntry {
    const { at, member, by } = sender;
    const { protocol, address } = origin;
    const texts = { action, subject: shortened(subject), detail: shortened(detail) };
    const fields = { sequence: this.#sequence + 1, at, member, by, protocol, address, ...texts };
    const earlier = isByToken ? this.#repeatable.get(repeatKeyOf(fields) ?? "") : undefined;
    if (earlier !== undefined) this.#remove(earlier);
    const { count = 0, firstAt = at } = earlier?.entry ?? {};
    const record = new AuditRecord({ ...fields, count: count + 1, firstAt });
    this.load(record);
    this.#changed.put(record);
    const crowded = crowdedQueue(this.#poolOf(record.entry), by, isByToken);
    if (crowded !== null) this.#remove(crowded.oldest()!);
    return record.entry;
  }

  /** In order of sequence. */
  load(record: AuditRecord): void {
    const { entry } = record;
    const pool = this.#poolOf(entry);
    const queue = pool.byToken.get(entry.by) ?? new AgedMap();
    this.#sequence = entry.sequence;
    queue.set(entry.sequence, record);
    pool.byToken.set(entry.by, queue);
    pool.size += 1;
    const key = repeatKeyOf(entry);
    if (key !== null) this.#repeatable.set(key, record);
  }

  #remove(record: AuditRecord): void {
    const { entry } = record;
    const pool = this.#poolOf(entry);
    const queue = pool.byToken.get(entry.by)!;
    queue.delete(entry.sequence);
    if (queue.size === 0) pool.byToken.delete(entry.by);
    pool.size -= 1;
    const key = repeatKeyOf(entry) ?? "";
    if (this.#repeatable.get(key) === record) this.#repeatable.delete(key);
    this.#changed.remove(record);
  }

  /** The newest first. */
  select(query: AuditQuery): readonly AuditEntry[] {
    const found: AuditEntry[] = [];
    for (const queue of this.#pools.values().flatMap(({ byToken }) => byToken.values()))
      for (const { entry } of queue.values()) if (matches(entry, query)) found.push(entry);
    return found.sort((left, right) => right.sequence - left.sequence).slice(0, query.limit);
  }

  #poolOf({ action }: Action): Pool {
    const name = action === "key.delete" ? action : kindOfAction[action];
    const pool = this.#pools.get(name) ?? { size: 0, byToken: new Map() };
    this.#pools.set(name, pool);
    return pool;
  }
}

/** Equal for repeats. Null for changes of tokens and members, which are rare, and whose order matters. */
function repeatKeyOf({
  by,
  address,
  action,
  subject,
  detail,
}: Omit<AuditEntry, "count" | "firstAt">): string | null {
  const kind = kindOfAction[action];
  if (kind === "tokens" || kind === "membership") return null;
  // Without a token, only the address tells clients apart.
  const who = by === null || by === anonymousName ? [by, address] : by;
  return JSON.stringify([who, action, subject, detail]);
}

/** The queue that must drop an entry, after `by` has added one. The choice does not depend on the order of the map. */
function crowdedQueue({ size, byToken }: Pool, by: string | null, isByToken: boolean): Queue | null {
  const { auditEntries, auditEntriesOfAll } = administrationLimits;
  const own = byToken.get(by)!;
  if (isByToken && own.size > auditEntries) return own;
  if (size <= (isByToken ? auditEntriesOfAll : auditEntries)) return null;
  const isOlder = (left: Queue, right: Queue): boolean =>
    left.oldest()!.entry.sequence < right.oldest()!.entry.sequence;
  const goesFirst = (left: Queue, right: Queue): boolean =>
    isByToken && left.size !== right.size ? left.size > right.size : isOlder(left, right);
  return byToken.values().reduce((first, queue) => (goesFirst(queue, first) ? queue : first));
}

function shortened(text: string): string {
  const { auditTextChars } = administrationLimits;
  return (text.length <= auditTextChars ? text : `${text.slice(0, auditTextChars - 1)}…`).toWellFormed();
}

function matches(entry: AuditEntry, { kind, by, subject, before = Infinity, isShown }: AuditQuery): boolean {
  return (
    entry.sequence < before &&
    (kind === undefined || kindOfAction[entry.action] === kind) &&
    (by === undefined || entry.by === by) &&
    (subject === undefined || entry.subject.includes(subject) || isAmongMany(subject, entry.subject)) &&
    (isShown?.(entry) ?? true)
  );
}

/** Whether an entry for many keys, such as `etcd:/jobs/*`, covers this key. The store may be left out. */
function isAmongMany(key: string, subject: string): boolean {
  if (!subject.endsWith("*")) return false;
  const prefix = subject.slice(0, -1);
  return key.startsWith(prefix) || key.startsWith(prefix.replace(/^[a-z]+:/, ""));
}
