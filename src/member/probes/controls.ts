/**
 * Control probes: before a member reports that a target is silent, it probes a sample of the target's namespace. If much
 * of that is silent too, it writes to the log that it is cut off. When all voters are, the leader may hold the check.
 */

import { crc32 } from "node:zlib";
import { Machines } from "../../cluster/replica/expiry/census.ts";
import type { Clock } from "../../cluster/replica/ports.ts";
import type { RegistryMember } from "../../cluster/replica/registry-member.ts";
import { mix } from "../../state/common/record-format.ts";
import { isConfirmed } from "../../state/registry/checks.ts";
import { hostAndServiceOf } from "../../state/registry/hearing.ts";
import type { Instance } from "../../state/registry/model.ts";
import type { Planned, Schedule } from "./schedule.ts";

/** With a third of a large namespace dead, one sample in eight looks cut off. Each voter draws its own. */
export const controlsMax = 64;
/** The report of a dead target may wait for this long. */
export const controlTimeoutMsMax = 2_000;

/** The least time between two samples. A report may wait for this, first at one voter and then at the others. */
const sampleGapMs = 150;
/** A sample that finds this member cut off also answers for the reports of this much time after it. */
const cutOffLastsMs = 5_000;
const writeOptions = { timeoutMs: 5_000, idempotencyKey: null, by: null };

export interface Control {
  readonly hasResponded: Promise<boolean>;
  readonly end: () => void;
}

interface Parts {
  readonly member: RegistryMember;
  readonly clock: Clock;
  readonly schedule: Schedule;
  /** The most probes in one sample. */
  readonly size: number;
  readonly probe: (planned: Planned) => Control;
}

interface Finding {
  readonly isCutOff: boolean;
  /** It answers for the probes that began up to this time. */
  readonly untilMs: number;
}

/** All times are monotonic milliseconds. One sample runs at a time, and the namespaces take turns. */
export class Controls {
  readonly #parts: Parts;
  /** Null between samples. */
  #open: readonly Control[] | null = null;
  #beganAtMs = -Infinity;
  #voters: readonly string[] = [];
  /** By namespace, the oldest first. */
  readonly #findings = new Map<string, Finding>();
  /** The namespaces that wait for a sample, with the time at which the last silent probe began. */
  readonly #wanted = new Map<string, number>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  isCutOff({ namespace }: Instance): boolean {
    return this.#mayHold && this.#findings.get(namespace)?.isCutOff === true;
  }

  get #mayHold(): boolean {
    return this.#parts.member.registry.expiry.mayHold;
  }

  stop(): void {
    for (const control of this.#open ?? []) control.end();
    this.#open = null;
  }

  /**
   * Whether the silence of a probe that began at this time may be reported now. If not, a sample finds out, and the caller
   * asks again in the next tick.
   */
  mayReport({ namespace }: Instance, beganAtMs: number): boolean {
    if (!this.#mayHold || this.#isAnswered(namespace, beganAtMs)) return true;
    this.#wanted.set(namespace, Math.max(beganAtMs, this.#wanted.get(namespace) ?? -Infinity));
    this.#beginSample();
    return this.#isAnswered(namespace, beganAtMs);
  }

  /** A passing check is usually not reported. But the leader must know who is heard while others may be held. */
  needsSignOfLife({ namespace, service }: Instance): boolean {
    const { member } = this.#parts;
    const { registry } = member;
    const isCutOff = registry.expiry.troubles.some(
      (one) => one.namespace === namespace && member.clusterNow() < one.lastAt + cutOffLastsMs,
    );
    return isCutOff || (registry.expiry.markCount > 0 && registry.service(namespace, service).protected);
  }

  tick(voters: readonly string[]): void {
    this.#voters = voters;
    for (const [namespace, { untilMs }] of this.#findings) {
      if (this.#parts.clock.monotonicMs() < untilMs + cutOffLastsMs) break;
      this.#findings.delete(namespace);
    }
  }

  #isAnswered(namespace: string, beganAtMs: number): boolean {
    return beganAtMs <= (this.#findings.get(namespace)?.untilMs ?? -Infinity);
  }

  /** A sample ends as soon as its open probes cannot change the result. So dead targets do not delay it. */
  #beginSample(): void {
    const beganAtMs = this.#parts.clock.monotonicMs();
    if (this.#open !== null || beganAtMs - this.#beganAtMs < sampleGapMs) return;
    for (const [name, silentAtMs] of this.#wanted)
      if (this.#isAnswered(name, silentAtMs)) this.#wanted.delete(name);
    const [namespace] = this.#wanted.keys();
    if (namespace === undefined) return;
    this.#wanted.delete(namespace);
    this.#beganAtMs = beganAtMs;
    const sample = this.#sample(namespace);
    const [unheard, silent] = [new Set(sample), new Set<Planned>()];
    const decide = (): boolean => {
      const isCutOff = haveFallenSilent(silent, sample);
      if (!isCutOff && haveFallenSilent(unheard, sample)) return false;
      this.stop();
      if (isCutOff) void this.#note(namespace);
      else this.#found(namespace, { isCutOff, untilMs: beganAtMs });
      return true;
    };
    if (decide()) return;
    const open = (this.#open = sample.map(this.#parts.probe));
    for (const [i, planned] of sample.entries())
      void open[i]!.hasResponded.then((hasResponded) => {
        if (this.#open !== open) return;
        if (hasResponded) unheard.delete(planned);
        else silent.add(planned);
        decide();
      });
  }

  #found(namespace: string, finding: Finding): void {
    this.#findings.delete(namespace);
    this.#findings.set(namespace, finding);
  }

  /** The note must be in the log before the reports. If it fails, they wait for the next sample. */
  async #note(namespace: string): Promise<void> {
    const { member, clock } = this.#parts;
    const trouble = { kind: "noteTrouble", cause: "probes", member: member.id } as const;
    const [since, untilMs] = [Math.floor(member.clusterNow()), clock.monotonicMs() + cutOffLastsMs];
    this.#open = [];
    try {
      await member.submit(
        { ...trouble, span: { since, lastAt: since + cutOffLastsMs, namespace } },
        writeOptions,
      );
      this.#found(namespace, { isCutOff: true, untilMs });
    } catch {
      // The next report asks again.
    }
    this.#open = null;
  }

  /** Instances that are believed to be alive, on as many machines as possible. */
  #sample(namespace: string): readonly Planned[] {
    const { member, schedule, size } = this.#parts;
    const seed = crc32(`${member.id} ${this.#beganAtMs}`);
    const alive = schedule
      .scattered(seed)
      .filter(({ instance, check }) => instance.namespace === namespace && check.result.status !== "critical")
      .filter(({ check }) => !isConfirmed(check.result.silentFor, this.#voters))
      .take(16 * size);
    const instances = new Map(alive.map((planned) => [planned.instance, planned]));
    return [...Map.groupBy(instances.values(), ({ instance }) => instance.declared.host)]
      .flatMap(([host, all]) => all.map((planned, turn) => ({ planned, turn, lot: mix(seed ^ crc32(host)) })))
      .sort((left, right) => left.turn - right.turn || left.lot - right.lot)
      .slice(0, size)
      .map(({ planned }) => planned);
  }
}

function haveFallenSilent(silent: ReadonlySet<Planned>, sample: readonly Planned[]): boolean {
  const machines = new Machines();
  for (const planned of sample)
    if (silent.has(planned)) machines.addSilent(hostAndServiceOf(planned.instance));
    else machines.addUninterrupted(hostAndServiceOf(planned.instance));
  return machines.haveFallenSilent;
}
