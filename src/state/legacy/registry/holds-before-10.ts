/**
 * Holds as the state machine decided them before the rule `leaderDecides`. A hold records a time in which Rollcall could
 * not hear, and keeps what became due because of it.
 */

import type { HoldCause } from "../../../base/lib/hold-causes.ts";
import type { Trouble } from "../../registry/commands.ts";
import type { Holds, StoredTrouble, Wait } from "../../registry/data/holds.ts";
import type { ServiceSettings } from "../../registry/model.ts";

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

/** There is at most one for each trouble. */
export function holdFor(holds: Holds, { cause, member }: Trouble): StoredTrouble | undefined {
  return holds.all.find((hold) => hold.cause === cause && hold.member === member);
}

/** `overdue` is read only when trouble returns after a pause. */
export function beginOrContinue(
  holds: Holds,
  trouble: Trouble,
  now: number,
  overdue: IteratorObject<Wait>,
): void {
  const { cause, member } = trouble;
  const known = holdFor(holds, trouble);
  const goesOn = known !== undefined && isContinued(known, now, overdue);
  const hold = goesOn
    ? {
        ...known,
        lastAt: now,
        lastedMs: known.lastedMs + Math.min(now - known.lastAt, holdLimits.settledMs),
      }
    : { cause, member, namespace: null, since: now, lastAt: now, lastedMs: 0, isEnded: false };
  const others = holds.all.filter((one) => one !== known && now - one.lastAt < holdLimits.longestMs);
  holds.all = [...others, hold].slice(-holdLimits.holds);
}

export function mayKeepAny(holds: Holds, now: number): boolean {
  return holds.all.some((hold) => now < latestEndOf(hold));
}

/** A balancer that restarts every minute must not use up the five minutes while all providers return each time. */
function isContinued(hold: StoredTrouble, now: number, overdue: IteratorObject<Wait>): boolean {
  const calmMs = now - hold.lastAt;
  if (calmMs >= holdLimits.calmMs) return false;
  if (calmMs < holdLimits.settledMs || hold.member !== null || now >= latestEndOf(hold)) return true;
  return overdue.some(({ heardAt }) => heardAt <= hold.lastAt);
}

export function latestEndOf({ since, isEnded }: StoredTrouble): number {
  return isEnded ? 0 : since + holdLimits.longestMs;
}

/** Until when the hold keeps what is waited for; 0 if it does not. `settings`: those of its service. */
export function keptUntil(hold: StoredTrouble, wait: Wait, settings: ServiceSettings): number {
  if (wait.heardAt > hold.lastAt) return 0;
  const returnsBy = hold.lastAt + Math.max(wait.ttlMs, returnMsOf(hold));
  const delayMs = Math.min(longestDelayMs(hold, wait, settings), holdLimits.longestMs);
  return delayMs === 0 ? 0 : Math.min(returnsBy, wait.dueAt + delayMs, latestEndOf(hold));
}

function returnMsOf({ cause, lastedMs }: StoredTrouble): number {
  const unseenMs = cause === "member" || cause === "slow" ? 0 : holdLimits.unseenMs;
  return Math.min(unseenMs + lastedMs, holdLimits.returnMsMax);
}

function longestDelayMs(
  { cause, member, since }: StoredTrouble,
  wait: Wait,
  settings: ServiceSettings,
): number {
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
