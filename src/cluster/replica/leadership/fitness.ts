/**
 * When a leader should let another member lead. A cluster is as fast as its leader, and the other members
 * cannot tell that it is slow: its heartbeats still come in time.
 */

import { thresholdOf } from "../../../api/diagnosis/condition.ts";
import type { NodeId } from "../../raft/types.ts";
import type { Fitness } from "../ports.ts";
import { thresholdsOf, type ReplicaSettings } from "../settings.ts";
import type { Pause } from "./transfer-attempts.ts";

export interface LeaderCandidate {
  readonly id: NodeId;
  readonly fitness: Fitness;
}

interface Sign {
  /** The reason in the log line. */
  readonly reason: string;
  readonly figure: keyof Fitness;
  /** From this figure on, a member that is `timesBetter` times better should lead. */
  readonly threshold: (settings: ReplicaSettings) => number;
  /** The longest pause before it tries again. By default, `transfer-attempts.ts` decides alone. */
  readonly pauseMaxMs: number;
}

/** While the leader's disk hangs nothing can be written, so it tries again soon. */
export const hangPauseMs = 2_000;

/** The worst sign comes first. */
export const signs: readonly Sign[] = [
  {
    reason: "disk hangs",
    figure: "writeMs",
    threshold: (settings) => thresholdOf("hanging_disk", thresholdsOf(settings)),
    pauseMaxMs: hangPauseMs,
  },
  {
    reason: "disk is too slow to lead",
    figure: "writeMs",
    threshold: (settings) => thresholdOf("slow_disk", thresholdsOf(settings)),
    pauseMaxMs: Infinity,
  },
  {
    reason: "free disk space is too low to lead",
    figure: "spaceShortage",
    threshold: () => 1,
    pauseMaxMs: Infinity,
  },
  {
    reason: "event-loop lag is too high to lead",
    figure: "lagMs",
    threshold: (settings) => thresholdOf("slow_to_lead", thresholdsOf(settings)),
    pauseMaxMs: Infinity,
  },
];

/** A transfer costs something itself, so the other member must be this many times better. */
export const timesBetter = 4;

/** Which member should lead instead of this leader, and why; null while the leader should continue. */
export function betterLeader(
  own: Fitness,
  candidates: readonly LeaderCandidate[],
  { sinceMs, pauseMs }: Pause,
  settings: ReplicaSettings,
): { readonly to: NodeId; readonly reason: string } | null {
  for (const { reason, figure, threshold, pauseMaxMs } of signs) {
    if (own[figure] < threshold(settings) || sinceMs < Math.min(pauseMs, pauseMaxMs)) continue;
    const [best] = candidates.toSorted((a, b) => a.fitness[figure] - b.fitness[figure]);
    if (best !== undefined && best.fitness[figure] * timesBetter <= own[figure])
      return { to: best.id, reason };
  }
  return null;
}
