/** Remembers who led, and why the leader changed, as far as this member can tell. */

import type { Activity } from "../serving/metrics/activity.ts";
import type { RaftEvent } from "../cluster/raft/io.ts";
import type { NodeId } from "../cluster/raft/types.ts";

export class Elections {
  readonly #activity: Activity;
  #leader: NodeId | null = null;
  /** Why the leader may change; null while this member hears it. */
  #reason: string | null = null;

  constructor(activity: Activity) {
    this.#activity = activity;
  }

  /** This leader lets another member lead, because it cannot lead well itself. */
  unfit(reason: string): void {
    this.#reason = `${this.#leader} transferred its leadership: ${reason}`;
  }

  raft(event: RaftEvent): void {
    // While voters hear a leader they refuse, unless that leader has asked for the election (thesis §4.2.3).
    if (event.kind === "votedFor") this.#lost(event.isTransfer);
    // Without a transfer, a pre-candidate comes before the candidate.
    if (event.kind === "roleChanged" && event.role === "preCandidate") this.#lost(false);
    if (event.kind === "roleChanged" && event.role === "candidate") this.#lost(true);
    if (event.kind === "leaderChanged" && event.leader !== null) this.#leads(event.leader, event.term);
  }

  #lost(isTransfer: boolean): void {
    if (this.#leader === null) this.#reason ??= "there was no leader before";
    else
      this.#reason ??= `${this.#leader} ${isTransfer ? "transferred its leadership" : "was no longer heard"}`;
  }

  #leads(leader: NodeId, term: number): void {
    if (leader !== this.#leader)
      this.#activity.elected({ at: new Date().toISOString(), term, leader, reason: this.#reason });
    this.#leader = leader;
    this.#reason = null;
  }
}
