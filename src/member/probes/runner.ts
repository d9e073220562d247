/**
 * Runs this member's share of the probes, and reports the results that change something. There is no limit on the
 * number of checks: beyond what a member can do, probes come late, and those of failing checks come last.
 */

import { isFailing } from "../../state/registry/checks.ts";
import type { CheckReport } from "../../state/registry/commands.ts";
import type { Clock } from "../../cluster/replica/ports.ts";
import type { RegistryMember } from "../../cluster/replica/registry-member.ts";
import { intervalOf, probersOf } from "./assignment.ts";
import type { Observation, Prober } from "./probe.ts";
import { nextTurnMs, Schedule, type Planned } from "./schedule.ts";
import { Streak } from "./streak.ts";
import { staleMsMax, Voters } from "./voters.ts";

export interface RunnerParts {
  readonly member: RegistryMember;
  readonly prober: Pick<Prober, "probe">;
  readonly clock: Clock;
  /** Each open probe takes a file descriptor. */
  readonly openMax: number;
  /** `delayMs`: how much later than planned the probe began. */
  readonly onProbe: (kind: string, outcome: Observation["outcome"], delayMs: number) => void;
}

export const tickMs = 50;

/** Up to 800 probes a second, so that Raft and requests keep their share of the processor. */
const costPerTick = 40;
const costOfTls = 4;

/** A pause between two ticks after which a timeout says more about this member than about the target. */
const lagMs = 500;
const retryMs = 1_000;
const reportsPerCommand = 256;
const writeOptions = { timeoutMs: 5_000, idempotencyKey: null, by: null };

/** Probes that are due, in order, and how many of the kind are open. */
class Queue {
  readonly waiting = new Set<Planned>();
  open = 0;
}

export class CheckRunner {
  readonly #parts: RunnerParts;
  readonly #schedule = new Schedule();
  readonly #voters: Voters;
  readonly #healthy = new Queue();
  /** Their probes may take their whole timeout. */
  readonly #failing = new Queue();
  readonly #reports = new Map<Planned, CheckReport>();
  #tickedAtMs = 0;
  #laggedAtMs = -Infinity;
  readonly stop: () => void;

  constructor(parts: RunnerParts) {
    this.#parts = parts;
    this.#voters = new Voters(parts.member);
    this.stop = parts.member.onEvents((events) => this.#schedule.follow(events, parts.clock.monotonicMs()));
  }

  /** To be called every `tickMs`. */
  tick(): void {
    const { member, clock, openMax } = this.#parts;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#tickedAtMs > lagMs) this.#laggedAtMs = nowMs;
    this.#tickedAtMs = nowMs;
    if (member.staleMs() > staleMsMax) return;
    this.#schedule.catchUp(member.registry, nowMs);
    if (!this.#schedule.isEmpty) this.#voters.refresh(nowMs);
    if (this.#voters.ids.length === 0) return;
    this.#sendReports();
    this.#queueDue(nowMs);
    // Failing checks always get a quarter, and never more than half of the connections.
    let spent = this.#start(this.#failing, costPerTick / 4, openMax / 2);
    spent += this.#start(this.#healthy, costPerTick - spent, openMax);
    this.#start(this.#failing, costPerTick - spent, openMax / 2);
  }

  #queueDue(nowMs: number): void {
    const { id } = this.#parts.member;
    for (let due = this.#schedule.takeDue(nowMs); due !== null; due = this.#schedule.takeDue(nowMs)) {
      const { hash, check } = due;
      if (probersOf(hash, this.#voters.ids, check.result).includes(id)) {
        const isHealthy = !isFailing(check) && !check.result.silentFor.includes(id);
        (isHealthy ? this.#healthy : this.#failing).waiting.add(due);
      } else {
        due.streak = null;
        this.#planNext(due, nowMs);
      }
    }
  }

  /** Returns the cost of the probes that it began. */
  #start(queue: Queue, costMax: number, queueOpenMax: number): number {
    let spent = 0;
    for (const planned of queue.waiting) {
      const isFull = this.#healthy.open + this.#failing.open >= this.#parts.openMax;
      if (spent >= costMax || isFull || queue.open >= queueOpenMax) break;
      queue.waiting.delete(planned);
      if (planned.state === "gone") continue;
      spent += planned.check.definition.tls === null ? 1 : costOfTls;
      void this.#probe(planned, queue);
    }
    return spent;
  }

  async #probe(planned: Planned, queue: Queue): Promise<void> {
    const { member, prober, clock, onProbe } = this.#parts;
    const { definition } = planned.check;
    const startedMs = clock.monotonicMs();
    queue.open += 1;
    const { outcome: seen, output } = await prober.probe(definition, planned.instance.declared);
    queue.open -= 1;
    const nowMs = clock.monotonicMs();
    const hasLagged = this.#laggedAtMs > startedMs || nowMs - this.#tickedAtMs > lagMs;
    const outcome = seen === "silent" && hasLagged ? "skipped" : seen;
    onProbe(definition.kind, outcome, startedMs - planned.dueAtMs);
    if (planned.state === "gone") return;
    if (outcome === "skipped") return this.#schedule.plan(planned, nowMs + retryMs);
    this.#planNext(planned, nowMs);
    planned.streak ??= new Streak(member.id);
    const finding = planned.streak.add({ outcome, output }, planned.check, this.#voters.ids);
    if (finding === null) return;
    const { namespace, service, id, incarnation } = planned.instance;
    this.#reports.set(planned, { namespace, service, id, incarnation, check: definition.id, ...finding });
  }

  #planNext(planned: Planned, nowMs: number): void {
    const intervalMs = intervalOf(planned.check, this.#parts.member.clusterNow());
    this.#schedule.plan(planned, nextTurnMs(planned.hash, intervalMs, nowMs));
  }

  /** A report that fails is not sent again, because it may be outdated by then. The check runs again instead. */
  #sendReports(): void {
    const { member, clock } = this.#parts;
    const all = [...this.#reports].filter(([planned]) => planned.state !== "gone");
    this.#reports.clear();
    for (let first = 0; first < all.length; first += reportsPerCommand) {
      const part = all.slice(first, first + reportsPerCommand);
      const reports = part.map(([, report]) => report);
      member.submit({ kind: "reportChecks", reports, voters: this.#voters.ids }, writeOptions).catch(() => {
        for (const [planned] of part) this.#schedule.hurry(planned, clock.monotonicMs() + retryMs);
      });
    }
  }
}
