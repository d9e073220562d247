/**
 * When each registration, and each lease of keys, expires unless it is renewed, and through which member it was
 * renewed last.
 *
 * Renewals are the most frequent change of all. So a lease has no record of its own: each holder has a
 * slot, and the leases of 256 slots are one record. Ten thousand renewals change a few dozen records.
 *
 * A heap knows which lease is due first. Renewals leave it alone: its times are lower bounds, which are
 * corrected when they come to the top.
 */

import { assert } from "../../base/lib/assert.ts";
import type { FieldReader } from "../../base/lib/message-pack.ts";
import { type ChangedRecords, Recorded } from "./records.ts";
import { DueHeap } from "./due-heap.ts";

const slotsPerBlock = 256;

/** The holder of a lease: a registration, or a lease of keys. */
export interface LeaseHolder extends Recorded {
  readonly slot: number;
  /** Renewals name it by this number. */
  readonly incarnation: number;
  /** Cluster time at which it ends. */
  dueAt: number;
  /** The number of the member that renewed it last. */
  via: number;
}

export class Leases {
  readonly #changed: ChangedRecords;
  readonly #byIncarnation = new Map<number, LeaseHolder>();
  readonly #blocks: LeaseBlock[] = [];
  readonly #due = new DueHeap((left, right) => this.incarnationOf(left) - this.incarnationOf(right));
  /** Free slots below the end. The lowest is taken first, so that every member takes the same one. */
  readonly #free = new DueHeap(() => 0);
  /** After the last slot that was ever taken. */
  #end = 0;

  constructor(changed: ChangedRecords) {
    this.#changed = changed;
  }

  get count(): number {
    return this.#byIncarnation.size;
  }

  /** All holders have a lower slot. It may be lower after a restart. */
  get slots(): number {
    return this.#end;
  }

  /** The holder of the lease with this incarnation, unless it has been replaced or removed. */
  find(incarnation: number): LeaseHolder | null {
    return this.#byIncarnation.get(incarnation) ?? null;
  }

  holderOf(slot: number): LeaseHolder | null {
    return this.#blocks[blockOf(slot)]?.holders[slot % slotsPerBlock] ?? null;
  }

  /** The slot for a new registration. Taken by `grant`. */
  freeSlot(): number {
    const free = this.#free.first();
    return free >= 0 ? free : this.#end;
  }

  grant(holder: LeaseHolder, dueAt: number, via: number): void {
    assert((this.holderOf(holder.slot) ?? holder) === holder, "a lease takes no slot of another holder");
    this.#occupy(holder);
    this.#free.delete(holder.slot);
    this.#renew(holder, dueAt, via);
    this.#due.set(holder.slot, dueAt);
  }

  /** Moves the time at which the holder expires. */
  move(holder: LeaseHolder, dueAt: number, via: number): void {
    this.#renew(holder, dueAt, via);
    if (dueAt < this.#due.timeOf(holder.slot)) this.#due.set(holder.slot, dueAt);
  }

  /** To be called while the holder still has the incarnation that it was granted the lease with. */
  release(holder: LeaseHolder): void {
    const { slot, incarnation } = holder;
    assert(this.holderOf(slot) === holder, "only the holder of a slot releases it");
    const block = this.#block(blockOf(slot));
    block.holders[slot % slotsPerBlock] = null;
    this.#byIncarnation.delete(incarnation);
    this.#due.delete(slot);
    this.#free.set(slot, slot);
    if (block.isEmpty) this.#changed.remove(block);
    else this.#changed.put(block);
  }

  /** The holder that is due first, by time and then by incarnation; null for none. */
  first(): LeaseHolder | null {
    for (;;) {
      const slot = this.#due.first();
      if (slot < 0 || !this.#correct(slot)) return this.holderOf(slot);
    }
  }

  /** The holders that are due by this time, in no order. */
  dueBy(time: number): LeaseHolder[] {
    const slots = this.#due.upTo(time);
    for (const slot of slots) this.#correct(slot);
    return slots.map((slot) => this.holderOf(slot)!).filter(({ dueAt }) => dueAt <= time);
  }

  /**
   * Corrects up to `limit` lower bounds that `now` has passed. This spreads work that the next expiry would
   * otherwise do at once, on a member that never asks what is due first.
   */
  tidy(now: number, limit: number): void {
    for (let i = 0; i < limit; i += 1) {
      const slot = this.#due.first();
      if (slot < 0 || this.#due.timeOf(slot) > now || !this.#correct(slot)) return;
    }
  }

  /** At load. Returns false if another holder has the slot. */
  load(holder: LeaseHolder): boolean {
    if (this.holderOf(holder.slot) !== null) return false;
    this.#occupy(holder);
    return true;
  }

  /** At load, after all holders: the leases of one block. */
  readBlock(number: number, fields: FieldReader): Recorded {
    const block = this.#block(number);
    for (const holder of block.holders) {
      if (!fields.hasMore()) break;
      const [dueAt, via] = [fields.integer(), fields.integer()];
      if (holder !== null) [holder.dueAt, holder.via] = [dueAt, via];
    }
    return block;
  }

  /** At load, after all blocks: slots that are occupied become due, and the others are free. */
  *loaded(): Generator<undefined> {
    for (let slot = 0; slot < this.#end; slot += 1) {
      const holder = this.holderOf(slot);
      if (holder === null) this.#free.set(slot, slot);
      // A connection that breaks at cluster time 0 leaves a lease that is due at 0.
      else if (holder.dueAt > 0 || holder.via > 0) this.#due.set(slot, holder.dueAt);
      else throw new Error(`the state snapshot has no lease for ${holder.recordKey}`);
      yield;
    }
  }

  #occupy(holder: LeaseHolder): void {
    const { slot, incarnation } = holder;
    this.#block(blockOf(slot)).holders[slot % slotsPerBlock] = holder;
    this.#byIncarnation.set(incarnation, holder);
    this.#end = Math.max(this.#end, slot + 1);
  }

  #renew(holder: LeaseHolder, dueAt: number, via: number): void {
    holder.dueAt = dueAt;
    holder.via = via;
    this.#changed.put(this.#block(blockOf(holder.slot)));
  }

  /** Whether the heap had another time for the slot. */
  #correct(slot: number): boolean {
    const dueAt = this.holderOf(slot)?.dueAt ?? 0;
    if (this.#due.timeOf(slot) === dueAt) return false;
    this.#due.set(slot, dueAt);
    return true;
  }

  incarnationOf(slot: number): number {
    return this.holderOf(slot)?.incarnation ?? 0;
  }

  #block(number: number): LeaseBlock {
    for (let next = this.#blocks.length; next <= number; next += 1) this.#blocks.push(new LeaseBlock(next));
    return this.#blocks[number]!;
  }
}

function blockOf(slot: number): number {
  return Math.floor(slot / slotsPerBlock);
}

/** The leases of 256 slots, as they are recorded together. */
class LeaseBlock extends Recorded {
  override readonly recordKey: string;
  readonly holders = Array<LeaseHolder | null>(slotsPerBlock).fill(null);

  constructor(number: number) {
    super();
    this.recordKey = `lease-block/${number}`;
  }

  get isEmpty(): boolean {
    return this.holders.every((holder) => holder === null);
  }

  /**
   * Up to the last slot that is occupied: most registries are small, and every renewal writes and hashes a whole
   * block.
   */
  override recordValue(): readonly unknown[] {
    const values: number[] = [];
    for (const holder of this.holders.slice(0, this.holders.findLastIndex((one) => one !== null) + 1))
      values.push(holder?.dueAt ?? 0, holder?.via ?? 0);
    return values;
  }
}
