/**
 * A disk as a queue. Operations are done one after the other. They may be slow, hang or fail.
 *
 * An operation changes the disk when it completes. The process is told then, if it still runs.
 */

import { DiskError } from "../../../src/cluster/storage/disk/disk.ts";
import type { VirtualTime } from "../../support/time/virtual-time.ts";
import type { Random } from "../random.ts";
import type { SimProcess } from "./process.ts";

/** A disk operation. On a full disk only operations that need space fail. */
export interface DiskOperation {
  readonly name: string;
  readonly meanMs: number;
  readonly needsRoom: boolean;
  /** Does the operation, or not, and tells the process. */
  readonly complete: (fault: DiskError | null) => void;
}

export interface DiskQueueHooks {
  /** An operation has ended. This counts as an event. */
  readonly completed: (name: string, fault: DiskError | null) => void;
}

interface Asked {
  readonly process: SimProcess;
  readonly operation: DiskOperation;
  isOver: boolean;
}

export class DiskQueue {
  readonly #time: VirtualTime;
  readonly #random: Random;
  readonly #hooks: DiskQueueHooks;
  #busyUntilMs = 0;
  /** In the order in which they were requested. They complete in the same order. */
  #unfinished: Asked[] = [];
  /** How many times longer than usual everything takes. */
  slowness = 1;
  isHung = false;
  isFull = false;
  /** The next operation fails with EIO. */
  failsNext = false;

  constructor(time: VirtualTime, random: Random, hooks: DiskQueueHooks) {
    this.#time = time;
    this.#random = random;
    this.#hooks = hooks;
  }

  /** Whether an operation will end as time passes. */
  get isBusy(): boolean {
    return this.#unfinished.length > 0 && !this.isHung;
  }

  ask(process: SimProcess, operation: DiskOperation): void {
    const asked: Asked = { process, operation, isOver: false };
    this.#unfinished.push(asked);
    if (!this.isHung) this.#begin(asked);
  }

  /** The disk no longer hangs. */
  release(): void {
    if (!this.isHung) return;
    this.isHung = false;
    for (const asked of this.#unfinished) this.#begin(asked);
  }

  losePower(): void {
    for (const asked of this.#unfinished) asked.isOver = true;
    this.#unfinished = [];
    this.#busyUntilMs = 0;
  }

  /** From now on the disk works normally. Operations that are overdue complete at once. */
  heal(): void {
    this.slowness = 1;
    this.isFull = false;
    this.failsNext = false;
    this.isHung = false;
    this.#busyUntilMs = 0;
    for (const asked of this.#unfinished.slice()) this.#finish(asked);
  }

  #begin(asked: Asked): void {
    const takesMs = this.#random.exponential(asked.operation.meanMs) * this.slowness;
    this.#busyUntilMs = Math.max(this.#busyUntilMs, this.#time.nowMs) + takesMs;
    this.#time.plan(this.#busyUntilMs - this.#time.nowMs, () => {
      // An operation that hangs stays in the queue, and starts again when the disk works.
      if (!this.isHung) this.#finish(asked);
    });
  }

  #finish(asked: Asked): void {
    if (asked.isOver) return;
    asked.isOver = true;
    this.#unfinished.splice(this.#unfinished.indexOf(asked), 1);
    this.#end(asked.process, asked.operation);
  }

  #end(process: SimProcess, operation: DiskOperation): void {
    const fault = this.#faultOf(operation);
    this.#hooks.completed(operation.name, fault);
    process.run(() => operation.complete(fault));
  }

  #faultOf(operation: DiskOperation): DiskError | null {
    if (this.failsNext) {
      this.failsNext = false;
      return new DiskError("failed", `${operation.name}: input/output error`);
    }
    if (this.isFull && operation.needsRoom)
      return new DiskError("full", `${operation.name}: no space left on device`);
    return null;
  }
}
