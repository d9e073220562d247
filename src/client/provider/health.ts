/** Asks the program's health check, which may throw or hang. */

import { inspect } from "node:util";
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

export interface Health {
  readonly status: InstanceStatus;
  /** Why the check gave no result. */
  readonly failure?: string;
}

export async function askHealth(health: HealthCheck, clock: Clock): Promise<Health> {
  const deadline = new Deadline(clock);
  deadline.set(checkEveryMs);
  try {
    const result = await until(deadline.signal, Promise.resolve(health(deadline.signal)));
    if (result === undefined && deadline.signal.aborted)
      return { status: "down", failure: `no result after ${checkEveryMs} ms` };
    return { status: typeof result === "string" ? result : result ? "up" : "down" };
  } catch (error) {
    // An error of `fetch` or of a connection says more in its cause or its parts.
    return { status: "down", failure: inspect(error) };
  } finally {
    deadline.cancel();
  }
}
