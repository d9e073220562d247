/** Probes in the form from before the rule `typedChecks`. */

import type { Target } from "./probe.ts";

export interface ChecksToRun {
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly targets: readonly Target[];
}
