/**
 * Control probes: before a member reports that a target is silent, it probes a sample of the fleet. If most of that is
 * silent too, it writes to the log that it is cut off. When all voters are, expiry is held.
 */

import { crc32 } from "node:zlib";
import { areMostOf } from "../../cluster/replica/expiry/census.ts";
import type { Clock } from "../../cluster/replica/ports.ts";
import type { RegistryMember } from "../../cluster/replica/registry-member.ts";
import { mix } from "../../state/common/record-format.ts";
import { isInForce } from "../../state/common/versions.ts";
import type { Planned, Schedule } from "./schedule.ts";

/** With a third of a large fleet dead, one sample in 400 has a silent majority. Each voter draws its own. */
export const controlsMax = 64;
export const controlTimeoutMsMax = 10_000;

/** The least time between two rounds. A report may wait for this, first at one voter and then at the others. */
const roundGapMs = 150;
/** While a voter is cut off, rounds and notes are repeated. Notes come sooner during a hold, and before reports. */
const repeatMs = 5_000;
const urgentNoteMs = 500;
const noteLastsMs = 2 * repeatMs;
const writeOptions = { timeoutMs: 5_000, idempotencyKey: null, by: null };

export interface Control {
  readonly hasResponded: Promise<boolean>;
  readonly end: () => void;
}

interface Parts {
  readonly member: RegistryMember;
  readonly clock: Clock;
  readonly schedule: Schedule;
  /** The most probes in one round. */
  readonly size: number;
  readonly probe: (planned: Planned) => Control;
}

/** All times are monotonic milliseconds. */
export class Controls {
  readonly #parts: Parts;
  /** Null between rounds. */
  #open: readonly Control[] | null = null;
  #beganAtMs = -Infinity;
  /** Of the last round that has ended. */
  #verdict = { isCutOff: false, beganAtMs: -Infinity };
  #notedAtMs = -Infinity;
  #isNoting = false;
  #hasReports = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  get isCutOff(): boolean {
    return this.#mayHold && this.#verdict.isCutOff;
  }

  get #mayHold(): boolean {
    const { registry } = this.#parts.member;
    return isInForce("holds", registry) && registry.expiry.mayHold;
  }

  stop(): void {
    for (const control of this.#open ?? []) control.end();
    this.#open = null;
  }

  /** A probe that began at this time seems to get no response. */
  suspect(beganAtMs: number): void {
    if (this.#mayHold && !this.isCutOff && this.#beganAtMs < beganAtMs) this.#beginRound(roundGapMs);
  }

  /** Whether the silence of a probe that began at this time may be reported now. If not, ask again in the next tick. */
  mayReport(beganAtMs: number): boolean {
    if (!this.#mayHold) return true;
    this.suspect(beganAtMs);
    if (!this.isCutOff) return this.#verdict.beganAtMs >= beganAtMs;
    this.#hasReports = true;
    return this.#parts.clock.monotonicMs() - this.#notedAtMs < urgentNoteMs;
  }

  tick(voters: readonly string[]): void {
    if (!this.#mayHold) return;
    if (this.isCutOff || voters.some((id) => this.#hasNoted(id))) this.#beginRound(repeatMs);
    if (!this.isCutOff || this.#isNoting) return;
    const isUrgent = this.#hasReports || voters.every((id) => this.#hasNoted(id));
    if (this.#parts.clock.monotonicMs() - this.#notedAtMs >= (isUrgent ? urgentNoteMs : repeatMs))
      void this.#note(voters);
  }

  #hasNoted(voter: string): boolean {
    const { member } = this.#parts;
    const note = member.registry.expiry.holdFor({ cause: "probes", member: voter });
    return note !== undefined && member.clusterNow() - note.lastAt < noteLastsMs;
  }

  /** The last voter to write its note sees all notes. It begins the hold before its reports can confirm anything. */
  async #note(voters: readonly string[]): Promise<void> {
    const { member, clock } = this.#parts;
    const trouble = { kind: "noteTrouble", cause: "probes" } as const;
    this.#isNoting = true;
    try {
      await member.submit({ ...trouble, member: member.id }, writeOptions);
      if (voters.every((id) => this.#hasNoted(id)))
        await member.submit({ ...trouble, member: null }, writeOptions);
      this.#notedAtMs = clock.monotonicMs();
      this.#hasReports = false;
    } catch {
      // The reports wait, and the next tick tries again.
    }
    this.#isNoting = false;
  }

  /** A round ends as soon as its open probes cannot change the verdict. So dead targets do not delay it. */
  #beginRound(gapMs: number): void {
    const beganAtMs = this.#parts.clock.monotonicMs();
    if (this.#open !== null || beganAtMs - this.#beganAtMs < gapMs) return;
    this.#beganAtMs = beganAtMs;
    const sample = this.#sample();
    const unheard = new Set(sample);
    const silent: Planned[] = [];
    const decide = (): boolean => {
      const isCutOff = areMostOf(silent, sample);
      if (!isCutOff && areMostOf([...unheard], sample)) return false;
      this.#verdict = { isCutOff, beganAtMs };
      this.stop();
      return true;
    };
    if (decide()) return;
    const open = (this.#open = sample.map(this.#parts.probe));
    for (const [i, planned] of sample.entries())
      void open[i]!.hasResponded.then((hasResponded) => {
        if (this.#open !== open) return;
        if (hasResponded) unheard.delete(planned);
        else silent.push(planned);
        decide();
      });
  }

  /** Instances that are believed to be alive, on as many machines as possible. */
  #sample(): readonly Planned[] {
    const { member, schedule, size } = this.#parts;
    const seed = crc32(`${member.id} ${this.#beganAtMs}`);
    const alive = schedule
      .scattered(seed)
      .filter(({ check }) => check.result.status !== "critical")
      .take(16 * size);
    const instances = new Map(alive.map((planned) => [planned.instance, planned]));
    return [...Map.groupBy(instances.values(), ({ instance }) => instance.declared.host)]
      .flatMap(([host, all]) => all.map((planned, turn) => ({ planned, turn, lot: mix(seed ^ crc32(host)) })))
      .sort((left, right) => left.turn - right.turn || left.lot - right.lot)
      .slice(0, size)
      .map(({ planned }) => planned);
  }
}
