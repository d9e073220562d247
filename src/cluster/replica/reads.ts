/**
 * Decides when this member may serve a read with the requested consistency. The read itself only looks into memory.
 *
 * `local` needs no leader. `linearizable` waits for a read index that a majority has confirmed after the request
 * came, and until this member has applied that index (thesis §6.4). A caller must read the registry in the same turn
 * in which its read is allowed.
 */

import { RollcallError } from "../../base/lib/errors.ts";
import { stalenessUnknownMs } from "../raft/staleness.ts";
import type { Index } from "../raft/types.ts";
import type { Applier } from "./driver/applier.ts";
import type { RaftDriver } from "./driver/raft-driver.ts";
import type { ReadOptions } from "./registry-member.ts";
import type { ReplicaOptions } from "./settings.ts";

/** Null: the read is allowed now. */
type Allowed = (error: RollcallError | null) => void;

interface WaitingRead {
  readonly deadlineMs: number;
  readonly allowed: Allowed;
}

export class Reads {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #applier: Applier;
  readonly #startedAtMs: number;
  /** Linearizable reads that share the next request for a read index. */
  #gathered: WaitingRead[] = [];
  /** Linearizable reads whose read index was asked for, by context. */
  readonly #asked = new Map<number, WaitingRead[]>();
  /** Local reads after a start, until this member has caught up with a leader or has waited long enough. */
  #starting: WaitingRead[] = [];
  #isStarting = true;
  /** Reads that are neither allowed nor refused yet. */
  #waitingCount = 0;
  #nextContext = 1;
  #retryAtMs = 0;

  constructor(options: ReplicaOptions, driver: RaftDriver, applier: Applier) {
    this.#options = options;
    this.#driver = driver;
    this.#applier = applier;
    this.#startedAtMs = options.ports.clock.monotonicMs();
  }

  get isStarting(): boolean {
    return this.#isStarting;
  }

  /** Calls `allowed` once, when the read is allowed or when it is clear that it will not be. */
  allow(options: ReadOptions, allowed: Allowed): void {
    if (this.#waitingCount >= this.#options.settings.waitingReadsMax)
      return allowed(tooManyWaiting(this.#waitingCount));
    const needsOthers =
      options.consistency === "linearizable" || (options.minRevision ?? 0) > this.#applier.registry.revision;
    if (needsOthers && this.#driver.storageFailure !== null)
      return allowed(unavailable("this member's disk failed"));
    this.#waitingCount += 1;
    const deadlineMs = this.#options.ports.clock.monotonicMs() + options.waitMs;
    this.#awaitConsistency(options.consistency, deadlineMs, (error) => {
      const end: Allowed = (ended) => {
        this.#waitingCount -= 1;
        allowed(ended);
      };
      if (error === null) this.#awaitRevision(options, deadlineMs, end);
      else end(error);
    });
  }

  /** Asks for a read index for all reads that have gathered. Once a turn. */
  askGathered(): void {
    if (this.#gathered.length === 0 || this.#options.ports.clock.monotonicMs() < this.#retryAtMs) return;
    const ctx = this.#nextContext++;
    this.#asked.set(ctx, this.#gathered);
    this.#gathered = [];
    this.#driver.step({ kind: "read", ctx, id: this.#driver.uniqueId() });
  }

  /** A majority has confirmed the read index. */
  ready(context: number, index: Index): void {
    for (const read of this.#take(context)) {
      this.#applier.appliedIndex.wait(index, read.deadlineMs, (isReached) => {
        read.allowed(
          isReached ? null : notConfirmed("this member has not applied what the leader has committed"),
        );
      });
    }
  }

  /** No majority could confirm a read index. Asks again, with a new id, while there is time. */
  failed(context: number): void {
    const reads = this.#take(context);
    if (reads.length === 0) return;
    const { ports, settings } = this.#options;
    this.#gathered = [...reads, ...this.#gathered];
    this.#retryAtMs = ports.clock.monotonicMs() + settings.retryDelayMs;
    ports.scheduler.after(settings.retryDelayMs, () => this.#driver.wake());
  }

  expire(nowMs: number): void {
    this.#endStart(nowMs);
    if (this.#gathered.length > 0) this.#gathered = endExpired(this.#gathered, nowMs);
    for (const [context, reads] of this.#asked) {
      const left = endExpired(reads, nowMs);
      if (left.length === 0) this.#asked.delete(context);
      else this.#asked.set(context, left);
    }
  }

  close(why: string): void {
    const reads = [...this.#gathered, ...this.#starting, ...[...this.#asked.values()].flat()];
    this.#gathered = [];
    this.#starting = [];
    this.#asked.clear();
    for (const read of reads) read.allowed(unavailable(why));
  }

  #awaitConsistency(consistency: ReadOptions["consistency"], deadlineMs: number, allowed: Allowed): void {
    if (consistency === "linearizable") {
      this.#gathered.push({ deadlineMs, allowed });
      this.#driver.wake();
    } else if (this.#isStarting) this.#starting.push({ deadlineMs, allowed });
    else allowed(null);
  }

  #endStart(nowMs: number): void {
    if (!this.#isStarting) return;
    const hasWaited = nowMs - this.#startedAtMs >= this.#options.settings.startReadWaitMs;
    if (!this.#driver.isReplaying || hasWaited) this.#isStarting = false;
    const reads = this.#starting.filter((read) => !this.#isStarting || read.deadlineMs <= nowMs);
    this.#starting = this.#starting.filter((read) => this.#isStarting && read.deadlineMs > nowMs);
    for (const read of reads) read.allowed(null);
  }

  #awaitRevision(options: ReadOptions, deadlineMs: number, allowed: Allowed): void {
    const { minRevision } = options;
    if (minRevision === null) return this.#checkStaleness(options, allowed);
    this.#applier.revision.wait(minRevision, deadlineMs, (isReached) => {
      if (isReached) return this.#checkStaleness(options, allowed);
      const detail = `this member has applied revision ${this.#applier.registry.revision}, and did not reach revision ${minRevision} within ${options.waitMs} ms`;
      allowed(new RollcallError("revision_not_reached", detail, { outcome: "none" }));
    });
  }

  #checkStaleness({ maxStaleMs }: ReadOptions, allowed: Allowed): void {
    const { staleMs } = this.#driver;
    if (maxStaleMs === null || staleMs <= maxStaleMs) return allowed(null);
    const age =
      staleMs === stalenessUnknownMs
        ? "has not heard from a leader since it started"
        : `may be ${staleMs} ms behind`;
    const detail = `this member ${age}, more than maxStaleMs ${maxStaleMs}; ask another member`;
    allowed(new RollcallError("too_stale", detail, { outcome: "none", retryAfterMs: 500 }));
  }

  #take(context: number): readonly WaitingRead[] {
    const reads = this.#asked.get(context) ?? [];
    this.#asked.delete(context);
    return reads;
  }
}

/** Refuses the reads whose time is over and returns the others, which are usually all: every turn asks. */
function endExpired(reads: WaitingRead[], nowMs: number): WaitingRead[] {
  const isExpired = (read: WaitingRead): boolean => read.deadlineMs <= nowMs;
  if (!reads.some(isExpired)) return reads;
  for (const read of reads.filter(isExpired)) read.allowed(notConfirmed("no leader confirmed it in time"));
  return reads.filter((read) => !isExpired(read));
}

function tooManyWaiting(waiting: number): RollcallError {
  const detail = `${waiting} reads are waiting on this member already; try again later or at another member`;
  return new RollcallError("overloaded", detail, { outcome: "none", retryAfterMs: 1000 });
}

function unavailable(why: string): RollcallError {
  return new RollcallError("unavailable", `${why}; ask another member`, {
    outcome: "none",
    retryAfterMs: 100,
  });
}

function notConfirmed(why: string): RollcallError {
  const detail = `the linearizable read was not possible: ${why}; try again, or read with consistency=local`;
  return new RollcallError("no_leader", detail, { outcome: "none", retryAfterMs: 500 });
}
