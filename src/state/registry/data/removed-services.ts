/**
 * Consul services that were removed only for silence. In Consul their agent would register them again. Here nothing
 * would, so they are remembered for a while. `apply/return.ts` brings them back.
 */

import type { FieldReader } from "../../../base/lib/message-pack.ts";
import { MultiMap } from "../../../base/lib/multi-map.ts";
import { FairQueue } from "../../common/fair-queue.ts";
import { numberKey, Recorded } from "../../common/records.ts";
import type { SharedState } from "../../common/shared-state.ts";
import { checksBytes } from "../checks.ts";
import { instanceFields, readInstance } from "../codec.ts";
import { registryLimits } from "../limits.ts";
import type { Declaration, Instance, InstanceKey } from "../model.ts";
import { addressOf } from "../silence.ts";
import { bytesOfInstance } from "../size.ts";
import { keyText } from "./registration.ts";

export class RemovedService extends Recorded {
  readonly instance: Instance;
  /** The name of the token that registered it. */
  readonly owner: string | null;
  /** The cluster time and the revision of its removal. */
  readonly removedAt: number;
  readonly revision: number;

  constructor(instance: Instance, owner: string | null, removedAt: number, revision: number) {
    super();
    // An override is retained by itself.
    this.instance = { ...instance, override: null };
    this.owner = owner;
    this.removedAt = removedAt;
    this.revision = revision;
  }

  get bytes(): number {
    const { declared, checks } = this.instance;
    return bytesOfInstance({ declared }) + checksBytes(checks);
  }

  override get recordKey(): string {
    return `removed/${numberKey(this.revision)}`;
  }

  override recordValue(): readonly unknown[] {
    const { namespace, service, id } = this.instance;
    return [namespace, service, id, instanceFields(this.instance), this.owner, this.removedAt];
  }

  static read(revision: number, fields: FieldReader): RemovedService {
    const key = { namespace: fields.text(), service: fields.text(), id: fields.text() };
    const instance = fields.nested("instance", (inner) => readInstance(key, inner));
    return new RemovedService(instance, fields.textOrNull(), fields.integer(), revision);
  }
}

export class RemovedServices {
  readonly #state: SharedState;
  readonly #byKey: FairQueue<string, RemovedService>;
  readonly #byAddress = new MultiMap<RemovedService>();
  #bytes = 0;

  constructor(state: SharedState) {
    this.#state = state;
    this.#byKey = new FairQueue("removedServices", state.usage);
  }

  get size(): number {
    return this.#byKey.size;
  }

  find(key: InstanceKey): RemovedService | null {
    return this.size === 0 ? null : this.#byKey.get(keyText(key));
  }

  /** Any number of services on one machine may have no port. */
  at(address: Pick<Declaration, "host" | "port">): readonly RemovedService[] {
    return this.size === 0 || address.port === 0 ? [] : this.#byAddress.get(addressOf(address));
  }

  /** Oldest first. */
  all(): Iterable<RemovedService> {
    return this.#byKey.tooOld(Infinity, () => true);
  }

  remember(removed: RemovedService): void {
    const { changed, quotas } = this.#state;
    this.load(removed);
    changed.put(removed);
    const { owner } = removed;
    const surplus = () => (owner === null ? null : this.#byKey.oldestBeyond(owner, quotas.bytesOf(owner)));
    for (let one = surplus(); one !== null; one = surplus()) this.forget(one);
    while (this.size > registryLimits.removedServices || this.#bytes > registryLimits.removedServicesBytes)
      this.forget(this.#byKey.oldestOfLargestShare()!);
  }

  /** In order of revision. */
  load(removed: RemovedService): void {
    const { instance, owner, bytes } = removed;
    this.#byKey.set(keyText(instance), removed, owner, bytes);
    this.#byAddress.add(addressOf(instance.declared), removed);
    this.#bytes += bytes;
  }

  forget(removed: RemovedService): void {
    this.#byKey.delete(keyText(removed.instance));
    this.#byAddress.delete(addressOf(removed.instance.declared), removed);
    this.#bytes -= removed.bytes;
    this.#state.changed.remove(removed);
  }

  forgetAll(isMeant: (removed: RemovedService) => boolean): void {
    for (const removed of this.all()) if (isMeant(removed)) this.forget(removed);
  }

  tidy(now: number, limit: number): void {
    for (const removed of this.#byKey.tooOld(limit, (one) => !mayReturn(one, now))) this.forget(removed);
  }
}

/** A cluster without writes does not tidy, so readers must ask this. `now`: cluster time. */
export function mayReturn(removed: RemovedService | null, now: number): removed is RemovedService {
  return removed !== null && now - removed.removedAt < registryLimits.removedServiceKeptMs;
}
