/**
 * Takes batches of writes to the leader, which may be this member, and finds out what became of them. The leader's
 * response or this member's own log decides, whichever comes first. README.md of `replica/` has the rules.
 */

import { labelEnvelope } from "../../../state/machine/batch-label.ts";
import { encodeCommands } from "../../../state/machine/command-codec.ts";
import type { CommandBatch, CommandResult } from "../../../state/machine/commands.ts";
import { assert } from "../../../base/lib/assert.ts";
import type { Entry, EntryId, Index, NodeId, Term } from "../../raft/types.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { PeerOutcome } from "../ports.ts";
import type { ReplicaOptions } from "../settings.ts";
import type { ReceivedBatches } from "./received-batches.ts";

/**
 * Beyond `forwardsInflightMax`, a batch goes this often. Otherwise a renewal on slow disks would wait for an earlier commit
 * and then for its own. `inflightMax` is below the transport's limit of requests.
 */
const lateForwards = { everyMs: 150, inflightMax: 56 };

/** The timeout allows for a new TLS connection, and for several attempts before the deadline of a write. */
const withdrawals = { timeoutMs: 1_000, pauseMs: 100 };

export type BatchOutcome =
  | { readonly kind: "committed"; readonly index: Index; readonly results: readonly CommandResult[] }
  /** It was not sent, or the leader did not take it. */
  | { readonly kind: "refused"; readonly reason: string }
  /** The log shows that it will never be applied. */
  | { readonly kind: "lost" }
  | { readonly kind: "unknown"; readonly reason: string };

export interface BatchOwner {
  /** When nobody waits for the outcome any more, on the monotonic clock. */
  readonly deadlineMs: number;
  /** The leader will not report the outcome. The log may still decide it. */
  readonly unanswered: () => void;
  /** Called once, unless the deadline comes first. */
  readonly decided: (outcome: BatchOutcome) => void;
}

interface SentBatch {
  readonly owner: BatchOwner;
  readonly term: Term;
  readonly number: number;
  readonly payload: Uint8Array;
  /** With its label. */
  readonly commandCount: number;
  isUnanswered: boolean;
  /** The last index at which it can be in the log. Infinity until it is withdrawn. */
  indexMax: Index;
  mayBeInSnapshot: boolean;
}

export class SentBatches {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #received: ReceivedBatches;
  readonly #sender: string;
  /** The batches without an outcome, oldest first. */
  readonly #open: SentBatch[] = [];
  #lastNumber = 0;
  #sentAtMs = 0;
  /** Infinity while a withdrawal is in flight. */
  #nextWithdrawalMs = 0;

  constructor(options: ReplicaOptions, driver: RaftDriver, received: ReceivedBatches) {
    this.#options = options;
    this.#driver = driver;
    this.#received = received;
    this.#sender = driver.uniqueId();
  }

  /** Whether a batch for the leader of an earlier term has no outcome yet. */
  get hasEarlierTerm(): boolean {
    return (this.#open[0]?.term ?? Infinity) < this.#driver.core.term;
  }

  maySend(nowMs: number): boolean {
    if (this.#driver.isLeader) return true;
    const { term } = this.#driver.core;
    const inflight = this.#open.filter((batch) => batch.term === term && !batch.isUnanswered).length;
    const isLate = nowMs - this.#sentAtMs >= lateForwards.everyMs;
    return inflight < (isLate ? lateForwards.inflightMax : this.#options.settings.forwardsInflightMax);
  }

  /** Only from within a turn. `nowMs` is before the owner's deadline. */
  send(leader: NodeId, { version, envelopes }: CommandBatch, owner: BatchOwner, nowMs: number): void {
    const { term } = this.#driver.core;
    assert((this.#open.at(-1)?.term ?? 0) <= term, "the terms of open batches never decrease");
    const number = (this.#lastNumber += 1);
    const labelled = { version, envelopes: [...envelopes, labelEnvelope({ sender: this.#sender, number })] };
    const payload = encodeCommands(labelled);
    const batch: SentBatch = {
      owner,
      term,
      number,
      payload,
      commandCount: labelled.envelopes.length,
      isUnanswered: false,
      indexMax: Infinity,
      mayBeInSnapshot: false,
    };
    this.#open.push(batch);
    this.#sentAtMs = nowMs;
    const request = { kind: "propose", term, budgetMs: owner.deadlineMs - nowMs, payload } as const;
    const ended = (outcome: PeerOutcome): void => this.#requestEnded(batch, outcome);
    if (this.#driver.isLeader)
      this.#received.propose(request, (response) => ended({ kind: "response", response }), labelled);
    else this.#options.ports.peers.request(leader, request, request.budgetMs, ended);
  }

  #requestEnded(batch: SentBatch, outcome: PeerOutcome): void {
    if (!this.#open.includes(batch)) return;
    const response = outcome.kind === "response" ? outcome.response : outcome;
    if (response.kind === "committed" && response.results.length === batch.commandCount)
      return this.#decide(batch, response);
    if (response.kind === "notSent" || response.kind === "rejected")
      return this.#decide(batch, { kind: "refused", reason: response.reason });
    batch.isUnanswered = true;
    batch.owner.unanswered();
    this.#driver.wake();
  }

  // ------------------------------------------------------------------ what the log says

  applied(entry: Entry, results: readonly CommandResult[]): void {
    if (entry.kind !== "command") return;
    const batch = this.#open.find(({ payload }) => isSame(payload, entry.payload));
    if (batch !== undefined) this.#decide(batch, { kind: "committed", index: entry.index, results });
  }

  /** A snapshot has replaced the entries up to `last`. */
  jumpedTo(last: EntryId): void {
    for (const batch of this.#open) if (batch.term <= last.term) batch.mayBeInSnapshot = true;
  }

  /** Once a turn. `applied`: the last entry that this member has applied. */
  tick(applied: EntryId, nowMs: number): void {
    for (let place = this.#open.length - 1; place >= 0; place -= 1) {
      const batch = this.#open[place]!;
      // Terms never decrease along the log (paper §5.3).
      const isPassed = applied.term > batch.term || applied.index >= batch.indexMax;
      if (isPassed) this.#decide(batch, batch.mayBeInSnapshot ? hiddenBySnapshot : { kind: "lost" });
      else if (batch.owner.deadlineMs <= nowMs) this.#open.splice(place, 1);
    }
    if (nowMs >= this.#nextWithdrawalMs) this.#withdrawUnanswered();
  }

  /** While the term lasts, an unanswered batch could still reach the leader. So it cannot simply be sent again. */
  #withdrawUnanswered(): void {
    const { leader, term } = this.#driver.core;
    if (leader === null || this.#driver.isLeader) return;
    const newest = this.#open.findLast((batch) => batch.isUnanswered && batch.indexMax === Infinity);
    if (newest?.term !== term) return;
    const { number } = newest;
    const { clock, peers } = this.#options.ports;
    const request = { kind: "withdraw", term, sender: this.#sender, number } as const;
    this.#nextWithdrawalMs = Infinity;
    peers.request(leader, request, withdrawals.timeoutMs, (outcome) => {
      this.#nextWithdrawalMs = clock.monotonicMs() + withdrawals.pauseMs;
      if (outcome.kind !== "response" || outcome.response.kind !== "done") return;
      for (const batch of this.#open)
        if (batch.term === term && batch.number <= number) batch.indexMax = outcome.response.index;
      this.#driver.wake();
    });
  }

  #decide(batch: SentBatch, outcome: BatchOutcome): void {
    const place = this.#open.indexOf(batch);
    assert(place >= 0, "a batch is decided once");
    this.#open.splice(place, 1);
    batch.owner.decided(outcome);
  }
}

const hiddenBySnapshot: BatchOutcome = {
  kind: "unknown",
  reason: "the leader has not responded, and a snapshot has replaced this member's log",
};

function isSame(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && Buffer.compare(one, other) === 0;
}
