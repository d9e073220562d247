/**
 * On the leader: proposes an `expire` entry when the cluster clock has passed the next deadline of a lease.
 *
 * The registry decides what has expired when it applies the entry. So an entry that is proposed too early,
 * twice, or by a deposed leader removes nothing that it should not.
 */

import type { Applier } from "../driver/applier.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { ReplicaOptions } from "../settings.ts";
import { LeaderProposal } from "./leader-proposal.ts";
import type { Proposals } from "./proposals.ts";

export class Expiry {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #applier: Applier;
  readonly #proposal: LeaderProposal;

  constructor(options: ReplicaOptions, driver: RaftDriver, applier: Applier, proposals: Proposals) {
    this.#options = options;
    this.#driver = driver;
    this.#applier = applier;
    this.#proposal = new LeaderProposal(options.ports.clock, driver, proposals);
  }

  /**
   * Once a turn. An entry that was refused is proposed again in the next turn, but does not ask for that
   * turn, or it would never end.
   */
  tick(): void {
    if (!this.#proposal.isPossible) return;
    const { self, ports } = this.#options;
    const { registry } = this.#applier;
    const deadline = registry.nextDeadline();
    const nowMs = ports.clock.monotonicMs();
    if (deadline === null || deadline > this.#driver.core.clusterTime(nowMs)) return;
    const by = { member: self.id, at: ports.clock.wallMs(), idempotencyKey: null, by: null };
    const envelopes = [{ command: { kind: "expire" } as const, ...by }];
    // One entry removes a bounded number of instances, and more may have expired.
    this.#proposal.propose({ version: registry.commandVersion, envelopes }, () => this.#driver.wake());
  }
}
