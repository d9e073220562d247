/**
 * When a leader that is not fit to lead may try again to transfer leadership, and to whom first.
 *
 * After a transfer it waits long, so that members that are slow in turns do not pass leadership back and
 * forth. After an attempt that failed it tries again soon, with another member first. But each attempt delays
 * clients' writes by up to an election timeout, so every further failure doubles the pause.
 */

import { backoffMs } from "../../../base/lib/backoff.ts";
import type { NodeId } from "../../raft/types.ts";

/** The pause after a transfer, and the longest pause after failures, milliseconds. */
export const transferPauseMs = 60_000;

/** The pause after the first failure, in shortest election timeouts. */
const retryPauseTimeouts = 5;

/** How long a failure counts against a member, milliseconds. */
export const failureCountsMs = 300_000;

export interface Pause {
  /** Since the last attempt. */
  readonly sinceMs: number;
  /** How long this has to be. */
  readonly pauseMs: number;
}

export class TransferAttempts {
  readonly #retryPauseMs: number;
  #last: { readonly to: NodeId; readonly atMs: number; readonly hasFailed: boolean } | null = null;
  #failures: readonly { readonly to: NodeId; readonly atMs: number }[] = [];

  /** `electionMs`: the shortest election timeout. */
  constructor(electionMs: number) {
    this.#retryPauseMs = retryPauseTimeouts * electionMs;
  }

  begun(to: NodeId, nowMs: number): void {
    this.#last = { to, atMs: nowMs, hasFailed: false };
  }

  /** Raft has given up a transfer. It counts if it was to the member of the last attempt. */
  failed(to: NodeId, nowMs: number): void {
    if (this.#last?.to !== to || this.#last.hasFailed) return;
    this.#last = { to, atMs: nowMs, hasFailed: true };
    this.#failures = [...this.#recentFailures(nowMs), { to, atMs: nowMs }];
  }

  pause(nowMs: number): Pause {
    if (this.#last === null) return { sinceMs: Infinity, pauseMs: 0 };
    const sinceMs = nowMs - this.#last.atMs;
    if (!this.#last.hasFailed) return { sinceMs, pauseMs: transferPauseMs };
    const failures = Math.max(1, this.#recentFailures(this.#last.atMs).length);
    return { sinceMs, pauseMs: backoffMs(failures, { firstMs: this.#retryPauseMs, maxMs: transferPauseMs }) };
  }

  /** Groups to try in turn: the members with the fewest failures, then also those with more. */
  preferred<T extends { readonly id: NodeId }>(
    candidates: readonly T[],
    nowMs: number,
  ): readonly (readonly T[])[] {
    const failures = this.#recentFailures(nowMs);
    const countOf = ({ id }: T): number => failures.filter(({ to }) => to === id).length;
    const counts = [...new Set(candidates.map(countOf))].toSorted((a, b) => a - b);
    return counts.map((most) => candidates.filter((candidate) => countOf(candidate) <= most));
  }

  #recentFailures(nowMs: number): readonly { readonly to: NodeId; readonly atMs: number }[] {
    return this.#failures.filter(({ atMs }) => nowMs - atMs < failureCountsMs);
  }
}
