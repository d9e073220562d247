/** The course that all days share: the fleet starts, the day's script runs, and the day ends as soon as it is decided. */

import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../../../test/support/time/wait-for.ts";
import { untilReady } from "../../bench/cluster.ts";
import type { Protocol } from "./clients/protocol.ts";
import { Fleet, type Group, type Plan } from "./fleet.ts";
import type { Report } from "./report.ts";
import { isExpiryHeld, type Site } from "./site.ts";

const startWithinMs = 10_000;
/** After a fault, the clients are watched for this long, and also until all holds have ended. */
const aftermathMs = 35_000;
const recoveryMsMax = 150_000;
/** Enough for every consumer to learn of the last change, such as what expired at the end of a hold. */
const deliveryMs = 5_000;

export class Stage {
  readonly site: Site;
  readonly fleet: Fleet;
  #faultEndMs = 0;
  #isCalm = true;
  /** The length of each member's log when the day began. */
  #logStarts: readonly number[] = [];

  constructor(site: Site, protocols: readonly Protocol[]) {
    this.site = site;
    this.fleet = new Fleet(site, protocols);
  }

  async begin<Name extends string>(plans: Readonly<Record<Name, Plan>>): Promise<Record<Name, Group>> {
    const groups = await Promise.all(
      Object.entries<Plan>(plans).map(async ([name, plan]) => [
        name,
        await this.fleet.start(plan, startWithinMs),
      ]),
    );
    await sleep(deliveryMs);
    // A hold from the start of the cluster would hide the day's losses.
    await this.#untilCalm();
    this.fleet.beginCalls();
    this.#logStarts = this.site.members.map(({ log }) => log.length);
    this.#faultEndMs = performance.now();
    return Object.fromEntries(groups) as Record<Name, Group>;
  }

  /** For the end of a fault that hit living providers. They may still be lost when a lease or a hold runs out. */
  async aftermath(): Promise<void> {
    this.#faultEndMs = performance.now();
    await untilReady(this.#running, recoveryMsMax);
    await sleep(aftermathMs);
    await this.#untilCalm().catch(() => (this.#isCalm = false));
    await sleep(deliveryMs);
  }

  async end(): Promise<Report> {
    while (!this.fleet.areDeadDecided) await sleep(100);
    // A consumer that polls may not know the newest provider yet. The rows show a list that stays incomplete.
    await waitFor(() => this.fleet.incomplete.length === 0, {
      what: "complete lists",
      withinMs: aftermathMs,
    }).catch(() => {});
    const rows = await this.fleet.end(this.#faultEndMs);
    for (const member of this.site.members) member.mustNotHaveCrashed();
    await untilReady(this.#running);
    const { members } = this.site;
    const logOfDay = members.map(({ log }, i) => log.slice(this.#logStarts[i])).join("");
    const reasons = logOfDay
      .matchAll(/"reason":"([^"]+)".*"msg":"expiry is held"/g)
      .map((match) => match[1]!);
    return {
      rows,
      isCalm: this.#isCalm,
      holdReasons: [...new Set(reasons)],
      log: members.map(({ log }) => log).join(""),
    };
  }

  get #running(): Site["members"] {
    return this.site.members.filter(({ isRunning }) => isRunning);
  }

  async #untilCalm(): Promise<void> {
    const isCalm = async (): Promise<boolean> => {
      const { incomplete } = this.fleet;
      if (incomplete.length > 0) throw new Error(`incomplete lists: ${incomplete.join(", ")}`);
      return !(await isExpiryHeld(this.site));
    };
    await waitFor(isCalm, { what: "complete lists, and no hold", withinMs: recoveryMsMax, everyMs: 1_000 });
  }
}
