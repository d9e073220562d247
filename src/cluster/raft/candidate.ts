/**
 * Asking to lead, in two stages: a pre-candidate asks whether it could win, which disturbs nobody (thesis
 * §9.6); a candidate has raised its term, voted for itself, and asks for votes (paper §5.2). A failed
 * election goes back to the first stage.
 */

import { voterIds } from "./membership.ts";
import type { Message, PreVoteReply, VoteReply } from "./messages.ts";
import type { RaftNode } from "./node.ts";
import { voteResult } from "./quorum.ts";
import type { Transitions } from "./role.ts";
import type { NodeId } from "./types.ts";

export class PreCandidate {
  readonly role = "preCandidate";
  readonly #node: RaftNode;
  readonly #transitions: Transitions;
  /** By member, so that a repeated reply counts once. */
  readonly votes = new Map<NodeId, boolean>();

  constructor(node: RaftNode, transitions: Transitions) {
    this.#node = node;
    this.#transitions = transitions;
  }

  /** Our own pre-vote is yes. It promises nothing, so it need not be durable. */
  start(): void {
    this.#node.restartTimer();
    const { last } = this.#node.log;
    for (const to of otherVoters(this.#node)) {
      this.#node.send({ ...this.#node.to(to), type: "preVote", term: this.#node.term + 1, last });
    }
    this.#count(this.#node.id, true);
  }

  tick(): void {
    if (this.#node.timer.tick()) this.#transitions.becomePreCandidate();
  }

  /** Everything but the replies to our pre-vote belongs to other roles. */
  receive(message: Message): void {
    if (message.type === "preVoteReply") this.#reply(message);
    if (message.type === "readIndex") refuseRead(this.#node, message);
    if (message.type === "removed") learnRemoval(this.#node, this.#transitions, message);
  }

  stored(): void {
    // Nothing is promised at this stage.
  }

  /** A grant repeats the term that we asked about. Any other grant belongs to an earlier pre-vote. */
  #reply(message: PreVoteReply): void {
    if (message.granted && message.term !== this.#node.term + 1) return;
    this.#count(message.from, message.granted);
  }

  #count(id: NodeId, granted: boolean): void {
    this.votes.set(id, granted);
    const result = voteResult(this.#node.log.membership, this.votes);
    if (result === "won") this.#transitions.becomeCandidate({ transfer: false });
    else if (result === "lost") giveUp(this.#node, this.#transitions, "could not win an election");
  }
}

export class Candidate {
  readonly role = "candidate";
  readonly #node: RaftNode;
  readonly #transitions: Transitions;
  readonly #isTransfer: boolean;
  readonly votes = new Map<NodeId, boolean>();
  /** Our own vote counts once it is durable, because it must still hold after a crash. */
  #ownVoteSeq = 0;

  constructor(node: RaftNode, transitions: Transitions, options: { readonly transfer: boolean }) {
    this.#node = node;
    this.#transitions = transitions;
    this.#isTransfer = options.transfer;
  }

  start(): void {
    const term = this.#node.term + 1;
    this.#ownVoteSeq = this.#node.setHardState({ term, vote: this.#node.id });
    this.#node.restartTimer();
    const { last } = this.#node.log;
    for (const to of otherVoters(this.#node)) {
      // Our log up to `last` must be durable too, because others vote for us on the strength of it.
      this.#node.send(
        { ...this.#node.to(to), type: "vote", last, transfer: this.#isTransfer },
        this.#ownVoteSeq,
      );
    }
  }

  /**
   * After a failed election comes a pre-vote. Not while our own vote is still being written: a slow disk does not
   * mean a lost election.
   */
  tick(): void {
    if (!this.#node.timer.tick()) return;
    if (this.#isOwnVoteDurable) this.#transitions.becomePreCandidate();
    else this.#node.restartTimer();
  }

  receive(message: Message): void {
    if (message.type === "voteReply") this.#reply(message);
    if (message.type === "readIndex") refuseRead(this.#node, message);
    if (message.type === "removed") learnRemoval(this.#node, this.#transitions, message);
  }

  stored(): void {
    if (!this.#isOwnVoteDurable || this.votes.has(this.#node.id)) return;
    // Only now were the others asked.
    this.#node.restartTimer();
    this.#count(this.#node.id, true);
  }

  get #isOwnVoteDurable(): boolean {
    return this.#node.outbox.storedSeq >= this.#ownVoteSeq;
  }

  #reply(message: VoteReply): void {
    this.#count(message.from, message.granted);
  }

  /** Without our own vote there is no majority yet: a candidate needs its own vote. */
  #count(id: NodeId, granted: boolean): void {
    this.votes.set(id, granted);
    const result = voteResult(this.#node.log.membership, this.votes);
    if (result === "won" && this.#isOwnVoteDurable) this.#transitions.becomeLeader();
    else if (result === "lost") giveUp(this.#node, this.#transitions, "lost the election");
  }
}

/** Waits again. The timer runs on, so the next attempt comes after the rest of a random wait. */
function giveUp(node: RaftNode, transitions: Transitions, reason: string): void {
  transitions.becomeFollower({ term: node.term, leader: null, reason });
}

/** A removed member must not campaign. */
function learnRemoval(
  node: RaftNode,
  transitions: Transitions,
  message: Message & { type: "removed" },
): void {
  node.heardOfRemoval(message.membershipIndex);
  if (node.isRemoved) giveUp(node, transitions, "removed from the cluster");
}

function otherVoters(node: RaftNode): NodeId[] {
  return voterIds(node.log.membership).filter((id) => id !== node.id);
}

/** This member knows no leader. */
function refuseRead(node: RaftNode, message: Message & { type: "readIndex" }): void {
  node.send({ ...node.to(message.from), type: "readIndexReply", id: message.id, index: null });
}
