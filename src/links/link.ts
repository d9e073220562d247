/**
 * One process of a link. Every process follows both sides, so a standby knows what has been removed when it takes over.
 * Only the elected one writes, through its `Worker`.
 *
 * For example, the processes A and B run the same link:
 *
 *    0 s  Both check the two registries, register themselves, and begin to follow the sides. Both stand by.
 *    1 s  A is elected, and works: it copies, and its registration carries its report.
 *   60 s  This cluster loses its majority. Within 5 s, A's leadership ends, and A stops copying.
 *         A stands by again. It still renews its copies in the other registry, which would otherwise expire.
 *   90 s  The cluster is back, and B is elected. B has followed both sides all the time, so it copies only the difference.
 *
 * The tasks of a process, each of which stops when the task above it does:
 *
 *   run ─┬─ follow each side
 *        ├─ remember which registry the other side is
 *        ├─ publish the report
 *        └─ stand by, work, stand by, and so on
 */

import { randomUUID } from "node:crypto";
import { clock, sleep } from "../client/lib/clock.ts";
import type { Leadership, Registration } from "../client/registry.ts";
import { isIncomplete, staleMs, type LinkReport } from "../api/diagnosis/links.ts";
import { linksNamespace } from "../base/lib/link-marks.ts";
import type { LinkSample } from "./metrics.ts";
import { doubtEarlierReversal } from "./ledger.ts";
import { reasonOf } from "./link-error.ts";
import { ProgressLog } from "./progress-log.ts";
import { createRecord, readRecord, recordFor, type LinkRecord } from "./record.ts";
import { reportOf, unacknowledgedIn } from "./report.ts";
import type { LinkSettings } from "./settings.ts";
import { patiently, untilFirstEnds } from "./tasks.ts";
import type { LinkContext } from "./context.ts";
import { checkEnds } from "./ends.ts";
import { KnownRegistry } from "./known-registry.ts";
import { Wiring } from "./wiring.ts";
import { Worker } from "./worker.ts";

/** A standby takes over within this time after the working process has died. */
export const takeoverMs = 5_000;
const reportMs = 500;

export class LinkProcess {
  readonly #context: LinkContext;
  readonly #settings: LinkSettings;
  /** Null until the link's record is read. */
  #worker: Worker | null = null;
  /** Null while this process stands by. */
  #leadership: Leadership | null = null;
  /** Turns a time of the monotonic clock into one of the wall clock. */
  readonly #epochAtZero = Date.now() - clock.now();

  constructor(context: LinkContext, settings: LinkSettings) {
    this.#context = context;
    this.#settings = settings;
  }

  /** Resolves after the signal has aborted, and leaves the copies. Rejects if the link cannot run as it is set up. */
  async run(signal: AbortSignal): Promise<void> {
    const { name, registry, logger } = this.#context;
    let registration: Registration | undefined;
    try {
      const record = await patiently(logger, signal, () => this.#openRecord(signal));
      const wiring = new Wiring(this.#context, record);
      const worker = (this.#worker = new Worker(this.#context, wiring, record));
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
        (over) => this.#workWhenElected(worker, known, over),
        (over) => known.remember(() => this.#leadership !== null, over),
        (over) => this.#publishReports(worker, own, over),
      ]);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      this.#worker?.wiring.close();
      await Promise.all([registration?.close(), this.#leadership?.close()]);
    }
  }

  sample(): LinkSample {
    const now = clock.now();
    const sinceInMs = (failure: { readonly since: number } | null): number => now - (failure?.since ?? now);
    const worker = this.#worker;
    const report = worker && this.#reportOf(worker);
    return {
      isWorking: report !== null,
      sides: (worker?.wiring.sides ?? []).map(({ side, listing }) => ({
        name: side.name,
        silentMs: sinceInMs(listing.outage),
      })),
      flows: (report?.flows ?? []).map((counts, i) => {
        const { written, failure } = worker!.flows[i]!;
        return { ...counts, written, failingMs: sinceInMs(failure) };
      }),
      providersLeft: report?.left?.providers ?? null,
    };
  }

  /** Checks both registries, and creates the link's record unless it exists. */
  async #openRecord(signal: AbortSignal): Promise<LinkRecord> {
    const { name, registry } = this.#context;
    const stored = await readRecord(registry, name, signal);
    await checkEnds(this.#context, this.#settings, stored?.settings, signal);
    await doubtEarlierReversal(registry, name, signal);
    await createRecord(registry, name, await recordFor(registry, name, this.#settings, signal), signal);
    // Another process may have created it first.
    return recordFor(registry, name, this.#settings, signal);
  }

  async #workWhenElected(worker: Worker, known: KnownRegistry, signal: AbortSignal): Promise<void> {
    const { logger } = this.#context;
    const { wiring } = worker;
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
        await worker.run(AbortSignal.any([signal, leadership.signal]));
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
      await patiently(logger, signal, () => known.untilRecognized(signal));
      logger.info({}, "standing by");
      const leadership = await registry.elect(name, { namespace: linksNamespace, ttlMs: takeoverMs, signal });
      try {
        // The name may have gone to another registry meanwhile.
        if (await patiently(logger, signal, () => known.mayWork(signal))) this.#leadership = leadership;
      } finally {
        if (this.#leadership === null) await leadership.close();
      }
    }
  }

  /** Keeps the registration of this process equal to its report. The commands and the console read it there. */
  async #publishReports(worker: Worker, registration: Registration, signal: AbortSignal): Promise<void> {
    const { logger } = this.#context;
    const progress = new ProgressLog(logger);
    for (let published = ""; ; await sleep(clock, reportMs, signal)) {
      const report = this.#reportOf(worker);
      const change = { status: this.#statusOf(report), metadata: this.#metadataOf(worker, report) };
      if (JSON.stringify(change) === published) continue;
      if (report !== null) progress.note(report);
      // After a failure, either report may be listed.
      published = "";
      try {
        await registration.update(change, { signal });
        published = JSON.stringify(change);
      } catch (error) {
        logger.debug({ reason: reasonOf(error) }, "report was not registered");
      }
    }
  }

  /** Null while this process stands by. */
  #reportOf(worker: Worker): LinkReport | null {
    if (this.#leadership === null) return null;
    return reportOf(worker.wiring, worker.state, (time) => Math.round(this.#epochAtZero + time));
  }

  #statusOf(report: LinkReport | null): "up" | "starting" | "down" {
    if (report === null) return "up";
    const now = this.#epochAtZero + clock.now();
    if (report.failures.some(({ since }) => now - since > staleMs)) return "down";
    return isIncomplete(report) ? "starting" : "up";
  }

  #metadataOf(worker: Worker, report: LinkReport | null): Record<string, string> {
    return {
      report: report ? JSON.stringify(report) : "",
      unacknowledged: report ? unacknowledgedIn(worker.wiring, worker.state).join(",") : "",
      term: String(this.#leadership?.token ?? 0),
      ...Object.fromEntries(
        Object.entries(worker.answers).map(([question, answer]) => [question, JSON.stringify(answer)]),
      ),
    };
  }
}
