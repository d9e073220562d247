/**
 * Checks take nothing down without a reason.
 *
 * - A TTL check does not expire before its TTL has passed since its last committed report.
 * - A failure to connect makes a probe critical only after reports of several members.
 * - An instance without a lease expires only if it has a critical check that may remove it.
 */

import { noResponses } from "../../../src/state/registry/checks.ts";
import type { Instance, InstanceKey } from "../../../src/state/registry/model.ts";
import { keyText } from "../../../src/state/registry/data/registration.ts";
import type { Violate } from "../violation.ts";
import type { AgreedChange } from "./agreed-state.ts";

const checker = "health checks";

export class HealthChecks {
  readonly #violate: Violate;
  readonly #instances = new Map<string, Instance>();
  /** By check: the cluster time of its last report. */
  readonly #reportedAt = new Map<string, number>();
  /** By check: the members that have ever reported no response. */
  readonly #silentAt = new Map<string, Set<string>>();
  readonly #idempotencyKeys = new Set<string>();

  constructor(violate: Violate) {
    this.#violate = violate;
  }

  committed({ envelopes, results, events, clusterTime }: AgreedChange): void {
    const reported: string[] = [];
    envelopes.forEach(({ command, member, idempotencyKey }, i) => {
      // A repeat gets the first result, and has no effect. The TTL counts from the first time that it was sent.
      if (idempotencyKey !== null && this.#idempotencyKeys.has(idempotencyKey)) return;
      if (idempotencyKey !== null) this.#idempotencyKeys.add(idempotencyKey);
      const result = results[i]!;
      if (command.kind !== "reportChecks" || !result.ok || result.kind !== "reportChecks") return;
      for (const report of command.reports.filter((_, position) => result.accepted[position])) {
        const name = nameOf(report, report.check);
        reported.push(name);
        if (noResponses.some((outcome) => outcome === report.outcome))
          this.#silentAt.set(name, new Set(this.#silentAt.get(name)).add(member));
      }
    });
    for (const event of events) {
      if (event.type === "put") this.#changed(event.instance, clusterTime);
      if (event.type === "delete" && event.reason === "expired") this.#expired(event);
    }
    for (const name of reported) this.#reportedAt.set(name, clusterTime);
  }

  #changed(instance: Instance, clusterTime: number): void {
    this.#instances.set(keyText(instance), instance);
    for (const { definition, result } of instance.checks) {
      if (result.status !== "critical" || result.since !== clusterTime) continue;
      const name = nameOf(instance, definition.id);
      const quietMs = clusterTime - (this.#reportedAt.get(name) ?? -Infinity);
      if (definition.kind === "ttl" && result.output === "TTL expired" && quietMs < definition.ttlMs)
        this.#violate(
          checker,
          `${name} expired ${quietMs} ms after a report, with a TTL of ${definition.ttlMs} ms`,
        );
      if (["silent", "refused"].includes(result.output) && (this.#silentAt.get(name)?.size ?? 0) < 2)
        this.#violate(checker, `${name} is critical, although only one member has reported silence`);
    }
  }

  #expired(key: InstanceKey): void {
    const { hasLease, checks } = this.#instances.get(keyText(key))!;
    const mayGo = checks.some(
      ({ definition, result }) => result.status === "critical" && definition.deregisterAfterMs !== null,
    );
    if (!hasLease && !mayGo) this.#violate(checker, `${keyText(key)} has no lease, but expired`);
  }
}

function nameOf(key: InstanceKey, check: string): string {
  return `${keyText(key)} ${check}`;
}
