/**
 * Runs this member's share of the probes, and reports the results that change something. There is no limit on the
 * number of checks: beyond what a member can do, probes come late, and slow or failing ones come last.
 */

import { intervalOf, isConfirmed, isFailing, slowestIntervalMs } from "../../state/registry/checks.ts";
import type { CheckReport } from "../../state/registry/commands.ts";
import { mayReturn } from "../../state/registry/data/removed-services.ts";
import { areFewDown } from "../../state/legacy/registry/protection-before-10.ts";
import { heldIntervalMsMax } from "../../state/registry/waits.ts";
import type { Clock, Scheduler } from "../../cluster/replica/ports.ts";
import type { RegistryMember } from "../../cluster/replica/registry-member.ts";
import { probersOf } from "./assignment.ts";
import { Controls, controlsMax, controlTimeoutMsMax, type Control } from "./controls.ts";
import { FairQueue } from "./fair-queue.ts";
import type { Observation, Prober } from "../../serving/prober/probe.ts";
import { nextTurnMs, Schedule, type Planned } from "./schedule.ts";
import { Streak } from "./streak.ts";
import { behindMsMax, staleMsMax, Voters } from "./voters.ts";

export interface RunnerParts {
  readonly member: RegistryMember;
  readonly prober: Pick<Prober, "probe">;
  readonly clock: Clock;
  readonly scheduler: Pick<Scheduler, "after">;
  /** Each open probe takes a file descriptor. Control probes take up to `controlsMax` more. */
  readonly openMax: number;
  /** `delayMs`: how much later than planned the probe began. */
  readonly onProbe: (kind: string, outcome: Observation["outcome"], delayMs: number) => void;
}

export const tickMs = 50;

/** Up to 800 probes a second, so that Raft and requests keep their share of the processor. */
const costPerTick = 40;
const costOfTls = 4;

/** Beyond this, the time between two ticks is a pause of this member, and does not count against a target. */
const lagMs = 2 * tickMs;
/** A probe that is open for this long counts as failing for the share of connections. */
const slowMs = 1_000;
const retryMs = 1_000;
const reportsPerCommand = 256;
const writeOptions = { timeoutMs: 5_000, idempotencyKey: null, by: null };

interface OpenProbe {
  /** By `#runningMs`. */
  readonly startedMs: number;
  /** By the monotonic clock. */
  readonly beganAtMs: number;
  /** Closes its connection. */
  end: () => void;
}

interface Unsent {
  readonly report: CheckReport;
  readonly seenAtMs: number;
  /** When the first probe without a response began; null for any other result. */
  readonly silentSinceMs: number | null;
}

export class CheckRunner {
  readonly #parts: RunnerParts;
  readonly #schedule: Schedule;
  readonly #voters: Voters;
  readonly #controls: Controls;
  readonly #healthy = new FairQueue<Planned>();
  /** Failing checks and slow probes, which may take their whole timeout. */
  readonly #failing = new FairQueue<Planned>();
  readonly #open = new Map<Planned, OpenProbe>();
  readonly #reports = new Map<Planned, Unsent>();
  /** When this member was last stale, or paused for so long that others took over. Earlier results are outdated. */
  #absentAtMs = -Infinity;
  #tickedAtMs = 0;
  #ranMs = 0;
  readonly #stopEvents: () => void;

  constructor(parts: RunnerParts) {
    this.#parts = parts;
    this.#schedule = new Schedule(parts.member.id, (planned) => this.#drop(planned));
    this.#voters = new Voters(parts.member);
    const size = Math.min(controlsMax, parts.openMax);
    this.#controls = new Controls({
      ...parts,
      schedule: this.#schedule,
      size,
      probe: (planned) => this.#control(planned),
    });
    this.#stopEvents = parts.member.onEvents((events) =>
      this.#schedule.follow(events, parts.member.registry, parts.clock.monotonicMs()),
    );
  }

  stop(): void {
    this.#stopEvents();
    this.#controls.stop();
    for (const planned of this.#open.keys()) this.#drop(planned);
  }

  /** To be called every `tickMs`. */
  tick(): void {
    const { member, clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    const isStale = member.staleMs() > staleMsMax;
    if (isStale || nowMs - this.#tickedAtMs > behindMsMax) this.#absentAtMs = nowMs;
    this.#ranMs = this.#runningMs();
    this.#tickedAtMs = nowMs;
    if (isStale) return;
    this.#schedule.catchUp(member.registry, nowMs);
    if (!this.#schedule.isEmpty) this.#voters.refresh(nowMs);
    if (this.#voters.ids.length === 0) return;
    this.#controls.tick(this.#voters.ids);
    this.#sendReports();
    this.#suspectHanging();
    this.#queueDue(nowMs);
    this.#noteSlow();
    // Failing checks always get a quarter of the probes.
    let spent = this.#start(this.#failing, costPerTick / 4);
    spent += this.#start(this.#healthy, costPerTick - spent);
    this.#start(this.#failing, costPerTick - spent);
  }

  /** A clock that stands still while this member is paused. */
  #runningMs(): number {
    return this.#ranMs + Math.min(this.#parts.clock.monotonicMs() - this.#tickedAtMs, lagMs);
  }

  #queueDue(nowMs: number): void {
    const { id } = this.#parts.member;
    const voters = this.#voters.ids;
    for (let due = this.#schedule.takeDue(nowMs); due !== null; due = this.#schedule.takeDue(nowMs)) {
      const { result } = due.check;
      due.isAsked &&= voters.includes(id) && !isConfirmed(result.silentFor, voters);
      if (this.#isForgotten(due)) this.#schedule.forget(due.instance);
      else if (due.isAsked || probersOf(due.hash, result, voters).includes(id)) this.#queue(due);
      else {
        due.streak = null;
        this.#planNext(due, nowMs);
      }
    }
  }

  #isForgotten({ isRemoved, instance }: Planned): boolean {
    const { member } = this.#parts;
    return isRemoved && !mayReturn(member.registry.removedServices.find(instance), member.clusterNow());
  }

  #queue(planned: Planned): void {
    const { check, wasSlow } = planned;
    const fails = wasSlow || isFailing(check) || check.result.silentFor.includes(this.#parts.member.id);
    (fails ? this.#failing : this.#healthy).set(planned, this.#groupsOf(planned), "waiting");
  }

  /** The targets of one token, zone or service often hang together. */
  #groupsOf({ instance }: Planned): string[] {
    const token = this.#parts.member.registry.ownerOf(instance) ?? "";
    return [token, instance.declared.zone ?? "", `${instance.namespace}/${instance.service}`];
  }

  #noteSlow(): void {
    for (const [planned, { startedMs }] of this.#open) {
      if (this.#ranMs - startedMs < slowMs) break;
      if (planned.wasSlow) continue;
      planned.wasSlow = true;
      this.#healthy.delete(planned);
      this.#failing.set(planned, this.#groupsOf(planned), "open");
    }
  }

  /** Control probes begin before the timeout, so that the report of a dead target need not wait for them. */
  #suspectHanging(): void {
    for (const [planned, { startedMs, beganAtMs }] of this.#open)
      if (
        this.#ranMs - startedMs >= 0.75 * planned.check.definition.timeoutMs &&
        this.#expectsResponse(planned)
      )
        this.#controls.mayReport(planned.instance, beganAtMs);
  }

  #expectsResponse({ check: { result } }: Planned): boolean {
    return result.status !== "critical" && !result.silentFor.includes(this.#parts.member.id);
  }

  /** Its result does not count for the check, whose thresholds are meant for its own interval. */
  #control({ check, instance }: Planned): Control {
    let close = (): void => {};
    const seen = this.#parts.prober.probe(check.definition, instance.declared, (timeoutMs, end) => {
      close = end;
      return this.#atRunningMs(this.#runningMs() + Math.min(timeoutMs, controlTimeoutMsMax), end);
    });
    return {
      hasResponded: seen.then(({ outcome }) => outcome !== "silent" && outcome !== "skipped"),
      end: () => close(),
    };
  }

  /** Returns the cost of the probes that it began. */
  #start(queue: FairQueue<Planned>, costMax: number): number {
    let spent = 0;
    while (spent < costMax) {
      const [planned, victim] = this.#next(queue) ?? [];
      if (planned === undefined) break;
      if (victim !== undefined) {
        this.#drop(victim);
        this.#queue(victim);
      }
      queue.set(planned, this.#groupsOf(planned), "open");
      spent += planned.check.definition.tls === null ? 1 : costOfTls;
      void this.#probe(planned);
    }
    return spent;
  }

  /**
   * The probe to begin, and the one that must give up its connection for that. Failing checks begin on half of the
   * connections. Slow probes may keep more, until a healthy check needs one.
   */
  #next(queue: FairQueue<Planned>): readonly [Planned, Planned?] | undefined {
    const { openMax } = this.#parts;
    const planned = queue.next();
    if (planned === undefined) return undefined;
    const isFull = this.#open.size >= openMax;
    if (queue === this.#failing) return isFull || queue.open >= openMax / 2 ? queue.exchange() : [planned];
    if (!isFull) return [planned];
    return this.#failing.open > openMax / 2 ? [planned, this.#failing.victim()!] : queue.exchange();
  }

  /** Takes it out of the queues, and ends its probe without a result. */
  #drop(planned: Planned): void {
    this.#healthy.delete(planned);
    this.#failing.delete(planned);
    this.#open.get(planned)?.end();
    this.#open.delete(planned);
  }

  async #probe(planned: Planned): Promise<void> {
    const { prober, clock, onProbe } = this.#parts;
    const { definition } = planned.check;
    const beganAtMs = clock.monotonicMs();
    const open: OpenProbe = { startedMs: this.#runningMs(), beganAtMs, end: () => {} };
    this.#open.set(planned, open);
    const wasAsked = planned.isAsked;
    planned.isAsked = false;
    const isHeldNeedlessly = this.#isHeldNeedlessly(planned);
    const seen = await prober.probe(definition, planned.instance.declared, (timeoutMs, end) => {
      open.end = end;
      return this.#atRunningMs(open.startedMs + timeoutMs, end);
    });
    if (this.#open.get(planned) !== open) {
      planned.isAsked ||= wasAsked;
      return;
    }
    this.#drop(planned);
    planned.wasSlow = this.#runningMs() - open.startedMs >= slowMs;
    onProbe(definition.kind, seen.outcome, beganAtMs - planned.dueAtMs);
    const report = this.#count(planned, seen, wasAsked || planned.isAsked, isHeldNeedlessly);
    // Silence lasts until now. A response may be as old as the probe, and older than a question that came meanwhile.
    const isSilent = seen.outcome === "silent";
    const earlierSilenceMs = this.#reports.get(planned)?.silentSinceMs ?? null;
    const silentSinceMs = isSilent ? (earlierSilenceMs ?? beganAtMs) : null;
    if (report !== null)
      this.#reports.set(planned, {
        report,
        seenAtMs: isSilent ? clock.monotonicMs() : beganAtMs,
        silentSinceMs,
      });
    else if (!isSilent && earlierSilenceMs !== null) this.#reports.delete(planned);
    planned.isAsked &&= !isSilent;
    if (planned.isAsked) this.#schedule.plan(planned, clock.monotonicMs());
    else this.#planNext(planned, beganAtMs);
    if (seen.outcome === "skipped") this.#schedule.hurry(planned, clock.monotonicMs() + retryMs);
  }

  /** Returns how to cancel the task. */
  #atRunningMs(atMs: number, task: () => void): () => void {
    let cancel: () => void;
    const wait = (): void => {
      const leftMs = Math.ceil(atMs - this.#runningMs());
      cancel = this.#parts.scheduler.after(leftMs, () => (this.#runningMs() >= atMs ? task() : wait()));
    };
    wait();
    return () => cancel();
  }

  #isHeldNeedlessly({ check, instance: { namespace, service } }: Planned): boolean {
    const { registry } = this.#parts.member;
    return (
      check.result.isHeld &&
      areFewDown(registry.service(namespace, service).instances, registry.settings(namespace, service))
    );
  }

  #count(
    planned: Planned,
    seen: Observation,
    isAsked: boolean,
    isHeldNeedlessly: boolean,
  ): CheckReport | null {
    const voters = this.#voters.ids;
    const found = {
      outcome: seen.isRefused ? "refused" : seen.outcome,
      output: seen.output,
    } as const;
    planned.streak ??= new Streak(this.#parts.member.id);
    const news = planned.streak.add(found, planned.check, { voters, isAsked, isHeldNeedlessly });
    const { status, output } = planned.check.result;
    const isSignOfLife = found.outcome === "passing" && status === "passing";
    const finding =
      news ??
      (isSignOfLife && this.#controls.needsSignOfLife(planned.instance) ? { outcome: status, output } : null);
    if (finding === null || (planned.isRemoved && !planned.streak.isSucceeding)) return null;
    const { namespace, service, id, incarnation } = planned.instance;
    return { namespace, service, id, incarnation, check: planned.check.definition.id, ...finding };
  }

  /** Plans its first turn after `afterMs`. The turn after a long probe may be due already. */
  #planNext(planned: Planned, afterMs: number): void {
    const { member, clock } = this.#parts;
    const { definition, result } = planned.check;
    const usualMs = planned.streak?.isSucceeding
      ? definition.intervalMs
      : intervalOf(definition, result, member.clusterNow());
    const isHeld = result.status !== "critical" && isConfirmed(result.silentFor, this.#voters.ids);
    const intervalMs = Math.min(
      usualMs,
      isHeld ? heldIntervalMsMax : planned.isRemoved ? slowestIntervalMs : Infinity,
    );
    this.#schedule.plan(
      planned,
      Math.max(clock.monotonicMs(), nextTurnMs(planned.hash, intervalMs, afterMs)),
    );
  }

  /** A report that fails is not sent again, because it may be outdated by then. The check runs again instead. */
  #sendReports(): void {
    const { member, clock } = this.#parts;
    const all: (readonly [Planned, CheckReport])[] = [];
    for (const [planned, { report, seenAtMs, silentSinceMs }] of this.#reports) {
      if (
        silentSinceMs !== null &&
        this.#expectsResponse(planned) &&
        !this.#controls.mayReport(planned.instance, silentSinceMs)
      )
        continue;
      this.#reports.delete(planned);
      // Consul's clients leave out an instance with a warning, and nobody confirms one.
      if (silentSinceMs !== null && report.outcome === "warning" && this.#controls.isCutOff(planned.instance))
        continue;
      if (seenAtMs < this.#absentAtMs) this.#schedule.hurry(planned, clock.monotonicMs());
      else if (planned.state !== "gone") all.push([planned, report]);
    }
    for (let first = 0; first < all.length; first += reportsPerCommand) {
      const part = all.slice(first, first + reportsPerCommand);
      const reports = part.map(([, report]) => report);
      member.submit({ kind: "reportChecks", reports, voters: this.#voters.ids }, writeOptions).catch(() => {
        for (const [planned] of part) this.#schedule.hurry(planned, clock.monotonicMs() + retryMs);
      });
    }
  }
}
