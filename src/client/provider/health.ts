/** Asks the program's health check, which may throw or hang. */

import type { Clock } from "../lib/clock.ts";
import { Deadline, until } from "../lib/waiting.ts";
import type { InstanceStatus } from "../types.ts";

/**
 * Returns the status, or whether the instance is healthy: `up` or `down`. One that throws, or takes longer than 5 s,
 * is `down`.
 */
export type HealthCheck = (signal: AbortSignal) => HealthResult | Promise<HealthResult>;
type HealthResult = InstanceStatus | boolean;

export const checkEveryMs = 5_000;
/** Until its first success the check is asked more often, because a deployment may stop the old process then. */
export const warmUp = { everyMs: 250, forMs: 60_000 };

export async function healthStatus(health: HealthCheck, clock: Clock): Promise<InstanceStatus> {
  const deadline = new Deadline(clock);
  deadline.set(checkEveryMs);
  try {
    const result = await until(deadline.signal, Promise.resolve(health(deadline.signal)));
    return typeof result === "string" ? result : result ? "up" : "down";
  } catch {
    return "down";
  } finally {
    deadline.cancel();
  }
}
