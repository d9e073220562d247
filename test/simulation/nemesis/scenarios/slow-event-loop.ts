/**
 * A leader whose event loop is always delayed, as by garbage collection or a busy machine. Its heartbeats
 * still arrive in time, so nobody starts an election, but it slows down the whole cluster.
 */

import { transferPauseMs } from "../../../../src/cluster/replica/leadership/transfer-attempts.ts";
import { checkLetsOthersLead } from "../../checkers/unfit-leader.ts";
import type { Scenario, Setup } from "../scenario.ts";

/**
 * How long one turn of the event loop takes, in shortest election timeouts, if every turn sends heartbeats.
 * Short enough for the others to get them in time.
 */
const turnTimeouts = 0.5;

export function* slowEventLoop({ world, leader, followers }: Setup): Scenario {
  const { process } = leader;
  const term = leader.core?.term ?? 0;
  const { clockDrift, settings } = world.options;
  const { raft } = settings;
  const turnMs = (turnTimeouts * world.unitMs) / raft.heartbeatTicks;
  // A leader that has just transferred its leadership need not do so again for a while, by its own clock.
  const lately = world.time.nowMs - transferPauseMs / (1 - clockDrift);
  if (process === null || followers.length === 0) return;
  try {
    process.slowDown(turnMs);
    // Messages that arrive in one turn are handled in the next.
    world.paused(2 * turnMs);
    world.faulted("slow event loop", leader.id);
    const isOver = (): boolean => leader.process !== process || leader.core?.term !== term;
    // The leader measures its delay five times, by the slowest clock. Each measurement is up to one turn
    // late.
    if (!(yield { until: isOver, timeouts: 16 }))
      checkLetsOthersLead(leader, { by: "lag", term, sinceMs: lately }, world.violate);
  } finally {
    process.slowDown(0);
  }
}
