/** The audit trail: the newest entries of each kind and each token. */

import { assert } from "../../base/lib/assert.ts";
import { AgedMap } from "../../base/lib/aged-map.ts";
import { anonymousName } from "../../base/lib/anonymous.ts";
import { kindOfAction } from "../../base/lib/audit.ts";
import type { ChangedRecords } from "../common/records.ts";
import { isInForce } from "../common/versions.ts";
import { crowdedQueueBefore8 } from "../legacy/administration/audit-before-8.ts";
import { auditSearch, isAmongMany } from "./audit-search.ts";
import { AuditBlock, SingleAuditEntry, type AuditRecord } from "./audit-records.ts";
import type { Origin, Sender } from "../common/shared-state.ts";
import { administrationLimits } from "./commands.ts";
import type { Action, AuditEntry, AuditQuery } from "./view.ts";

interface Kept {
  readonly entry: AuditEntry;
  readonly record: AuditRecord;
  readonly repeatKey: string | null;
}

/** By sequence, the oldest first. */
type Queue = AgedMap<number, Kept>;

/** The entries that are bounded together. */
interface Pool {
  size: number;
  readonly byToken: Map<string | null, Queue>;
}

export class AuditTrail {
  readonly #changed: ChangedRecords;
  readonly #pools = new Map<string, Pool>();
  /** The newest entry for each `repeatKeyOf`. */
  readonly #repeatable = new Map<string, Kept>();
  /** The newest entry is never dropped, so this needs no record. */
  #sequence = 0;
  #newestRecord: AuditRecord | null = null;

  constructor(changed: ChangedRecords) {
    this.#changed = changed;
  }

  add(sender: Sender, origin: Origin, action: Action): AuditEntry {
    const entry = {
      sequence: this.#sequence + 1,
      at: sender.at,
      member: sender.member,
      by: sender.by,
      protocol: origin.protocol,
      address: origin.address,
      action: action.action,
      subject: shortened(action.subject),
      detail: shortened(action.detail),
      count: 1,
      firstAt: sender.at,
      ...(origin.person !== undefined && { person: origin.person }),
    };
    const repeatKey = repeatKeyOf(entry);
    if (!isInForce("auditByToken", this.#changed)) return this.#append(entry, repeatKey, crowdedQueueBefore8);
    const earlier = this.#repeatable.get(repeatKey ?? "");
    if (earlier !== undefined) {
      entry.count += earlier.entry.count;
      entry.firstAt = earlier.entry.firstAt;
      this.#remove(earlier);
    }
    return this.#append(entry, repeatKey, crowdedQueue);
  }

  #append(entry: AuditEntry, repeatKey: string | null, findCrowded: typeof crowdedQueue): AuditEntry {
    const record = this.#recordFor(entry);
    record.entries.push(entry);
    this.#changed.put(record);
    this.#keep({ entry, record, repeatKey });
    const crowded = findCrowded(this.#poolOf(entry), entry.by);
    if (crowded !== null) this.#remove(crowded.oldest()!);
    return entry;
  }

  /** In order of sequence. */
  load(record: AuditRecord): void {
    for (const entry of record.entries) this.#keep({ entry, record, repeatKey: repeatKeyOf(entry) });
  }

  #recordFor({ sequence }: AuditEntry): AuditRecord {
    if (!isInForce("blocks", this.#changed)) return new SingleAuditEntry(sequence);
    const [newest, number] = [this.#newestRecord, AuditBlock.numberOf(sequence)];
    return newest instanceof AuditBlock && newest.number === number ? newest : new AuditBlock(number);
  }

  #keep(kept: Kept): void {
    const { entry, record, repeatKey } = kept;
    const pool = this.#poolOf(entry);
    const queue = pool.byToken.get(entry.by) ?? new AgedMap();
    this.#sequence = entry.sequence;
    this.#newestRecord = record;
    queue.set(entry.sequence, kept);
    pool.byToken.set(entry.by, queue);
    pool.size += 1;
    if (repeatKey !== null) this.#repeatable.set(repeatKey, kept);
  }

  #remove(kept: Kept): void {
    const { entry, record, repeatKey } = kept;
    const pool = this.#poolOf(entry);
    const queue = pool.byToken.get(entry.by);
    const index = record.entries.indexOf(entry);
    assert(queue?.get(entry.sequence) === kept && index >= 0, "an entry is in its queue and in its record");
    queue.delete(entry.sequence);
    if (queue.size === 0) pool.byToken.delete(entry.by);
    pool.size -= 1;
    if (repeatKey !== null && this.#repeatable.get(repeatKey) === kept) this.#repeatable.delete(repeatKey);
    record.entries.splice(index, 1);
    if (record.entries.length === 0) this.#changed.remove(record);
    else this.#changed.put(record);
  }

  /** The newest first. */
  select(query: AuditQuery): readonly AuditEntry[] {
    const hasWords = auditSearch(query.search ?? "");
    const found: AuditEntry[] = [];
    for (const queue of this.#pools.values().flatMap(({ byToken }) => byToken.values()))
      for (const { entry } of queue.values()) if (matches(entry, query) && hasWords(entry)) found.push(entry);
    return found.sort((left, right) => right.sequence - left.sequence).slice(0, query.limit);
  }

  #poolOf({ action }: Action): Pool {
    const name = action === "key.delete" ? action : kindOfAction[action];
    const pool = this.#pools.getOrInsertComputed(name, () => ({ size: 0, byToken: new Map() }));
    return pool;
  }
}

/** Equal for repeats. Null for changes of tokens and members, which are rare, and whose order matters. */
function repeatKeyOf({ by, person, address, action, subject, detail }: AuditEntry): string | null {
  const kind = kindOfAction[action];
  if (kind === "tokens" || kind === "membership") return null;
  // Without a token, only the address tells clients apart.
  const who = by === null || by === anonymousName ? [by, address] : by;
  return JSON.stringify([who, person?.id, action, subject, detail]);
}

/** The queue that must drop an entry, after `by` has added one. The choice does not depend on the order of the map. */
function crowdedQueue({ size, byToken }: Pool, by: string | null): Queue | null {
  const { auditEntries, auditEntriesOfAll } = administrationLimits;
  const own = byToken.get(by)!;
  if (own.size > auditEntries) return own;
  if (size <= auditEntriesOfAll) return null;
  const isOlder = (left: Queue, right: Queue): boolean =>
    left.oldest()!.entry.sequence < right.oldest()!.entry.sequence;
  const goesFirst = (left: Queue, right: Queue): boolean =>
    left.size !== right.size ? left.size > right.size : isOlder(left, right);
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
    (by === undefined || entry.by === by || entry.person?.id === by || entry.person?.name === by) &&
    (subject === undefined || entry.subject.includes(subject) || isAmongMany(subject, entry.subject)) &&
    (isShown?.(entry) ?? true)
  );
}
