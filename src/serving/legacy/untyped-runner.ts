/**
 * On the leader: runs the probes of untyped instances as the earlier releases do, whose members may lead next. When all
 * probes of an instance pass, its lease is renewed. When one fails, nothing is written, and the lease ends.
 */

import { isProbe, type ProbeCheck } from "../../state/registry/checks.ts";
import type { Instance } from "../../state/registry/model.ts";
import type { RegistryMember } from "../../cluster/replica/registry-member.ts";
import { declaredResults, markOf, marks, readUntyped, type Results } from "./untyped-checks.ts";

const writeOptions = { timeoutMs: 5_000, idempotencyKey: null, by: null };

interface Prober {
  probe(check: ProbeCheck, instance: Instance["declared"]): Promise<{ readonly outcome: string }>;
}

interface Round {
  dueAtMs: number;
  isRunning: boolean;
}

export class UntypedRunner {
  readonly #member: RegistryMember;
  readonly #prober: Prober;
  readonly #openMax: number;
  #open = 0;
  /** By incarnation. */
  #rounds = new Map<number, Round>();

  constructor(member: RegistryMember, prober: Prober, openMax: number) {
    this.#member = member;
    this.#prober = prober;
    this.#openMax = openMax;
  }

  /** To be called about twice a second, with a monotonic clock. */
  tick(nowMs: number): void {
    const isLeader = this.#member.leader() === this.#member.id;
    const rounds = new Map<number, Round>();
    for (const instance of isLeader ? this.#member.registry.checkedInstances() : []) {
      if (!instance.health?.checks) continue;
      const round = this.#rounds.get(instance.incarnation) ?? { dueAtMs: nowMs, isRunning: false };
      rounds.set(instance.incarnation, round);
      if (round.isRunning || round.dueAtMs > nowMs || this.#open >= this.#openMax) continue;
      // A write that fails is tried again in the next round.
      this.#run(instance, round, nowMs).catch(() => {});
    }
    this.#rounds = rounds;
  }

  async #run(instance: Instance, round: Round, nowMs: number): Promise<void> {
    const definitions = readUntyped(instance).checks.map(({ definition }) => definition);
    const probes = definitions.filter(isProbe);
    round.dueAtMs = nowMs + Math.min(...probes.map(({ intervalMs }) => intervalMs));
    round.isRunning = true;
    this.#open += 1;
    const results: Map<string, { status: "passing" | "warning"; output: "" }> = new Map();
    for (const check of probes) {
      const { outcome } = await this.#prober.probe(check, instance.declared);
      if (outcome !== "passing" && outcome !== "warning") break;
      results.set(check.id, { status: outcome, output: "" });
    }
    this.#open -= 1;
    round.isRunning = false;
    if (probes.length > 0 && results.size === probes.length) await this.#renew(instance, results);
  }

  async #renew(instance: Instance, results: Results): Promise<void> {
    const { namespace, service, id, incarnation, declared } = instance;
    const key = { namespace, service, id };
    const { status, stored } = declaredResults(results, declared.status);
    await this.#member.renew(
      [{ key, incarnation, status: status === declared.status ? null : status }],
      writeOptions.timeoutMs,
    );
    // Warnings are written only when they begin or end.
    if (stored === (markOf(declared, marks.results) ?? null)) return;
    const changes = { metadata: [[marks.results, stored]] } as const;
    await this.#member.submit(
      { kind: "patch", ...key, changes, incarnation, ifRevision: null },
      writeOptions,
    );
  }
}
