/** Connects the reconciler to real sides: keeps their listings current, writes each plan, and renews the copies. */

import { fullJitter } from "../base/lib/backoff.ts";
import { clock, sleep } from "../client/lib/clock.ts";
import type { Logger } from "../base/observability/logger.ts";
import type { Drains } from "./drains.ts";
import { reasonOf } from "./link-error.ts";
import { Listing } from "./listing.ts";
import { Reconciler, type Plan, type Planner, type Rules } from "./reconciler.ts";
import { keepAliveMs, type Listener, type Source, type Target } from "./side.ts";
import { Bell, untilFirstEnds } from "./tasks.ts";

const retryBounds = { firstMs: 200, maxMs: 3_000 };
/** Every side is listed again this often, in case its stream has silently lost a change. */
const relistMs = 300_000;
/** Writes of one plan. A first copy takes several plans, so later changes do not wait for all of it. */
export const writesMax = 1_000;
/** Doubts, retries and failovers end without any change of a listing. */
const replanMs = { waiting: 1_000, idle: 30_000 };

/** A side with its listing. */
export class Followed<Value, Side extends Source<Value> = Source<Value>> {
  readonly side: Side;
  readonly listing: Listing<Value>;
  readonly #logger: Logger;
  readonly #bells: Bell[] = [];
  readonly #relistBell = new Bell();
  #hasFailed = false;
  /** Counts the calls of `side.follow`, and names the last one that has listed. */
  readonly #attempts = { begun: 0, listed: 0 };
  /** How often the side has begun to fail. */
  outages = 0;

  constructor(side: Side, keepMs: number, logger: Logger) {
    this.side = side;
    const { isHome = false, durability = "durable" } = side;
    this.listing = new Listing({ keepMs, isHome, durability }, clock.now());
    this.#logger = logger.child({ side: side.name });
  }

  /** Whether the side has been listed, or has failed. */
  get wasTried(): boolean {
    return this.#hasFailed || this.listing.entries !== null;
  }

  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  /** Resolves when the side has been listed anew, or for the first time. `follow` must be running. */
  async relist(signal: AbortSignal): Promise<void> {
    const outdated = this.listing.entries === null ? 0 : this.#attempts.begun;
    for (let endedAt = -1; this.#attempts.listed <= outdated; await sleep(clock, 20, signal)) {
      // An attempt that goes on after an outage may never list, so it is ended too.
      if (this.listing.outage !== null || endedAt === this.outages) continue;
      endedAt = this.outages;
      this.#relistBell.ring();
    }
  }

  ringOnChange(bell: Bell): void {
    this.#bells.push(bell);
  }

  /** Until the signal aborts. */
  async follow(signal: AbortSignal): Promise<void> {
    for (let failures = 0; ;) {
      const untilRelist = async (over: AbortSignal): Promise<void> => {
        do await this.#relistBell.wait(relistMs, over);
        while (this.listing.outage !== null);
      };
      this.#attempts.begun += 1;
      const startedAt = clock.now();
      try {
        await untilFirstEnds(signal, [(over) => this.side.follow(this.#listener, over), untilRelist]);
      } catch (error) {
        signal.throwIfAborted();
        // A side that can be listed but not watched fails at once, and must not be listed without a pause.
        const hasWorked = this.listing.outage === null && clock.now() - startedAt > retryBounds.maxMs;
        failures = hasWorked ? 1 : failures + 1;
        this.#listener.failed(reasonOf(error));
        await sleep(clock, retryBounds.firstMs + fullJitter(failures, retryBounds, Math.random), signal);
      }
    }
  }

  readonly #listener: Listener<Value> = {
    listed: (entries, isContinued) => {
      this.#heard(true);
      this.#attempts.listed = this.#attempts.begun;
      this.listing.listed(entries, clock.now(), isContinued);
    },
    changed: (entries, removedIds) => {
      this.#heard(entries.length + removedIds.length > 0);
      this.listing.changed(entries, removedIds, clock.now());
    },
    failed: (reason) => {
      if (!this.#hasFailed) this.#logger.warn({ reason }, "side cannot be read");
      if (!this.#hasFailed) this.outages += 1;
      this.#hasFailed = true;
      this.listing.failed(reason, clock.now());
    },
  };

  #heard(isNews: boolean): void {
    if (this.#hasFailed) this.#logger.info({}, "side can be read again");
    if (isNews || this.#hasFailed) for (const bell of this.#bells) bell.ring();
    this.#hasFailed = false;
  }
}

export interface FlowParts<Value> {
  /** Such as `instances in`. */
  readonly name: string;
  readonly source: Followed<Value>;
  readonly target: Followed<Value, Target<Value>>;
  readonly rules: Rules<Value> | Planner<Value>;
  readonly logger: Logger;
  /** Loads what the flow has stored. Both sides are listed anew before. */
  readonly prepare?: (signal: AbortSignal) => Promise<void>;
  /** For rules with `drainedPlaces`. */
  readonly drains?: Drains;
  readonly beforePlan?: (now: number) => void;
  readonly beforeWrite?: (plan: Plan<Value>, signal: AbortSignal) => Promise<void>;
  /** Instead of the target's own. */
  readonly remove?: Target<Value>["remove"];
}

/** One kind of entry, copied in one direction. */
export class Flow<Value> {
  readonly name: string;
  readonly target: Followed<Value, Target<Value>>;
  /** The newest plan that there was. */
  lastPlan: Plan<Value> | null = null;
  /** Null while writes succeed. */
  failure: { readonly since: number; readonly reason: string } | null = null;
  readonly written = { put: 0, remove: 0 };
  readonly #parts: FlowParts<Value>;
  readonly #reconciler: Planner<Value>;
  readonly #logger: Logger;
  readonly #bell = new Bell();

  constructor(parts: FlowParts<Value>) {
    const { name, source, target, rules, logger } = parts;
    this.name = name;
    this.target = target;
    this.#parts = parts;
    this.#reconciler = "plan" in rules ? rules : new Reconciler(source.listing, target.listing, rules);
    this.#logger = logger.child({ flow: name });
    source.ringOnChange(this.#bell);
    target.ringOnChange(this.#bell);
  }

  /** The flow counts as copying until its next plan. */
  replan(): void {
    this.lastPlan = null;
    this.#bell.ring();
  }

  /** What `run` would write now. */
  async preview(signal: AbortSignal): Promise<Plan<Value> | null> {
    await this.#parts.prepare?.(signal);
    await this.#parts.drains?.update(true, signal);
    return this.#plan();
  }

  /** Until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    this.lastPlan = this.failure = null;
    await untilFirstEnds(signal, [(over) => this.#copy(over), (over) => this.keepAlive(over)]);
  }

  /** Removes the marked copies that the target lists, and returns their number. Rejects if one stays. */
  async removeCopies(signal: AbortSignal): Promise<number> {
    const { side } = this.target;
    const listed = this.#reconciler.copies().filter(({ owner }) => owner === "this link");
    const copies = (await side.allCopies?.(signal)) ?? listed;
    for (let start = 0; start < copies.length; start += writesMax) {
      const refusals = await side.remove(copies.slice(start, start + writesMax), signal);
      const index = refusals.findIndex((refusal) => refusal !== null);
      if (index >= 0) throw new Error(`${copies[start + index]?.id} at ${side.name}: ${refusals[index]}`);
    }
    await side.cleanUp?.(signal);
    return copies.length;
  }

  #plan(): Plan<Value> | null {
    this.#parts.beforePlan?.(clock.now());
    return this.#reconciler.plan(clock.now());
  }

  async #copy(signal: AbortSignal): Promise<void> {
    const { source, target, prepare } = this.#parts;
    // After an outage, this cluster may come back from a backup. Its older keys must then meet its older ledger.
    const restarts = (): number => (source.side.isHome ? source.outages : 0);
    for (let failures = 0, preparedAt = -1; ;) {
      try {
        while (prepare !== undefined && preparedAt !== restarts()) {
          const at = restarts();
          this.lastPlan = null;
          await Promise.all([source.relist(signal), target.relist(signal)]);
          await prepare(signal);
          preparedAt = at;
        }
        const startedAt = clock.now();
        const plan = this.#plan();
        const planMs = clock.now() - startedAt;
        const { drains } = this.#parts;
        // After the plan, so that it finds every drain that has taken a key out of the target's list.
        if (
          drains &&
          plan &&
          (await drains.update(
            plan.puts.some(({ present }) => !present),
            signal,
          ))
        )
          continue;
        const hasWritten = plan !== null && (await this.#write(plan, signal));
        if (plan !== null) [failures, this.failure] = [0, null];
        // Under constant change, planning takes a quarter of the time at most.
        await sleep(clock, Math.max(10, 3 * planMs), signal);
        const isIdle =
          plan?.pending === 0 && plan.kept.length + plan.skipped.length === 0 && !this.#parts.beforePlan;
        if (!hasWritten)
          await this.#bell.wait(isIdle && !drains?.places.size ? replanMs.idle : replanMs.waiting, signal);
      } catch (error) {
        signal.throwIfAborted();
        const reason = reasonOf(error);
        if (this.failure === null) this.#logger.warn({ reason }, "copies cannot be written");
        this.failure = { since: this.failure?.since ?? clock.now(), reason };
        failures += 1;
        await sleep(clock, retryBounds.firstMs + fullJitter(failures, retryBounds, Math.random), signal);
      }
    }
  }

  /** Returns whether there was anything to write. */
  async #write(plan: Plan<Value>, signal: AbortSignal): Promise<boolean> {
    const { side } = this.target;
    if (plan.kept.length > (this.lastPlan?.kept.length ?? 0))
      this.#logger.warn(
        { copies: plan.kept.length },
        "keeping copies whose originals are missing from a doubtful list",
      );
    this.lastPlan = plan;
    side.watchClosely?.(plan.rivals);
    await this.#parts.beforeWrite?.(plan, signal);
    const puts = plan.puts.slice(0, writesMax);
    const removals = plan.removals.slice(0, writesMax - puts.length);
    if (puts.length > 0) {
      const refusals = await side.put(puts, signal);
      for (const [i, put] of puts.entries()) this.#reconciler.putDone(put, refusals[i] ?? null, clock.now());
      this.written.put += refusals.filter((refusal) => refusal === null).length;
    }
    if (removals.length > 0) {
      const refusals = await (this.#parts.remove?.(removals, signal) ?? side.remove(removals, signal));
      for (const [i, copy] of removals.entries())
        this.#reconciler.removalDone(copy, refusals[i] ?? null, clock.now());
      this.written.remove += refusals.filter((refusal) => refusal === null).length;
    }
    return puts.length + removals.length > 0;
  }

  /** Renews the copies whenever `isNeeded`, also while the source is silent: silence is no removal. */
  async keepAlive(signal: AbortSignal, isNeeded = (): boolean => true): Promise<void> {
    const { side, listing } = this.target;
    for (;;) {
      let pauseMs = listing.entries === null ? 100 : (side.keepAliveMs ?? keepAliveMs);
      const copies = this.#reconciler.copies().filter(({ owner }) => owner === "this link");
      try {
        if (copies.length > 0 && isNeeded()) await side.keepAlive?.(copies, signal);
      } catch (error) {
        signal.throwIfAborted();
        this.#logger.debug({ reason: reasonOf(error) }, "copies were not renewed");
        pauseMs = retryBounds.maxMs;
      }
      await sleep(clock, pauseMs, signal);
    }
  }
}
