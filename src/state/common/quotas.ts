/** Limits on what a namespace or a token may store. There are none unless an operator sets them. */

import {
  leaseQuotaFailureBefore11,
  quotaFailureBefore11,
} from "../legacy/common/quota-failures-before-11.ts";
import { codedFailure } from "./wording.ts";
import type { FieldReader } from "../../base/lib/message-pack.ts";
import type { Failure } from "./failure.ts";
import { type ChangedRecords, Recorded } from "./records.ts";
import { isInForce } from "./versions.ts";
import { retainedPools, scopes, type Amount, type Holder, type Scope, type UsageView } from "./usage.ts";

export interface Quota {
  readonly scope: Scope;
  readonly name: string;
  /** Null for no limit. */
  readonly instances: number | null;
  readonly bytes: number | null;
}

/** What a command would add. Negative amounts are freed. */
export type Growth = Holder & Amount;

/** The leases of a token may take this much even if its quota is smaller: 20 sessions of ZooKeeper. */
const leaseBytesMin = 16 * 1024;

export function hasLimit({ instances, bytes }: Quota): boolean {
  return instances !== null || bytes !== null;
}

export function quotaFields({ scope, name, instances, bytes }: Quota): readonly unknown[] {
  return [scope, name, instances, bytes];
}

export function readQuota(fields: FieldReader): Quota {
  return {
    scope: fields.oneOf(scopes),
    name: fields.text(),
    instances: fields.integerOrNull(),
    bytes: fields.integerOrNull(),
  };
}

export class QuotaRecord extends Recorded {
  readonly quota: Quota;

  constructor(quota: Quota) {
    super();
    this.quota = quota;
  }

  override get recordKey(): string {
    return `quota/${this.quota.scope}/${this.quota.name}`;
  }

  override recordValue(): readonly unknown[] {
    return quotaFields(this.quota);
  }
}

export class Quotas {
  readonly #changed: ChangedRecords;
  readonly #usage: UsageView;
  readonly #records: Readonly<Record<Scope, Map<string, QuotaRecord>>> = {
    namespace: new Map(),
    token: new Map(),
  };

  constructor(changed: ChangedRecords, usage: UsageView) {
    this.#changed = changed;
    this.#usage = usage;
  }

  get size(): number {
    return this.#records.namespace.size + this.#records.token.size;
  }

  find(scope: Scope, name: string): Quota | null {
    return this.#records[scope].get(name)?.quota ?? null;
  }

  /** In no order. */
  all(): readonly Quota[] {
    return scopes.flatMap((scope) => [...this.#records[scope].values()].map(({ quota }) => quota));
  }

  /** One without a limit is removed. What is stored stays, even above the new limit. */
  set(quota: Quota): void {
    const before = this.#records[quota.scope].get(quota.name);
    if (before !== undefined) this.#changed.remove(before);
    if (!hasLimit(quota)) return void this.#records[quota.scope].delete(quota.name);
    const record = new QuotaRecord(quota);
    this.load(record);
    this.#changed.put(record);
  }

  load(record: QuotaRecord): void {
    this.#records[record.quota.scope].set(record.quota.name, record);
  }

  /** The most bytes that the token may have in each pool. */
  bytesOf(token: string): number {
    return this.find("token", token)?.bytes ?? Infinity;
  }

  /** Without what is only retained, so that deleting something always frees its space. */
  used({ scope, name }: Quota): Amount {
    const { instances, bytes } = this.#usage.of(scope, name);
    if (scope === "namespace") return { instances, bytes };
    const free = isInForce("everythingCounts", this.#changed)
      ? retainedPools
      : [...retainedPools, "leases" as const];
    return {
      instances,
      bytes: free.reduce((left, pool) => left - this.#usage.share(pool, name).bytes, bytes),
    };
  }

  /**
   * A lease is refused only when the token's leases alone fill its quota. A token whose keys fill it still needs a
   * ZooKeeper session to delete them, and a new lease to restart.
   */
  leaseFault(token: string, added: number): Failure | null {
    const limit = this.bytesOf(token);
    const { count, bytes } = this.#usage.share("leases", token);
    if (bytes + added <= Math.max(limit, leaseBytesMin)) return null;
    const values = [token, limit, count, bytes];
    return isInForce("codedQuotaFailures", this.#changed)
      ? codedFailure("leaseQuota", values)
      : leaseQuotaFailureBefore11(values);
  }

  /** The first quota that these changes together would exceed. A change that adds nothing always fits. */
  fault(changes: readonly Growth[]): Failure | null {
    const sums = new Map<Quota, Amount>();
    for (const change of changes)
      for (const scope of scopes) {
        const quota = this.find(scope, change[scope] ?? "");
        if (quota === null) continue;
        const { instances = 0, bytes = 0 } = sums.get(quota) ?? {};
        sums.set(quota, { instances: instances + change.instances, bytes: bytes + change.bytes });
      }
    for (const [quota, added] of sums) {
      const used = this.used(quota);
      for (const unit of ["instances", "bytes"] as const) {
        const limit = quota[unit];
        if (limit === null || added[unit] <= 0 || used[unit] + added[unit] <= limit) continue;
        const values = [quota.scope, quota.name, limit, unit, used[unit], added[unit]];
        return isInForce("codedQuotaFailures", this.#changed)
          ? codedFailure("quota", values)
          : quotaFailureBefore11(values);
      }
    }
    return null;
  }
}
