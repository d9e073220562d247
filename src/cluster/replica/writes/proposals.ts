/**
 * Entries that this member appended as leader and whose outcome is not known yet.
 *
 * Only the entry that is applied at the same index decides the outcome. The same term there means that the entry was
 * committed; another term means that it was overwritten and never took effect. Losing the leadership decides nothing,
 * because the next leader may have the entry in its log. Neither does a truncation here: another member may still
 * have the entry and win a later election (paper, Figure 8).
 */

import { Bag, type InBag } from "../../../base/lib/bag.ts";
import type { RejectReason } from "../../raft/io.ts";
import type { EntryId, Index } from "../../raft/types.ts";
import type { CommandBatch, CommandResult } from "../../../state/machine/commands.ts";

export type ProposalOutcome =
  | { readonly kind: "committed"; readonly entry: EntryId; readonly results: readonly CommandResult[] }
  /** Certainly without effect. */
  | { readonly kind: "rejected"; readonly reason: RejectReason }
  /** It may still take effect, or already has without this member knowing. */
  | { readonly kind: "unknown" };

export interface Proposal {
  /** When nobody waits for the outcome any more, on the monotonic clock. */
  readonly deadlineMs: number;
  /** Set if the entry has writes. */
  readonly batch?: CommandBatch;
  /** Called exactly once. */
  readonly decided: (outcome: ProposalOutcome) => void;
}

interface OpenProposal extends Proposal, InBag {
  readonly context: number;
  /** Null until the core has put it into the log. */
  entry: EntryId | null;
}

export class Proposals {
  readonly #open = new Bag<OpenProposal>();
  #nextContext = 1;
  /** Called with the writes of each new proposal. */
  onWrites: (batch: CommandBatch) => void = () => {};

  get size(): number {
    return this.#open.size;
  }

  /** Registers a proposal and returns the context to give to the core with it. */
  open(proposal: Proposal): number {
    const context = this.#nextContext++;
    this.#open.add({ ...proposal, context, entry: null, place: -1 });
    if (proposal.batch !== undefined) this.onWrites(proposal.batch);
    return context;
  }

  appended(context: number, entry: EntryId): void {
    const proposal = this.#proposed(context);
    if (proposal === null) return;
    // An older entry at this index was overwritten in this log, but other members may still have it.
    this.#decide(this.#at(entry.index), { kind: "unknown" });
    proposal.entry = entry;
  }

  rejected(context: number, reason: RejectReason): void {
    this.#decide(this.#proposed(context), { kind: "rejected", reason });
  }

  /** An entry was applied, which decides the proposal at its index. `results`: one for each command. */
  applied(entry: EntryId, results: readonly CommandResult[]): void {
    const proposal = this.#at(entry.index);
    if (proposal?.entry?.term === entry.term) this.#decide(proposal, { kind: "committed", entry, results });
    else this.#decide(proposal, { kind: "rejected", reason: "termChanged" });
  }

  /** A snapshot replaced everything up to `index`, so the outcome of the entries below it cannot be known. */
  jumpedTo(index: Index): void {
    this.#giveUpWhere(({ entry }) => entry !== null && entry.index <= index);
  }

  expire(nowMs: number): void {
    this.#giveUpWhere(({ entry, deadlineMs }) => entry !== null && deadlineMs <= nowMs);
  }

  close(): void {
    this.#giveUpWhere(() => true);
  }

  #giveUpWhere(isOver: (proposal: OpenProposal) => boolean): void {
    for (const proposal of this.#open) if (isOver(proposal)) this.#decide(proposal, { kind: "unknown" });
  }

  #decide(proposal: OpenProposal | null, outcome: ProposalOutcome): void {
    if (proposal !== null && this.#open.delete(proposal)) proposal.decided(outcome);
  }

  #proposed(context: number): OpenProposal | null {
    return this.#open.find((one) => one.entry === null && one.context === context);
  }

  #at(index: Index): OpenProposal | null {
    return this.#open.find(({ entry }) => entry?.index === index);
  }
}
