/** Notices when Rollcall itself could not take renewals: it had no leader, it was slow, or one member failed. */

import type { Trouble } from "../../../state/registry/commands.ts";
import type { NodeId } from "../../raft/types.ts";
import type { Applier } from "../driver/applier.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { Health } from "../leadership/health.ts";
import type { Writes } from "../writes/writes.ts";

/** An election takes less. Meanwhile renewals wait, and none is lost. */
const outageMs = 3_000;

/** Half of the time after which Nacos clients, the least patient, give up a request. */
const slowMs = 1_500;

export class OwnTrouble {
  readonly #driver: RaftDriver;
  readonly #applier: Applier;
  readonly #health: Health;
  readonly #writes: Writes;
  /** When this member last had a leader that commits. */
  #ledAtMs = -Infinity;
  #ledInTerm = -1;
  #members: readonly NodeId[] = [];

  constructor(driver: RaftDriver, applier: Applier, health: Health, writes: Writes) {
    this.#driver = driver;
    this.#applier = applier;
    this.#health = health;
    this.#writes = writes;
  }

  /** To be called often, on every member. Only a leader finds anything. */
  look(nowMs: number): readonly Trouble[] {
    const { core, isLeader } = this.#driver;
    if (core.leader === null || this.#applier.base.last.term !== core.term) return [];
    const [gapMs, isNewTerm] = [nowMs - this.#ledAtMs, core.term !== this.#ledInTerm];
    [this.#ledAtMs, this.#ledInTerm] = [nowMs, core.term];
    const before = this.#members;
    this.#members = core.membership.members.map(({ id }) => id);
    if (!isLeader) return [];

    const failing = this.#health.troubledMembers;
    const removed = before.filter((id) => !this.#members.includes(id));
    const found = [...failing, ...removed].map((member): Trouble => ({ cause: "member", member }));
    if (isNewTerm && gapMs > outageMs) found.push({ cause: "outage", member: null });
    const delayMs = Math.max(isNewTerm ? 0 : gapMs, this.#commitDelayMs(nowMs), this.#writes.waitMs);
    const { voters } = core.membership;
    if (delayMs > slowMs || failing.filter((id) => voters.includes(id)).length > voters.length / 2)
      found.push({ cause: "slow", member: null });
    return found;
  }

  #commitDelayMs(nowMs: number): number {
    const { core } = this.#driver;
    const oldest = core.entryAt(this.#applier.base.last.index + 1);
    return oldest ? core.clusterTime(nowMs) - oldest.clusterTime : 0;
  }
}
