/**
 * The records that make up the state: what is written to the snapshot, and what the state hash covers.
 * Everything replicated is in exactly one record, so a registry loaded from its records equals the one that
 * they were taken from.
 *
 * | Key | Holds |
 * |---|---|
 * | `advice-<version>/...`, `advice/...`, `barrier/...` | nothing: they stop older releases |
 * | `meta` | counters: revision, cluster time, connections, ... |
 * | `service/<namespace>/<service>` | revision, settings, the protection window |
 * | `registration/<namespace>/<service>/<id>` | a registration without its lease, and the change that made it what it is |
 * | `instance/<namespace>/<service>/<id>` | a registration from before version 5 of the commands, without the change |
 * | `key-lease/<id>`, `key/<name>` | a lease of keys without its end, and a key |
 * | `owned-key/<name>` | a key, and the token that wrote it |
 * | `lease-block/<n>` | the leases of slots 256n to 256n+255 |
 * | `lock-delay/<sequence>` | the lock delay of a Consul key that was deleted |
 * | `holds` | the holds of expiry, and whether they are turned on |
 * | `event/<revision>` | any other change of a service, for watches and its history. Before version 8, also an event of keys |
 * | `window/<revision>` | the events of keys from this revision on, up to the next such record |
 * | `history/<namespace>/<service>/<revision>` | a line of history from before version 5 of the commands |
 * | `idempotency/<sequence>` | the result of a write that may be repeated |
 * | `override/<revision>` | the override and the drain of an instance that is gone |
 * | `removed/<revision>` | a Consul service that was removed for silence, and may return |
 * | `follow-up/...` | a node or a service whose instances have not all inherited its last change yet |
 * | `token/<name>`, `quota/<scope>/<name>` | a stored token without its secret, and a quota |
 * | `token-login/<digest>` | a login without its secret |
 * | `tokenless` | the grants of requests without a token |
 * | `trailblock/<n>` | the entries 32n to 32n+31 of the audit trail, as far as they are kept |
 * | `trail/<sequence>` | an entry of the audit trail from before version 8 of the commands |
 */

import { FieldHash } from "../legacy/common/hash-before-5.ts";
import { checksumOf, encodeRecord, RecordTotals, type StateRecord, type Totals } from "./record-format.ts";
import { isInForce } from "./versions.ts";

export interface StateChanges {
  readonly puts: readonly StateRecord[];
  readonly deletes: readonly string[];
  /** The totals of all records of the state, with these changes. */
  readonly totals: Totals;
}

/**
 * Something that is kept as one record. It is encoded some time after a change. So its fields may change only together
 * with a call of `ChangedRecords.put`, or after one of `encodeNow`: otherwise members would encode it differently.
 */
export abstract class Recorded {
  // Private, because events show keys, which are records, as they are in the model.
  #checksum: number | null = null;
  #isChanged = false;

  /** As it was encoded last; null if it is gone, or was never encoded. The totals include it. */
  get checksum(): number | null {
    return this.#checksum;
  }

  set checksum(checksum: number | null) {
    this.#checksum = checksum;
  }

  /** Whether it has changed since it was encoded last. */
  get isChanged(): boolean {
    return this.#isChanged;
  }

  set isChanged(isChanged: boolean) {
    this.#isChanged = isChanged;
  }

  abstract get recordKey(): string;
  /** Strings, integers, booleans, null, bytes, and arrays of these. */
  abstract recordValue(): readonly unknown[];
}

/** The records that changed since they were last taken, and the hash over all records. */
export class ChangedRecords {
  /** To be encoded, in order of their first change since they last were. */
  #changed: Recorded[] = [];
  /** How many of them have been. */
  #done = 0;
  /** To be encoded after those. Each has the number of ordinary records that take as long. */
  readonly #large = new Map<Recorded, number>();
  /** The keys of records that are gone, which `#encoded` does not know yet. */
  readonly #removed: string[] = [];
  /** Encoded since changes were last taken. Null for a record that is gone. */
  #encoded = new Map<string, Uint8Array | null>();
  readonly #totals = new RecordTotals();
  #commandVersion = 1;
  /** Null from version 5 of the commands on. */
  #fieldHash: FieldHash | null = new FieldHash();

  /** How many records have changed since they were last taken. */
  get count(): number {
    return this.#changed.length - this.#done + this.#large.size + this.#removed.length + this.#encoded.size;
  }

  put(record: Recorded): void {
    if (!record.isChanged) this.#changed.push(record);
    record.isChanged = true;
  }

  /** For a record that takes as long to encode as `weight` ordinary ones. `settle` counts it so. */
  putLarge(record: Recorded, weight: number): void {
    record.isChanged = true;
    this.#large.set(record, weight);
  }

  /** At once, because another record may follow under the same key when an instance comes back. */
  remove(record: Recorded): void {
    this.#replace(record, null);
    this.#encoded.set(record.recordKey, null);
  }

  /** `remove` for one of very many records. It leaves most of the work to `settle`: 80 ms for 100,000 keys. */
  removeSoon(record: Recorded): void {
    this.#replace(record, null);
    this.#removed.push(record.recordKey);
  }

  /** A record as it was read from a snapshot. */
  loaded(record: Recorded, bytes: Uint8Array): void {
    record.checksum = checksumOf(bytes);
    this.#totals.add(record.checksum);
    this.#fieldHash?.loaded(record);
  }

  /** The version of the commands that is in force. */
  get commandVersion(): number {
    return this.#commandVersion;
  }

  useVersion(commandVersion: number): void {
    this.#commandVersion = commandVersion;
    if (isInForce("hashOfBytes", this)) this.#fieldHash = null;
  }

  /**
   * Encodes at most this many records. Returns how many are left. After a long replay there are hundreds of thousands,
   * so this is called ahead of `hash` and `take`, a part in each turn.
   */
  settle(recordsMax: number): number {
    let left = recordsMax - this.#noteRemoved(recordsMax);
    const end = Math.min(this.#changed.length, this.#done + left);
    left -= end - this.#done;
    for (; this.#done < end; this.#done += 1) this.encodeNow(this.#changed[this.#done]!);
    if (this.#done === this.#changed.length) {
      this.#changed = [];
      this.#done = 0;
    }
    let waiting = this.#removed.length + this.#changed.length - this.#done;
    for (const [record, weight] of this.#large) {
      if (left === 0) waiting += weight;
      else {
        this.encodeNow(record);
        this.#large.delete(record);
        left = Math.max(0, left - weight);
      }
    }
    return waiting + (this.#fieldHash?.settle(left) ?? 0);
  }

  /** Returns how many removals it has noted. */
  #noteRemoved(recordsMax: number): number {
    const count = Math.min(recordsMax, this.#removed.length);
    for (let i = 0; i < count; i += 1) this.#encoded.set(this.#removed.pop()!, null);
    return count;
  }

  /** For a record whose fields are about to go, but not the record itself. */
  encodeNow(record: Recorded): void {
    if (!record.isChanged) return;
    const { recordKey: key } = record;
    const bytes = encodeRecord(key, record.recordValue());
    this.#replace(record, bytes);
    // The removal of an earlier record with the same key must not come after this one.
    this.#noteRemoved(Infinity);
    this.#encoded.set(key, bytes);
  }

  /** 16 hex digits over all records. Takes as long as there are records to encode. */
  hash(): string {
    this.settle(Infinity);
    if (this.#fieldHash !== null) return this.#fieldHash.text();
    const { count, sum } = this.#totals;
    return (count % 0x1_0000).toString(16).padStart(4, "0") + sum.toString(16).padStart(12, "0");
  }

  /** All changes up to now, because a part of them would be a state that never existed. */
  take(): StateChanges {
    this.settle(Infinity);
    const puts: StateRecord[] = [];
    const deletes: string[] = [];
    for (const [key, bytes] of this.#encoded) {
      if (bytes === null) deletes.push(key);
      else puts.push([key, bytes]);
    }
    this.#encoded = new Map();
    return { puts, deletes, totals: { count: this.#totals.count, sum: this.#totals.sum } };
  }

  /** Updates the totals. `bytes`: null for a record that is gone. */
  #replace(record: Recorded, bytes: Uint8Array | null): void {
    record.isChanged = false;
    if (record.checksum !== null) this.#totals.subtract(record.checksum);
    record.checksum = bytes === null ? null : checksumOf(bytes);
    if (record.checksum !== null) this.#totals.add(record.checksum);
    this.#fieldHash?.count(record);
  }
}

/** A number as part of a key: keys in order of text are in order of number. */
export function numberKey(number: number): string {
  return String(number).padStart(16, "0");
}
