/** Holds all checkers of a run, and passes every event to those that need it. */

import type { RaftEvent } from "../../../src/cluster/raft/io.ts";
import type { Message } from "../../../src/cluster/raft/messages.ts";
import type {
  Entry,
  EntryId,
  HardState,
  Index,
  Member,
  NodeId,
  Term,
} from "../../../src/cluster/raft/types.ts";
import type { RegistryEvent } from "../../../src/state/machine/commands.ts";
import type { Violate } from "../violation.ts";
import type { SimMember } from "../world/member.ts";
import type { Endpoint } from "../world/network.ts";
import { AgreedState } from "./agreed-state.ts";
import { CommittedLog, type CommittedBy } from "./committed-log.ts";
import { ReadIndexBroadcasts } from "./read-index.ts";
import { DamageMarks } from "./damage.ts";
import { DurableLog } from "./durable-log.ts";
import { Elections } from "./elections.ts";
import { checkAcknowledgement } from "./acknowledgement.ts";
import { HealthChecks } from "./health-checks.ts";
import { Leases, type LeaseClocks } from "./leases.ts";
import { LogMatching } from "./log-matching.ts";
import { MembershipSteps } from "./membership-steps.ts";
import { Monotone } from "./monotone.ts";
import { checkMatches } from "./match-index.ts";
import { Outcomes } from "./outcomes.ts";
import { FreshReads } from "./reads.ts";
import { checkRefusal } from "./refusals.ts";
import { checkPersistedFirst } from "./persist-first.ts";
import { checkVoters } from "./voters.ts";

/**
 * This check looks at every peer, so it is not done after every change. Its consequence, an entry that is
 * committed too early, is checked each time.
 */
const matchesEvery = 7;

/** A member and its disk. With another disk it counts as another member. */
type MemberName = Pick<Member, "id" | "incarnation">;

/** What was durable at some time: a log, and the last index of a received snapshot. */
interface Holdings {
  readonly log: DurableLog;
  readonly snapshotIndex: Index;
}

export class Checkers {
  readonly committed: CommittedLog;
  readonly state: AgreedState;
  readonly outcomes: Outcomes;
  readonly reads: FreshReads;
  readonly leases: Leases;
  readonly elections: Elections;
  readonly damage: DamageMarks;
  #changes = 0;
  readonly #marks: Monotone;
  readonly #healthChecks: HealthChecks;
  readonly #matching: LogMatching;
  readonly #memberships: MembershipSteps;
  readonly #broadcasts: ReadIndexBroadcasts;
  readonly #violate: Violate;
  readonly #nowMs: () => number;
  readonly #members = new Map<NodeId, SimMember>();
  /** By member: the log on its disk. */
  readonly #logs = new Map<NodeId, DurableLog>();
  /** By id and incarnation: what a member had before its disk was damaged or replaced. */
  readonly #lost = new Map<string, Holdings[]>();

  constructor(options: {
    readonly violate: Violate;
    readonly nowMs: () => number;
    readonly clocks: LeaseClocks;
    readonly slowestRate: number;
    readonly delayMaxMs: () => number;
  }) {
    const { violate } = options;
    this.#violate = violate;
    this.#nowMs = options.nowMs;
    this.#broadcasts = new ReadIndexBroadcasts(violate);
    this.state = new AgreedState(violate);
    this.outcomes = new Outcomes(violate);
    this.leases = new Leases(violate, options.clocks);
    this.committed = new CommittedLog({
      violate,
      hasHeld: (member, entry) => this.#hasHeld(member, entry),
      onCommitted: (entry, by) => this.#committed(entry, by),
    });
    this.elections = new Elections(violate, this.committed);
    this.reads = new FreshReads({
      violate,
      committed: this.committed,
      broadcasts: this.#broadcasts,
      slowestRate: options.slowestRate,
      delayMaxMs: options.delayMaxMs,
    });
    this.damage = new DamageMarks(violate);
    this.#healthChecks = new HealthChecks(violate);
    this.#marks = new Monotone(violate);
    this.#matching = new LogMatching(violate);
    this.#memberships = new MembershipSteps(violate);
  }

  /** The member has a new, empty disk. */
  newDisk(member: SimMember): void {
    this.#readDisk(member);
    this.#members.set(member.id, member);
  }

  /** The member's disk may lose data from now on. What it held until now still counts as acknowledged. */
  damaged(member: SimMember): void {
    const lost = this.#lostBy(member);
    lost.push({ log: this.logOf(member).copy(), snapshotIndex: member.installedIndex });
    this.#lost.set(nameOf(member), lost);
  }

  /** The log on the member's disk. */
  logOf(member: SimMember): DurableLog {
    return this.#logs.get(member.id)!;
  }

  started(member: SimMember): void {
    // The member has moved the damaged files aside and written new ones, perhaps with the same names.
    if (member.core?.view.node.recovery.isRecovering === true) this.#readDisk(member).update(true);
    const { hardState } = this.logOf(member);
    this.#voted(member, hardState);
    this.committed.started(member);
    this.#marks.started(member, hardState.term);
    this.#memberships.started(member);
    this.stepped(member);
  }

  stepped(member: SimMember): void {
    if (!this.#marks.look(member)) return;
    this.committed.look(member, this.#nowMs());
    this.#changes += 1;
    if (this.#changes % matchesEvery === 0)
      checkMatches(
        member,
        {
          hasHeld: (other, entry) => this.#hasHeld(other, entry),
          termOf: (other) => this.#termOf(other),
        },
        this.#violate,
      );
  }

  raftEvent(member: SimMember, event: RaftEvent): void {
    if (event.kind === "votedFor") this.elections.votes(member.id, event.last, event.candidate, event.term);
    if (event.kind !== "roleChanged") return;
    if (event.role === "leader") this.elections.becameLeader(member, event.term);
    // In one turn a member may decide to campaign and then meet a leader.
    else if (event.role !== "follower" && event.role === member.core?.view.role.role)
      this.elections.campaigns(member, event.term);
  }

  sending(from: SimMember, message: Message): void {
    this.damage.sending(from, message);
    this.elections.sending(from, message);
    this.#broadcasts.sending(from, message, this.#nowMs());
    if (message.type === "appendReply" && message.accepted)
      checkAcknowledgement(from, message, this.elections.leaderOf(message.term), this.#violate);
    checkPersistedFirst(from.id, message, this.logOf(from), from.installedIndex, this.#violate);
  }

  arriving(at: SimMember, message: Message): void {
    this.#broadcasts.arriving(at, message, this.#nowMs());
  }

  refused(judge: Endpoint, other: Endpoint): void {
    checkRefusal(judge, other, this.committed.membershipEntry(), this.#violate);
  }

  durable(member: SimMember, withNames: boolean): void {
    this.logOf(member).update(withNames);
  }

  applied(member: SimMember, index: Index): void {
    this.stepped(member);
    this.state.applied(member, index);
    if (member.replica?.isLeader === true)
      this.leases.appliedByLeader(index, member.core!.view.node.log.lastClusterTime);
  }

  registryEvents(member: SimMember, events: readonly RegistryEvent[]): void {
    this.committed.look(member, this.#nowMs());
    this.state.reported(member.id, events);
  }

  #readDisk(member: SimMember): DurableLog {
    const { id } = member;
    const log = new DurableLog(
      member.disk.files,
      (entry) => this.#matching.durable(id, entry),
      // A vote only counts once a running member knows of it. If the process died first, the next one may
      // find the log damaged and not know the vote.
      (hardState) => {
        if (member.core !== null) this.#voted(member, hardState);
      },
    );
    this.#logs.set(id, log);
    return log;
  }

  #voted({ id, incarnation }: SimMember, { term, vote }: HardState): void {
    this.elections.voted(id, incarnation, term, vote);
  }

  /** Another incarnation with the same id is another member. */
  #hasHeld(member: MemberName, entry: EntryId): boolean {
    const present = this.#presentOf(member);
    if (present !== null && (present.log.holds(entry) || present.snapshotIndex >= entry.index)) return true;
    return this.#lostBy(member).some(
      ({ log, snapshotIndex }) => log.holds(entry) || snapshotIndex >= entry.index,
    );
  }

  /** The latest term that was ever durable there. */
  #termOf(member: MemberName): Term {
    const present = this.#presentOf(member)?.log.hardState.term ?? 0;
    return Math.max(present, ...this.#lostBy(member).map(({ log }) => log.hardState.term));
  }

  /**
   * A received snapshot is durable before its member acknowledges it, and stands for all entries up to its
   * last one.
   */
  #presentOf({ id, incarnation }: MemberName): Holdings | null {
    const member = this.#members.get(id);
    if (member?.incarnation !== incarnation) return null;
    return { log: this.logOf(member), snapshotIndex: member.installedIndex };
  }

  #lostBy(member: MemberName): Holdings[] {
    return this.#lost.get(nameOf(member)) ?? [];
  }

  #committed(entry: Entry, by: CommittedBy): void {
    const change = this.state.committed(entry);
    const { index, envelopes, results, events } = change;
    envelopes.forEach((envelope, i) => {
      const result = results[i]!;
      this.outcomes.committed(index, envelope, result);
      const { command } = envelope;
      if (command.kind === "renew" && result.ok && result.kind === "renew")
        command.incarnations.forEach(
          (incarnation, j) => (result.ttlsMs[j] ?? 0) > 0 && this.leases.renewed(incarnation, index),
        );
      if (result.ok && (result.kind === "renewOne" || result.kind === "renewLease"))
        this.leases.renewed(result.incarnation, index);
      if (command.kind === "grantLease" && result.ok) {
        const lease = this.state.registry.lease(command.id);
        if (lease !== null) this.leases.granted(command.id, lease.incarnation);
      }
    });
    this.#healthChecks.committed(change);
    const mayHaveExpired = envelopes.some(({ command }) => command.kind === "expire");
    if (events.length > 0) this.leases.changed(events, index, this.#nowMs());
    for (const event of events)
      if (mayHaveExpired && event.type === "keys")
        this.leases.keysExpired(event.changes, index, this.#nowMs());
    if (entry.kind === "election" && entry.graceMs > 0) this.leases.held(entry.clusterTime);
    if (entry.kind === "membership") {
      checkVoters(entry.membership, (id) => this.#members.get(id), this.#violate);
      this.#memberships.committed(entry.membership);
    }
    const isNewTurn = entry.kind === "election" || mayHaveExpired;
    this.leases.checkOverdue(this.state, entry.clusterTime, isNewTurn, by);
  }
}

function nameOf({ id, incarnation }: MemberName): string {
  return `${id} ${incarnation}`;
}
