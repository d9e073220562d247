/** Reports the state `short_of_cpu`: in the log, with the busiest client, and as a warning among the readiness checks. */

import { isIn, type Figures } from "../api/diagnosis/condition.ts";
import type { ReadinessCheck } from "../api/types.ts";
import type { Logger } from "../base/observability/logger.ts";
import type { RequestCounts } from "../serving/clients/request-counts.ts";

export class CpuShortage {
  readonly #id: string;
  readonly #logger: Logger;
  readonly #requests: RequestCounts;
  #isShort = false;

  constructor(id: string, logger: Logger, requests: RequestCounts) {
    this.#id = id;
    this.#logger = logger;
    this.#requests = requests;
  }

  update(figures: Figures): void {
    if (isIn("short_of_cpu", figures) === this.#isShort) return;
    this.#isShort = !this.#isShort;
    if (!this.#isShort) return this.#logger.info({}, "CPU is sufficient again");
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
