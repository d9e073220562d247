/**
 * Before anything expires, the leader looks at the whole fleet: have these providers died, or can most of the fleet not
 * reach Rollcall? Machines are counted, and not instances, because all instances of a machine die together.
 */

import { isCopy } from "../../../base/lib/link-marks.ts";
import type { Provider } from "../../../state/machine/expiry-view.ts";
import type { Wait } from "../../../state/registry/data/holds.ts";
import { connectionSession } from "../../../state/registry/model.ts";

/** A share among this many providers is within 5 points of the fleet's. */
export const censusSize = 1_000;

/** Fewer providers than this may well die together, as on a laptop. */
const providersMin = 6;

/** Above a dead zone of three, and below a lost balancer of two. */
const brokenShare = 0.45;

/** A provider with a longer TTL says nothing about the last minutes. */
const ttlMsMax = 600_000;

/** A connected client sends something within this time. */
const connectionWindowMs = 10_000;

/** By how much the members' reports of one event differ: usually, and on busy machines. */
const [reportMs, slowReportMs] = [400, 2_000];

/** Half of the Node client's default linger. After a shorter outage, it is back in time without a hold. */
export const lastingBreakMs = 2_000;

export class Census {
  readonly #now: number;
  readonly #providers: readonly Provider[];
  readonly #connected: readonly Provider[];
  readonly #broken: readonly Provider[];

  /** `now`: cluster time. */
  constructor(sample: readonly Provider[], now: number) {
    this.#now = now;
    // One link renews the copies of many machines.
    this.#providers = sample.filter(
      ({ instance, wait }) => renews(wait) && !isCopy(instance.declared.metadata),
    );
    this.#broken = this.#providers.filter(({ wait }) => wait.kind === "connection");
    this.#connected = this.#providers.filter(
      (one) => one.isAttached || one.wait.kind === "connection" || isRenewedByMember(one),
    );
  }

  get haveConnectionsBroken(): boolean {
    return this.#areBroken(brokenShare);
  }

  get haveConnectionsStayedBroken(): boolean {
    const lasting = this.#broken.filter(({ wait }) => this.#now - wait.heardAt >= lastingBreakMs);
    return areMostOf(lasting, this.#connected, brokenShare);
  }

  /** For how long after a break the reports of more breaks should be awaited. `instances`: the size of the fleet. */
  breaksAwaitedMs(instances: number): number {
    // More break than in everyday churn. Members need a while to report thousands, so each instance adds 1 ms.
    const goOn =
      this.#areBroken(0.02) && this.#broken.some(({ wait }) => this.#now - wait.heardAt < reportMs);
    return Math.max(
      goOn ? Math.min(Math.max(slowReportMs, instances), 5_000) : 0,
      this.#hasMemberLostAll ? slowReportMs : 0,
    );
  }

  /** Deaths spread over all members. This is how a lost balancer looks while only the quickest member has reported. */
  get #hasMemberLostAll(): boolean {
    const byMember = Map.groupBy(this.#connected.filter(isRenewedByMember), ({ wait }) => wait.member);
    if (byMember.size < 2 || this.#connected.length < providersMin) return false;
    return byMember
      .values()
      .some((all) => machinesOf(all) >= 4 && all.every(({ wait }) => wait.kind === "connection"));
  }

  #areBroken(share: number): boolean {
    return areMostOf(this.#broken, this.#connected, share);
  }

  /**
   * The shortest TTL ends before most other providers are late. So this looks at the window of time in which the newest
   * overdue provider was certainly missed, and compares how many others were heard in it with how many should have been.
   * `next`: what would expire now, which the sample may lack.
   */
  isFleetSilent(next: Wait | null): boolean {
    const all = this.#providers;
    const silentMs = ({ heardAt }: Wait): number => this.#now - heardAt;
    const isLate = ({ wait }: Provider): boolean =>
      wait.kind === "connection" || silentMs(wait) > lateAfterMs(wait);
    const late = all.filter(isLate);
    // One machine with a very short TTL would give a window in which few renewals arrive anyway.
    const byPace = late.toSorted((left, right) => lateAfterMs(left.wait) - lateAfterMs(right.wait));
    const second = byPace.find((one) => hostOf(one) !== hostOf(byPace[0]!));
    if (all.length < providersMin || second === undefined) return false;
    const areBreaksExplained = this.haveConnectionsBroken;

    const missedMs = (wait: Wait): number =>
      wait.kind === "connection" ? connectionWindowMs : silentMs(wait) - lateAfterMs(wait);
    const [newest] = [...late.map(({ wait }) => wait), ...(next !== null && renews(next) ? [next] : [])]
      .filter((wait) => wait.dueAt <= this.#now && lateAfterMs(wait) >= lateAfterMs(second.wait))
      .filter(({ kind }) => kind !== "connection" || !areBreaksExplained)
      .sort((left, right) => missedMs(left) - missedMs(right));
    if (newest === undefined) return false;
    const windowMs = missedMs(newest);
    const isHeard = (one: Provider): boolean => !isLate(one) && silentMs(one.wait) <= windowMs;
    const [heard, unheard] = [all.filter(isHeard), all.filter((one) => !isHeard(one))];
    if (unheard.length < providersMin || !spanServices(unheard)) return false;

    // Providers with long TTLs may all renew in step, outside the window. So those that renew as often must agree.
    const machines = machineCounter(all);
    const isAlike = ({ wait }: Provider): boolean => lateAfterMs(wait) <= lateAfterMs(newest);
    if (machines(late.filter(isAlike)) <= machines(heard.filter(isAlike))) return false;

    const inTime = all.filter((one) => !isLate(one));
    const expected = inTime.reduce((sum, { wait }) => sum + Math.min(1, windowMs / lateAfterMs(wait)), 0);
    // Two are added to both, because a few missing renewals prove nothing.
    const reachableShare = Math.min(1, (heard.length + 2) / (expected + 2));
    return reachableShare * machines(inTime) < machines(all) / 2;
  }
}

function isRenewedByMember({ instance }: Provider): boolean {
  return instance.session?.startsWith(connectionSession) === true;
}

function renews({ kind, ttlMs }: Wait): boolean {
  return (kind === "lease" || kind === "heartbeat" || kind === "connection") && ttlMs <= ttlMsMax;
}

/** Clients renew a lease after a third of its TTL, and a TTL check after up to two thirds. */
function lateAfterMs({ kind, ttlMs }: Wait): number {
  return ttlMs * (kind === "heartbeat" ? 0.75 : 0.5);
}

type Counted = Pick<Provider, "instance">;

/** Whether `some` are too many to have died together. `share`: of the machines of `all`. */
export function areMostOf(some: readonly Counted[], all: readonly Counted[], share = 0.5): boolean {
  if (some.length < providersMin || machinesOf(some) < 2 || !spanServices(some)) return false;
  // The margin is for rounding errors.
  return machineCounter(all)(some) > share * machinesOf(all) + 1e-9;
}

function hostOf({ instance }: Counted): string {
  return instance.declared.host;
}

function machinesOf(providers: readonly Counted[]): number {
  return new Set(providers.map(hostOf)).size;
}

/** Each machine counts as one, shared among its providers in `all`. */
function machineCounter(all: readonly Counted[]): (some: readonly Counted[]) => number {
  const byHost = Map.groupBy(all, hostOf);
  return (some) => some.reduce((sum, one) => sum + 1 / byHost.get(hostOf(one))!.length, 0);
}

/** A single service fails by itself, for example with a bad release. Its own protection covers that. */
function spanServices([first, ...others]: readonly Counted[]): boolean {
  return others.some(
    ({ instance }) =>
      instance.service !== first!.instance.service || instance.namespace !== first!.instance.namespace,
  );
}
