/**
 * The requests of operators: the status of the cluster, a leadership transfer, a membership change. The leader
 * responds. The other members forward the request to it.
 */

import { among, isKnown, spareVoters, type Weakness } from "../../../api/diagnosis/tolerance.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { rollcall } from "../../../base/lib/own-command.ts";
import type { MembershipChange, PeerStatus, RejectReason } from "../../raft/io.ts";
import { changed, isJoint } from "../../raft/membership.ts";
import type { RaftCore } from "../../raft/raft-core.ts";
import type { NodeId } from "../../raft/types.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { Health } from "../leadership/health.ts";
import { isReachable } from "../leadership/successors.ts";
import type { Weaknesses } from "../leadership/weaknesses.ts";
import type { PeerOutcome, PeerResponse, PeerRequest, PeerView } from "../ports.ts";
import type { ReplicaOptions } from "../settings.ts";
import type { Proposals } from "../writes/proposals.ts";

/** Null for success. */
export type AdminDone = (error: RollcallError | null) => void;

/** How long a member waits for the leader's status, milliseconds. The command line waits one second. */
const clusterStatusWaitMs = 400;

/** How long a change of voters waits for facts that are not known yet, in intervals of reports. */
const unknownWaitIntervals = 2;

export class Admin {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #proposals: Proposals;
  readonly #health: Health;
  readonly #weaknesses: Weaknesses;

  constructor(
    options: ReplicaOptions,
    driver: RaftDriver,
    proposals: Proposals,
    health: Health,
    weaknesses: Weaknesses,
  ) {
    this.#options = options;
    this.#driver = driver;
    this.#proposals = proposals;
    this.#health = health;
    this.#weaknesses = weaknesses;
  }

  /** All members as the leader sees them, or as this member does when no leader responds. */
  clusterStatus(
    done: (views: readonly PeerView[], isFromLeader: boolean, weaknesses: readonly Weakness[]) => void,
  ): void {
    const { leader } = this.#core;
    const withoutLeader = (): void => done(this.#views(), false, this.#weaknesses.withoutLeader);
    if (leader === null) return withoutLeader();
    if (this.#driver.isLeader) return done(this.#views(), true, this.weaknesses);
    this.#options.ports.peers.request(leader, { kind: "clusterStatus" }, clusterStatusWaitMs, (outcome) => {
      const response = outcome.kind === "response" ? outcome.response : null;
      if (response?.kind !== "clusterStatus") return withoutLeader();
      done(response.members, true, response.weaknesses ?? this.#weaknesses.all(response.members));
    });
  }

  /** Those of all members. Only the leader knows them. */
  get weaknesses(): readonly Weakness[] {
    return this.#driver.isLeader ? this.#weaknesses.all(this.#views()) : this.#weaknesses.withoutLeader;
  }

  /** `to`: null for the best successor. Ends when this member knows the new leader. */
  transferLeadership(to: NodeId | null, timeoutMs: number, done: AdminDone): void {
    const what = `the leadership transfer${to === null ? "" : ` to ${to}`}`;
    const { leader: oldLeader, term: oldTerm } = this.#core;
    if (to !== null && to === oldLeader) return done(null);
    const hasNewLeader = (): boolean => {
      const { leader, term } = this.#core;
      if (leader === null) return false;
      return to === null ? leader !== oldLeader || term > oldTerm : leader === to;
    };
    let refused: RollcallError | null = null;
    this.#askLeader(what, { kind: "transfer", to }, timeoutMs, (error) => (refused = error));
    this.#until(
      () => refused !== null || hasNewLeader(),
      this.#nowMs + timeoutMs,
      (isOver) => done(refused ?? (isOver ? null : undecided(what, "no new leader was found in time"))),
    );
  }

  /** Ends when the change is committed. */
  changeMembership(change: MembershipChange, timeoutMs: number, done: AdminDone): void {
    const what = `the membership change (${change.kind} ${change.id})`;
    this.#askLeader(what, { kind: "changeMembership", budgetMs: timeoutMs, change }, timeoutMs, done);
  }

  /** Handles a request of a member that takes this one for the leader. */
  handleRequest(
    request: Extract<PeerRequest, { kind: "transfer" | "changeMembership" | "clusterStatus" }>,
    respond: (response: PeerResponse) => void,
  ): void {
    switch (request.kind) {
      case "clusterStatus":
        return respond({ kind: "clusterStatus", members: this.#views(), weaknesses: this.weaknesses });
      case "transfer":
        return this.#transfer(request.to, respond);
      case "changeMembership":
        return this.#changeMembership(request.change, request.budgetMs, respond);
    }
  }

  /** Transfers leadership if another member can lead, and waits for it, at most `transferWaitMs`. */
  resign(done: () => void): void {
    if (!this.#driver.isLeader || !this.#hasOtherVoters()) return done();
    this.#driver.enqueue({ kind: "transfer", to: this.#successor });
    this.#until(
      () => this.#hasOtherLeader || !this.#hasOtherVoters(),
      this.#nowMs + this.#options.settings.transferWaitMs,
      () => done(),
    );
  }

  get #core(): RaftCore {
    return this.#driver.core;
  }

  get #nowMs(): number {
    return this.#options.ports.clock.monotonicMs();
  }

  get #successor(): NodeId | null {
    return this.#health.successors[0]?.id ?? null;
  }

  get #hasOtherLeader(): boolean {
    return this.#core.leader !== null && !this.#driver.isLeader;
  }

  /** Whether another voter is connected. */
  #hasOtherVoters(): boolean {
    const { self, ports } = this.#options;
    return this.#core.membership.voters.some((id) => id !== self.id && ports.peers.connection(id).connected);
  }

  /** The leader knows the progress of all members; the others know only which ones are connected. */
  #views(): readonly PeerView[] {
    const { self, version, ports } = this.#options;
    const { status } = this.#core;
    const progress = new Map(status.peers.map((peer) => [peer.id, peer]));
    return status.membership.members.map(({ id }) => {
      if (id === self.id) return ownView(id, version, status);
      const connection = ports.peers.connection(id);
      const peer = progress.get(id);
      return {
        id,
        reachable: peer === undefined ? connection.connected : isReachable(peer),
        lastContactMs: rounded(peer?.lastContactMs ?? null),
        matchIndex: peer?.matchIndex ?? 0,
        appliedIndex: peer?.appliedIndex ?? 0,
        recovering: peer?.recovering ?? false,
        version: connection.version,
      };
    });
  }

  #askLeader(
    what: string,
    request: Extract<PeerRequest, { kind: "transfer" | "changeMembership" }>,
    timeoutMs: number,
    done: AdminDone,
  ): void {
    const { leader } = this.#core;
    if (leader === null) {
      const detail = `${what} needs a leader, and there is none now; try again`;
      return done(new RollcallError("no_leader", detail, { retryAfterMs: 1000 }));
    }
    const ended = (outcome: PeerOutcome): void => done(errorOf(what, outcome));
    if (this.#driver.isLeader)
      this.handleRequest(request, (response) => ended({ kind: "response", response }));
    else this.#options.ports.peers.request(leader, request, timeoutMs, ended);
  }

  /** Responds when another member leads, or when Raft has given up the transfer. */
  #transfer(to: NodeId | null, respond: (response: PeerResponse) => void): void {
    const { ports, settings } = this.#options;
    const { leader, membership } = this.#core;
    if (!this.#driver.isLeader) return respond({ kind: "rejected", reason: "notLeader", leader });
    if (to !== null && !membership.voters.includes(to))
      return respond({ kind: "rejected", reason: "invalidChange", leader });
    this.#driver.enqueue({ kind: "transfer", to: to ?? this.#successor });
    const isGivenUp = (): boolean => this.#driver.isLeader && this.#core.status.transferringTo === null;
    // Raft begins the transfer in the next turn.
    ports.scheduler.after(settings.raft.tickMs, () =>
      this.#until(
        () => this.#hasOtherLeader || isGivenUp(),
        this.#nowMs + settings.transferWaitMs,
        (isOver) => {
          const { leader, status } = this.#core;
          if (isGivenUp()) respond({ kind: "rejected", reason: "notCaughtUp", leader });
          else if (!isOver) respond({ kind: "unknown" });
          else if (to === null || leader === to) respond({ kind: "done", index: status.commitIndex });
          else respond({ kind: "rejected", reason: "notLeader", leader });
        },
      ),
    );
  }

  /** A change is refused if it leaves too few voters that count. So each of them first gets time to respond. */
  #changeMembership(
    change: MembershipChange,
    timeoutMs: number,
    respond: (response: PeerResponse) => void,
  ): void {
    const propose = (): void => this.#proposeMembership(change, timeoutMs, respond);
    const changesVoters = change.kind === "promote" || change.kind === "remove";
    if (!this.#driver.isLeader || !changesVoters) return propose();
    const startedMs = this.#nowMs;
    const hasResponded = ({ lastContactMs }: PeerStatus): boolean =>
      lastContactMs !== null && this.#driver.nowMs - lastContactMs > startedMs;
    const { electionTicks, tickMs } = this.#options.settings.raft;
    this.#until(
      () => this.#core.status.peers.every(hasResponded),
      startedMs + (electionTicks + 1) * tickMs,
      () =>
        this.#until(
          () => this.#obstaclesTo(change).every(isKnown),
          startedMs + unknownWaitIntervals * this.#options.settings.reportIntervalMs,
          () => {
            const obstacles = this.#obstaclesTo(change);
            if (obstacles.length === 0) return propose();
            const silent = toBlame(obstacles);
            respond({ kind: "rejected", reason: "noQuorumAnswers", leader: this.#core.leader, silent });
          },
        ),
    );
  }

  /**
   * The weaknesses that would leave the new voters without a quorum. A change that makes nothing worse has none, so that
   * an operator can always remove or replace the member at fault.
   */
  #obstaclesTo(change: MembershipChange): readonly Weakness[] {
    const { membership } = this.#core;
    // Raft refuses these, and has the better reason.
    const next = this.#driver.isLeader && !isJoint(membership) ? changed(membership, change) : null;
    if (next === null) return [];
    const { weaknesses } = this;
    const { voters } = next;
    const isSafe =
      spareVoters({ voters, outgoing: [] }, weaknesses) >=
      Math.min(0, spareVoters(membership, weaknesses.filter(isKnown)));
    return isSafe ? [] : among(voters, weaknesses);
  }

  #proposeMembership(
    change: MembershipChange,
    timeoutMs: number,
    respond: (response: PeerResponse) => void,
  ): void {
    const ctx = this.#proposals.open({
      deadlineMs: this.#nowMs + timeoutMs,
      decided: (outcome) => {
        if (outcome.kind === "committed") respond({ kind: "done", index: outcome.entry.index });
        else if (outcome.kind === "rejected") respond(this.#rejection(change, outcome.reason));
        else respond({ kind: "unknown" });
      },
    });
    this.#driver.enqueue({ kind: "changeMembership", ctx, change });
  }

  #rejection(change: MembershipChange, reason: RejectReason): PeerResponse {
    const { leader, peers, membership } = this.#core.status;
    const rejection = { kind: "rejected", reason, leader } as const;
    if (reason !== "noQuorumAnswers") return rejection;
    const silent = peers.filter(({ id, isResponsive }) => !isResponsive && id !== change.id);
    return {
      ...rejection,
      silent: silent.map(({ id }) => id).filter((id) => membership.voters.includes(id)),
    };
  }

  /** Checks the condition every tick. Ends with false at the deadline. */
  #until(isTrue: () => boolean, deadlineMs: number, done: (isTrue: boolean) => void): void {
    const { ports, settings } = this.#options;
    const check = (): void => {
      if (isTrue()) return done(true);
      if (this.#nowMs >= deadlineMs) return done(false);
      ports.scheduler.after(settings.raft.tickMs, check);
    };
    check();
  }
}

/** The members that do not count, or else those that cannot connect to each other. */
function toBlame(weaknesses: readonly Weakness[]): readonly NodeId[] {
  const own = weaknesses.filter(({ peer }) => peer === null);
  const blamed = own.length > 0 ? own : weaknesses;
  return [...new Set(blamed.flatMap(({ member, peer }) => [member, peer ?? member]))].toSorted();
}

function rounded(ms: number | null): number | null {
  return ms === null ? null : Math.round(ms);
}

function ownView(id: NodeId, version: string, status: RaftCore["status"]): PeerView {
  const { durableIndex: matchIndex, appliedIndex, recovering } = status;
  return { id, reachable: true, lastContactMs: 0, matchIndex, appliedIndex, recovering, version };
}

function errorOf(what: string, outcome: PeerOutcome): RollcallError | null {
  if (outcome.kind === "notSent") {
    const detail = `${what} did not reach the leader: ${outcome.reason}; try again`;
    return new RollcallError("unavailable", detail, { retryAfterMs: 500 });
  }
  if (outcome.kind === "broken") return undecided(what, outcome.reason);
  const { response } = outcome;
  if (response.kind === "done") return null;
  if (response.kind === "rejected") return refusal(what, response);
  return undecided(what, "it was not committed in time");
}

function undecided(what: string, why: string): RollcallError {
  const detail = `${what} may still take effect: ${why}. Look at GET /v1/cluster`;
  return new RollcallError("commit_timeout", detail, { outcome: "unknown" });
}

function refusal(
  what: string,
  { reason, silent }: Extract<PeerResponse, { kind: "rejected" }>,
): RollcallError {
  switch (reason) {
    case "noQuorumAnswers": {
      const names = silent === undefined || silent.length === 0 ? "some of them" : silent.join(" and ");
      const detail = `${what} was refused: the cluster would lose its quorum, because too few of its voters respond and can connect to each other. The trouble is with ${names}. First start, repair or remove the member at fault. To see which, and why: ${rollcall} doctor`;
      return new RollcallError("conflict", detail);
    }
    case "invalidChange":
      return new RollcallError(
        "conflict",
        `${what} conflicts with the current membership; look at GET /v1/cluster`,
      );
    case "changeInProgress":
      return new RollcallError(
        "conflict",
        `${what} was refused: another change is in progress; try again when it is done`,
      );
    case "notCaughtUp":
      return new RollcallError(
        "conflict",
        `${what} failed: the member does not have all of the leader's log yet, or does not answer; try again`,
      );
    case "malformed":
      return new RollcallError(
        "internal",
        `the leader could not read ${what}; do all members run the same version?`,
      );
    case "notLeader":
    case "termChanged":
    case "transferring":
    case "overloaded":
    case "notReady":
    case "stopped":
    case "expired":
      return new RollcallError("unavailable", `${what} was refused by the leader (${reason}); try again`, {
        retryAfterMs: 500,
      });
  }
}
