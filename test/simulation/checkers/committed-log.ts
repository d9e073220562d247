/**
 * An entry that is committed once stays committed, for all members. When it is committed, it is durable on a
 * majority of the voters; in a joint membership, on a majority of both halves.
 *
 * This keeps the one log that the cluster has agreed on.
 */

import type {
  Entry,
  EntryId,
  Index,
  Member,
  Membership,
  NodeId,
  Term,
} from "../../../src/cluster/raft/types.ts";
import type { Violate } from "../violation.ts";
import type { SimMember } from "../world/member.ts";

const checker = "committed log";

export type MembershipEntry = Entry & { readonly kind: "membership" };

/**
 * The member that commits an entry first: the cluster time of the last entry in its log, and its applied
 * index.
 */
export interface CommittedBy {
  readonly stampedUpTo: number;
  readonly appliedIndex: Index;
}

export class CommittedLog {
  readonly #violate: Violate;
  /** Whether this member has the entry in its durable log, or had it before its disk was damaged. */
  readonly #hasHeld: (member: Member, entry: EntryId) => boolean;
  readonly #onCommitted: (entry: Entry, by: CommittedBy) => void;
  /** `#entries[i]` is the entry at index i + 1. */
  readonly #entries: Entry[] = [];
  /** By entry: the time at which it was first known to be committed. */
  readonly #timesMs: number[] = [];
  /** By entry: the term of the leader that committed it. It may be later than the entry's own term. */
  readonly #committedIn: Term[] = [];
  /** By member: the commit index up to which it was checked. */
  readonly #seen = new Map<SimMember, Index>();
  /** By member: the membership after its last turn, and the index of its entry. */
  readonly #inForce = new Map<SimMember, { readonly membership: Membership; readonly index: Index }>();
  /** Members that were leaders after their last turn. */
  readonly #led = new Set<SimMember>();
  #checkedMajority: Index = 0;
  #membership: MembershipEntry | null = null;

  constructor(options: {
    readonly violate: Violate;
    readonly hasHeld: (member: Member, entry: EntryId) => boolean;
    readonly onCommitted: (entry: Entry, by: CommittedBy) => void;
  }) {
    this.#violate = options.violate;
    this.#hasHeld = options.hasHeld;
    this.#onCommitted = options.onCommitted;
  }

  get lastIndex(): Index {
    return this.#entries.length;
  }

  get last(): EntryId {
    return this.#entries.at(-1) ?? { term: 0, index: 0 };
  }

  entry(index: Index): Entry | undefined {
    return this.#entries[index - 1];
  }

  termAt(index: Index): Term {
    return this.#entries[index - 1]?.term ?? 0;
  }

  /** The term whose leader committed the entry at `index`. 0 if it is not committed. */
  committedIn(index: Index): Term {
    return this.#committedIn[index - 1] ?? 0;
  }

  /** The last index that was committed at this time. */
  indexAt(timeMs: number): Index {
    let low = 0;
    let high = this.#timesMs.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#timesMs[middle]! <= timeMs) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The newest committed membership. */
  membership(): Membership | null {
    return this.#membership?.membership ?? null;
  }

  membershipEntry(): MembershipEntry | null {
    return this.#membership;
  }

  started(member: SimMember): void {
    this.#seen.delete(member);
    this.#led.delete(member);
    this.#inForce.delete(member);
  }

  /** Checks the entries that the member has committed since the last call. */
  look(member: SimMember, nowMs: number): void {
    const core = member.core;
    if (core === null) return;
    const { log } = core.view.node;
    const seen = this.#seen.get(member) ?? 0;
    if (log.commitIndex === seen) return this.#noteTurn(member);
    if (log.commitIndex < seen)
      this.#violate(checker, `${member.id} decreased its commit index from ${seen} to ${log.commitIndex}`);
    const from = Math.max(seen + 1, log.base.last.index);
    for (let index = Math.max(from, 1); index <= log.commitIndex; index += 1) {
      const term = log.termAt(index);
      if (index <= this.#entries.length) {
        const agreed = this.#entries[index - 1]!;
        if (agreed.term !== term)
          this.#violate(
            checker,
            `${member.id} committed ${index}@${term}, but ${index}@${agreed.term} was committed before`,
          );
        continue;
      }
      const entry = log.entryAt(index);
      if (entry === undefined || index !== this.#entries.length + 1) {
        this.#violate(
          checker,
          `${member.id} committed ${index}, but nobody has committed the entries before it`,
        );
        break;
      }
      this.#checkLeaderCommits(member, index);
      this.#entries.push(entry);
      if (entry.kind === "membership") this.#membership = entry;
      this.#timesMs.push(nowMs);
      // Entries that are committed together end with one of the leader's own term (paper §5.4.2).
      this.#committedIn.push(log.termAt(log.commitIndex) ?? 0);
      this.#onCommitted(entry, { stampedUpTo: log.lastClusterTime, appliedIndex: log.appliedIndex });
    }
    const newest = log.commitIndex === this.#entries.length ? this.last : null;
    if (newest !== null && this.#checkedMajority < newest.index)
      this.#checkMajority(member, newest, log.membership);
    this.#seen.set(member, log.commitIndex);
    this.#noteTurn(member);
  }

  #noteTurn(member: SimMember): void {
    const { node, role } = member.core!.view;
    if (role.role === "leader") this.#led.add(member);
    else this.#led.delete(member);
    const { membership, membershipIndex: index } = node.log;
    if (this.#inForce.get(member)?.membership !== membership)
      this.#inForce.set(member, { membership, index });
  }

  /**
   * Only a leader commits an entry first, and it commits up to an entry of its own term (paper §5.4.2, Figure
   * 8).
   */
  #checkLeaderCommits(member: SimMember, index: Index): void {
    const { node, role } = member.core!.view;
    // A leader may commit and step down in the same turn.
    const mayHaveLed = role.role === "leader" || this.#led.has(member);
    if (!mayHaveLed && node.leader !== null)
      this.#violate(checker, `${member.id} is a follower, and committed ${index} before any leader did`);
    if (role.role === "leader" && node.log.termAt(node.log.commitIndex) !== node.term)
      this.#violate(
        checker,
        `${member.id} leads term ${node.term}, and committed up to an entry of another term, ${node.log.commitIndex}@${node.log.termAt(node.log.commitIndex)}`,
      );
  }

  /**
   * By log matching, it is enough to check the newest entry. The membership that decided may be the present
   * one, or the one before this turn, because a leader can commit an entry and then change the membership in
   * one turn.
   */
  #checkMajority(member: SimMember, entry: EntryId, membership: Membership): void {
    this.#checkedMajority = entry.index;
    // The founding entry is committed by definition.
    if (entry.index === 1 || this.#isHeldByMajority(entry, membership)) return;
    const before = this.#inForce.get(member)?.membership ?? membership;
    if (this.#isHeldByMajority(entry, before) || this.#isHeldOnceLeft(member, entry)) return;
    const held = membership.members.filter((member) => this.#hasHeld(member, entry)).map(({ id }) => id);
    this.#violate(
      checker,
      `${member.id} committed ${entry.index}@${entry.term}, which was durable only on [${held.join(", ")}]. The voters are [${membership.voters.join(", ")}], outgoing [${membership.outgoing.join(", ")}]`,
    );
  }

  /**
   * When a joint membership is committed, its leader changes to the plain one at once (thesis §4.3), and
   * needs only that majority. In the same turn it may be deposed, which removes the plain membership from its
   * log again. What it committed stays committed, because nobody is elected without a majority of these
   * voters.
   */
  #isHeldOnceLeft(member: SimMember, entry: EntryId): boolean {
    const joint = this.#inForce.get(member);
    if (joint === undefined || joint.membership.outgoing.length === 0 || !this.#led.has(member)) return false;
    const term = member.core!.view.node.log.termAt(joint.index);
    if (term === null || !this.#isHeldByMajority({ index: joint.index, term }, joint.membership))
      return false;
    return this.#isHeldByMajority(entry, { ...joint.membership, outgoing: [] });
  }

  #isHeldByMajority(entry: EntryId, { voters, outgoing, members }: Membership): boolean {
    const holds = (id: NodeId): boolean =>
      members.some((member) => member.id === id && this.#hasHeld(member, entry));
    return [voters, outgoing].every(
      (half) => half.length === 0 || half.filter(holds).length * 2 > half.length,
    );
  }
}
