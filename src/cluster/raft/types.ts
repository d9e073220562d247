/**
 * The basic types of Raft: positions, entries, membership, and the state that survives a crash.
 *
 * All numbers are safe integers. Indexes start at 1; index 0 with term 0 is "before the first entry".
 */

/** A member's name inside the cluster, unique among all members of one membership. */
export type NodeId = string;

/** Raft's logical time (paper §5.1). 0 before the first election. */
export type Term = number;

/** A position in the Raft log. 0 means "none". */
export type Index = number;

/** Where an entry stands. Two entries with the same id are the same entry (paper §5.3, Log Matching). */
export interface EntryId {
  readonly term: Term;
  readonly index: Index;
}

/** The id of the empty log's end. */
export const noEntry: EntryId = { term: 0, index: 0 };

interface EntryBase extends EntryId {
  /**
   * Milliseconds of cluster time at which the leader appended the entry. Never decreases along the log.
   * It is the only clock that the state machine sees.
   */
  readonly clusterTime: number;
}

/** A command for the state machine. Raft does not look into the payload. */
export interface CommandEntry extends EntryBase {
  readonly kind: "command";
  readonly payload: Uint8Array;
}

/**
 * The no-op that every leader appends first (paper §8): once committed, all earlier entries are. `graceMs` is
 * how long this leader stops the cluster clock, so that clients find it before their leases expire; 0 for no
 * grace.
 */
export interface ElectionEntry extends EntryBase {
  readonly kind: "election";
  readonly graceMs: number;
}

/** A new membership. In force from the moment it is appended, not when it commits (thesis §4.1). */
export interface MembershipEntry extends EntryBase {
  readonly kind: "membership";
  readonly membership: Membership;
}

/** Carries only its `clusterTime`, so that cluster time advances while nobody writes. */
export interface ClockEntry extends EntryBase {
  readonly kind: "clock";
}

export type Entry = CommandEntry | ElectionEntry | MembershipEntry | ClockEntry;

/**
 * A member as the log knows it. The incarnation is drawn when its data folder is created. A member that lost
 * its disk has forgotten its votes, so it comes back as another member under another incarnation.
 */
export interface Member {
  readonly id: NodeId;
  readonly incarnation: string;
  readonly peerUrl: string;
  readonly clientUrl: string;
}

/**
 * The members of the cluster. While `outgoing` is not empty the membership is joint: every decision needs a majority
 * of `voters` and a majority of `outgoing` (paper §6, thesis §4.3).
 */
export interface Membership {
  readonly voters: readonly NodeId[];
  readonly outgoing: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /** Every id above exactly once, sorted by id. */
  readonly members: readonly Member[];
}

/** Must be durable before any message that depends on it is sent (paper Figure 2, "persistent state"). */
export interface HardState {
  readonly term: Term;
  /** The member that got this member's vote in `term`; null for none. */
  readonly vote: NodeId | null;
}

/** The boundary of a compacted log: all that is known of the entries before it. */
export interface LogBase {
  readonly last: EntryId;
  readonly clusterTime: number;
  readonly membership: Membership;
  /** The index of the entry that carried `membership`. */
  readonly membershipIndex: Index;
  /**
   * Cluster time of the latest election grace at or before `last`; a grace is given at most once a minute. -1
   * for never.
   */
  readonly lastGraceAt: number;
}

/**
 * A snapshot of the state machine, which replaces all entries up to `last`, and what the log needs to
 * continue after it. `id` names one transfer of it.
 */
export interface SnapshotMeta extends LogBase {
  readonly id: string;
}

/**
 * The state that a member reads from its disk when it starts: the log, and the boundary below which the log was
 * compacted.
 */
export interface BootState {
  readonly hardState: HardState;
  /** The boundary of the compacted part; `last` is {0,0} for a log that was never compacted. */
  readonly base: LogBase;
  /** Contiguous from `base.last.index + 1`. */
  readonly entries: readonly Entry[];
  /**
   * Up to where the durable state snapshot has applied the log; base.last.index <= appliedIndex <= last
   * entry.
   */
  readonly appliedIndex: Index;
  /**
   * True when acknowledged entries or a vote may have been lost from this disk. Such a member neither votes
   * nor counts until an entry that was proposed after its return has been committed without it.
   */
  readonly recovering: boolean;
}

/** follower · preCandidate (asks whether an election could be won) · candidate · leader. */
export type Role = "follower" | "preCandidate" | "candidate" | "leader";
