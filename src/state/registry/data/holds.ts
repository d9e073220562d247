/**
 * Silence counts only while Rollcall could have heard. A hold records a time in which it could not, and keeps what
 * became due because of it. Deadlines themselves never move, so nothing has to be undone when a hold ends.
 */

import { holdCauses, type HoldCause } from "../../../base/lib/hold-causes.ts";
import type { FieldReader } from "../../../base/lib/message-pack.ts";
import { Recorded } from "../../common/records.ts";
import type { Trouble } from "../commands.ts";
import type { ServiceSettings } from "../model.ts";

/** Part of the state machine: changing one takes a rule. */
export const holdLimits = {
  /** No hold lasts longer, and no deadline is delayed by more. */
  longestMs: 300_000,
  /** Trouble that returns sooner continues its hold. So repeated trouble cannot hold expiry for ever. */
  calmMs: 60_000,
  /** This much calm is enough once a hold keeps nothing. Lasting trouble is noted more often. */
  settledMs: 5_000,
  /** Clients pause longer between attempts as trouble lasts. They get as long to return, up to this time. */
  returnMsMax: 60_000,
  /** Added to the duration of a trouble that began before it was seen. */
  unseenMs: 30_000,
  /** How long a balancer may still send heartbeats to a failed member. */
  balancerMs: 60_000,
  /** In a larger service, a registration does not look for its twin. */
  twinSearchInstances: 5_000,
  holds: 64,
} as const;

/** All times are cluster times. */
export interface Hold extends Trouble {
  readonly since: number;
  /** When the trouble was last seen. */
  readonly lastAt: number;
  /** For how long the trouble was seen, without the calm times in between. */
  readonly lastedMs: number;
  /** By an operator. */
  readonly isEnded: boolean;
}

/** Rollcall waits for a sign of life, and acts at `dueAt` without one. */
export interface Wait {
  /** `heartbeat`: a TTL check. `removal`: a critical check that will remove its instance. */
  readonly kind: "lease" | "lock" | "heartbeat" | "connection" | "probe" | "removal";
  readonly heardAt: number;
  readonly dueAt: number;
  /** 0 if the client does not renew. */
  readonly ttlMs: number;
  /** The member that heard it last. */
  readonly member: string | null;
  /** The client is known to leave a failed member within its TTL. */
  readonly failsOver?: boolean;
}

export class Holds extends Recorded {
  override readonly recordKey = "holds";
  isOn = true;
  /** When an operator last ended the holds; -1 for never. */
  endedAt = -1;
  /** At most one for each trouble. */
  all: readonly Hold[] = [];

  of({ cause, member }: Trouble): Hold | undefined {
    return this.all.find((hold) => hold.cause === cause && hold.member === member);
  }

  /** `overdue` is read only when trouble returns after a pause. */
  note({ cause, member }: Trouble, now: number, overdue: IteratorObject<Wait>): void {
    const known = this.of({ cause, member });
    const goesOn = known !== undefined && isContinued(known, now, overdue);
    const hold = goesOn
      ? {
          ...known,
          lastAt: now,
          lastedMs: known.lastedMs + Math.min(now - known.lastAt, holdLimits.settledMs),
        }
      : { cause, member, since: now, lastAt: now, lastedMs: 0, isEnded: false };
    const others = this.all.filter((one) => one !== known && now - one.lastAt < holdLimits.longestMs);
    this.all = [...others, hold].slice(-holdLimits.holds);
  }

  end(now: number): void {
    this.endedAt = now;
    this.all = this.all.map((hold) => ({ ...hold, isEnded: true }));
  }

  mayKeepAny(now: number): boolean {
    return this.all.some((hold) => now < latestEndOf(hold));
  }

  override recordValue(): readonly unknown[] {
    const all = this.all.map((hold) => [
      hold.cause,
      hold.member,
      hold.since,
      hold.lastAt,
      hold.lastedMs,
      hold.isEnded,
    ]);
    return [this.isOn, this.endedAt, all];
  }

  read(fields: FieldReader): void {
    this.isOn = fields.boolean();
    this.endedAt = fields.integer();
    this.all = fields.list("holds", (item) =>
      item.nested("hold", (hold) => ({
        ...readTrouble(hold),
        since: hold.integer(),
        lastAt: hold.integer(),
        lastedMs: hold.integer(),
        isEnded: hold.boolean(),
      })),
    );
  }
}

/** A balancer that restarts every minute must not use up the five minutes while all providers return each time. */
function isContinued(hold: Hold, now: number, overdue: IteratorObject<Wait>): boolean {
  const calmMs = now - hold.lastAt;
  if (calmMs >= holdLimits.calmMs) return false;
  if (calmMs < holdLimits.settledMs || hold.member !== null || now >= latestEndOf(hold)) return true;
  return overdue.some(({ heardAt }) => heardAt <= hold.lastAt);
}

export function readTrouble(fields: FieldReader): Trouble {
  return { cause: fields.oneOf(holdCauses), member: fields.textOrNull() };
}

export function latestEndOf({ since, isEnded }: Hold): number {
  return isEnded ? 0 : since + holdLimits.longestMs;
}

/** Until when the hold keeps what is waited for; 0 if it does not. `settings`: those of its service. */
export function keptUntil(hold: Hold, wait: Wait, settings: ServiceSettings): number {
  if (wait.heardAt > hold.lastAt) return 0;
  const returnsBy = hold.lastAt + Math.max(wait.ttlMs, returnMsOf(hold));
  const delayMs = Math.min(longestDelayMs(hold, wait, settings), holdLimits.longestMs);
  return delayMs === 0 ? 0 : Math.min(returnsBy, wait.dueAt + delayMs, latestEndOf(hold));
}

function returnMsOf({ cause, lastedMs }: Hold): number {
  const unseenMs = cause === "member" || cause === "slow" ? 0 : holdLimits.unseenMs;
  return Math.min(unseenMs + lastedMs, holdLimits.returnMsMax);
}

function longestDelayMs({ cause, member, since }: Hold, wait: Wait, settings: ServiceSettings): number {
  const { kind, ttlMs } = wait;
  if (cause === "member" && member !== wait.member) {
    // Unlike a lease, a TTL check seldom has time for a second attempt: Spring reports every 20 s for a TTL of 30 s.
    return kind === "heartbeat" && wait.heardAt < since + holdLimits.balancerMs ? ttlMs : 0;
  }
  // An agent often dies together with the member on its machine, and its locks must pass on.
  if (cause === "member" && wait.failsOver) return 2 * ttlMs;
  // One voter says that its probes are cut off. That holds nothing until all do.
  if (cause === "probes" && member !== null) return 0;
  if (isOwnTrouble(cause)) return kind === "lock" ? ttlMs : Infinity;
  if (kind === "lock" || (cause === "probes" && kind !== "probe" && kind !== "removal")) return 0;
  // Few providers may have connections. The others are held only if they fell silent at about the same time.
  if (cause === "connections" && kind !== "connection" && wait.heardAt > since + holdLimits.settledMs)
    return 0;
  // The providers may really be dead, so the service's settings for mass expiry apply.
  return settings.protectionMaxExpiredPercent === 100 ? 0 : settings.protectionHoldMs;
}

function isOwnTrouble(cause: HoldCause): boolean {
  return cause === "outage" || cause === "slow" || cause === "member";
}
