/** The memory of this process: how much it uses, and how much of it the registry may fill. */

import { constants, PerformanceObserver, type PerformanceEntry } from "node:perf_hooks";
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { levelOf, type MemoryUse } from "../../api/diagnosis/capacity.ts";
import type { MemoryGauge } from "../replica/ports.ts";
import { cgroupMemoryLimit } from "./cgroup.ts";

const mebibyte = 1024 * 1024;

/**
 * The part of V8's heap limit that is for new objects: three times --max-semi-space-size of
 * cli/startup/member-process.ts.
 */
const youngBytes = 48 * mebibyte;

/** About the heap of a member without any state. */
export const emptyHeapBytes = 48 * mebibyte;

/** V8 gives up a little before its limit, when collections no longer free much. */
const usableHeapShare = 0.9;

/** The rest of a container is for requests, garbage and the kernel. */
const containerShare = 0.85;

/** A forced collection blocks the member. After one, the next waits this many times as long, and at least 10 s. */
const collectionPause = { times: 300, msMin: 10_000 };

/** A member that only warns waits this many pauses. */
const pausesWhileLow = 10;

/** A state that has shrunk by this share of the limit is worth a collection after the shortest pause. */
const shrunkShare = 0.05;

/** The limit of a container can change while it runs. */
const containerLimitValidMs = 5_000;

/** What the gauge reads. Tests have a process of their own making. */
export interface ProcessMemory {
  /** At which V8 ends the process. */
  readonly oldHeapLimitBytes: number;
  /** Infinity without a container. Reads files, and throws if it cannot. */
  containerLimitBytes(): number;
  /** With garbage. */
  oldHeapBytes(): number;
  residentBytes(): number;
  /** How many major collections have ended. */
  collections(): number;
  collect(): void;
  nowMs(): number;
}

export class ProcessMemoryGauge implements MemoryGauge {
  readonly #process: ProcessMemory;
  /** The heap without garbage is known only after a major collection, and those can be minutes apart. */
  #lastKnown: {
    readonly collections: number;
    readonly heapBytes: number;
    readonly stateBytes: number;
  } | null = null;
  /** The last forced collection. */
  #collected = { atMs: -Infinity, pauseMs: 0 };
  /** Since then. */
  #largestStateBytes = 0;
  #container = { readAtMs: -Infinity, limitBytes: Infinity };

  constructor(process: ProcessMemory) {
    this.#process = process;
  }

  /** Collects garbage before it reports a limit as near or reached, unless it has just done so. */
  measure(stateBytes: number): MemoryUse {
    const use = this.#nearest(stateBytes);
    const atMs = this.#process.nowMs();
    this.#largestStateBytes = Math.max(this.#largestStateBytes, stateBytes);
    if (atMs - this.#collected.atMs < this.#pauseMs(use, stateBytes) || !mayWarn(use)) return use;
    this.#process.collect();
    const tookMs = this.#process.nowMs() - atMs;
    this.#collected = { atMs, pauseMs: Math.max(collectionPause.msMin, collectionPause.times * tookMs) };
    this.#largestStateBytes = stateBytes;
    this.#lastKnown = null;
    return this.#nearest(stateBytes);
  }

  #pauseMs({ usedBytes, limitBytes }: MemoryUse, stateBytes: number): number {
    if (this.#largestStateBytes - stateBytes >= shrunkShare * limitBytes) return collectionPause.msMin;
    return this.#collected.pauseMs * (usedBytes >= limitBytes ? 1 : pausesWhileLow);
  }

  #nearest(stateBytes: number): MemoryUse {
    const heap = this.#heap(stateBytes);
    const limitBytes = Math.floor(this.#containerLimitBytes() * containerShare);
    if (limitBytes === Infinity) return heap;
    const usedBytes = this.#process.residentBytes();
    return usedBytes / limitBytes > heap.usedBytes / heap.limitBytes
      ? { kind: "container", usedBytes, limitBytes }
      : heap;
  }

  #containerLimitBytes(): number {
    const readAtMs = this.#process.nowMs();
    if (readAtMs - this.#container.readAtMs >= containerLimitValidMs) {
      this.#container.readAtMs = readAtMs;
      try {
        this.#container.limitBytes = this.#process.containerLimitBytes();
      } catch {
        // The process has no file descriptor left, for example. The last limit holds until the next attempt.
      }
    }
    return this.#container.limitBytes;
  }

  #heap(stateBytes: number): MemoryUse {
    const [heapBytes, collections] = [this.#process.oldHeapBytes(), this.#process.collections()];
    if (this.#lastKnown?.collections !== collections)
      this.#lastKnown = { collections, heapBytes, stateBytes };
    const estimate = this.#lastKnown.heapBytes + stateBytes - this.#lastKnown.stateBytes;
    const limitBytes = heapLimitOfRegistry(this.#process.oldHeapLimitBytes);
    return { kind: "heap", usedBytes: Math.max(0, Math.min(heapBytes, estimate)), limitBytes };
  }
}

/** A member that installs a snapshot holds two states for a moment. */
export function heapLimitOfRegistry(heapBytes: number): number {
  return Math.floor((heapBytes * usableHeapShare + emptyHeapBytes) / 2);
}

/** Whether a warning would begin or go on. */
function mayWarn({ usedBytes, limitBytes }: MemoryUse): boolean {
  return levelOf(usedBytes / limitBytes, "low") !== "ok";
}

let majorCollections = 0;
let collectionObserver: PerformanceObserver | null = null;

export function ownMemory(): ProcessMemory {
  if (collectionObserver === null) {
    collectionObserver = new PerformanceObserver((list) => {
      if (list.getEntries().some(isMajorCollection)) majorCollections += 1;
    });
    collectionObserver.observe({ type: "gc" });
  }
  return {
    oldHeapLimitBytes: oldHeapLimitBytes(),
    containerLimitBytes: cgroupMemoryLimit,
    oldHeapBytes: () =>
      getHeapSpaceStatistics()
        .filter(({ space_name: name }) => !name.startsWith("new_"))
        .reduce((sum, { space_used_size: bytes }) => sum + bytes, 0),
    residentBytes: () => process.memoryUsage.rss(),
    collections: () => majorCollections,
    collect: collectGarbage,
    nowMs: () => performance.now(),
  };
}

/** What --max-old-space-size sets. */
export function oldHeapLimitBytes(): number {
  return getHeapStatistics().heap_size_limit - youngBytes;
}

function isMajorCollection(entry: PerformanceEntry): boolean {
  const { detail } = entry as PerformanceEntry & { readonly detail?: { readonly kind?: number } };
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}

/** Blocks until all garbage is collected and the heap has shrunk. It also discards much of the optimized code. */
export function collectGarbage(): void {
  collector()({ type: "major", execution: "sync", flavor: "last-resort" });
}

/** Takes about a millisecond. V8 then shrinks the young generation, if little was allocated in the last seconds. */
export function collectYoungGarbage(): void {
  collector()({ type: "minor", execution: "sync" });
}

/** The memory that the young generation takes, used or not. */
export function youngGenerationBytes(): number {
  return (
    getHeapSpaceStatistics().find(({ space_name: name }) => name === "new_space")?.physical_space_size ?? 0
  );
}

let collect: NodeJS.GCFunction | undefined;

function collector(): NodeJS.GCFunction {
  if (collect !== undefined) return collect;
  // Only a context that is created after the flag was set has the function.
  setFlagsFromString("--expose-gc");
  collect = runInNewContext("gc") as NodeJS.GCFunction;
  setFlagsFromString("--no-expose-gc");
  return collect;
}
