/**
 * The lock delays of Consul keys that were deleted. A key has its delay in its value, but as in Consul, nobody may lock
 * that name until the delay has passed.
 */

import { AgedMap } from "../../base/lib/aged-map.ts";
import { assert } from "../../base/lib/assert.ts";
import type { FieldReader } from "../../base/lib/message-pack.ts";
import { uint32At } from "../../base/lib/uint32-at.ts";
import { numberKey, Recorded, type ChangedRecords } from "../common/records.ts";
import { keyspaceLimits } from "./limits.ts";
import { keyRoots, type Key, type LockDelay } from "./model.ts";

/** Where Consul's gateway puts the delay in a value: see `protocols/consul/keys/entry.ts`. */
const delayOffset = 12;

export class DeletedLock extends Recorded {
  readonly sequence: number;
  readonly name: string;
  /** Cluster time. */
  readonly deletedAt: number;
  readonly delay: LockDelay;

  constructor(sequence: number, name: string, deletedAt: number, delay: LockDelay) {
    super();
    this.sequence = sequence;
    this.name = name;
    this.deletedAt = deletedAt;
    this.delay = delay;
  }

  /** About how much memory it takes: the same on every member. */
  get bytes(): number {
    return 128 + this.name.length;
  }

  override get recordKey(): string {
    return `lock-delay/${numberKey(this.sequence)}`;
  }

  override recordValue(): readonly unknown[] {
    return [this.name, this.deletedAt, this.delay.modRevision, this.delay.lockDelayMs];
  }

  static read(sequence: number, fields: FieldReader): DeletedLock {
    const [name, deletedAt] = [fields.text(), fields.integer()];
    const delay = { modRevision: fields.integer(), lockDelayMs: fields.integer() };
    return new DeletedLock(sequence, name, deletedAt, delay);
  }
}

export class DeletedLocks {
  readonly #changed: ChangedRecords;
  readonly #byName = new AgedMap<string, DeletedLock>();
  /** That of the newest record, or 0 without any. So a loaded state goes on with the same number. */
  #sequence = 0;
  #bytes = 0;

  constructor(changed: ChangedRecords) {
    this.#changed = changed;
  }

  delayOf(name: string): LockDelay | null {
    return this.#byName.get(name)?.delay ?? null;
  }

  /** `modRevision`: the change from which the delay counts. A key without a delay leaves nothing. */
  note({ name, value }: Key, modRevision: number, now: number): void {
    if (!name.startsWith(keyRoots.consul) || value.length < delayOffset + 4) return;
    const lockDelayMs = uint32At(value, delayOffset);
    if (lockDelayMs < keyspaceLimits.lockDelayMsMin) return;
    const lock = new DeletedLock(this.#sequence + 1, name, now, { modRevision, lockDelayMs });
    const earlier = this.#byName.get(name);
    if (earlier !== null) this.#drop(earlier);
    this.load(lock);
    this.#changed.put(lock);
    while (this.#bytes > keyspaceLimits.deletedLocksBytes) this.#drop(this.#byName.oldest()!);
  }

  /** At load: in order of their sequence numbers. */
  load(lock: DeletedLock): void {
    this.#byName.set(lock.name, lock);
    this.#sequence = lock.sequence;
    this.#bytes += lock.bytes;
  }

  /** Drops up to `limit` of the delays that have certainly passed. */
  tidy(now: number, limit: number): void {
    const hasPassed = ({ deletedAt }: DeletedLock): boolean =>
      deletedAt <= now - keyspaceLimits.lockDelayMsMax;
    for (const lock of this.#byName.tooOld(limit, hasPassed)) this.#drop(lock);
  }

  #drop(lock: DeletedLock): void {
    this.#byName.delete(lock.name);
    this.#bytes -= lock.bytes;
    this.#changed.remove(lock);
    if (this.#byName.size > 0) return;
    assert(this.#bytes === 0, "lock delays that are gone take no bytes");
    this.#sequence = 0;
  }
}
