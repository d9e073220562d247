/** The memory of this process: how much it uses, and how much of it the registry may fill. */

import { constants, PerformanceObserver, type PerformanceEntry } from "node:perf_hooks";
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { MemoryUse } from "../diagnosis/capacity.ts";
import type { MemoryGauge } from "../replica/ports.ts";

const mebibyte = 1024 * 1024;

/** The part of V8's heap limit that is for new objects: three times --max-semi-space-size of cli/member-process.ts. */
const youngBytes = 48 * mebibyte;

/** About the heap of a member without any state. */
const emptyHeapBytes = 48 * mebibyte;

/** V8 gives up a little before its limit, when collections no longer free much. */
const usableHeapShare = 0.9;

/** The rest of a container is for requests, garbage and the kernel. */
const containerShare = 0.85;

/** A forced collection blocks the member. After one, the next waits this many times as long, and at least 10 s. */
const collectionPause = { times: 300, msMin: 10_000 };

/** What the gauge reads. Tests have a process of their own making. */
export interface ProcessMemory {
  /** At which V8 ends the process. */
  readonly oldHeapLimitBytes: number;
  /** Infinity without a container. */
  readonly containerLimitBytes: number;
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
  #nextCollectionMs = -Infinity;

  constructor(process: ProcessMemory) {
    this.#process = process;
  }

  /** Collects garbage before it reports a limit as reached, unless it has just done so. */
  measure(stateBytes: number): MemoryUse {
    const use = this.#nearest(stateBytes);
    const startedMs = this.#process.nowMs();
    if (use.usedBytes < use.limitBytes || startedMs < this.#nextCollectionMs) return use;
    this.#process.collect();
    const tookMs = this.#process.nowMs() - startedMs;
    this.#nextCollectionMs = startedMs + Math.max(collectionPause.msMin, collectionPause.times * tookMs);
    this.#lastKnown = null;
    return this.#nearest(stateBytes);
  }

  #nearest(stateBytes: number): MemoryUse {
    const heap = this.#heap(stateBytes);
    if (this.#process.containerLimitBytes === Infinity) return heap;
    const limitBytes = Math.floor(this.#process.containerLimitBytes * containerShare);
    const usedBytes = this.#process.residentBytes();
    return usedBytes / limitBytes > heap.usedBytes / heap.limitBytes
      ? { kind: "container", usedBytes, limitBytes }
      : heap;
  }

  #heap(stateBytes: number): MemoryUse {
    const [heapBytes, collections] = [this.#process.oldHeapBytes(), this.#process.collections()];
    if (this.#lastKnown?.collections !== collections)
      this.#lastKnown = { collections, heapBytes, stateBytes };
    const estimate = this.#lastKnown.heapBytes + stateBytes - this.#lastKnown.stateBytes;
    // A member that installs a snapshot holds two states for a moment.
    const limitBytes = Math.floor((this.#process.oldHeapLimitBytes * usableHeapShare + emptyHeapBytes) / 2);
    return { kind: "heap", usedBytes: Math.max(0, Math.min(heapBytes, estimate)), limitBytes };
  }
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
  // Without a limit this is 0, or larger than any machine.
  const constrained = process.constrainedMemory();
  return {
    oldHeapLimitBytes: getHeapStatistics().heap_size_limit - youngBytes,
    containerLimitBytes: constrained > 0 && Number.isSafeInteger(constrained) ? constrained : Infinity,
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

function isMajorCollection(entry: PerformanceEntry): boolean {
  const { detail } = entry as PerformanceEntry & { readonly detail?: { readonly kind?: number } };
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}

/** Blocks until all garbage is collected and the heap has shrunk. */
export function collectGarbage(): void {
  // Only a context that is created after the flag was set has the function.
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as NodeJS.GCFunction;
  setFlagsFromString("--no-expose-gc");
  // The only kind of collection that also shrinks the young generation.
  collect({ type: "major", execution: "sync", flavor: "last-resort" });
}
