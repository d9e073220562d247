/**
 * A leader whose disk hangs, but which still sends heartbeats (hashicorp/raft #503, Tarantool #7512). It
 * keeps its quorum, and every write waits for ever.
 */

import { hangPauseMs } from "../../../../src/cluster/replica/leadership/fitness.ts";
import { checkLetsOthersLead } from "../../checkers/unfit-leader.ts";
import type { Scenario, Setup } from "../scenario.ts";

export function* hungDisk({ world, leader, followers }: Setup): Scenario {
  const { process, diskQueue } = leader;
  const term = leader.core?.term ?? 0;
  const { clockDrift } = world.options;
  // A leader that has just transferred its leadership need not do so again for a while, by its own clock.
  const lately = world.time.nowMs - hangPauseMs / (1 - clockDrift);
  if (process === null || followers.length === 0 || leader.unfitAtMs >= lately) return;
  const sinceMs = world.time.nowMs;
  try {
    diskQueue.isHung = true;
    world.faulted("hung disk", leader.id);
    const isOver = (): boolean => leader.process !== process || leader.core?.term !== term;
    const isWaiting = (): boolean => {
      const log = leader.core?.view.node.log;
      return log !== undefined && log.durableIndex < log.lastIndex;
    };
    // A disk only seems to hang if something is written.
    if (!(yield { until: () => isOver() || isWaiting(), timeouts: 8 }) || isOver()) return;
    // The write counts as hanging after three timeouts, by the slowest clock. Then the others must have
    // reported how fit they are.
    if (!(yield { until: isOver, timeouts: 12 }))
      checkLetsOthersLead(leader, { by: "disk", term, sinceMs }, world.violate);
  } finally {
    diskQueue.release();
  }
}
