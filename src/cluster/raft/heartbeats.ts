/**
 * The leader's heartbeats, and what the replies prove: that it still leads, so that reads may be served, and
 * how old the state of each member can be (thesis §6.4).
 */

import { HeartbeatBroadcasts } from "./heartbeat-broadcasts.ts";
import type { RejectReason } from "./io.ts";
import type { HeartbeatReply } from "./messages.ts";
import type { RaftNode } from "./node.ts";
import type { Progress } from "./progress.ts";
import { PendingReads } from "./read-index.ts";
import type { ReadOrigin } from "./read-index.ts";
import type { Replication } from "./replication.ts";
import { stalenessUnknownMs } from "./staleness.ts";

export class Heartbeats {
  readonly broadcasts = new HeartbeatBroadcasts();
  readonly reads: PendingReads;
  readonly #node: RaftNode;
  readonly #replication: Replication;

  constructor(node: RaftNode, replication: Replication) {
    this.#node = node;
    this.#replication = replication;
    this.reads = new PendingReads(node);
  }

  tick(): void {
    this.reads.tick();
  }

  failReads(reason: RejectReason): void {
    this.reads.failAll(reason);
  }

  addRead(origin: ReadOrigin): void {
    this.reads.add(origin);
    this.maybeStartReadBroadcast();
  }

  /**
   * One broadcast at a time for reads; those that arrive meanwhile share the next. They wait until we know what
   * is committed.
   */
  maybeStartReadBroadcast(): void {
    if (this.#node.knowsCommits && this.reads.areWaitingForBroadcast && !this.reads.areInFlight)
      this.startBroadcast();
  }

  startBroadcast(): void {
    const { log, nowMs, knowsCommits } = this.#node;
    const broadcast = this.broadcasts.start({
      sentAtMs: nowMs,
      commitIndex: log.commitIndex,
      isProof: knowsCommits,
    });
    if (knowsCommits) this.reads.sendWith(broadcast);
    // A sole voter needs no replies.
    this.#maybeConfirm();
    for (const peer of this.#replication.peers()) this.#send(peer, broadcast);
  }

  #send(peer: Progress, broadcast: number): void {
    const { commitIndex } = this.#node.log;
    this.#node.send({
      ...this.#node.to(peer.id),
      type: "heartbeat",
      commit: Math.min(peer.matchIndex, commitIndex),
      leaderCommit: commitIndex,
      leaderAgeMs: this.#ageMs,
      broadcast,
      recoveryIndex: peer.recoveryIndex(commitIndex),
    });
  }

  /** How long ago the broadcast was sent that last proved something. */
  get #ageMs(): number {
    const { provenAtMs } = this.broadcasts;
    if (provenAtMs === null) return stalenessUnknownMs;
    return Math.min(Math.ceil(this.#node.nowMs - provenAtMs), stalenessUnknownMs);
  }

  onReply(peer: Progress, reply: HeartbeatReply): void {
    if (reply.broadcast > this.broadcasts.newest)
      return this.#node.ignore(reply, "answers a broadcast that was never sent");
    this.#replication.onHeartbeatReply(peer, reply);
    this.#maybeConfirm();
  }

  #maybeConfirm(): void {
    const { log, staleness } = this.#node;
    const proof = this.broadcasts.confirm(this.#replication.quorumBroadcast(this.broadcasts.newest));
    if (proof !== null)
      staleness.learn({ index: proof.commitIndex, asOfMs: proof.sentAtMs }, log.appliedIndex);
    this.reads.confirm(this.broadcasts.confirmed);
    this.maybeStartReadBroadcast();
  }
}
