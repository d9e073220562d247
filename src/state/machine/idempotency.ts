/**
 * Results of writes that carried an idempotency key. A repeat gets the first result again, and has no second
 * effect.
 *
 * They are kept for registryLimits.idempotencyMs of cluster time, within registryLimits.idempotencyKeys and
 * idempotencyBytes. A batch counts as many keys as it has operations. Each token has its own keys, and its results
 * take no more than its quota.
 */

import type { Command, CommandResult } from "./commands.ts";
import { commandToArray } from "./command-codec.ts";
import type { FieldReader } from "../../base/lib/message-pack.ts";
import { fingerprint, fingerprintText } from "../common/hash.ts";
import { registryLimits } from "../registry/limits.ts";
import { numberKey, Recorded } from "../common/records.ts";
import { FairQueue } from "../common/fair-queue.ts";
import type { SharedState } from "../common/shared-state.ts";
import { readResult, resultToArray } from "./result-codec.ts";

export class KeptResult extends Recorded {
  /** The token that sent the write. Null without tokens, and before version 8 of the commands. */
  readonly owner: string | null;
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
    readonly owner: string | null;
    readonly key: string;
    readonly sequence: number;
    readonly at: number;
    readonly fingerprint: string;
    readonly result: CommandResult;
  }) {
    super();
    this.owner = fields.owner;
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
    const fields = [this.key, this.at, this.fingerprint, resultToArray(this.result)];
    return this.owner === null ? fields : [...fields, this.owner];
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
      owner: fields.hasMore() ? fields.text() : null,
    });
  }
}

/** What a result counts for its token besides its own size, for each of its operations. */
const bytesPerWeight = 512;

export class KeptResults {
  readonly #state: SharedState;
  readonly #kept: FairQueue<string, KeptResult>;
  #weight = 0;
  #bytes = 0;

  constructor(state: SharedState) {
    this.#state = state;
    this.#kept = new FairQueue("idempotencyResults", state.usage);
  }

  /** Whatever command it was the result of. */
  findByKey(write: Pick<KeptResult, "owner" | "key">, now: number): KeptResult | null {
    const kept = this.#kept.get(nameOf(write)) ?? this.#kept.get(write.key);
    return kept === null || isTooOld(kept, now) ? null : kept;
  }

  find(write: Pick<KeptResult, "owner" | "key" | "fingerprint">, now: number): KeptResult | null {
    const own = this.#kept.get(nameOf(write));
    if (own !== null && !isTooOld(own, now)) return own;
    // The first attempt may be from before the upgrade, when results had no owner.
    const earlier = this.#kept.get(write.key);
    return earlier?.fingerprint === write.fingerprint && !isTooOld(earlier, now) ? earlier : null;
  }

  keep(kept: KeptResult): void {
    const replaced = this.#kept.get(nameOf(kept));
    if (replaced !== null) this.#drop(replaced);
    this.load(kept);
    this.#state.changed.put(kept);
    for (let one = this.#surplus(kept); one !== null && one !== kept; one = this.#surplus(kept))
      this.#drop(one);
  }

  /** At load: in order of sequence. */
  load(kept: KeptResult): void {
    this.#kept.set(nameOf(kept), kept, kept.owner, kept.bytes + bytesPerWeight * kept.weight);
    this.#weight += kept.weight;
    this.#bytes += kept.bytes;
  }

  /** Drops up to `limit` results that are too old. */
  tidy(now: number, limit: number): void {
    for (const kept of this.#kept.tooOld(limit, (oldest) => isTooOld(oldest, now))) this.#drop(kept);
  }

  /** The next result to drop after this token has added one; null if all fit. */
  #surplus({ owner }: KeptResult): KeptResult | null {
    const own = owner === null ? null : this.#kept.oldestBeyond(owner, this.#state.quotas.bytesOf(owner));
    const { idempotencyKeys, idempotencyBytes } = registryLimits;
    const isFull = this.#weight > idempotencyKeys || this.#bytes > idempotencyBytes;
    return own ?? (isFull ? this.#kept.oldestOfLargestShare() : null);
  }

  #drop(kept: KeptResult): void {
    this.#kept.delete(nameOf(kept));
    this.#weight -= kept.weight;
    this.#bytes -= kept.bytes;
    this.#state.changed.remove(kept);
  }
}

/** An idempotency key has no space. */
function nameOf({ owner, key }: Pick<KeptResult, "owner" | "key">): string {
  return owner === null ? key : `${owner} ${key}`;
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
