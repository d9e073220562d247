/** Notices when Rollcall itself could not take renewals: it had no leader, was slow, or a member was in trouble. */

import { isIn, thresholdOf } from "../../../api/diagnosis/condition.ts";
import type { TroubleSpan } from "../../../state/registry/data/holds.ts";
import type { NodeId } from "../../raft/types.ts";
import type { Measurements } from "../condition/measurements.ts";
import type { Applier } from "../driver/applier.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { Health } from "../leadership/health.ts";
import { longTroubleMs } from "./lost-time.ts";

/** A leader that is paused for this long delays commits as much. */
const slowMs = thresholdOf("slow_commits");

/** After a pause of this member, the others' reports are out of date for this long. */
const reportsRenewedMs = 1_500;

/** Trouble that returns sooner has not ended. */
const calmMsMin = 1_000;

export class OwnTrouble {
  readonly #driver: RaftDriver;
  readonly #applier: Applier;
  readonly #health: Health;
  readonly #measurements: Measurements;
  /** When this member last had a leader that commits. */
  #ledAtMs = -Infinity;
  #ledInTerm = -1;
  /** The same in cluster time. */
  #ledAt = 0;
  /** The cluster time at which each trouble was last seen in this term. */
  readonly #seenAt = new Map<string, number>();
  #checkedAtMs = -Infinity;
  #resumedAtMs = -Infinity;
  #members: readonly NodeId[] = [];

  constructor(driver: RaftDriver, applier: Applier, health: Health, measurements: Measurements) {
    this.#driver = driver;
    this.#applier = applier;
    this.#health = health;
    this.#measurements = measurements;
  }

  /** To be called often, on every member. Only a leader finds anything. */
  check(nowMs: number): readonly TroubleSpan[] {
    const { core, isLeader } = this.#driver;
    if (nowMs - this.#checkedAtMs > slowMs) this.#resumedAtMs = nowMs;
    this.#checkedAtMs = nowMs;
    if (core.leader === null || this.#applier.base.last.term !== core.term) return [];
    const now = core.clusterTime(nowMs);
    const [gapMs, isNewTerm] = [nowMs - this.#ledAtMs, core.term !== this.#ledInTerm];
    const before = { at: isNewTerm ? now : Math.min(now, this.#ledAt), members: this.#members };
    [this.#ledAtMs, this.#ledAt, this.#ledInTerm] = [nowMs, now, core.term];
    this.#members = core.membership.members.map(({ id }) => id);
    if (!isLeader) return [];

    if (isNewTerm) this.#seenAt.clear();
    const seen = (cause: TroubleSpan["cause"], member: NodeId | null, since: number): TroubleSpan => {
      const seenAt = this.#seenAt.get(`${cause} ${member}`) ?? -Infinity;
      this.#seenAt.set(`${cause} ${member}`, now);
      const joined = since - seenAt < calmMsMin ? Math.min(since, seenAt) : since;
      return { cause, member, namespace: null, since: Math.max(0, Math.floor(joined)), lastAt: now };
    };
    const areReportsOld = nowMs - this.#resumedAtMs < reportsRenewedMs;
    const failing = areReportsOld ? [] : this.#health.troubledMembers;
    const { voters } = core.membership;
    const areMostFailing = failing.filter((id) => voters.includes(id)).length > voters.length / 2;
    const removed = before.members.filter((id) => !this.#members.includes(id));
    const found = [...(areMostFailing ? [] : failing), ...removed].map((id) => seen("member", id, before.at));
    if (!areReportsOld)
      for (const id of this.#health.overloadedMembers) found.push(seen("slow", id, before.at));
    if (gapMs > longTroubleMs) found.push(seen("outage", null, now));
    const { commitMs } = this.#measurements;
    if (isIn("slow_commits", { commitMs }))
      found.push(seen("slow", null, Math.min(before.at, now - commitMs)));
    else if (areMostFailing || (!isNewTerm && gapMs > slowMs)) found.push(seen("slow", null, before.at));
    return found;
  }
}
