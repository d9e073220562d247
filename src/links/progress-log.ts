/** The log lines of a link's process until it is in sync for the first time. */

import { stateOf, type LinkReport } from "../api/diagnosis/links.ts";
import type { Logger } from "../base/observability/logger.ts";
import { clock } from "../client/lib/clock.ts";

const progressMs = 2_000;

export class ProgressLog {
  readonly #logger: Logger;
  #hasBeenInSync = false;
  #hasBeenIncomplete = false;
  #loggedAt = clock.now();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  note(report: LinkReport): void {
    if (this.#hasBeenInSync) return;
    const sum = (field: "copies" | "pending" | "skipped"): number =>
      report.flows.reduce((all, flow) => all + (flow[field] ?? 0), 0);
    const counts = { copies: sum("copies"), pending: sum("pending"), skipped: sum("skipped") };
    const state = stateOf(report);
    if (state === "in sync") {
      this.#logger.info(counts, "in sync");
      this.#hasBeenInSync = true;
    } else if (state === "incomplete" && !this.#hasBeenIncomplete) {
      this.#logger.warn(counts, "incomplete");
      this.#hasBeenIncomplete = true;
    } else if (counts.pending > 0 && clock.now() - this.#loggedAt >= progressMs) {
      this.#logger.info(counts, "copying");
      this.#loggedAt = clock.now();
    }
  }
}
