/**
 * Decides why a client has closed its connection. Usually its process has ended. But a client also gives up on a member
 * that is slow or unavailable, and then registers at another member.
 */

import { RollcallError, type ErrorCode } from "../../../base/lib/errors.ts";
import type { Core } from "../../../serving/contract.ts";

/** Clients give up a request after this time. Java's does not cancel its call then. */
export const clientTimeoutMs = 3_000;

/**
 * A client's wait is the time of its request here, plus any pause of this process. So after a timeout, at least one of
 * the two is this long.
 */
const slowMs = clientTimeoutMs / 2;

/** For this long after a failed request, a client that disconnects is expected at another member. */
const movesWithinMs = 3_000;

/** The refusals that are the fault of the member or the cluster. */
const failures: readonly ErrorCode[] = ["unavailable", "no_leader", "overloaded", "commit_timeout"];

/** The requests of one client. */
export class RequestOutcomes {
  readonly #core: Core;
  /** The requests that have no response yet, the oldest first. */
  readonly #pending = new Set<{ readonly sinceMs: number }>();
  #failedAtMs = Number.NEGATIVE_INFINITY;

  constructor(core: Core) {
    this.#core = core;
  }

  /** Runs a request, and notes whether it was slow or failed. */
  async record<Response>(handle: () => Promise<Response>): Promise<Response> {
    const request = { sinceMs: performance.now() };
    this.#pending.add(request);
    try {
      return await handle();
    } catch (error) {
      if (error instanceof RollcallError && failures.includes(error.code))
        this.#failedAtMs = performance.now();
      throw error;
    } finally {
      this.#pending.delete(request);
      if (performance.now() - request.sinceMs > slowMs) this.#failedAtMs = performance.now();
    }
  }

  get hasReasonToMove(): boolean {
    const nowMs = performance.now();
    const [oldest] = this.#pending;
    return (
      (oldest !== undefined && nowMs - oldest.sinceMs > slowMs) ||
      nowMs - this.#failedAtMs <= movesWithinMs ||
      this.#core.recentPauseMs > slowMs
    );
  }
}
