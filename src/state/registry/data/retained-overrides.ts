/**
 * The overrides and drains of instances that are gone. They wait for the next instance with that id or at that address:
 * see `apply/decisions.ts`.
 *
 * They are kept as long as empty services, within registryLimits.overridesRetained and overridesRetainedBytes.
 * Those of one token take no more than its quota.
 */

import { assert } from "../../../base/lib/assert.ts";
import type { FieldReader } from "../../../base/lib/message-pack.ts";
import { joinNames } from "../../../base/lib/names.ts";
import { drainEndFields, overrideFields, readDrainEnd, readOverride, upToLastSet } from "../codec.ts";
import { registryLimits } from "../limits.ts";
import { drainOfNextProcess, type Drain, type Instance, type InstanceKey, type Override } from "../model.ts";
import { numberKey, Recorded } from "../../common/records.ts";
import { FairQueue } from "../../common/fair-queue.ts";
import type { SharedState } from "../../common/shared-state.ts";
import { isInForce } from "../../common/versions.ts";
import { addressOf } from "../silence.ts";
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

type Placed = InstanceKey & Pick<Instance, "declared">;

/** The service and the address. Null for an instance without a port, which shares its address with none. */
export function placeOf({ namespace, service, declared }: Placed): string | null {
  return declared.port === 0 ? null : joinNames(namespace, service, addressOf(declared));
}

export class RetainedOverride extends Recorded {
  readonly key: string;
  readonly decisions: Decisions;
  /** Cluster time at which the instance was removed. */
  readonly retainedAt: number;
  /** The revision at which it was removed. */
  readonly revision: number;
  /** `placeOf` the instance. Null if the decisions wait only for its id. */
  place: string | null;

  constructor(key: string, decisions: Decisions, retainedAt: number, revision: number, place: string | null) {
    super();
    this.key = key;
    this.decisions = decisions;
    this.retainedAt = retainedAt;
    this.revision = revision;
    this.place = place;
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
    const newer = upToLastSet([drainEndFields(drain), this.place]);
    if (owner !== null || newer.length > 0)
      return [...fields, drain?.reason ?? null, drain && session, owner, ...newer];
    return drain === null ? fields : [...fields, drain.reason, session];
  }

  static read(revision: number, fields: FieldReader): RetainedOverride {
    const key = fields.text();
    const retainedAt = fields.integer();
    const override = fields.nestedOrNull("override", readOverride);
    const next = (): string | null => (fields.hasMore() ? fields.textOrNull() : null);
    const [reason, session, owner] = [next(), next(), next()];
    const end = readDrainEnd(fields);
    const drain = reason === null ? null : { reason, ...end };
    return new RetainedOverride(key, { override, drain, session, owner }, retainedAt, revision, next());
  }
}

export class RetainedOverrides {
  readonly #state: SharedState;
  readonly #byKey: FairQueue<string, RetainedOverride>;
  readonly #byPlace = new Map<string, RetainedOverride>();
  #bytes = 0;

  constructor(state: SharedState) {
    this.#state = state;
    this.#byKey = new FairQueue("retainedOverrides", state.usage);
  }

  retain(retained: RetainedOverride): void {
    // Those that are there came from a newer instance, or this one would have claimed them.
    if (this.#at(retained.place) !== null) retained.place = null;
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
    const retained = this.#byKey.size === 0 ? null : this.#byKey.get(keyText(key));
    if (retained === null) return null;
    this.#drop(retained);
    return decisionsAt(retained, now);
  }

  /**
   * The same for an instance that has the address of an earlier one. The decisions then wait only for their id, because
   * the earlier instance may return at another address.
   */
  claimPlace(instance: Placed, now: number): Decisions | null {
    const retained = this.#byPlace.size === 0 ? null : this.#at(placeOf(instance));
    if (retained === null) return null;
    this.#byPlace.delete(retained.place!);
    retained.place = null;
    this.#state.changed.put(retained);
    return decisionsAt(retained, now);
  }

  #at(place: string | null): RetainedOverride | null {
    return place === null ? null : (this.#byPlace.get(place) ?? null);
  }

  /** At load: in order of revision. */
  load(retained: RetainedOverride): void {
    this.#byKey.set(retained.key, retained, retained.decisions.owner, retained.bytes);
    if (retained.place !== null) this.#byPlace.set(retained.place, retained);
    this.#bytes += retained.bytes;
  }

  /** Drops up to `limit` overrides that are too old. */
  tidy(now: number, limit: number): void {
    for (const retained of this.#byKey.tooOld(limit, (oldest) => isTooOld(oldest, now))) this.#drop(retained);
  }

  #drop(retained: RetainedOverride): void {
    const { key, place } = retained;
    assert(place === null || this.#at(place) === retained, "decisions that name a place are found by it");
    this.#byKey.delete(key);
    if (place !== null) this.#byPlace.delete(place);
    this.#bytes -= retained.bytes;
    this.#state.changed.remove(retained);
  }
}

/** Without those that have ended by now. */
function decisionsAt(retained: RetainedOverride, now: number): Decisions | null {
  if (isTooOld(retained, now)) return null;
  const { override, drain, session, owner } = retained.decisions;
  const isOver = (override?.endsAt ?? Infinity) <= now;
  const hasProcessEnded = retained.retainedAt <= now - registryLimits.drainKeptMs;
  return {
    override: isOver ? null : override,
    drain: hasProcessEnded ? drainOfNextProcess(drain) : drain,
    session,
    owner,
  };
}

function isTooOld(retained: RetainedOverride, now: number): boolean {
  return retained.retainedAt <= now - registryLimits.emptyServiceKeptMs;
}
