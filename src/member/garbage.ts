/**
 * Frees the memory that only the start, or a burst of work, has needed. V8 takes minutes to do that by itself. Resident
 * memory 45 s after a start with 100,000 instances: 195 MiB, and 578 MiB without this. After 10,000 registrations it
 * frees about 30 MiB.
 *
 * A collection blocks the member: 0.11 s of processor time for 100,000 instances, 0.17 s for 500,000. So a leader waits
 * until another member leads, and followers take turns.
 */

import { getHeapStatistics } from "node:v8";
import { collectGarbage } from "../cluster/runtime/memory.ts";

export const garbageTickMs = 1_000;

/** A start that leaves a larger heap is followed by a collection, even if the member is busy. */
const largeHeapBytes = 64 * 1024 * 1024;

/**
 * A member is calm when its event loop was busy for less than this in each of the last ticks. The collection also discards
 * optimized code, so that the next burst of writes is a quarter slower. So it waits for longer than the 5 s between the
 * heartbeats of many clients.
 */
export const calm = { busyMs: 100, ticks: 7 };

/** Another collection is worth its pause when the process has grown by this share since the last one. */
const growthShare = 0.2;

interface RunningMember {
  readonly id: string;
  readonly isStarting: boolean;
  readonly isLeader: boolean;
  readonly status: { readonly membership: { readonly voters: readonly string[] } };
}

const ownProcess = {
  busyMs: (): number => performance.eventLoopUtilization().active,
  heapBytes: (): number => getHeapStatistics().used_heap_size,
  residentBytes: (): number => process.memoryUsage.rss(),
  collect: collectGarbage,
};

export class Garbage {
  readonly #member: RunningMember;
  readonly #process: typeof ownProcess;
  #busyMs = 0;
  #calmTicks = 0;
  /** Null until the start is over. */
  #hasStartGarbage: boolean | null;
  #collectAtBytes = 0;

  /** `isNew`: the member had no state to load. */
  constructor(member: RunningMember, isNew: boolean, process = ownProcess) {
    this.#member = member;
    this.#process = process;
    this.#hasStartGarbage = isNew ? false : null;
  }

  /** To be called every `garbageTickMs`. */
  tick(): void {
    const busyMs = this.#process.busyMs();
    this.#calmTicks = busyMs - this.#busyMs < calm.busyMs ? this.#calmTicks + 1 : 0;
    this.#busyMs = busyMs;
    const { id, isStarting, isLeader, status } = this.#member;
    if (isStarting) return;
    this.#hasStartGarbage ??= this.#process.heapBytes() > largeHeapBytes;
    const { voters } = status.membership;
    if (isLeader && voters.length > 1) return;
    // A burst ends for all members at once. Each waits a tick longer than the one before, so that a quorum keeps working.
    const isCalm = this.#calmTicks >= calm.ticks + Math.max(0, voters.indexOf(id));
    if (!this.#hasStartGarbage && !(isCalm && this.#process.residentBytes() >= this.#collectAtBytes)) return;
    this.#process.collect();
    this.#hasStartGarbage = false;
    this.#collectAtBytes = this.#process.residentBytes() * (1 + growthShare);
  }
}
