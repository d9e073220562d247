/**
 * The real scheduler and state machine, with targets, networks and members that fail at random. At every tick it checks:
 *
 * - A failure is seen within period × threshold + timeout + 1 s. The period is the interval, or the timeout if longer.
 * - A recovery is seen within the same time.
 * - A healthy target that a voter reaches is never taken down.
 *
 * `#boundMs` and `#deadlineMs` have all that may add to these times. A neighbour whose targets hang adds nothing.
 */

import { tickMs } from "../../../src/member/probes/runner.ts";
import { isFailing, type TcpCheck } from "../../../src/state/registry/checks.ts";
import { Random } from "../../simulation/random.ts";
import { checked, tcpCheck } from "../../support/values/checks.ts";
import { Fleet, type Outcome } from "./fleet.ts";

const durationMs = 300_000;
const openMax = 64;

/** Until the other voters have noticed it. A stale voter takes longest when no quorum is left without it. */
const handoverMs = { dead: 1_100, stale: 11_100, outOfFiles: 0 };
type Fault = keyof typeof handoverMs;

interface Moment {
  readonly atMs: number;
  /** The length of all pauses so far. */
  readonly pausedMs: number;
}

interface Target {
  /** Also the name of its service. */
  readonly id: string;
  readonly check: TcpCheck;
  readonly latencyMs: number;
  outcome: Outcome;
  /** What some voters find in its place. */
  cuts: ReadonlyMap<string, "silent" | "refused">;
  changed: Moment;
  changesAtMs: number;
  /** By voter: since when it has reached the healthy target. */
  readonly reached: Map<string, Moment>;
  isDown: boolean;
  /** Cluster time since when it is down without a registration. */
  downSince: number;
}

export class Simulation {
  /** How often a deadline was checked, so that a run that checks nothing is noticed. */
  readonly checked = { failures: 0, recoveries: 0 };
  readonly #random: Random;
  readonly #fleet: Fleet;
  readonly #targets = new Map<string, Target>();
  readonly #outOfFiles = new Set<string>();
  #fault: Fault | null = null;
  /** When the voters have taken up the last change among them. */
  #settled: Moment = { atMs: 1_000, pausedMs: 0 };
  #pausedMs = 0;
  #pauseEndsAtMs = 0;
  readonly #pausesPerMinute: number;
  #doNeighboursHang = false;

  constructor(seed: number) {
    const random = (this.#random = new Random(seed));
    const fleet = (this.#fleet = new Fleet({ openMax, voters: random.pick([1, 3, 3, 3, 5]) }));
    fleet.commitMs = random.pick([0, 50, 100]);
    fleet.target = (id, member) => this.#found(id, member);
    fleet.latencyMs = (id) => this.#targets.get(id)?.latencyMs ?? 0;
    this.#pausesPerMinute = random.pick([0, 0, 2, 10]);
    for (let i = 0; i < 8; i += 1) this.#addTarget(`t${i}`);
    if (random.chance(0.5)) this.#addNeighbours();
  }

  /** Throws at the first violation. */
  async run(): Promise<void> {
    const fleet = this.#fleet;
    while (fleet.nowMs < durationMs) {
      this.#disturb();
      for (const target of this.#targets.values())
        if (fleet.nowMs >= target.changesAtMs) this.#change(target);
      await fleet.pass(tickMs);
      if (fleet.paused.size > 0) this.#pausedMs += tickMs;
      for (const target of this.#targets.values()) this.#judge(target);
      if (Math.max(...fleet.open.values()) > openMax) throw new Error("a member has too many connections");
    }
  }

  #addTarget(id: string): void {
    const random = this.#random;
    const failures = random.integer(1, 3);
    const check = tcpCheck({
      intervalMs: random.pick([1_000, 2_000, 5_000]),
      timeoutMs: random.pick([500, 1_000, 2_000, 5_000]),
      failuresBeforeWarning: failures,
      failuresBeforeCritical: failures,
      successesBeforePassing: random.integer(1, 3),
    });
    const latencyMs = random.pick([0, 50, check.timeoutMs - 200]);
    const times = { changed: this.#now, changesAtMs: 0, isDown: false, downSince: 0 };
    this.#targets.set(id, {
      id,
      check,
      latencyMs,
      outcome: "passing",
      cuts: new Map(),
      reached: new Map(),
      ...times,
    });
    this.#fleet.add([id], check, { service: id });
    // With four instances that never fail, mass-expiry protection has no reason to hold it.
    const { state } = this.#fleet;
    for (const other of ["a", "b", "c", "d"]) state.commit({ ...checked(other, []), service: id });
    state.commit({
      kind: "setSettings",
      namespace: "default",
      service: id,
      changes: { protectionWindowMs: 3_600_000 },
    });
  }

  /** They share only a token, only a zone, or only a service. */
  #addNeighbours(): void {
    const shared = this.#random.pick(["token", "zone", "service"] as const);
    for (let i = 0; i < 2 * openMax; i += 1) {
      const id = `neighbour${i}`;
      const places = {
        token: { token: "other", zone: id, service: id },
        zone: { zone: "other", service: id },
        service: { service: "other" },
      };
      this.#fleet.add([id], tcpCheck({ intervalMs: 5_000, timeoutMs: 60_000 }), places[shared]);
    }
  }

  get #now(): Moment {
    return { atMs: this.#fleet.nowMs, pausedMs: this.#pausedMs };
  }

  /** A pause of a member extends every deadline. */
  #since({ atMs, pausedMs }: Moment): number {
    return this.#fleet.nowMs - atMs - (this.#pausedMs - pausedMs);
  }

  #found(id: string, member: string): Outcome {
    if (this.#outOfFiles.has(member)) return "skipped";
    const target = this.#targets.get(id);
    if (target === undefined) return this.#doNeighboursHang ? "silent" : "passing";
    return target.cuts.get(member) ?? target.outcome;
  }

  #happens(perMinute: number): boolean {
    return this.#random.chance((perMinute * tickMs) / 60_000);
  }

  #disturb(): void {
    const [fleet, random] = [this.#fleet, this.#random];
    if (fleet.nowMs >= this.#pauseEndsAtMs) fleet.paused.clear();
    if (fleet.paused.size === 0 && this.#happens(this.#pausesPerMinute)) {
      fleet.paused.add(random.pick(fleet.voters));
      this.#pauseEndsAtMs = fleet.nowMs + random.pick([300, 600, 3_000]);
    }
    if (this.#happens(2)) this.#doNeighboursHang = !this.#doNeighboursHang;
    // Failing checks are now old enough for a longer interval.
    if (this.#happens(0.5)) fleet.state.advance(600_000);
    // A shorter absence is a pause.
    if (fleet.voters.length > 1 && this.#since(this.#settled) > 5_000 && this.#happens(0.7))
      this.#changeMembers();
  }

  #changeMembers(): void {
    const [fleet, random] = [this.#fleet, this.#random];
    const members = { dead: fleet.dead, stale: fleet.stale, outOfFiles: this.#outOfFiles };
    const fault = this.#fault ?? random.pick(["dead", "stale", "outOfFiles"] as const);
    const most = fault === "dead" ? (fleet.voters.length - 1) / 2 : fleet.voters.length - 1;
    if (this.#fault !== null) members[fault].clear();
    else
      for (const id of random.shuffled(fleet.voters).slice(0, random.integer(1, most)))
        members[fault].add(id);
    this.#fault = this.#fault === null ? fault : null;
    this.#settled = { ...this.#now, atMs: fleet.nowMs + handoverMs[fault] };
  }

  #change(target: Target): void {
    const [fleet, random] = [this.#fleet, this.#random];
    target.outcome = random.pick(["passing", "passing", "passing", "critical", "refused", "silent"] as const);
    if (random.chance(0.4)) {
      const cut = random.shuffled(fleet.voters).slice(0, random.pick([0, random.below(fleet.voters.length)]));
      target.cuts = new Map(cut.map((id) => [id, random.pick(["silent", "refused"] as const)]));
    }
    if (target.isDown && random.chance(0.3)) {
      fleet.add([target.id], target.check, { service: target.id });
      target.downSince = fleet.state.clusterNow();
    }
    target.changed = this.#now;
    target.changesAtMs =
      fleet.nowMs + (random.chance(0.4) ? 0 : this.#deadlineMs(target)) + random.below(8_000);
  }

  #reachingVoters({ id }: Target): string[] {
    const { voters, dead, stale } = this.#fleet;
    return voters.filter(
      (voter) => !dead.has(voter) && !stale.has(voter) && this.#found(id, voter) === "passing",
    );
  }

  #boundMs({ check }: Target, threshold: number): number {
    return Math.max(check.intervalMs, check.timeoutMs) * threshold + check.timeoutMs + 1_000;
  }

  #deadlineMs(target: Target): number {
    const { check, outcome, cuts } = target;
    const isHealthy = this.#reachingVoters(target).length > 0;
    let ms = this.#boundMs(target, isHealthy ? check.successesBeforePassing : check.failuresBeforeCritical);
    // The other voters begin when the first has timed out.
    const hangs = outcome === "silent" || [...cuts.values()].includes("silent");
    if (hangs && this.#fleet.voters.length > 1) ms += check.timeoutMs;
    // Such a voter says so at its next turn, and cannot end a confirmation.
    if (this.#fault === "outOfFiles") ms += this.#boundMs(target, 1);
    const slowedMs = target.isDown
      ? Math.min(60_000, (this.#fleet.state.clusterNow() - target.downSince) / 30)
      : 0;
    return isHealthy ? ms + Math.max(0, slowedMs - check.intervalMs) : ms;
  }

  #judge(target: Target): void {
    const fleet = this.#fleet;
    const { id, reached } = target;
    const [check] = fleet.state.registry.instance({ namespace: "default", service: id, id })!.checks;
    const violate = (what: string): never => {
      const facts = { ...target, cuts: [...target.cuts], reached: [...reached], result: check!.result };
      throw new Error(`${what} at ${fleet.nowMs} ms, fault ${this.#fault}: ${JSON.stringify(facts)}`);
    };
    const reaching = this.#reachingVoters(target);
    for (const voter of fleet.voters) {
      if (!reaching.includes(voter)) reached.delete(voter);
      else if (!reached.has(voter))
        reached.set(voter, { ...this.#now, atMs: Math.max(fleet.nowMs, this.#settled.atMs) });
    }
    if (isFailing(check!) && !target.isDown) {
      // Probes are samples, so the voter must have reached it for the time of one round.
      const roundMs = this.#boundMs(target, 1) + target.check.timeoutMs;
      if (reached.values().some((moment) => this.#since(moment) > roundMs))
        violate("a healthy target was taken down");
      target.downSince = fleet.state.clusterNow();
    }
    target.isDown = isFailing(check!);
    const waitedMs = Math.min(this.#since(target.changed), this.#since(this.#settled));
    if (waitedMs <= this.#deadlineMs(target)) return;
    const isHealthy = reaching.length > 0;
    if (isHealthy && check!.result.status === "critical") violate("a recovery was not seen");
    if (!isHealthy && !target.isDown) violate("a failure was not seen");
    this.checked[isHealthy ? "recoveries" : "failures"] += 1;
  }
}
