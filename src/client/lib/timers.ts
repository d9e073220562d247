/**
 * Node's own timers, taken when this file is loaded. The fake timers of a test, such as Jest's, replace the global
 * ones, and a call would then wait forever.
 */

import { performance } from "node:perf_hooks";
import * as timers from "node:timers";

export const { setTimeout, clearTimeout, setInterval, clearInterval } = timers;

/** Milliseconds since the process started. */
export const now = performance.now.bind(performance);

/** Runs it after the code that is running now. */
export function soon(run: () => void): void {
  void Promise.resolve().then(run);
}
