/**
 * Overrides whose instance is gone. An override belongs to an id and not to one registration: a process that
 * deregisters and comes back must not lose what an operator has set for it. The drain of an instance that
 * has expired waits here too, for registryLimits.drainKeptMs.
 *
 * They are kept as long as empty services, within registryLimits.overridesRetained and overridesRetainedBytes.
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

export class RetainedOverride extends Recorded {
  readonly key: string;
  readonly decisions: Decisions;
  /** Cluster time at which the instance was removed. */
  readonly retainedAt: number;
  /** The revision at which it was removed. */
  readonly revision: number;

  constructor(key: string, decisions: Decisions, retainedAt: number, revision: number) {
    super();
    this.key = key;
    this.decisions = decisions;
    this.retainedAt = retainedAt;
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
    return [this.key, this.retainedAt, override && overrideFields(override), ...drained];
  }

  static read(revision: number, fields: FieldReader): RetainedOverride {
    const key = fields.text();
    const retainedAt = fields.integer();
    const override = fields.nestedOrNull("override", readOverride);
    const drain = fields.hasMore() ? { reason: fields.text() } : null;
    const session = drain === null ? null : fields.textOrNull();
    return new RetainedOverride(key, { override, drain, session }, retainedAt, revision);
  }
}

export class RetainedOverrides {
  readonly #changed: ChangedRecords;
  readonly #byKey = new AgedMap<string, RetainedOverride>();
  #bytes = 0;

  constructor(changed: ChangedRecords) {
    this.#changed = changed;
  }

  retain(retained: RetainedOverride): void {
    this.load(retained);
    this.#changed.put(retained);
    const oldest = this.#byKey.oldest();
    if (this.#byKey.size > registryLimits.overridesRetained && oldest !== null) this.#drop(oldest);
    if (!isInForce("overridesCount", this.#changed)) return;
    // An earlier release may have left more. Then this only keeps it from growing, and age does the rest.
    const bytesMax = Math.max(registryLimits.overridesRetainedBytes, this.#bytes - retained.bytes);
    while (this.#bytes > bytesMax) this.#drop(this.#byKey.oldest()!);
  }

  /** Takes the decisions for an instance that comes back, without those that have ended meanwhile. */
  claim(key: InstanceKey, now: number): Decisions | null {
    if (this.#byKey.size === 0) return null;
    const retained = this.#byKey.get(keyText(key));
    if (retained === null) return null;
    this.#drop(retained);
    const { override, drain, session } = retained.decisions;
    const endsAt = override?.endsAt ?? null;
    const isOver = isTooOld(retained, now) || (endsAt !== null && endsAt <= now);
    const isDrainOver = retained.retainedAt <= now - registryLimits.drainKeptMs;
    return { override: isOver ? null : override, drain: isDrainOver ? null : drain, session };
  }

  /** At load: in order of revision. */
  load(retained: RetainedOverride): void {
    this.#byKey.set(retained.key, retained);
    this.#bytes += retained.bytes;
  }

  /** Drops up to `limit` overrides that are too old. */
  tidy(now: number, limit: number): void {
    for (const retained of this.#byKey.tooOld(limit, (oldest) => isTooOld(oldest, now))) this.#drop(retained);
  }

  #drop(retained: RetainedOverride): void {
    this.#byKey.delete(retained.key);
    this.#bytes -= retained.bytes;
    this.#changed.remove(retained);
  }
}

function isTooOld(retained: RetainedOverride, now: number): boolean {
  return retained.retainedAt <= now - registryLimits.emptyServiceKeptMs;
}
