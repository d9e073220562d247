/** Probes the event loop of a simulated process, as `runtime/event-loop.ts` probes a real one. */

import { LagMeter } from "../../../src/cluster/replica/condition/lag.ts";
import type { Clock } from "../../../src/cluster/replica/ports.ts";

/** Call `probe` from a timer with this interval. */
export function probedLag(clock: Pick<Clock, "monotonicMs">, intervalMs: number) {
  const lag = new LagMeter(clock);
  let probedAtMs = clock.monotonicMs();
  const probe = (): void => {
    const nowMs = clock.monotonicMs();
    const elapsedMs = nowMs - probedAtMs;
    probedAtMs = nowMs;
    lag.probed({
      lagMs: Math.max(0, elapsedMs - intervalMs),
      workMs: 0,
      elapsedMs,
      dueAtMs: nowMs + intervalMs,
    });
  };
  return { lag, probe };
}
