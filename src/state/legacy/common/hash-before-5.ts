/**
 * The state hash before version 5 of the commands: the sum of a fingerprint of each record's fields. Members that know
 * no later version compare it, so it is computed until all of them are upgraded.
 */

import { type Fingerprint, fingerprint, FingerprintSum } from "../../common/hash.ts";

interface HashedRecord {
  /** Null if it is gone. */
  readonly checksum: number | null;
  readonly recordKey: string;
  recordValue(): readonly unknown[];
}

export class FieldHash {
  readonly #sum = new FingerprintSum();
  readonly #counted = new Map<HashedRecord, Fingerprint>();
  /** Records of a snapshot that was loaded, until they are counted. */
  readonly #loaded: HashedRecord[] = [];

  loaded(record: HashedRecord): void {
    this.#loaded.push(record);
  }

  /** Replaces the old value of this record in the sum by the present one. */
  count(record: HashedRecord): void {
    const before = this.#counted.get(record);
    if (before !== undefined) this.#sum.subtract(before);
    if (record.checksum === null) return void this.#counted.delete(record);
    const counted = fingerprint(record.recordKey, record.recordValue());
    this.#counted.set(record, counted);
    this.#sum.add(counted);
  }

  /** Counts at most this many loaded records. Returns how many are left. */
  settle(recordsMax: number): number {
    for (let left = recordsMax; left > 0 && this.#loaded.length > 0; left -= 1) {
      const record = this.#loaded.pop()!;
      if (!this.#counted.has(record)) this.count(record);
    }
    return this.#loaded.length;
  }

  text(): string {
    return this.#sum.text();
  }
}
