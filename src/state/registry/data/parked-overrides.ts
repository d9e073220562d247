/**
 * Overrides whose instance is gone. An override belongs to an id and not to one registration: a process that
 * deregisters and comes back must not lose what an operator has set for it. The drain of an instance that
 * has expired waits here too, for registryLimits.drainKeptMs.
 *
 * They are kept as long as empty services, within registryLimits.overridesParked and overridesParkedBytes.
 */

import type { FieldReader } from "../../../base/lib/message-pack.ts";
import { overrideFields, readOverride } from "../codec.ts";
import { registryLimits } from "../limits.ts";
import type { Drain, InstanceKey, Override } from "../model.ts";
import { type ChangedRecords, numberKey, Recorded } from "../../common/records.ts";
import { AgedMap } from "../../../base/lib/aged-map.ts";
import { isInForce } from "../../common/versions.ts";
import { overrideBytes } from "../size.ts";
import { keyText } from "./registration.ts";

/** What operators had decided about an instance, and the session of its last registration. */
export interface Decisions {
  readonly override: Override | null;
  readonly drain: Drain | null;
  readonly session: string | null;
}

export class ParkedOverride extends Recorded {
  readonly key: string;
  readonly decisions: Decisions;
  /** Cluster time at which the instance was removed. */
  readonly parkedAt: number;
  /** The revision at which it was removed. */
  readonly revision: number;

  constructor(key: string, decisions: Decisions, parkedAt: number, revision: number) {
    super();
    this.key = key;
    this.decisions = decisions;
    this.parkedAt = parkedAt;
    this.revision = revision;
  }

  /** About how much memory it takes: the same on every member. */
  get bytes(): number {
    return 256 + this.key.length + overrideBytes(this.decisions.override);
  }

  override get recordKey(): string {
    return `override/${numberKey(this.revision)}`;
  }

  override recordValue(): readonly unknown[] {
    const { override, drain, session } = this.decisions;
    const drained = drain === null ? [] : [drain.reason, session];
    return [this.key, this.parkedAt, override && overrideFields(override), ...drained];
  }

  static read(revision: number, fields: FieldReader): ParkedOverride {
    const key = fields.text();
    const parkedAt = fields.integer();
    const override = fields.nestedOrNull("override", readOverride);
    const drain = fields.hasMore() ? { reason: fields.text() } : null;
    const session = drain === null ? null : fields.textOrNull();
    return new ParkedOverride(key, { override, drain, session }, parkedAt, revision);
  }
}

export class ParkedOverrides {
  readonly #changed: ChangedRecords;
  readonly #byKey = new AgedMap<string, ParkedOverride>();
  #bytes = 0;

  constructor(changed: ChangedRecords) {
    this.#changed = changed;
  }

  park(parked: ParkedOverride): void {
    this.load(parked);
    this.#changed.put(parked);
    const oldest = this.#byKey.oldest();
    if (this.#byKey.size > registryLimits.overridesParked && oldest !== null) this.#drop(oldest);
    if (!isInForce("overridesCount", this.#changed)) return;
    // An earlier release may have left more. Then this only keeps it from growing, and age does the rest.
    const bytesMax = Math.max(registryLimits.overridesParkedBytes, this.#bytes - parked.bytes);
    while (this.#bytes > bytesMax) this.#drop(this.#byKey.oldest()!);
  }

  /** Takes the decisions for an instance that comes back, without those that have ended meanwhile. */
  claim(key: InstanceKey, now: number): Decisions | null {
    if (this.#byKey.size === 0) return null;
    const parked = this.#byKey.get(keyText(key));
    if (parked === null) return null;
    this.#drop(parked);
    const { override, drain, session } = parked.decisions;
    const endsAt = override?.endsAt ?? null;
    const isOver = isTooOld(parked, now) || (endsAt !== null && endsAt <= now);
    const isDrainOver = parked.parkedAt <= now - registryLimits.drainKeptMs;
    return { override: isOver ? null : override, drain: isDrainOver ? null : drain, session };
  }

  /** At load: in order of revision. */
  load(parked: ParkedOverride): void {
    this.#byKey.set(parked.key, parked);
    this.#bytes += parked.bytes;
  }

  /** Drops up to `limit` overrides that are too old. */
  tidy(now: number, limit: number): void {
    for (const parked of this.#byKey.tooOld(limit, (oldest) => isTooOld(oldest, now))) this.#drop(parked);
  }

  #drop(parked: ParkedOverride): void {
    this.#byKey.delete(parked.key);
    this.#bytes -= parked.bytes;
    this.#changed.remove(parked);
  }
}

function isTooOld(parked: ParkedOverride, now: number): boolean {
  return parked.parkedAt <= now - registryLimits.emptyServiceKeptMs;
}
