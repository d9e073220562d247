/**
 * The time that lists carry as `lastRefTime`. Clients drop a list whose time is not later than that of their last one,
 * which may come from another member, from before a restart, or from a real Nacos. So this time is never behind the
 * wall clock and never goes back: it is cluster time, plus a step for each election, plus a replicated offset that only
 * grows.
 */

import {
  aheadMs,
  listClockKey,
  perTermMs,
  putListClock,
  readListClock,
} from "../../../state/keyspace/list-clock-key.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import { changeKeys } from "../change-keys.ts";

const raiseEveryMsMin = 5_000;

/** A member without a leader gives its lists the time of its data, so that clients keep newer ones from elsewhere. */
export function listTime(core: Core): number {
  return core.shared(ListClock).now();
}

class ListClock {
  readonly #own: Caller;
  #raisedAtMs = -Infinity;
  #lastMs = 0;

  constructor(core: Core) {
    this.#own = core.own;
  }

  /** A follower estimates cluster time, and corrects the estimate when an entry arrives during an election grace. */
  now(): number {
    this.#lastMs = Math.max(this.#lastMs, this.#read());
    const { member } = this.#own;
    const ageMs = member.leader() === null ? Math.ceil(member.staleMs()) : 0;
    return Math.max(this.#lastMs - ageMs, 1);
  }

  #read(): number {
    const replicated = this.#withoutOffsetMs + this.#offsetMs;
    const wall = Date.now();
    if (replicated >= wall) return replicated;
    if (performance.now() - this.#raisedAtMs >= raiseEveryMsMin) {
      this.#raisedAtMs = performance.now();
      // After a failure, a later list tries again.
      this.#raise().catch(() => {});
    }
    return wall;
  }

  get #withoutOffsetMs(): number {
    const { member } = this.#own;
    return Math.floor(member.clusterNow()) + member.term() * perTermMs;
  }

  get #offsetMs(): number {
    return readListClock(this.#own.view.key(listClockKey)).offsetMs;
  }

  #raise(): Promise<null> {
    return changeKeys({ caller: this.#own }, [listClockKey], () => {
      const offsetMs = Date.now() - this.#withoutOffsetMs;
      const raised = putListClock({ offsetMs: offsetMs + aheadMs });
      return { operations: offsetMs > this.#offsetMs ? [raised] : [], result: null };
    });
  }
}
