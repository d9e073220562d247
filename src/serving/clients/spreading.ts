/**
 * After a rolling restart the last member has no lasting connections, and the others have them all. So for some minutes
 * after a member has started, members with clearly more than their share ask a few clients each second to connect again.
 */

import type { ServingReport } from "../../cluster/replica/ports.ts";
import type { Core } from "../contract.ts";
import type { Subscriptions } from "../follow/subscriptions.ts";

export const spreadEveryMs = 1_000;

/** Since the latest start of a member. Until then, load balancers notice it, or a rolling restart stops the next one. */
const beginsAfterMs = 15_000;
const endsAfterMs = 600_000;

/** The difference to the emptiest member that is left alone: so many subscriptions, or this part of the average. */
const tolerated = { count: 10, ofAverage: 0.2 };

/** Each second a member moves this part of its excess, within these bounds. */
const eachSecond = { ofExcess: 1 / 20, min: 2, max: 20 };

/** The budget for each subscription at the start. Behind round robin, many moves end at a member that is full too. */
const movesPerSubscription = 2;

/** A trial lasts this many seconds of moving. It fails unless the emptier members have gained this part of the moved. */
const trial = { seconds: 10, gainMin: 0.1 };

/** There is one more trial after the first failure, because some load balancers take minutes to use a member again. */
const secondTrialAfterMs = 180_000;

/** What a member does about one start. */
interface Effort {
  /** How many more may be moved. Clients that came after the start could choose the new member already. */
  budget: number;
  pausedUntilMs: number;
  hasFailed: boolean;
  trial: Trial | null;
}

interface Trial {
  /** The members below the average when it began, and their subscriptions then. */
  readonly emptier: ReadonlyMap<string, number>;
  seconds: number;
  moved: number;
}

export class Spreading {
  readonly #core: Core;
  readonly #subscriptions: Subscriptions;
  #effort: Effort | null = null;
  /** By member, as of the last step at which all were ready. */
  #uptimesMs: ReadonlyMap<string, number> = new Map();

  constructor(core: Core, subscriptions: Subscriptions) {
    this.#core = core;
    this.#subscriptions = subscriptions;
  }

  /** Once a second. `reports`: of all members, this one included; null for a member that is not heard. */
  step(reports: ReadonlyMap<string, ServingReport | null>): void {
    const counts = new Map<string, number>();
    const uptimesMs = new Map<string, number>();
    for (const [id, report] of reports) {
      // A client that is moved to a member with a backlog may lose its lease there.
      if (report?.isReady !== true || report.hasBacklog === true) return;
      counts.set(id, report.subscriptions);
      uptimesMs.set(id, report.uptimeMs);
    }
    const hasOneStarted = uptimesMs.entries().some(([id, ms]) => ms < (this.#uptimesMs.get(id) ?? Infinity));
    if (hasOneStarted) {
      const budget = movesPerSubscription * this.#subscriptions.count;
      this.#effort = { budget, pausedUntilMs: 0, hasFailed: false, trial: null };
    }
    this.#uptimesMs = uptimesMs;
    if (this.#sinceStartMs > endsAfterMs) this.#effort = null;
    if (this.#effort !== null && this.#sinceStartMs >= Math.max(beginsAfterMs, this.#effort.pausedUntilMs))
      this.#move(this.#effort, counts);
  }

  get #sinceStartMs(): number {
    return Math.min(...this.#uptimesMs.values());
  }

  #move(effort: Effort, counts: ReadonlyMap<string, number>): void {
    const own = this.#subscriptions.count;
    const average = counts.values().reduce((sum, count) => sum + count, 0) / counts.size;
    const fewest = Math.min(...counts.values());
    if (own <= average || own - fewest <= Math.max(tolerated.count, tolerated.ofAverage * average)) {
      effort.trial = null;
      return;
    }
    if (effort.trial?.seconds === trial.seconds) {
      if (!hasHelped(effort.trial, counts)) return this.#pause(effort, effort.trial);
      effort.trial = null;
    }
    const wanted = Math.max(eachSecond.min, Math.ceil((own - average) * eachSecond.ofExcess));
    const moved = this.#subscriptions.move(
      Math.min(wanted, eachSecond.max, effort.budget),
      this.#core.random,
    );
    if (moved === 0) return;
    if (effort.trial === null) {
      this.#core.logger.info({ subscriptions: own, fewest }, "moving clients to other members");
      effort.trial = {
        emptier: new Map([...counts].filter(([, count]) => count < average)),
        seconds: 0,
        moved: 0,
      };
    }
    effort.budget -= moved;
    effort.trial.seconds += 1;
    effort.trial.moved += moved;
    if (effort.budget === 0)
      this.#core.logger.info({ fewest }, "stopped moving clients: the limit for one restart is reached");
  }

  #pause(effort: Effort, { moved }: Trial): void {
    this.#core.logger.info({ moved }, "stopped moving clients: they do not reach the emptier members");
    effort.pausedUntilMs = effort.hasFailed ? Infinity : this.#sinceStartMs + secondTrialAfterMs;
    effort.hasFailed = true;
    effort.trial = null;
  }
}

function hasHelped({ emptier, moved }: Trial, counts: ReadonlyMap<string, number>): boolean {
  const gain = emptier.entries().reduce((sum, [id, before]) => sum + (counts.get(id) ?? before) - before, 0);
  return gain >= trial.gainMin * moved;
}
