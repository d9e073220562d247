/**
 * Overrides whose instance is gone. An override belongs to an id and not to one registration: a process that
 * deregisters and comes back must not lose what an operator has set for it. The drain of an instance that
 * has expired waits here too, for registryLimits.drainKeptMs.
 *
 * They are kept as long as empty services, within registryLimits.overridesRetained and overridesRetainedBytes.
 * Those of one token take no more than its quota.
 */

import type { FieldReader } from "../../../base/lib/message-pack.ts";
import { overrideFields, readOverride } from "../codec.ts";
import { registryLimits } from "../limits.ts";
import type { Drain, InstanceKey, Override } from "../model.ts";
import { numberKey, Recorded } from "../../common/records.ts";
import { FairQueue } from "../../common/fair-queue.ts";
import type { SharedState } from "../../common/shared-state.ts";
import { isInForce } from "../../common/versions.ts";
import { overrideBytes } from "../size.ts";
import { keyText } from "./registration.ts";

/** What operators had decided about an instance, and the session of its last registration. */
export interface Decisions {
  readonly override: Override | null;
  readonly drain: Drain | null;
  readonly session: string | null;
  /** The token that they count for: it has set the override, or else registered the instance. */
  readonly owner: string | null;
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
    const { override, drain, session, owner } = this.decisions;
    const fields = [this.key, this.retainedAt, override && overrideFields(override)];
    if (owner !== null) return [...fields, drain?.reason ?? null, drain && session, owner];
    return drain === null ? fields : [...fields, drain.reason, session];
  }

  static read(revision: number, fields: FieldReader): RetainedOverride {
    const key = fields.text();
    const retainedAt = fields.integer();
    const override = fields.nestedOrNull("override", readOverride);
    const next = (): string | null => (fields.hasMore() ? fields.textOrNull() : null);
    const [reason, session, owner] = [next(), next(), next()];
    const drain = reason === null ? null : { reason };
    return new RetainedOverride(key, { override, drain, session, owner }, retainedAt, revision);
  }
}

export class RetainedOverrides {
  readonly #state: SharedState;
  readonly #byKey: FairQueue<string, RetainedOverride>;
  #bytes = 0;

  constructor(state: SharedState) {
    this.#state = state;
    this.#byKey = new FairQueue("retainedOverrides", state.usage);
  }

  retain(retained: RetainedOverride): void {
    this.load(retained);
    const { changed, quotas } = this.#state;
    changed.put(retained);
    const { owner } = retained.decisions;
    const surplus = () => (owner === null ? null : this.#byKey.oldestBeyond(owner, quotas.bytesOf(owner)));
    for (let one = surplus(); one !== null; one = surplus()) this.#drop(one);
    if (this.#byKey.size > registryLimits.overridesRetained) this.#drop(this.#byKey.oldestOfLargestShare()!);
    if (!isInForce("overridesCount", changed)) return;
    // An earlier release may have left more. Then this only keeps it from growing, and age does the rest.
    const bytesMax = Math.max(registryLimits.overridesRetainedBytes, this.#bytes - retained.bytes);
    while (this.#bytes > bytesMax) this.#drop(this.#byKey.oldestOfLargestShare()!);
  }

  /** Takes the decisions for an instance that comes back, without those that have ended meanwhile. */
  claim(key: InstanceKey, now: number): Decisions | null {
    if (this.#byKey.size === 0) return null;
    const retained = this.#byKey.get(keyText(key));
    if (retained === null) return null;
    this.#drop(retained);
    const { override, drain, session, owner } = retained.decisions;
    const endsAt = override?.endsAt ?? null;
    const isOver = isTooOld(retained, now) || (endsAt !== null && endsAt <= now);
    const isDrainOver = retained.retainedAt <= now - registryLimits.drainKeptMs;
    return { override: isOver ? null : override, drain: isDrainOver ? null : drain, session, owner };
  }

  /** At load: in order of revision. */
  load(retained: RetainedOverride): void {
    this.#byKey.set(retained.key, retained, retained.decisions.owner, retained.bytes);
    this.#bytes += retained.bytes;
  }

  /** Drops up to `limit` overrides that are too old. */
  tidy(now: number, limit: number): void {
    for (const retained of this.#byKey.tooOld(limit, (oldest) => isTooOld(oldest, now))) this.#drop(retained);
  }

  #drop(retained: RetainedOverride): void {
    this.#byKey.delete(retained.key);
    this.#bytes -= retained.bytes;
    this.#state.changed.remove(retained);
  }
}

function isTooOld(retained: RetainedOverride, now: number): boolean {
  return retained.retainedAt <= now - registryLimits.emptyServiceKeptMs;
}
