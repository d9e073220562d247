/** A client may come from a member that was further ahead. It must not get anything older than it has. */

import { setImmediate as nextTurn } from "node:timers/promises";
import type { Caller } from "../../serving/contract.ts";
import { selectServices } from "../../serving/follow/selection.ts";
import { revisionIn } from "../../serving/listeners/http/parameters.ts";

/**
 * Resolves when this member's feeds are at least as new as `version`, which the client has from an earlier stream.
 * Rejects if the member cannot become sure of that in time.
 */
export async function catchUpWith(caller: Caller, version: string): Promise<void> {
  if (version === "") return;
  let revision = revisionIn(caller.member.clusterId, version);
  if (revision === null || revision > caller.view.revision) {
    // Ask the leader instead of waiting for the revision. It never comes if it is from another cluster, or if all
    // members were reset to snapshots of their disks.
    await caller.read({ consistency: "linearizable", waitMs: caller.core.limits.watch.behindWaitMs });
    revision = caller.view.revision;
  }
  // The feeds of other clients learn of a change some turns after the member has applied it, and this client shares them.
  const cursor = caller.follow(selectServices([]), { changed: () => {} });
  while (cursor.deliveredRevision() < revision) await nextTurn();
  cursor.close();
}
