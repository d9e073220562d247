/**
 * Renews leases. Renewals that arrive within a few milliseconds are replicated together, as one command that holds
 * only incarnations. While a batch is in flight, the next one collects for up to `renewalWindowMs`, and otherwise for
 * 1 ms. So a busy member sends few and large ones, and an idle one responds fast.
 *
 * This member looks up each incarnation in its own registry. A renewal without a valid one is sent by the instance's
 * name instead, because only the registry, when it applies the command, can say whether the instance is gone or was
 * replaced.
 */

import { Bag, type InBag } from "../../../base/lib/bag.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import type { Command, CommandResult, Renew } from "../../../state/machine/commands.ts";
import type { Applier } from "../driver/applier.ts";
import type { Renewal, RenewalResult } from "../registry-member.ts";
import type { ReplicaOptions } from "../settings.ts";
import type { WriteResponse } from "./write-queue.ts";
import type { Writes } from "./writes.ts";

/** A renewal that has no response yet. It is sent together with others, but has its own deadline. */
interface OpenRenewal extends InBag {
  readonly renewal: Renewal | LeaseRenewal;
  readonly startedMs: number;
  readonly deadlineMs: number;
  readonly isAbandoned: (() => boolean) | undefined;
  readonly respond: (result: RenewalResult) => void;
}

/** A renewal of a lease that does not belong to an instance. */
interface LeaseRenewal {
  readonly lease: string;
}

interface CollectedRenewal {
  readonly incarnation: number;
  readonly open: OpenRenewal;
}

/** How long a batch grows when none is in flight: the clients of the last one renew at about the same time. */
const gatherMs = 1;

export class Renewals {
  readonly #options: ReplicaOptions;
  readonly #applier: Applier;
  readonly #writes: Writes;
  readonly #open = new Bag<OpenRenewal>();
  #collected: CollectedRenewal[] = [];
  #batchesUnderWay = 0;

  constructor(options: ReplicaOptions, applier: Applier, writes: Writes) {
    this.#options = options;
    this.#applier = applier;
    this.#writes = writes;
  }

  get openCount(): number {
    return this.#open.size;
  }

  /** Renews one lease. `respond` is called once, when the renewal is committed or its time is over. */
  renew(
    renewal: Renewal | LeaseRenewal,
    timeoutMs: number,
    respond: (result: RenewalResult) => void,
    isAbandoned?: () => boolean,
  ): void {
    const startedMs = this.#options.ports.clock.monotonicMs();
    const open = { renewal, startedMs, deadlineMs: startedMs + timeoutMs, isAbandoned, respond, place: -1 };
    if (this.#open.size >= this.#options.settings.openRenewalsMax)
      return this.#finish(open, failedRenewal(tooManyOpen(this.#open.size)));
    this.#open.add(open);
    const incarnation = this.#incarnationOf(renewal);
    if (incarnation === null) this.#renewByName(open);
    else this.#collect({ incarnation, open });
  }

  /** Null if only the registry can tell what the renewal does when it applies it. */
  #incarnationOf(renewal: Renewal | LeaseRenewal): number | null {
    const { registry } = this.#applier;
    if ("lease" in renewal) return registry.lease(renewal.lease)?.incarnation ?? null;
    const incarnation = registry.instance(renewal.key)?.incarnation ?? null;
    const isCurrent = incarnation === (renewal.incarnation ?? incarnation) && renewal.status === null;
    return isCurrent ? incarnation : null;
  }

  /** Ends renewals whose time is over. They may still be committed. */
  expire(nowMs: number): void {
    for (const open of this.#open) {
      if (open.deadlineMs > nowMs) continue;
      const detail = "the renewal was not committed in time; it may still be. Renew again";
      this.#respond(open, failedRenewal(new RollcallError("commit_timeout", detail, { outcome: "unknown" })));
    }
  }

  /** Submits the collected renewals now, so that the next write does not overtake them. */
  flush(): void {
    if (this.#collected.length > 0) this.#submitCollected();
  }

  #collect(collected: CollectedRenewal): void {
    const { renewalsPerCommandMax, renewalWindowMs } = this.#options.settings;
    this.#collected.push(collected);
    if (this.#collected.length >= renewalsPerCommandMax) this.#submitCollected();
    else if (this.#collected.length === 1)
      this.#submitWithin(this.#batchesUnderWay === 0 ? gatherMs : renewalWindowMs);
  }

  #submitWithin(ms: number): void {
    const { settings, ports } = this.#options;
    const batch = this.#collected;
    ports.scheduler.after(Math.min(ms, settings.renewalWindowMs), () => {
      if (this.#collected === batch) this.#submitCollected();
    });
  }

  #submitCollected(): void {
    const collected = this.#collected;
    this.#collected = [];
    this.#batchesUnderWay += 1;
    const deadlineMs = collected.reduce((latest, { open }) => Math.max(latest, open.deadlineMs), 0);
    const incarnations = collected.map(({ incarnation }) => incarnation);
    const command: Command = { kind: "renew", incarnations, ...this.#loadsOf(collected) };
    this.#submit(command, { deadlineMs, isAbandoned: undefined }, (response) => {
      this.#batchesUnderWay -= 1;
      this.#batchEnded(collected, response);
      if (this.#batchesUnderWay === 0 && this.#collected.length > 0) this.#submitWithin(gatherMs);
    });
  }

  #loadsOf(collected: readonly CollectedRenewal[]): Pick<Renew, "loadPercents"> {
    const loadPercents = collected.map(({ open: { renewal } }) =>
      "lease" in renewal ? null : (renewal.loadPercent ?? null),
    );
    return loadPercents.some((load) => load !== null) ? { loadPercents } : {};
  }

  #batchEnded(collected: readonly CollectedRenewal[], response: WriteResponse): void {
    if (response.kind === "error") {
      for (const { open } of collected) this.#respond(open, failedRenewal(response.error));
      return;
    }
    const ttls = ttlsOf(response.result);
    collected.forEach(({ incarnation, open }, position) => {
      const ttlMs = ttls[position] ?? 0;
      if (ttlMs > 0) this.#respond(open, { ok: true, incarnation, ttlMs });
      else if (this.#open.has(open)) this.#renewByName(open);
    });
  }

  #renewByName(open: OpenRenewal): void {
    const command = this.#byName(open.renewal);
    this.#submit(command, open, (response) => this.#respond(open, renewalResult(response)));
  }

  #byName(renewal: Renewal | LeaseRenewal): Command {
    if ("lease" in renewal) return { kind: "renewLease", id: renewal.lease };
    const { key, incarnation, status, loadPercent } = renewal;
    const load = loadPercent !== undefined ? { loadPercent } : {};
    return { kind: "renewOne", ...key, incarnation, status, ...load };
  }

  #submit(
    command: Command,
    { deadlineMs, isAbandoned }: Pick<OpenRenewal, "deadlineMs" | "isAbandoned">,
    respond: (response: WriteResponse) => void,
  ): void {
    const timeoutMs = deadlineMs - this.#options.ports.clock.monotonicMs();
    const options = { timeoutMs, idempotencyKey: null, by: null, isClientWrite: false, isAbandoned };
    this.#writes.submit(command, options, respond);
  }

  /** Responds to a renewal, unless its time was over before. */
  #respond(open: OpenRenewal, result: RenewalResult): void {
    if (this.#open.delete(open)) this.#finish(open, result);
  }

  #finish(open: OpenRenewal, result: RenewalResult): void {
    const { observer, ports } = this.#options;
    const durationMs = ports.clock.monotonicMs() - open.startedMs;
    observer.writeEnded("renew", result.ok ? "committed" : "failed", durationMs);
    open.respond(result);
  }
}

function ttlsOf(result: CommandResult): readonly number[] {
  return result.ok && result.kind === "renew" ? result.ttlsMs : [];
}

function renewalResult(response: WriteResponse): RenewalResult {
  if (response.kind === "error") return failedRenewal(response.error);
  const { result } = response;
  if (!result.ok) return failedRenewal(new RollcallError(result.code, result.detail));
  if (result.kind === "renewOne" || result.kind === "renewLease")
    return { ok: true, incarnation: result.incarnation, ttlMs: result.ttlMs };
  return failedRenewal(new RollcallError("internal", `a renewal was answered as a ${result.kind}`));
}

function failedRenewal(error: RollcallError): RenewalResult {
  const { code, message: detail, outcome, retryAfterMs } = error;
  return { ok: false, code, detail, outcome, retryAfterMs };
}

function tooManyOpen(open: number): RollcallError {
  const detail = `${open} renewals are in progress on this member already; renew again soon, or at another member`;
  return new RollcallError("overloaded", detail, { retryAfterMs: 500 });
}
