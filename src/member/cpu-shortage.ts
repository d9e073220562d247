/**
 * Notices that this member is short of CPU: its event loop is late for most of the time. No single lag shows that,
 * because a container's CPU limit pauses the process for less than 100 ms at a time.
 */

import type { ReadinessCheck } from "../api/types.ts";
import type { Logger } from "../base/observability/logger.ts";
import type { Lag } from "../cluster/runtime/event-loop.ts";
import type { RequestCounts } from "../serving/clients/request-counts.ts";

const sampleMs = 1_000;
const lateShare = 0.5;
/** A shortage begins and ends after this many samples in a row, so that one pause does not count. */
const samplesInRow = 5;

export class CpuShortage {
  readonly #id: string;
  readonly #logger: Logger;
  readonly #requests: RequestCounts;
  #sample = { lagMs: 0, elapsedMs: 0 };
  #isShort = false;
  #contrarySamples = 0;

  constructor(id: string, logger: Logger, requests: RequestCounts) {
    this.#id = id;
    this.#logger = logger;
    this.#requests = requests;
  }

  /** For every probe of the event loop. */
  probed({ lagMs, elapsedMs }: Omit<Lag, "workMs">): void {
    const sample = this.#sample;
    sample.lagMs += lagMs;
    sample.elapsedMs += elapsedMs;
    if (sample.elapsedMs < sampleMs) return;
    this.#sample = { lagMs: 0, elapsedMs: 0 };
    const isLate = sample.lagMs >= lateShare * sample.elapsedMs;
    this.#contrarySamples = isLate === this.#isShort ? 0 : this.#contrarySamples + 1;
    if (this.#contrarySamples < samplesInRow) return;
    [this.#isShort, this.#contrarySamples] = [isLate, 0];
    if (!isLate) return this.#logger.info({}, "CPU is sufficient again");
    const { perSecond, token, address } = this.#requests.report();
    this.#logger.warn(
      {
        requestsPerSecond: perSecond,
        ...(token !== null && { busiestToken: token.name, tokenPercent: token.percent }),
        ...(address !== null && { busiestAddress: address.name, addressPercent: address.percent }),
      },
      "short of CPU",
    );
  }

  /** The member stays ready. */
  checks(): readonly ReadinessCheck[] {
    const detail = `the process of ${this.#id} is short of CPU`;
    return this.#isShort ? [{ name: "cpu", ok: true, detail, code: "member_slow", member: this.#id }] : [];
  }
}
