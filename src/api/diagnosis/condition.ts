/**
 * What a slow member does. This table turns a member's measurements into named states, and has all their thresholds.
 * `cluster/replica/condition/` measures. The manual's page "A slow member" shows the same table.
 */

/** Times are in milliseconds. A figure that is null or absent is not known, and gives no state. */
export interface Figures {
  /** The event-loop lag that this thread's own work causes, as an average over 100 ms. */
  readonly workLagMs?: number;
  /** How long the next request has waited for earlier ones. */
  readonly requestWaitMs?: number;
  /** The length of a pause of the process that ended in the last two seconds. */
  readonly pauseMs?: number;
  /** For what part of the time the event loop is late. It follows only a change that lasts five seconds. */
  readonly latePercent?: number;
  /** How late the member was with its turns, or with applying entries, in each of the last five seconds. */
  readonly lagMs?: number | null;
  /** How long a new connection may wait until it is accepted. */
  readonly connectionWaitMs?: number;
  /** On the leader: how long the oldest write has waited for its commit. */
  readonly commitMs?: number;
  /** The age of the member's data, beyond the heartbeats that confirm it. */
  readonly behindMs?: number;
  /** For how long the member has been behind, without a leader, unable to forward writes, or removed. */
  readonly symptomMs?: number;
  /** How long a write to the disk takes at least. A late event loop cannot raise this figure. */
  readonly provenWriteMs?: number;
  /** How long a write to the disk takes at most. */
  readonly writeMs?: number | null;
}

interface Row {
  readonly figure: keyof Figures;
  /** The member is in the state from this figure on. */
  readonly threshold: number;
  /** For the manual. `#` stands for the threshold. */
  readonly when: string;
  readonly effect: string;
  /** Renewals may get lost at this member, so its providers get extra time. */
  readonly losesRenewals?: true;
  /** Clients that must connect or register again may have to wait for it. Their extra time grows, and a restart waits. */
  readonly delaysReturns?: true;
}

/** The thresholds differ, because the effects do: refusing a list costs less than an election. */
export const conditionTable = {
  // A write waits this long once or twice at each member on its path, and so does a renewal. Lag that other processes
  // cause does not count, because refusing clients would not help.
  busy: {
    figure: "workLagMs",
    threshold: 50,
    when: "Its own work delays its event loop by #",
    effect: "It refuses lists first, then reads, then registrations",
  },
  // Clients usually give up after some seconds, so a response after one second is still useful.
  queueing: {
    figure: "requestWaitMs",
    threshold: 1_000,
    when: "Requests wait # for earlier ones",
    effect:
      "It refuses requests in the same order. If only lists and watches wait, it refuses no registration",
    delaysReturns: true,
  },
  // After such a pause, a client may have given up and written elsewhere. Its old write would undo the new one.
  paused: {
    figure: "pauseMs",
    threshold: 500,
    when: "Its process has just been paused for #",
    effect: "It drops the writes of clients that have left meanwhile",
  },
  // No single lag shows a container's CPU limit, which pauses the process for less than 100 ms at a time.
  short_of_cpu: {
    figure: "latePercent",
    threshold: 50,
    when: "Its event loop is late for # of the time, five seconds in a row",
    effect: "It logs a warning, and `doctor` reports it",
    delaysReturns: true,
  },
  // A cluster is as fast as its leader, and Raft does not notice a leader whose heartbeats still come in time.
  slow_to_lead: {
    figure: "lagMs",
    threshold: 250,
    when: "It is # late with its work, five seconds in a row",
    effect: "It transfers leadership to a member that is four times less late",
  },
  // A request takes several turns, so renewals now take seconds.
  lagging: {
    figure: "lagMs",
    threshold: 500,
    when: "It is # late with its work, five seconds in a row",
    effect: "`doctor` reports it",
    losesRenewals: true,
    delaysReturns: true,
  },
  // Half of the time after which Nacos clients, the least patient, give up a request.
  backlog: {
    figure: "connectionWaitMs",
    threshold: 1_500,
    when: "New connections wait # to be accepted, or it has closed its ports to stop",
    effect: "Lists and watches wait for the new connections, and no client is moved to it",
    losesRenewals: true,
    delaysReturns: true,
  },
  // The same reason as for `backlog`.
  slow_commits: {
    figure: "commitMs",
    threshold: 1_500,
    when: "It leads, and a write has waited # for its commit",
    effect: "All providers get the lost time back",
  },
  // One late heartbeat or one slow write takes less.
  behind: {
    figure: "behindMs",
    threshold: 2_000,
    when: "Its data is # old",
    effect: "Other members do not send their clients to it",
  },
  // An election or a new connection takes less.
  down: {
    figure: "symptomMs",
    threshold: 3_000,
    when: "It has been behind, without a leader, or unable to forward writes for #",
    effect: "If another member is better off, it is not ready and sends its clients away",
    losesRenewals: true,
  },
  // Every write of the cluster waits for the leader's disk.
  slow_disk: {
    figure: "provenWriteMs",
    threshold: 100,
    when: "A write to its disk takes # (`--disk-slow-ms`)",
    effect: "It transfers leadership to a member whose disk is four times faster",
  },
  // The event loop times the writes, so its lag can also cause this state.
  lagging_disk: {
    figure: "writeMs",
    threshold: 500,
    when: "A write to its disk takes #, including the event-loop lag",
    effect: "`doctor` reports the disk, or the CPU if the lag explains the time",
  },
  // Shorter than the default timeout of a write, so that the next leader can still commit that write.
  hanging_disk: {
    figure: "writeMs",
    threshold: 4_000,
    when: "A write to its disk takes # (`--disk-stall-ms`)",
    effect: "It is not ready, does not lead, and does not count for `can-stop`",
    losesRenewals: true,
  },
} as const satisfies Record<string, Row>;

export type State = keyof typeof conditionTable;

/** The states that a member is in, in the order of the table. */
export type Condition = readonly State[];

/** Replaces thresholds of the table, for options and tests. */
export type Thresholds = Readonly<Partial<Record<State, number>>>;

export const states = Object.keys(conditionTable) as Condition;

export function thresholdOf(state: State, thresholds?: Thresholds): number {
  return thresholds?.[state] ?? conditionTable[state].threshold;
}

export function isIn(state: State, figures: Figures, thresholds?: Thresholds): boolean {
  return (figures[conditionTable[state].figure] ?? -Infinity) >= thresholdOf(state, thresholds);
}

export function conditionOf(figures: Figures, thresholds?: Thresholds): Condition {
  return states.filter((state) => isIn(state, figures, thresholds));
}

export function hasEffect(condition: Condition, effect: "losesRenewals" | "delaysReturns"): boolean {
  return condition.some((state) => effect in conditionTable[state]);
}
