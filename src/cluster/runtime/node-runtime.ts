/** The clock and scheduler of a real member. The simulator has its own. */

import type { Clock, Scheduler } from "../replica/ports.ts";

export const nodeClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
};

/**
 * When a timer fires, its task waits for one turn of the event loop, so that sockets are read first.
 * Otherwise a process that was paused would start an election although heartbeats have already arrived.
 */
export const nodeScheduler: Scheduler = {
  soon: (task) => {
    setImmediate(task);
  },
  after: (ms, task) => {
    let isCancelled = false;
    const run = (): void => {
      if (!isCancelled) task();
    };
    const timer = setTimeout(() => setImmediate(run), ms);
    return () => {
      isCancelled = true;
      clearTimeout(timer);
    };
  },
};

/** Null if `work` takes longer. */
export async function within<Result>(ms: number, work: Promise<Result>): Promise<Result | null> {
  const { promise, resolve } = Promise.withResolvers<null>();
  const timer = setTimeout(resolve, ms, null);
  try {
    return await Promise.race([work, promise]);
  } finally {
    clearTimeout(timer);
  }
}
