/** The limits that requests of all protocols share. README.md says what each is for. */

import type { Thresholds } from "../../api/diagnosis/condition.ts";
import type { LagMeter } from "../../cluster/replica/condition/lag.ts";
import type { Metrics } from "../metrics/metrics.ts";
import { priorities, type Priority } from "../policy.ts";
import { AcceptQueues } from "./accept-queues.ts";
import { Admission, allListsRefusedFrom, defaultAdmissionLimits, type AdmissionLimits } from "./admission.ts";
import { BodyMemory } from "./body-memory.ts";
import { Pressure } from "./pressure.ts";
import { noRates, RateLimits, type Rates } from "./rate-limits.ts";
import { Turns } from "./turns.ts";
import { Waiting } from "./waiting.ts";

export interface OverloadOptions {
  readonly metrics: Metrics;
  readonly admissionLimits?: AdmissionLimits;
  readonly thresholds?: Thresholds;
  /** The request bodies that are held at a time, bytes. Requests of high priority have a separate, equal budget. */
  readonly bodyBytesMax?: number;
  /** For each token and each address. */
  readonly rates?: Rates;
}

export const bodyBytesMaxDefault = 128 * 1024 * 1024;

export class Overload {
  readonly acceptQueues = new AcceptQueues();
  readonly turns = new Turns(this.acceptQueues);
  readonly pressure: Pressure;
  readonly admission: Admission;
  readonly waiting: Waiting;
  readonly rateLimits: RateLimits;
  readonly datagramRateLimits: RateLimits;
  readonly #partTurns = new Turns(this.acceptQueues);
  readonly #writeWaitMs: () => number;
  readonly #bodyMemory: { readonly high: BodyMemory; readonly others: BodyMemory };

  /** `writeWaitMs`: how long a registration waits at present before it is sent to the leader. */
  constructor(options: OverloadOptions, lag: LagMeter, writeWaitMs: () => number, random: () => number) {
    const { metrics, bodyBytesMax = bodyBytesMaxDefault } = options;
    this.#writeWaitMs = writeWaitMs;
    this.pressure = new Pressure(lag, () => this.#pressingWaitMs, options.thresholds);
    const limits = options.admissionLimits ?? defaultAdmissionLimits;
    this.admission = new Admission(limits, this.pressure, (priority) => metrics.rejected(priority), random);
    this.waiting = new Waiting(limits.requestsMax, random);
    this.rateLimits = new RateLimits(options.rates ?? noRates);
    this.datagramRateLimits = new RateLimits(options.rates ?? noRates);
    this.#bodyMemory = { high: new BodyMemory(bodyBytesMax), others: new BodyMemory(bodyBytesMax) };
    for (const priority of priorities) metrics.rejected(priority, 0);
  }

  /**
   * Resolves when the next part of a large request with high priority may begin. Parts have their own queue, because
   * under overload each part would wait up to a second behind the other requests.
   */
  nextPart(): Promise<void> | undefined {
    return this.#partTurns.resume("registration");
  }

  get requestWaitMs(): number {
    return Math.max(this.turns.waitMs, this.turns.listWaitMs, this.#writeWaitMs());
  }

  /**
   * Watches on open streams wait instead of being refused, so their queue may stay long at any pressure. Refusing
   * registrations for that queue would keep out the providers that have given up a lease.
   */
  get #pressingWaitMs(): number {
    if (this.pressure.level < allListsRefusedFrom) return this.requestWaitMs;
    return Math.max(this.turns.waitMs, this.#writeWaitMs());
  }

  /** A request that waits keeps its body. Such bodies must not crowd out those of other clients. */
  get hasMemoryForWaiting(): boolean {
    return !this.#bodyMemory.high.isHalfFull && !this.#bodyMemory.others.isHalfFull;
  }

  /** Renewals and other requests of high priority have their own, so that they always fit. */
  bodyMemory(priority: Priority): BodyMemory {
    return this.#bodyMemory[priority === "high" ? "high" : "others"];
  }
}
