/**
 * The rules of elections:
 *
 * - A term has at most one leader (paper §5.2).
 * - A leader has the votes of a majority of the voters, each durable, and each voter votes once a term (paper
 *   §5.2).
 * - A member only votes for a candidate whose log is at least as up to date as its own (paper §5.4.1).
 * - Only a voter campaigns or leads. A leader may remove itself (thesis §4.2.2), so any membership that may
 *   be in force counts.
 * - A leader has every entry that was committed in earlier terms (paper §5.4.3). A member that was paused may
 *   win an old term after a later leader has committed more, so entries of later leaders do not count.
 */

import type { Message } from "../../../src/cluster/raft/messages.ts";
import type { EntryId, NodeId, Term } from "../../../src/cluster/raft/types.ts";
import type { Violate } from "../violation.ts";
import type { SimMember } from "../world/member.ts";
import type { CommittedLog } from "./committed-log.ts";

export class Elections {
  readonly #violate: Violate;
  readonly #committed: CommittedLog;
  readonly #leaders = new Map<Term, NodeId>();
  readonly #winners = new Map<Term, SimMember>();
  /** The last entry of each candidate's log, by its id and term. */
  readonly #lasts = new Map<string, EntryId>();
  /** By term: the candidate that each member voted for, by the member's id and incarnation. */
  readonly #votes = new Map<Term, Map<string, NodeId>>();
  #latestAsked: Term = 0;
  #latestTransfer: Term = 0;

  constructor(violate: Violate, committed: CommittedLog) {
    this.#violate = violate;
    this.#committed = committed;
  }

  /** The member that was elected in this term. It may not lead any more. */
  leaderOf(term: Term): SimMember | null {
    return this.#winners.get(term) ?? null;
  }

  get count(): number {
    return this.#leaders.size;
  }

  /** The latest term for which any member has asked for votes or pre-votes. */
  get latestAsked(): Term {
    return this.#latestAsked;
  }

  /** The latest term whose leader has started a leadership transfer. */
  get latestTransfer(): Term {
    return this.#latestTransfer;
  }

  sending(from: SimMember, message: Message): void {
    if (message.type === "timeoutNow") this.#latestTransfer = Math.max(this.#latestTransfer, message.term);
    if (message.type !== "vote" && message.type !== "preVote") return;
    this.#latestAsked = Math.max(this.#latestAsked, message.term);
    this.#lasts.set(`${from.id} ${message.term}`, message.last);
  }

  /**
   * A member votes. `own` is the last entry of its log at that moment: its reply waits for the disk, and its
   * log may change meanwhile.
   */
  votes(voter: NodeId, own: EntryId, candidate: NodeId, term: Term): void {
    const last = this.#lasts.get(`${candidate} ${term}`);
    if (last !== undefined && (last.term > own.term || (last.term === own.term && last.index >= own.index)))
      return;
    this.#violate(
      "election restriction",
      `${voter}, whose log ends at ${own.index}@${own.term}, voted in term ${term} for ${candidate}, whose log ends at ${last === undefined ? "an unknown entry" : `${last.index}@${last.term}`}`,
    );
  }

  /** A vote became durable. */
  voted(id: NodeId, incarnation: string, term: Term, vote: NodeId | null): void {
    if (vote === null) return;
    const votes = this.#votes.get(term) ?? new Map<string, NodeId>();
    this.#votes.set(term, votes);
    const voter = `${id} ${incarnation}`;
    const other = votes.get(voter);
    if (other !== undefined && other !== vote)
      this.#violate("election safety", `${id} voted for ${vote} in term ${term}, and for ${other} before`);
    votes.set(voter, vote);
  }

  /**
   * A member starts a campaign. This is checked now and not when its messages leave: they wait for the disk,
   * and meanwhile the membership that made it a voter may be removed from its log.
   */
  campaigns(member: SimMember, term: Term): void {
    this.#checkVoter(member, term);
  }

  becameLeader(member: SimMember, term: Term): void {
    const other = this.#leaders.get(term);
    if (other !== undefined && other !== member.id)
      this.#violate("election safety", `${member.id} leads term ${term}, which ${other} led before`);
    this.#leaders.set(term, member.id);
    this.#winners.set(term, member);
    this.#checkVoter(member, term);
    this.#checkMajority(member, term);
    this.#checkCompleteness(member, term);
  }

  #checkVoter(member: SimMember, term: Term): void {
    const log = member.core?.view.node.log;
    if (log === undefined) return;
    const isVoter = [...log.memberships()].some(
      ({ voters, outgoing }) => voters.includes(member.id) || outgoing.includes(member.id),
    );
    if (!isVoter)
      this.#violate(
        "only voters lead",
        `${member.id} leads or campaigns in term ${term}, but is not a voter in any membership of its log`,
      );
  }

  #checkMajority(member: SimMember, term: Term): void {
    const { voters, outgoing, members } = member.core!.view.node.log.membership;
    const votes = this.#votes.get(term);
    const electors = members.filter(
      ({ id, incarnation }) => votes?.get(`${id} ${incarnation}`) === member.id,
    );
    for (const half of [voters, outgoing]) {
      const yes = half.filter((id) => electors.some((elector) => elector.id === id));
      if (half.length > 0 && yes.length * 2 <= half.length)
        this.#violate(
          "election safety",
          `${member.id} leads term ${term} with the votes of only [${yes.join(", ")}], while the voters are [${half.join(", ")}]`,
        );
    }
  }

  #checkCompleteness(member: SimMember, term: Term): void {
    const log = member.core?.view.node.log;
    if (log === undefined) return;
    for (let { index } = this.#committed.last; index >= log.firstIndex; index -= 1) {
      if (this.#committed.committedIn(index) >= term || log.termAt(index) === this.#committed.termAt(index))
        continue;
      const has = log.termAt(index);
      this.#violate(
        "leader completeness",
        `${member.id} leads term ${term} with ${has === null ? "nothing" : `${index}@${has}`} in its log, but ${index}@${this.#committed.termAt(index)} is committed`,
      );
      return;
    }
  }
}
