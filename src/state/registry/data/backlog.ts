/**
 * The nodes and services whose instances have not all inherited a change yet. A node's status and a service's check
 * change any number of instances, and one entry changes at most `followersPerEntry`. The leader's `expire` entries do
 * the rest.
 */

import type { FieldReader } from "../../../base/lib/message-pack.ts";
import { joinNames } from "../../../base/lib/names.ts";
import { SortedByName } from "../../../base/lib/sorted-by-name.ts";
import { type ChangedRecords, Recorded } from "../../common/records.ts";
import { isInForce } from "../../common/versions.ts";
import { registryLimits } from "../limits.ts";

export type Followed =
  | { readonly node: string }
  /** `from`: the first id that does not have the check yet. */
  | { readonly namespace: string; readonly service: string; readonly from: string };

export class FollowUp extends Recorded {
  readonly of: Followed;

  constructor(of: Followed) {
    super();
    this.of = of;
  }

  override get recordKey(): string {
    return keyOf(this.of);
  }

  override recordValue(): readonly unknown[] {
    const { of } = this;
    return "node" in of ? [of.node] : [of.namespace, of.service, of.from];
  }

  static read(fields: FieldReader): FollowUp {
    const first = fields.text();
    return new FollowUp(
      fields.hasMore() ? { namespace: first, service: fields.text(), from: fields.text() } : { node: first },
    );
  }
}

/** There is at most one record for each node and each service that has had instances since its last change. */
export class Backlog {
  /** How many more instances this entry may change. */
  remaining = 0;
  readonly #changed: ChangedRecords;
  readonly #byKey = new Map<string, FollowUp>();
  readonly #sorted = new SortedByName<FollowUp>(({ recordKey }) => recordKey);

  constructor(changed: ChangedRecords) {
    this.#changed = changed;
  }

  get isEmpty(): boolean {
    return this.#byKey.size === 0;
  }

  /** In the same order on every member. */
  get all(): readonly FollowUp[] {
    return this.#sorted.items;
  }

  beginEntry(at: { readonly commandVersion: number }): void {
    this.remaining = isInForce("boundedEntries", at) ? registryLimits.followersPerEntry : Infinity;
  }

  /** Notes whether instances are left that have to follow. */
  note(of: Followed, isUnfinished: boolean): void {
    const key = keyOf(of);
    const known = this.#byKey.get(key);
    if (known !== undefined) {
      this.#changed.remove(known);
      this.#byKey.delete(key);
      this.#sorted.set(key, null);
    }
    if (!isUnfinished) return;
    const followUp = new FollowUp(of);
    this.load(followUp);
    this.#changed.put(followUp);
  }

  load(followUp: FollowUp): void {
    this.#byKey.set(followUp.recordKey, followUp);
    this.#sorted.set(followUp.recordKey, followUp);
  }
}

function keyOf(of: Followed): string {
  return "node" in of ? joinNames("follow-up", of.node) : joinNames("follow-up", of.namespace, of.service);
}
