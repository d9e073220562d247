/**
 * The contract between the core and its driver: inputs go in through `step`, effects come out of
 * `takeEffects`.
 *
 * The driver must carry out effects in the order given, and must hold back each `send` until everything up to
 * its `afterSeq` is durable. Persisting is asynchronous: the driver responds with `stored`, and until then the
 * core counts nothing as written.
 */

import type { Message } from "./messages.ts";
import type {
  Entry,
  EntryId,
  HardState,
  Index,
  LogBase,
  Membership,
  NodeId,
  Role,
  SnapshotMeta,
  Term,
} from "./types.ts";

/**
 * `nowMs`: the driver's monotonic clock, in milliseconds, from any origin. Only differences between values
 * are used.
 */
export type Input =
  /** One step of Raft's logical clock. `leasesExist`: whether the cluster clock needs to advance at all. */
  | { readonly kind: "tick"; readonly nowMs: number; readonly leasesExist: boolean }
  /**
   * `unreadSinceMs`: when this process had last read from the network before this message. The message may
   * have waited since then, so its age counts from there. Otherwise a process that was paused would take old
   * messages for new ones. Absent for `nowMs`.
   */
  | {
      readonly kind: "message";
      readonly nowMs: number;
      readonly unreadSinceMs?: number;
      readonly message: Message;
    }
  /** Appends one command entry. Ends in `proposalAppended` or `proposalRejected`, with the same `ctx`. */
  | {
      readonly kind: "propose";
      readonly nowMs: number;
      readonly ctx: number;
      readonly payload: Uint8Array;
      /** Refuse the proposal unless this is still the term, for forwarded proposals. Null: any term. */
      readonly ifTerm: Term | null;
      /**
       * `high`: may also use the last tenth of `uncommittedBytesMax`, which ordinary proposals leave free.
       * `unlimited`: does not count against it at all, like the entries of the leader's clock; the caller
       * must limit how many there are.
       */
      readonly priority?: "high" | "unlimited";
    }
  /** Asks for a linearizable read. Ends in `readReady` or `readFailed`, with the same `ctx`. */
  | { readonly kind: "read"; readonly nowMs: number; readonly ctx: number; readonly id: string }
  /** Asks for a change of membership. Ends as a proposal does. */
  | {
      readonly kind: "changeMembership";
      readonly nowMs: number;
      readonly ctx: number;
      readonly change: MembershipChange;
    }
  /** Leader only: hand leadership to `to`, or to the most caught-up voter when null. */
  | { readonly kind: "transfer"; readonly nowMs: number; readonly to: NodeId | null }
  /** Everything persisted with a sequence number up to and including `seq` is durable. */
  | { readonly kind: "stored"; readonly nowMs: number; readonly seq: number }
  /** The state machine holds everything up to `index`. */
  | { readonly kind: "applied"; readonly index: Index }
  /**
   * The state snapshot durably holds everything up to `index`: the log before it may be dropped, except for
   * what is retained.
   */
  | {
      readonly kind: "compact";
      readonly index: Index;
      readonly retainEntries: number;
      readonly retainBytes: number;
    }
  /** A snapshot was received and durably installed; the log continues after it. */
  | { readonly kind: "snapshotInstalled"; readonly nowMs: number; readonly meta: SnapshotMeta }
  /** Follower: the snapshot `id` could not be fetched or installed; an offer of it counts again. */
  | { readonly kind: "snapshotFailed"; readonly id: string }
  /** Leader: the transfer of a snapshot to `to` ended. */
  | { readonly kind: "snapshotSent"; readonly to: NodeId; readonly id: string; readonly ok: boolean }
  /**
   * The connection to `id` broke or its queue overflowed: messages to it may be lost. This only saves time:
   * heartbeat replies show it too.
   */
  | { readonly kind: "unreachable"; readonly id: NodeId }
  /**
   * The stream from `id` ended. If it was the leader, this member asks for a pre-vote after a short random
   * wait.
   */
  | { readonly kind: "streamLost"; readonly nowMs: number; readonly id: NodeId }
  /** The disk failed or hangs: stop voting, acknowledging and leading. */
  | { readonly kind: "storageFailed"; readonly nowMs: number };

/**
 * One change at a time. A change of voters becomes a joint membership and then, by itself, the plain one that
 * it leads to; a change of learners, or of a member's addresses, is one plain entry.
 */
export type MembershipChange =
  | {
      readonly kind: "addLearner";
      readonly id: NodeId;
      readonly incarnation: string;
      readonly peerUrl: string;
      readonly clientUrl: string;
    }
  | {
      /** The member of this incarnation is reached elsewhere from now on. */
      readonly kind: "readdress";
      readonly id: NodeId;
      readonly incarnation: string;
      readonly peerUrl: string;
      readonly clientUrl: string;
    }
  | { readonly kind: "promote"; readonly id: NodeId }
  | { readonly kind: "remove"; readonly id: NodeId };

/** Why the core refused an input. None of these proposals has had, or will have, any effect. */
export type RejectReason =
  | "notLeader"
  | "termChanged"
  | "transferring"
  | "overloaded"
  | "notReady"
  | "changeInProgress"
  | "notCaughtUp"
  /** Most of the voters that would remain do not respond. */
  | "noQuorumAnswers"
  | "invalidChange"
  | "stopped";

export type Effect =
  /**
   * Make durable, atomically and in order of `seq`: first the hard state, then cut the log after
   * `truncateAfter`, then append.
   */
  | {
      readonly kind: "persist";
      readonly seq: number;
      readonly hardState: HardState | null;
      readonly truncateAfter: Index | null;
      readonly entries: readonly Entry[];
    }
  /** Deliver once everything up to `afterSeq` is durable; 0 for at once. */
  | { readonly kind: "send"; readonly message: Message; readonly afterSeq: number }
  /** Committed and durable here: apply in order, then respond with `applied`. */
  | { readonly kind: "apply"; readonly entries: readonly Entry[] }
  | { readonly kind: "proposalAppended"; readonly ctx: number; readonly entry: EntryId }
  | { readonly kind: "proposalRejected"; readonly ctx: number; readonly reason: RejectReason }
  /** Serve the read once the state machine holds `index`. */
  | { readonly kind: "readReady"; readonly ctx: number; readonly index: Index }
  | { readonly kind: "readFailed"; readonly ctx: number; readonly reason: RejectReason }
  /**
   * Leader: offer the newest durable snapshot to `to`, with a SnapshotOffer that the driver builds. Repeated
   * until `snapshotSent` comes or the follower makes progress, because the offer may be lost: then send the
   * same offer again.
   */
  | { readonly kind: "sendSnapshot"; readonly to: NodeId; readonly term: Term }
  /** Follower: fetch and durably install this snapshot, then respond with `snapshotInstalled`. */
  | { readonly kind: "fetchSnapshot"; readonly from: NodeId; readonly meta: SnapshotMeta }
  /**
   * Drop the log up to and including `base.last`; `base` is what a restart begins from. Comes after the write
   * `seq` in the order of writes. It has no number of its own and needs no `stored`.
   */
  | { readonly kind: "compactLog"; readonly seq: number; readonly base: LogBase }
  /**
   * This member has recovered and may vote again: record that durably, as the write `seq`, and respond with
   * `stored`.
   */
  | { readonly kind: "recovered"; readonly seq: number }
  | { readonly kind: "event"; readonly event: RaftEvent };

/** Events for operators. The core does not log; the driver turns these into log lines and metrics. */
export type RaftEvent =
  | { readonly kind: "roleChanged"; readonly role: Role; readonly term: Term; readonly reason: string }
  | { readonly kind: "leaderChanged"; readonly leader: NodeId | null; readonly term: Term }
  /**
   * `last`: where this member's own log ended when it gave its vote. `isTransfer`: the leader has asked for this
   * election.
   */
  | {
      readonly kind: "votedFor";
      readonly candidate: NodeId;
      readonly term: Term;
      readonly last: EntryId;
      readonly isTransfer: boolean;
    }
  | { readonly kind: "membershipChanged"; readonly membership: Membership; readonly at: EntryId }
  | { readonly kind: "truncated"; readonly after: Index; readonly dropped: number }
  | { readonly kind: "transferStarted"; readonly to: NodeId }
  | { readonly kind: "transferAborted"; readonly to: NodeId; readonly reason: string }
  | { readonly kind: "steppedDown"; readonly term: Term; readonly reason: string }
  | { readonly kind: "messageIgnored"; readonly type: string; readonly from: NodeId; readonly reason: string }
  | { readonly kind: "removed"; readonly index: Index }
  /**
   * This member has acknowledged more than its log holds: its disk was rolled back, or has lost the end of
   * the log.
   */
  | { readonly kind: "entriesLost"; readonly acknowledgedIndex: Index; readonly lastIndex: Index }
  | { readonly kind: "recovered"; readonly index: Index }
  /**
   * The leader's log has `theirs`, or will have it next, where this member has committed another entry. A majority has
   * lost acknowledged entries, and has gone on without them. This member can never follow it. If only the times of the
   * entries show the conflict, this member's entry may be uncommitted.
   */
  | { readonly kind: "logConflicts"; readonly leader: NodeId; readonly theirs: EntryId };

/** One follower as the leader sees it; for status pages, metrics and checkers. */
export interface PeerStatus {
  readonly id: NodeId;
  readonly state: "probe" | "replicate" | "snapshot";
  readonly matchIndex: Index;
  readonly nextIndex: Index;
  /** By the follower's last heartbeat reply. */
  readonly appliedIndex: Index;
  readonly recentlyActive: boolean;
  /** It has replied within the shortest election timeout. */
  readonly isResponsive: boolean;
  readonly recovering: boolean;
  /** Milliseconds since the last reply of this term; null before any. */
  readonly lastContactMs: number | null;
}

export interface RaftStatus {
  readonly id: NodeId;
  readonly role: Role;
  readonly term: Term;
  readonly vote: NodeId | null;
  readonly leader: NodeId | null;
  readonly commitIndex: Index;
  readonly appliedIndex: Index;
  readonly firstIndex: Index;
  readonly lastIndex: Index;
  /** The last index that is durable on this member. */
  readonly durableIndex: Index;
  readonly membership: Membership;
  readonly membershipIndex: Index;
  readonly recovering: boolean;
  readonly removed: boolean;
  /** The disk failed: this member neither votes, acknowledges nor leads until it is restarted. */
  readonly storageFailed: boolean;
  readonly transferringTo: NodeId | null;
  /** Leader only; empty elsewhere. Sorted by id. */
  readonly peers: readonly PeerStatus[];
}
