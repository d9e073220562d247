/**
 * One process of a link. Every process follows both sides, so a standby knows what has been removed when it takes over.
 * Only the elected one writes.
 */

import { randomUUID } from "node:crypto";
import { clock, sleep } from "../client/lib/clock.ts";
import { RegistryError } from "../client/errors.ts";
import type { Leadership, Registration } from "../client/registry.ts";
import { answerQuestions } from "./questions.ts";
import { isUntested, missingRights } from "./rights.ts";
import {
  isIncomplete,
  questions,
  type Answers,
  staleMs,
  stateOf,
  type KeysDirection,
  type LinkReport,
} from "../api/diagnosis/links.ts";
import { linksNamespace } from "../base/lib/link-marks.ts";
import type { LinkSample } from "./metrics.ts";
import { doubtEarlierReversal } from "./ledger.ts";
import { LinkError, reasonOf } from "./link-error.ts";
import {
  createRecord,
  readRecord,
  recordFor,
  storeSettings,
  type LinkRecord,
  type StoredRecord,
} from "./record.ts";
import { reportOf, unacknowledgedIn, type WorkerState } from "./report.ts";
import type { LinkSettings } from "./settings.ts";
import { untilFirstEnds } from "./tasks.ts";
import type { LinkContext } from "./context.ts";
import { checkEnds } from "./ends.ts";
import { KnownRegistry } from "./known-registry.ts";
import { Wiring } from "./wiring.ts";

/** A standby takes over within this time after the working process has died. */
export const takeoverMs = 5_000;
const reportMs = 500;
const progressMs = 2_000;
const recordMs = 500;
const rightsMs = { missing: 3_000, complete: 300_000 };

export class LinkProcess {
  readonly #context: LinkContext;
  readonly #settings: LinkSettings;
  #wiring: Wiring | null = null;
  #leadership: Leadership | null = null;
  #keysDirection: KeysDirection = "in";
  #missingRights: readonly string[] | null = null;
  #acknowledged: ReadonlySet<string> = new Set();
  #answers: Answers = {};
  readonly #epochAtZero = Date.now() - clock.now();

  constructor(context: LinkContext, settings: LinkSettings) {
    this.#context = context;
    this.#settings = settings;
  }

  /** Resolves after the signal has aborted, and leaves the copies. Rejects if the link cannot run as it is set up. */
  async run(signal: AbortSignal): Promise<void> {
    const { name, registry } = this.#context;
    let registration: Registration | undefined;
    try {
      const record = await this.#patiently(signal, async () => {
        await checkEnds(
          this.#context,
          this.#settings,
          (await readRecord(registry, name, signal))?.settings,
          signal,
        );
        await doubtEarlierReversal(registry, name, signal);
        await createRecord(registry, name, await recordFor(registry, name, this.#settings, signal), signal);
        // Another process may have created it first.
        return recordFor(registry, name, this.#settings, signal);
      });
      const wiring = (this.#wiring = new Wiring(this.#context, record));
      const id = `process-${randomUUID().slice(0, 8)}`;
      const own = await registry.register({
        namespace: linksNamespace,
        service: name,
        id,
        ttlMs: 10_000,
      });
      registration = own;
      const known = new KnownRegistry(this.#context, this.#settings, wiring);
      await untilFirstEnds(signal, [
        ...wiring.sides.map((side) => (over: AbortSignal) => side.follow(over)),
        (over) => this.#takeTurns(wiring, record, known, over),
        (over) => known.remember(() => this.#leadership !== null, over),
        (over) => this.#report(wiring, own, over),
      ]);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      this.#wiring?.close();
      await Promise.all([registration?.close(), this.#leadership?.close()]);
    }
  }

  sample(): LinkSample {
    const now = clock.now();
    const sinceInMs = (failure: { readonly since: number } | null): number => now - (failure?.since ?? now);
    const wiring = this.#wiring;
    const report = wiring === null || this.#leadership === null ? null : this.#reportOf(wiring);
    return {
      isWorking: report !== null,
      sides: (wiring?.sides ?? []).map(({ side, listing }) => ({
        name: side.name,
        silentMs: sinceInMs(listing.outage),
      })),
      flows: (report?.flows ?? []).map((counts, i) => {
        const { written, failure } = wiring!.flows(this.#keysDirection)[i]!;
        return { ...counts, written, failingMs: sinceInMs(failure) };
      }),
      providersLeft: report?.left?.providers ?? null,
    };
  }

  async #takeTurns(
    wiring: Wiring,
    record: LinkRecord,
    known: KnownRegistry,
    signal: AbortSignal,
  ): Promise<void> {
    const { logger } = this.#context;
    const isHomeSilent = (): boolean =>
      wiring.sides.some(({ side, listing }) => side.isHome && listing.outage !== null);
    for (let hasWorked = false; ; hasWorked = true) {
      // Without a majority here nobody is elected, and the copies in the other registry must not expire meanwhile.
      const renewals = hasWorked ? wiring.markedFlows(({ isHome }) => !isHome) : [];
      await untilFirstEnds(signal, [
        (over) => this.#standBy(known, over),
        ...renewals.map((flow) => (over: AbortSignal) => flow.keepAlive(over, isHomeSilent)),
      ]);
      const leadership = this.#leadership!;
      logger.info({ url: this.#settings.url }, "working");
      try {
        await this.#work(wiring, record, AbortSignal.any([signal, leadership.signal]));
      } catch (error) {
        if (signal.aborted || !leadership.signal.aborted) throw error;
      }
      this.#leadership = null;
    }
  }

  /** Until this process is elected. */
  async #standBy(known: KnownRegistry, signal: AbortSignal): Promise<void> {
    const { name, registry, logger } = this.#context;
    while (this.#leadership === null) {
      await this.#patiently(signal, () => known.untilRecognized(signal));
      logger.info({}, "standing by");
      const leadership = await registry.elect(name, { namespace: linksNamespace, ttlMs: takeoverMs, signal });
      try {
        // The name may have gone to another registry meanwhile.
        if (await this.#patiently(signal, () => known.mayWork(signal))) this.#leadership = leadership;
      } finally {
        if (this.#leadership === null) await leadership.close();
      }
    }
  }

  async #work(wiring: Wiring, record: LinkRecord, signal: AbortSignal): Promise<void> {
    const { name, registry, logger } = this.#context;
    const read = async (over: AbortSignal): Promise<StoredRecord> => {
      const stored = await this.#patiently(over, () => readRecord(registry, name, over));
      if (stored?.mark !== record.mark) throw new LinkError(`The link ${name} was removed.`);
      this.#acknowledged = new Set(stored.acknowledged);
      return { ...stored, settings: record.settings };
    };
    let latest = await read(signal);
    await this.#patiently(signal, () => storeSettings(registry, name, record, signal));
    const untilReversed = async (over: AbortSignal): Promise<void> => {
      do {
        await sleep(clock, recordMs, over);
        latest = await read(over);
      } while (latest.keysDirection === this.#keysDirection);
      logger.info({}, "persistent keys were reversed");
    };
    const answering = questions.map(
      (question) => (over: AbortSignal) =>
        answerQuestions(
          question,
          this.#context,
          () => latest,
          (answer) => (this.#answers = { ...this.#answers, ...answer }),
          over,
        ),
    );
    const copy = async (working: AbortSignal): Promise<void> => {
      for (;;) {
        this.#keysDirection = latest.keysDirection;
        await untilFirstEnds(working, [
          untilReversed,
          (over) => this.#testRights(wiring, latest, over),
          ...wiring.flows(this.#keysDirection).map((flow) => (over: AbortSignal) => flow.run(over)),
        ]);
      }
    };
    await untilFirstEnds(signal, [copy, ...answering]);
  }

  /** A right may be granted, or taken away, while the link runs. */
  async #testRights(wiring: Wiring, record: LinkRecord, signal: AbortSignal): Promise<void> {
    for (this.#missingRights = null; ;) {
      const missing = await missingRights(
        this.#context,
        wiring.sides.map(({ side }) => side),
        record,
        signal,
      );
      signal.throwIfAborted();
      for (const reason of missing)
        if (this.#missingRights?.includes(reason) !== true)
          this.#context.logger.warn({ reason }, "a right is missing");
      // No registry reports the entries that a new right makes visible.
      if (this.#missingRights?.some((reason) => !isUntested(reason) && !missing.includes(reason))) {
        await Promise.all(wiring.sides.map((side) => side.relist(signal)));
        for (const flow of wiring.flows(this.#keysDirection)) flow.replan();
      }
      this.#missingRights = missing;
      await sleep(clock, missing.length > 0 ? rightsMs.missing : rightsMs.complete, signal);
    }
  }

  async #report(wiring: Wiring, registration: Registration, signal: AbortSignal): Promise<void> {
    const { logger } = this.#context;
    let registered = "";
    let [hasBeenInSync, hasBeenIncomplete, loggedAt] = [false, false, clock.now()];
    for (; ; await sleep(clock, reportMs, signal)) {
      const report = this.#leadership && this.#reportOf(wiring);
      const isStale =
        report?.failures.some(({ since }) => this.#epochAtZero + clock.now() - since > staleMs) === true;
      const metadata = {
        report: report ? JSON.stringify(report) : "",
        unacknowledged: report ? unacknowledgedIn(wiring, this.#workerState).join(",") : "",
        term: String(this.#leadership?.token ?? 0),
        ...Object.fromEntries(
          Object.entries(this.#answers).map(([question, answer]) => [question, JSON.stringify(answer)]),
        ),
      };
      const status = isStale ? "down" : report !== null && isIncomplete(report) ? "starting" : "up";
      const change = { status, metadata } as const;
      if (JSON.stringify(change) === registered) continue;
      if (report !== null && !hasBeenInSync) {
        const sum = (field: "copies" | "pending" | "skipped"): number =>
          report.flows.reduce((all, flow) => all + (flow[field] ?? 0), 0);
        const counts = { copies: sum("copies"), pending: sum("pending"), skipped: sum("skipped") };
        const state = stateOf(report);
        hasBeenInSync = state === "in sync";
        if (hasBeenInSync) logger.info(counts, "in sync");
        else if (state === "incomplete" && !hasBeenIncomplete) {
          logger.warn(counts, "incomplete");
          hasBeenIncomplete = true;
        } else if (counts.pending > 0 && clock.now() - loggedAt >= progressMs) {
          logger.info(counts, "copying");
          loggedAt = clock.now();
        }
      }
      // After a failure, either report may be listed.
      registered = "";
      try {
        await registration.update(change, { signal });
        registered = JSON.stringify(change);
      } catch (error) {
        logger.debug({ reason: reasonOf(error) }, "report was not registered");
      }
    }
  }

  get #workerState(): WorkerState {
    return {
      keysDirection: this.#keysDirection,
      missingRights: this.#missingRights,
      acknowledged: this.#acknowledged,
    };
  }

  #reportOf(wiring: Wiring): LinkReport {
    return reportOf(wiring, this.#workerState, (time) => Math.round(this.#epochAtZero + time));
  }

  /** Repeats a call to this cluster until it responds. */
  async #patiently<Result>(signal: AbortSignal, call: () => Promise<Result>): Promise<Result> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await call();
      } catch (error) {
        if (!(error instanceof RegistryError) || !error.retryable) throw error;
        if (attempt === 1) this.#context.logger.warn({ reason: error.message }, "waiting for the cluster");
        await sleep(clock, 1_000, signal);
      }
    }
  }
}
