/**
 * A follower takes the leader's entries, acknowledges what is durable, and starts asking for votes when the
 * leader falls silent (paper §5.2, §5.3). Learners, and members that were removed or have lost entries, are
 * followers that never campaign.
 */

import { isAtLeast } from "./entry.ts";
import type { RejectReason } from "./io.ts";
import type { Append, Heartbeat, Message, ReadIndexReply, SnapshotOffer, TimeoutNow } from "./messages.ts";
import type { RaftNode } from "./node.ts";
import { ForwardedReads } from "./read-index.ts";
import type { Transitions } from "./role.ts";
import type { Entry, EntryId, Index, NodeId, SnapshotMeta } from "./types.ts";

/** A few heartbeats with an old commit index are normal, because an Append can overtake them. */
const heartbeatsBehindMax = 10;

export class Follower {
  readonly role = "follower";
  readonly #node: RaftNode;
  readonly #transitions: Transitions;
  readonly #reads: ForwardedReads;
  /** The snapshot that the driver is fetching, so that a repeated offer does not start it again. */
  #fetching: string | null = null;
  /** Heartbeats in a row whose commit index was below ours. */
  #heartbeatsBehind = 0;

  constructor(node: RaftNode, transitions: Transitions) {
    this.#node = node;
    this.#transitions = transitions;
    this.#reads = new ForwardedReads(node);
  }

  tick(): void {
    this.#reads.tick();
    if (!this.#node.timer.tick()) return;
    if (this.#node.isPromotable) return this.#transitions.becomePreCandidate();
    // A member that may not campaign only forgets the silent leader.
    this.#loseLeader();
    this.#node.restartTimer();
  }

  /** A message of the current term. */
  receive(message: Message): void {
    switch (message.type) {
      case "append":
        if (this.#follows(message)) this.#append(message);
        return;
      case "heartbeat":
        if (this.#follows(message)) this.#heartbeat(message);
        return;
      case "snapshotOffer":
        if (this.#follows(message)) this.#snapshotOffer(message);
        return;
      case "timeoutNow":
        return this.#timeoutNow(message);
      case "readIndexReply":
        return this.#readIndexReply(message);
      case "removed":
        return this.#node.heardOfRemoval(message.membershipIndex);
      // Another follower takes us for the leader. This makes it look for the real one.
      case "readIndex":
        return this.#node.send({
          ...this.#node.to(message.from),
          type: "readIndexReply",
          id: message.id,
          index: null,
        });
      // Vote requests were handled before. Replies are for a role that we have left.
      case "preVote":
      case "preVoteReply":
      case "vote":
      case "voteReply":
      case "appendReply":
      case "heartbeatReply":
        return;
    }
  }

  read(ctx: number, id: string): void {
    this.#reads.ask(this.#node.leader, ctx, id);
  }

  stored(): void {
    // A follower itself waits for no write. Its messages do, in the driver.
  }

  /**
   * The connection to `id` is gone. If it was the leader it is probably dead, so do not wait a whole timeout.
   */
  streamLost(id: NodeId): void {
    if (id !== this.#node.leader) return;
    this.#loseLeader();
    this.#node.timer.leaderLost();
  }

  snapshotInstalled(meta: SnapshotMeta): void {
    this.#fetching = null;
    const seq = this.#node.installSnapshot(meta);
    this.#node.verified(meta.last.index);
    const { leader } = this.#node;
    if (leader !== null) this.#accept({ from: leader, previousIndex: meta.last.index }, meta.last.index, seq);
  }

  snapshotFailed(id: string): void {
    if (this.#fetching === id) this.#fetching = null;
  }

  leave(reason: RejectReason): void {
    this.#reads.failAll(reason);
  }

  #loseLeader(): void {
    this.#node.setLeader(null);
    this.#reads.failAll("notLeader");
  }

  /** The sender leads this term, since only one member can. Hearing from it postpones any election. */
  #follows(message: Append | Heartbeat | SnapshotOffer): boolean {
    const { leader, timer } = this.#node;
    if (leader !== null && leader !== message.from) {
      this.#node.ignore(message, `${leader} leads this term`);
      return false;
    }
    this.#node.setLeader(message.from);
    timer.heardLeader();
    return true;
  }

  /**
   * Entries that go after `previous`: taken if our log has `previous`, for then it equals the leader's up to
   * there (paper §5.3).
   */
  #append(message: Append): void {
    const { log } = this.#node;
    const fault = appendFault(message);
    if (fault !== null) return this.#node.ignore(message, fault);
    if (this.#hasOtherHistory(message.from, message.previous, message.entries)) return;
    // The leader has our committed entries too, and may know less of our log than is true: skip what is
    // committed.
    const skipped = Math.max(log.commitIndex - message.previous.index, 0);
    if (skipped === 0 && !log.has(message.previous)) return this.#reject(message);
    this.#take(message, message.entries.slice(skipped), message.previous.index + skipped);
  }

  /** Every leader has all committed entries (paper §5.4.3), unless disks have lost what they acknowledged. */
  #hasOtherHistory(leader: NodeId, previous: EntryId, entries: readonly EntryId[]): boolean {
    const { log } = this.#node;
    if (previous.index > log.commitIndex) return false;
    // Terms never decrease along a log, so this finds a conflict with compacted entries too.
    const termMax = log.termAt(log.commitIndex) ?? Infinity;
    const conflicts = (id: EntryId): boolean =>
      id.index <= log.commitIndex && (log.conflictsWith(id) || id.term > termMax);
    const found = conflicts(previous) ? previous : entries.find(conflicts);
    if (found === undefined) return false;
    this.#node.event({ kind: "logConflicts", leader, theirs: { term: found.term, index: found.index } });
    return true;
  }

  /** The log equals the leader's up to `previousIndex`; `entries` follow there. */
  #take(message: Append, entries: readonly Entry[], previousIndex: Index): void {
    const { log } = this.#node;
    // Only a conflict cuts the log. After a delayed, shorter message, entries from a later one must stay.
    const first = entries.find((entry) => !log.has(entry));
    if (first !== undefined) {
      // Time never decreases along the leader's log. So its previous entry is not ours, although term and index are equal.
      if (first.clusterTime < log.clusterTimeAt(first.index - 1)) {
        const { term, index } = message.entries[message.entries.indexOf(first) - 1] ?? message.previous;
        return this.#node.event({ kind: "logConflicts", leader: message.from, theirs: { term, index } });
      }
      this.#node.append(entries.slice(entries.indexOf(first)));
    }
    const matched = previousIndex + entries.length;
    this.#node.verified(matched);
    // Not beyond what this message verified: the rest of our log may not be the leader's (paper §5.3; Figure
    // 2, AppendEntries 5).
    this.#node.commitTo(Math.min(message.commit, matched));
    this.#accept({ from: message.from, previousIndex: message.previous.index }, matched, log.seqOf(matched));
  }

  /** Not `lastIndex`: a longer tail of ours may not be the leader's. And not before the disk has it. */
  #accept(append: { readonly from: NodeId; readonly previousIndex: Index }, index: Index, seq: number): void {
    const { from, previousIndex } = append;
    const recovering = this.#node.recovery.isRecovering;
    this.#node.send(
      {
        ...this.#node.to(from),
        type: "appendReply",
        previousIndex,
        accepted: true,
        index,
        hintTerm: 0,
        recovering,
      },
      seq,
    );
  }

  /**
   * We do not have `previous`. The reply names the last place where the logs may agree, so that the leader
   * can skip whole terms.
   */
  #reject(message: Append): void {
    const { log } = this.#node;
    const { previous, from } = message;
    const index = log.findByTerm(previous.index, previous.term);
    const hintTerm = log.termAt(index) ?? 0;
    const recovering = this.#node.recovery.isRecovering;
    this.#node.send({
      ...this.#node.to(from),
      type: "appendReply",
      previousIndex: previous.index,
      accepted: false,
      index,
      hintTerm,
      recovering,
    });
  }

  /** The leader is alive and says what we may commit: only what it knows us to have. */
  #heartbeat(message: Heartbeat): void {
    const { log, recovery, staleness, unreadSinceMs } = this.#node;
    if (message.commit > log.lastIndex && !recovery.isRecovering) this.#entriesLost(message.commit);
    // Only what was compared with this leader's log: if our disk has lost entries, older ones may be at those
    // indexes.
    this.#node.commitTo(Math.min(message.commit, this.#node.verifiedIndex));
    recovery.aimFor(message.recoveryIndex);
    this.#node.maybeEndRecovery();
    staleness.learn(
      { index: message.leaderCommit, asOfMs: unreadSinceMs - message.leaderAgeMs },
      log.appliedIndex,
    );
    const { broadcast, from } = message;
    this.#node.send({
      ...this.#node.to(from),
      type: "heartbeatReply",
      broadcast,
      appliedIndex: log.appliedIndex,
      recovering: recovery.isRecovering,
    });
    this.#checkLeaderCommit(message);
  }

  /**
   * Members with old copies of their disks can use a term a second time. Then no entry seems to conflict, and the only
   * sign is a leader that has committed less than we have. A heartbeat cannot prove that, because it may be late. A
   * read index can: it covers everything that was committed before the request (thesis §6.4).
   */
  #checkLeaderCommit({ from, leaderCommit }: Heartbeat): void {
    const { commitIndex } = this.#node.log;
    const isBehind = leaderCommit < commitIndex && this.#node.knowsCommits;
    this.#heartbeatsBehind = isBehind ? this.#heartbeatsBehind + 1 : 0;
    if (this.#heartbeatsBehind < heartbeatsBehindMax) return;
    this.#heartbeatsBehind = 0;
    this.#node.send({ ...this.#node.to(from), type: "readIndex", id: commitCheckId(commitIndex) });
  }

  #readIndexReply({ from, term, id, index }: ReadIndexReply): void {
    const { commitIndex } = this.#node.log;
    if (index !== null && index < commitIndex && id === commitCheckId(commitIndex))
      this.#node.event({ kind: "logConflicts", leader: from, theirs: { term, index: index + 1 } });
    else this.#reads.onReply(id, index);
  }

  /**
   * A leader lets us commit only what we have acknowledged. If we do not have it any more, this disk has lost
   * entries.
   */
  #entriesLost(acknowledgedIndex: Index): void {
    const { log, recovery } = this.#node;
    recovery.begin();
    this.#node.event({ kind: "entriesLost", acknowledgedIndex, lastIndex: log.lastIndex });
  }

  /**
   * The leader has compacted our next entry: fetch a snapshot, unless it is too old or already being fetched.
   */
  #snapshotOffer(message: SnapshotOffer): void {
    const { log } = this.#node;
    const { meta, from } = message;
    if (this.#hasOtherHistory(from, meta.last, [])) return;
    if (meta.last.index <= log.commitIndex) {
      return this.#accept(
        { from, previousIndex: meta.last.index },
        log.commitIndex,
        log.seqOf(log.commitIndex),
      );
    }
    if (this.#fetching === meta.id) return;
    this.#fetching = meta.id;
    this.#node.outbox.push({ kind: "fetchSnapshot", from, meta });
  }

  /**
   * The leader wants us to take over (thesis §3.10). Without its whole log we would only cause an election
   * and lose it.
   */
  #timeoutNow(message: TimeoutNow): void {
    const { leader, isPromotable, log } = this.#node;
    if (leader !== message.from) return this.#node.ignore(message, "not from our leader");
    if (!isPromotable) return this.#node.ignore(message, "may not lead");
    if (!isAtLeast(log.last, message.last)) return this.#node.ignore(message, "not caught up");
    this.#transitions.becomeCandidate({ transfer: true });
  }
}

/** This id may repeat, even after a restart: every request that has it was sent after `commitIndex` was committed. */
function commitCheckId(commitIndex: Index): string {
  return `committed-${commitIndex}`;
}

/**
 * Why an Append is malformed, as a sentence; null when it is well formed. No correct leader sends a malformed one.
 */
function appendFault(message: Append): string | null {
  let previous: EntryId = message.previous;
  let clusterTime = 0;
  for (const entry of message.entries) {
    if (entry.index !== previous.index + 1) return "entries are not contiguous";
    if (entry.term < previous.term) return "terms decrease";
    if (entry.clusterTime < clusterTime) return "cluster time decreases";
    previous = entry;
    clusterTime = entry.clusterTime;
  }
  return previous.term > message.term ? "an entry is from a later term" : null;
}
