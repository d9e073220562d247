/**
 * Judges whether this member can serve clients, and whether another one is better off. Readiness, `doctor`, the health
 * reports and every port go by this. A lack of disk space or memory does not count here, because renewals still work.
 */

import { isIn } from "../../../api/diagnosis/condition.ts";
import type { DownReason, MemberHealth } from "../../../api/diagnosis/member.ts";
import { isExplainedByLag } from "../../../api/diagnosis/speed.ts";
import type { NodeId } from "../../raft/types.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { MemberReport } from "../ports.ts";
import type { ReplicaOptions } from "../settings.ts";
import { timesBetter } from "./fitness.ts";
import type { Measurements } from "../condition/measurements.ts";

/** Another member is judged by this many reports, because a slow disk looks fast at the start of each write. */
const reportsJudged = 3;

/** A cause comes before its consequences. */
const kinds = ["removed", "cutOff", "behind", "cannotForward"] as const;

export class SelfCheck {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #measurements: Measurements;
  /** The present symptoms, and when each was first seen. */
  readonly #sinceMs = new Map<DownReason["kind"], number>();
  /** The latest reports of the members that respond. */
  readonly #others = new Map<NodeId, readonly MemberReport[]>();
  #downReason: DownReason | null = null;

  constructor(options: ReplicaOptions, driver: RaftDriver, measurements: Measurements) {
    this.#measurements = measurements;
    this.#options = options;
    this.#driver = driver;
  }

  get downReason(): DownReason | null {
    return this.#downReason;
  }

  get health(): MemberHealth {
    if (this.#downReason !== null) return "down";
    return this.#sinceMs.size === 0 ? "up" : "unknown";
  }

  /** For how long the oldest of the present symptoms has lasted. */
  get symptomMs(): number {
    const { nowMs } = this.#driver;
    return nowMs - Math.min(nowMs, ...this.#sinceMs.values());
  }

  /** `report`: null if the member has not responded. */
  asked(id: NodeId, report: MemberReport | null): void {
    if (report === null) this.#others.delete(id);
    else this.#others.set(id, [...(this.#others.get(id) ?? []), report].slice(-reportsJudged));
  }

  /** Once a turn. */
  tick(nowMs: number): void {
    for (const kind of kinds) {
      if (!this.#hasSymptom(kind)) this.#sinceMs.delete(kind);
      else if (!this.#sinceMs.has(kind)) this.#sinceMs.set(kind, nowMs);
    }
    const kind = kinds.find((one) => isIn("down", { symptomMs: nowMs - (this.#sinceMs.get(one) ?? nowMs) }));
    this.#downReason = kind === undefined ? null : { kind, isOtherBetter: this.#isOtherBetter(kind) };
  }

  #hasSymptom(kind: DownReason["kind"]): boolean {
    const { core, isLeader } = this.#driver;
    const { ports } = this.#options;
    switch (kind) {
      case "removed":
        return core.isRemoved;
      case "cutOff":
        return core.leader === null;
      case "behind":
        return isIn("behind", { behindMs: this.#measurements.behindMs });
      // Raft's messages need only one side to dial. Forwarded writes need the follower to dial.
      case "cannotForward":
        if (core.leader === null || isLeader) return false;
        // Where a network blocks streams, writes are forwarded by requests, like the reports.
        return !ports.peers.connection(core.leader).connected && !this.#others.has(core.leader);
    }
  }

  #isOtherBetter(kind: DownReason["kind"]): boolean {
    if (kind === "removed") return true;
    // The leader cannot be asked, but its heartbeats show that it has a quorum.
    if (kind === "cannotForward") return !this.#sinceMs.has("behind");
    // When all members are slow, they take turns at being behind, and a client gains nothing by moving.
    const slowMs = this.#driver.staleMs / timesBetter;
    // The clients that keep this member busy would overload another one that is busy too.
    const { lagMs, recentLagMs } = this.#measurements;
    const isBusy = lagMs !== null && isExplainedByLag(this.#driver.staleMs, recentLagMs);
    const lagMsMax = isBusy ? Math.min(slowMs, lagMs / timesBetter) : slowMs;
    const isBetter = (report: MemberReport): boolean =>
      report.health === "up" && (report.writeMs ?? 0) <= slowMs && (report.lagMs ?? 0) <= lagMsMax;
    return this.#others.values().some((all) => all.length === reportsJudged && all.every(isBetter));
  }
}
