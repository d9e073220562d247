/** When a silent holder loses its locks. That may be long before its instances leave. All times are cluster times. */

import type { ExpiryView } from "../../../state/machine/expiry-view.ts";
import type { Silence, Wait } from "../../../state/registry/data/holds.ts";
import { ownHold, type Instance } from "../../../state/registry/model.ts";
import type { Census } from "./census.ts";
import { longestMs } from "./hold-times.ts";
import type { LostTime } from "./lost-time.ts";
import { notLaterThan } from "./marks.ts";

export class Locks {
  readonly #view: ExpiryView;
  readonly #lost: LostTime;
  readonly #census: Census;
  readonly #now: number;
  #keysHeardAt: number | null = null;

  constructor(view: ExpiryView, lost: LostTime, census: Census, now: number) {
    this.#view = view;
    this.#lost = lost;
    this.#census = census;
    this.#now = now;
  }

  /** Rollcall's own trouble delays the end, up to twice the TTL plus the time that was lost. */
  endOf(wait: Wait): number {
    const { heardAt, ttlMs, dueAt } = wait;
    if (dueAt <= this.#view.endedAt) return 0;
    const twiceItsTtl = heardAt + 2 * ttlMs + this.#lost.between(heardAt, this.#now);
    return Math.min(this.#lost.delayOf(wait, false).until, twiceItsTtl, dueAt + longestMs);
  }

  /** The holder gets one more TTL, from when anybody in its namespace could be heard. A standby may have only a lease. */
  endInNamespace(instance: Instance, wait: Wait, silence: Silence): number {
    const { firstHeardAt } = this.#census.ofNamespace(instance.namespace, silence);
    const keysHeardAt =
      instance.namespace === "default" ? (this.#keysHeardAt ??= this.#view.keysHeardAt) : -1;
    const heardAt = Math.min(firstHeardAt, keysHeardAt > silence.missedAt ? keysHeardAt : Infinity);
    return notLaterThan(ownHold(instance), "locksUntil", Math.max(heardAt, wait.dueAt) + wait.ttlMs);
  }
}
