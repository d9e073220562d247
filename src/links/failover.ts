/**
 * Decides when the instances of another region also appear in the local namespace, so that clients of every protocol
 * fail over to them. No I/O and no clock.
 */

import { instanceRules, type InstanceEntry, type LinkedInstance } from "./instances.ts";
import type { Listing } from "./listing.ts";
import type { Rules } from "./reconciler.ts";
import type { Target } from "./side.ts";

export interface FailoverSettings {
  readonly region: string;
  /** Regions with a lower rank are used first. */
  readonly rank: number;
  /** By service: it fails over while fewer instances than this are up. */
  readonly minimums: ReadonlyMap<string, number>;
}

/** Local instances must be sufficient for this long before the copies go, so that a flapping service keeps them. */
export const recoveryMs = 30_000;
/** After this long without a response, a region is used only while no other instance is up. */
export const silenceMs = 60_000;
/** The rank of a silent region. The links of other regions see it on the copies, and stop counting them. */
export const lastRank = 1_000;

export class Failover {
  readonly rules: Rules<LinkedInstance>;
  readonly #settings: FailoverSettings;
  readonly #region: Listing<LinkedInstance>;
  readonly #local: Listing<LinkedInstance>;
  /** The services that have failed over, and when each last had too few instances. */
  readonly #lackedAt = new Map<string, number>();
  #rank: number;
  #hasStarted = false;

  /** The source of these rules is the local copy of the region, so a failover works while the region is silent. */
  constructor(
    settings: FailoverSettings,
    listings: { readonly region: Listing<LinkedInstance>; readonly local: Listing<LinkedInstance> },
    target: Pick<Target<LinkedInstance>, "fit">,
  ) {
    this.#settings = settings;
    this.#region = listings.region;
    this.#local = listings.local;
    this.#rank = settings.rank;
    this.rules = {
      ...instanceRules(target, () => null),
      copyOf: ({ value, owner }) =>
        owner === "this link" && this.#lackedAt.has(value.service)
          ? target.fit({ ...value, id: `${value.id}@${settings.region}`, failoverRank: this.#rank })
          : null,
    };
  }

  /** Call it before each plan. */
  decide(now: number): void {
    const { minimums, rank } = this.#settings;
    if (this.#local.entries === null) return;
    const isSilent = now - (this.#region.outage?.since ?? now) >= silenceMs;
    this.#rank = isSilent ? lastRank : rank;
    const relevant = [...this.#local.entries.values()].filter(({ value }) => minimums.has(value.service));
    const byService = Map.groupBy(relevant, ({ value }) => value.service);
    for (const [service, minimum] of minimums) {
      const entries = byService.get(service) ?? [];
      const preferred = entries.filter((entry) => this.#isPreferred(entry));
      // A link that takes over continues the failover of its predecessor.
      const isInherited = !this.#hasStarted && entries.some(({ owner }) => owner === "this link");
      // A short outage ends no failover, but none begins during it.
      const isInUse = isInherited || this.#lackedAt.has(service);
      const mayBeDead = isSilent || (this.#region.outage !== null && !isInUse);
      if (mayBeDead && preferred.length > 0) this.#lackedAt.delete(service);
      else if (preferred.length < minimum || isInherited) this.#lackedAt.set(service, now);
      else if (now - (this.#lackedAt.get(service) ?? now) >= recoveryMs) this.#lackedAt.delete(service);
    }
    this.#hasStarted = true;
  }

  /** Whether it takes calls, and is local or from a better region. */
  #isPreferred({ owner, value }: InstanceEntry): boolean {
    const { status, weight, isSuspect, failoverRank = 0 } = value;
    return (
      owner !== "this link" &&
      status === "up" &&
      weight > 0 &&
      isSuspect !== true &&
      failoverRank < this.#rank
    );
  }
}
