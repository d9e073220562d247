/**
 * Situations that the seeds have to reach. A simulator that never gets there looks clean and proves nothing.
 */

import { signs } from "../../src/cluster/replica/leadership/fitness.ts";
import { partitionShapes } from "./world/links.ts";

export const rareMarks: readonly string[] = [
  // Events of the core.
  "truncated",
  "recovered",
  "removed",
  "membershipChanged",
  "lost the quorum",
  "removed from the cluster",
  "transferStarted",
  "transferAborted",
  // Snapshots, also at bad moments.
  "snapshotInstalled",
  "installedInALaterTerm",
  "crashedWhileInstalling",
  // Leaders that are unfit to lead.
  ...signs.map(({ reason }) => reason),
  // All members were upgraded, one after the other.
  "upgraded",
  // Random faults.
  "crash",
  "crash of the leader",
  "crash of all",
  "powerLoss",
  "powerLoss of all",
  "stop",
  "pause",
  "clockJump",
  "badNetwork",
  "resetConnections",
  "readdress",
  "announced",
  "isolated leader",
  ...partitionShapes.map((shape) => `partition ${shape}`),
  "slowDisk",
  "hangDisk",
  "fullDisk",
  "failDisk",
  "diskFailed",
  "rotLog",
  "rotSnapshot",
  "wipe",
  "membership",
  "transfer",
  "compact",
  // Faults at chosen moments.
  "isolation at a membership change",
  "slow install",
  "slow build",
  "absence during a replacement",
  "late acknowledgement",
  "acknowledgement of an earlier term",
  "late snapshot",
  "snapshot older than the log",
  "slow event loop",
  "hung disk",
  "long isolation",
  "return after a long isolation",
  "broken link",
  "overwritten entries",
  "another entry at the same index",
  "commit of overwritten entries",
  "stranded candidate",
  // Partitions under which a leader had to be elected.
  "leader under ring",
  "leader under bridge",
  "leader under oneWay",
  "leader under deaf",
];

/** How often each mark was reached. */
export type Marks = ReadonlyMap<string, number>;

export function notReached(marks: Marks): readonly string[] {
  return rareMarks.filter((mark) => !marks.has(mark));
}
