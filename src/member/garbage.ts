/**
 * Frees the memory that only the start, or a burst of work, has needed. V8 takes minutes to do that by itself. Resident
 * memory 45 s after a start with 100,000 instances: 195 MiB, and 578 MiB without this.
 *
 * A calm member shrinks its young generation, which is cheap. A full collection discards optimized code, and blocks the
 * member: 0.11 s of processor time for 100,000 instances, 0.17 s for 500,000. So it runs only when much memory is to
 * be won, and without waiting for calm after a start with a large state. A leader waits until another member leads, and
 * followers take turns.
 */

import { collectGarbage, collectYoungGarbage, youngGenerationBytes } from "../cluster/runtime/memory.ts";

export const garbageTickMs = 1_000;

const mebibyte = 1024 * 1024;

/**
 * A member is calm when its event loop was busy for less than this in each of the last ticks. That is longer than the 5 s
 * between the heartbeats of many clients.
 */
export const calm = { busyMs: 100, ticks: 7 };

/** Another full collection is worth its cost when the process has grown by both since the last one. */
const growth = { share: 0.2, bytes: 64 * mebibyte };

/** Until the first full collection: the 96 MiB of an empty member, and that growth. */
const firstCollectAtBytes = 160 * mebibyte;

/** About 16,000 instances. With a smaller state, a member that is large after its start owes that to its clients. */
const largeStateBytes = 16 * mebibyte;

/** A smaller young generation is left alone. */
const largeYoungBytes = 4 * mebibyte;

/** The young generation gets this long to shrink, which may make a full collection needless. */
export const shrinkingTicks = 3;

interface RunningMember {
  readonly id: string;
  readonly isStarting: boolean;
  readonly isLeader: boolean;
  readonly registry: { readonly heapBytes: number };
  readonly status: { readonly membership: { readonly voters: readonly string[] } };
}

const ownProcess = {
  busyMs: (): number => performance.eventLoopUtilization().active,
  youngBytes: youngGenerationBytes,
  residentBytes: (): number => process.memoryUsage.rss(),
  collect: collectGarbage,
  collectYoung: collectYoungGarbage,
};

export class Garbage {
  readonly #member: RunningMember;
  readonly #process: typeof ownProcess;
  #busyMs = 0;
  #calmTicks = 0;
  #hasStarted = false;
  /** The resident memory from which a full collection is worth its cost. */
  #collectAtBytes = firstCollectAtBytes;

  constructor(member: RunningMember, process = ownProcess) {
    this.#member = member;
    this.#process = process;
  }

  /** To be called every `garbageTickMs`. */
  tick(): void {
    const busyMs = this.#process.busyMs();
    this.#calmTicks = busyMs - this.#busyMs < calm.busyMs ? this.#calmTicks + 1 : 0;
    this.#busyMs = busyMs;
    const { id, isStarting, isLeader, registry, status } = this.#member;
    if (isStarting) return;
    const { voters } = status.membership;
    const mayBlock = !isLeader || voters.length === 1;
    const hasLoadedMuch = !this.#hasStarted && registry.heapBytes >= largeStateBytes;
    this.#hasStarted = true;
    if (hasLoadedMuch && mayBlock && this.#isWorthCollecting()) return this.#collect();
    if (this.#calmTicks < calm.ticks) return;
    if (this.#process.youngBytes() > largeYoungBytes) this.#process.collectYoung();
    // A burst ends for all members at once. Each waits a tick longer than the one before, so that a quorum keeps working.
    const isOwnTurn = this.#calmTicks >= calm.ticks + shrinkingTicks + Math.max(0, voters.indexOf(id));
    if (mayBlock && isOwnTurn && this.#isWorthCollecting()) this.#collect();
  }

  #isWorthCollecting(): boolean {
    return this.#process.residentBytes() >= this.#collectAtBytes;
  }

  #collect(): void {
    this.#process.collect();
    const bytes = this.#process.residentBytes();
    this.#collectAtBytes = bytes + Math.max(growth.bytes, growth.share * bytes);
  }
}
