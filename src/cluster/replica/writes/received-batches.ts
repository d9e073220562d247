/** The leader's side of writes: proposes the batches of all members, each only in the term that it names. */

import { labelIn } from "../../../state/machine/batch-label.ts";
import { decodeCommands } from "../../../state/machine/command-codec.ts";
import { hasPriority } from "../../../state/machine/command-facts.ts";
import type { CommandBatch } from "../../../state/machine/commands.ts";
import type { Term } from "../../raft/types.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { Clock, PeerRequest, PeerResponse } from "../ports.ts";
import type { ProposalOutcome, Proposals } from "./proposals.ts";

type Reason = Extract<PeerResponse, { kind: "rejected" }>["reason"];

/** Only a restart makes a new sender. The leader accepts withdrawals from this many senders in one term. */
export const sendersMax = 10_000;

export class ReceivedBatches {
  readonly #clock: Clock;
  readonly #driver: RaftDriver;
  readonly #proposals: Proposals;
  /** For each sender, the number up to which it has withdrawn its batches. Memory is enough: a restart ends the term. */
  #withdrawn = { term: 0, upTo: new Map<string, number>() };

  constructor(clock: Clock, driver: RaftDriver, proposals: Proposals) {
    this.#clock = clock;
    this.#driver = driver;
    this.#proposals = proposals;
  }

  /** Only from within a turn. This member passes its own `batch`, which then needs no decoding. */
  propose(
    { term, budgetMs, payload }: Extract<PeerRequest, { kind: "propose" }>,
    respond: (response: PeerResponse) => void,
    batch: CommandBatch | null = decodeOrNull(payload),
  ): void {
    const refusal = this.#refusalIn(term);
    if (refusal !== null) return respond(refusal);
    if (batch === null) return respond(this.#rejected("malformed"));
    if (budgetMs <= 0 || this.#isWithdrawn(batch)) return respond(this.#rejected("expired"));
    const ctx = this.#proposals.open({
      deadlineMs: this.#clock.monotonicMs() + budgetMs,
      batch,
      decided: (outcome) => respond(this.#responseTo(outcome)),
    });
    this.#driver.step({ kind: "propose", ctx, payload, ifTerm: term, ...priorityOf(batch) });
  }

  /** Only from within a turn. */
  withdraw({ term, sender, number }: Extract<PeerRequest, { kind: "withdraw" }>): PeerResponse {
    const refusal = this.#refusalIn(term);
    if (refusal !== null) return refusal;
    if (this.#withdrawn.term !== term) this.#withdrawn = { term, upTo: new Map() };
    const { upTo } = this.#withdrawn;
    if (upTo.size >= sendersMax && !upTo.has(sender)) return this.#rejected("overloaded");
    upTo.set(sender, Math.max(number, upTo.get(sender) ?? 0));
    return { kind: "done", index: this.#driver.core.status.lastIndex };
  }

  #isWithdrawn({ envelopes }: CommandBatch): boolean {
    const last = envelopes.at(-1);
    const label = last === undefined ? null : labelIn(last);
    return label !== null && label.number <= (this.#withdrawn.upTo.get(label.sender) ?? 0);
  }

  #refusalIn(term: Term): PeerResponse | null {
    if (!this.#driver.isLeader) return this.#rejected("notLeader");
    return this.#driver.core.term === term ? null : this.#rejected("termChanged");
  }

  #responseTo(outcome: ProposalOutcome): PeerResponse {
    if (outcome.kind === "unknown") return outcome;
    if (outcome.kind === "rejected") return this.#rejected(outcome.reason);
    const { entry, results } = outcome;
    return { kind: "committed", term: entry.term, index: entry.index, results };
  }

  #rejected(reason: Reason): PeerResponse {
    return { kind: "rejected", reason, leader: this.#driver.core.leader };
  }
}

function decodeOrNull(payload: Uint8Array): CommandBatch | null {
  try {
    return decodeCommands(payload);
  } catch {
    return null;
  }
}

function priorityOf({ envelopes }: CommandBatch): { readonly priority?: "high" } {
  return envelopes.every(({ command }) => hasPriority(command)) ? { priority: "high" } : {};
}
