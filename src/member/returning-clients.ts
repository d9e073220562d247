/**
 * Tells a member that has just started whether the clients have settled since its stop. A client whose member stops must
 * reach another one within its lease. If the next member stops while thousands are still connecting, many do not.
 */

import { hasEffect } from "../api/diagnosis/condition.ts";
import type { MemberReport } from "../cluster/replica/ports.ts";

/** Fewer subscriptions than these move to another member within a second. */
export const fleetMin = 200;

/** Longer than the pauses between the waves in which gRPC clients return after a restart of a few seconds. */
export const calmMs = 3_000;

/** Clients may never stop arriving. This is below the minute for which `rollcall wait ready` waits. */
export const returnMsMax = 40_000;

/** Programs start, and long polls are repeated, all the time. So the subscriptions may rise by this part. */
const usualGrowth = 0.02;

export class ReturningClients {
  #firstAtMs: number | null = null;
  /** When clients were last seen arriving, and the subscriptions of all members then. */
  #busy: { readonly atMs: number; readonly subscriptions: number } | null = null;

  /** To be asked several times a second. `latest`: of each running voter; null for one that has not reported lately. */
  haveSettled(latest: readonly (MemberReport | null)[], nowMs: number): boolean {
    this.#firstAtMs ??= nowMs;
    if (nowMs - this.#firstAtMs >= returnMsMax) return true;
    const reports = latest.flatMap((report) => report?.serving ?? []);
    // It may be too busy to report.
    const isAnySilent = latest.includes(null);
    const subscriptions = reports.reduce((sum, report) => sum + report.subscriptions, 0);
    if (this.#busy === null) {
      // After a restart of all members, clients need each one as soon as it can serve.
      const areOthersReady = reports.filter(({ isReady }) => isReady).length > latest.length / 2;
      if (subscriptions < fleetMin || !areOthersReady) return !isAnySilent;
    }
    const hasGrown = subscriptions > (this.#busy?.subscriptions ?? 0) * (1 + usualGrowth);
    if (hasGrown || isAnySilent || latest.some((report) => report !== null && isOverloaded(report)))
      this.#busy = { atMs: nowMs, subscriptions };
    return nowMs - this.#busy!.atMs >= calmMs;
  }
}

/** A member of 1.4.0 reports a backlog, but no states. */
function isOverloaded({ condition = [], serving }: MemberReport): boolean {
  return hasEffect(condition, "delaysReturns") || serving?.hasBacklog === true;
}
