/**
 * Entries that a leader proposes by itself: expiries, and the next version of commands.
 *
 * They do not wait in the queue of clients' writes, and do not count against the limit on uncommitted
 * entries: in an overloaded cluster the clock goes on, and leases that it has passed must go. At most one of
 * each kind is undecided at a time.
 */

import { encodeCommands } from "../../../state/machine/command-codec.ts";
import type { CommandBatch } from "../../../state/machine/commands.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { Clock } from "../ports.ts";
import type { Proposals } from "./proposals.ts";

/**
 * An entry that was not applied here after this time may be proposed again, milliseconds. The clock writes
 * its entries as often, so this makes an expiry late by one of them at most.
 */
const decisionWaitMs = 1_000;

export class LeaderProposal {
  readonly #clock: Clock;
  readonly #driver: RaftDriver;
  readonly #proposals: Proposals;
  #isUndecided = false;

  constructor(clock: Clock, driver: RaftDriver, proposals: Proposals) {
    this.#clock = clock;
    this.#driver = driver;
    this.#proposals = proposals;
  }

  /** Whether this member leads, can write, and waits for no earlier proposal. */
  get isPossible(): boolean {
    return !this.#isUndecided && this.#driver.isLeader && this.#driver.storageFailure === null;
  }

  /** `committed` is called once the entry is applied here. A refused one is only forgotten. */
  propose(batch: CommandBatch, committed: () => void = () => {}): void {
    this.#isUndecided = true;
    const ctx = this.#proposals.open({
      deadlineMs: this.#clock.monotonicMs() + decisionWaitMs,
      decided: ({ kind }) => {
        this.#isUndecided = false;
        if (kind === "committed") committed();
      },
    });
    const payload = encodeCommands(batch);
    this.#driver.step({ kind: "propose", ctx, payload, ifTerm: null, priority: "unlimited" });
  }
}
