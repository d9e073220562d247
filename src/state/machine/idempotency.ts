/**
 * Results of writes that carried an idempotency key. A repeat gets the first result again, and has no second
 * effect.
 *
 * They are kept for registryLimits.idempotencyMs of cluster time, within registryLimits.idempotencyKeys and
 * idempotencyBytes. A batch counts as many keys as it has operations.
 */

import type { Command, CommandResult } from "./commands.ts";
import { commandToArray } from "./command-codec.ts";
import type { FieldReader } from "../../base/lib/message-pack.ts";
import { fingerprint, fingerprintText } from "../common/hash.ts";
import { registryLimits } from "../registry/limits.ts";
import { type ChangedRecords, numberKey, Recorded } from "../common/records.ts";
import { AgedMap } from "../../base/lib/aged-map.ts";
import { readResult, resultToArray } from "./result-codec.ts";

export class KeptResult extends Recorded {
  readonly key: string;
  /** Orders results of equal time. */
  readonly sequence: number;
  /** Cluster time of the write. */
  readonly at: number;
  /** The fingerprint of the first command with this key. */
  readonly fingerprint: string;
  readonly result: CommandResult;
  /**
   * About how much memory the result takes. It decides what is kept, so it must be the same on every member.
   */
  readonly bytes: number;

  constructor(fields: {
    readonly key: string;
    readonly sequence: number;
    readonly at: number;
    readonly fingerprint: string;
    readonly result: CommandResult;
  }) {
    super();
    this.key = fields.key;
    this.sequence = fields.sequence;
    this.at = fields.at;
    this.fingerprint = fields.fingerprint;
    this.result = fields.result;
    this.bytes = sizeOf(resultToArray(fields.result));
  }

  /** How many results it counts as. */
  get weight(): number {
    const { result } = this;
    return result.ok && result.kind === "batch" ? Math.max(1, result.results.length) : 1;
  }

  override get recordKey(): string {
    return `idempotency/${numberKey(this.sequence)}`;
  }

  override recordValue(): readonly unknown[] {
    return [this.key, this.at, this.fingerprint, resultToArray(this.result)];
  }

  /** @param share Returns an equal result that takes less memory. */
  static read(
    sequence: number,
    fields: FieldReader,
    share: (result: CommandResult) => CommandResult,
  ): KeptResult {
    return new KeptResult({
      sequence,
      key: fields.text(),
      at: fields.integer(),
      fingerprint: fields.text(),
      result: share(fields.nested("result", readResult)),
    });
  }
}

export class KeptResults {
  readonly #changed: ChangedRecords;
  readonly #byKey = new AgedMap<string, KeptResult>();
  #weight = 0;
  #bytes = 0;

  constructor(changed: ChangedRecords) {
    this.#changed = changed;
  }

  find(key: string, now: number): KeptResult | null {
    const kept = this.#byKey.get(key);
    return kept === null || isTooOld(kept, now) ? null : kept;
  }

  keep(kept: KeptResult): void {
    const replaced = this.#byKey.get(kept.key);
    if (replaced !== null) this.#drop(replaced);
    this.load(kept);
    this.#changed.put(kept);
    const { idempotencyKeys, idempotencyBytes } = registryLimits;
    while (this.#weight > idempotencyKeys || this.#bytes > idempotencyBytes) {
      const oldest = this.#byKey.oldest();
      if (oldest === null || oldest === kept) return;
      this.#drop(oldest);
    }
  }

  /** At load: in order of sequence. */
  load(kept: KeptResult): void {
    this.#byKey.set(kept.key, kept);
    this.#weight += kept.weight;
    this.#bytes += kept.bytes;
  }

  /** Drops up to `limit` results that are too old. */
  tidy(now: number, limit: number): void {
    for (const kept of this.#byKey.tooOld(limit, (oldest) => isTooOld(oldest, now))) this.#drop(kept);
  }

  #drop(kept: KeptResult): void {
    this.#byKey.delete(kept.key);
    this.#weight -= kept.weight;
    this.#bytes -= kept.bytes;
    this.#changed.remove(kept);
  }
}

/** Strings take their characters, and everything takes what V8 needs to hold it. */
function sizeOf(value: unknown): number {
  if (typeof value === "string" || value instanceof Uint8Array) return 24 + value.length;
  if (!Array.isArray(value)) return 8;
  return value.reduce<number>((sum, item) => sum + sizeOf(item), 32);
}

/** Distinguishes a repeat from another command under the same key. */
export function commandFingerprint(command: Command): string {
  return fingerprintText(fingerprint(command.kind, commandToArray(command)));
}

function isTooOld(kept: KeptResult, now: number): boolean {
  return kept.at <= now - registryLimits.idempotencyMs;
}
