/** A lease of the keyspace, with its record and the keys that end with it. */

import type { FieldReader } from "../../base/lib/message-pack.ts";
import { Recorded } from "../common/records.ts";
import { leaseFields, readLease } from "./codec.ts";
import type { Lease } from "./model.ts";
import type { LeaseState } from "./view.ts";

export class KeyLease extends Recorded {
  readonly lease: Lease;
  /** The slot of its deadline: see `state/common/leases.ts`. */
  readonly slot: number;
  /** Renewals name it by this number. Registrations have positive ones, and these are negative. */
  readonly incarnation: number;
  /** See `LeaseState`. */
  readonly owner: string | null;
  dueAt = 0;
  via = 0;
  /** The names of its keys. Not in the record: each key names its lease. */
  readonly keys = new Set<string>();
  /** The keys that have registered an instance. */
  readonly describing = new Set<string>();
  /** The size of its keys, as `bytesOf` counts it. */
  bytes = 0;

  constructor(lease: Lease, slot: number, incarnation: number, owner: string | null) {
    super();
    this.lease = lease;
    this.slot = slot;
    this.incarnation = incarnation;
    this.owner = owner;
  }

  /** The order in which it got its keys is not part of the state. */
  sortedKeys(): readonly string[] {
    return [...this.keys].sort();
  }

  /** The keys are sorted only if they are asked for: a session can have thousands. */
  state(): LeaseState {
    const { id, ttlMs, atEnd, data } = this.lease;
    const { incarnation, dueAt, owner } = this;
    return { id, ttlMs, atEnd, data, incarnation, dueAt, owner, keys: () => this.sortedKeys() };
  }

  override get recordKey(): string {
    return `key-lease/${this.lease.id}`;
  }

  override recordValue(): readonly unknown[] {
    const fields = [this.slot, this.incarnation, leaseFields(this.lease)];
    return this.owner === null ? fields : [...fields, this.owner];
  }

  static read(fields: FieldReader): KeyLease {
    const [slot, incarnation] = [fields.integer(), fields.integer()];
    const lease = fields.nested("lease", readLease);
    return new KeyLease(lease, slot, incarnation, fields.hasMore() ? fields.text() : null);
  }
}
