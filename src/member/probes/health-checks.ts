/** Starts and stops everything in this folder, for one running member. */

import type { RegistryMember } from "../../cluster/replica/registry-member.ts";
import { nodeClock, nodeScheduler } from "../../cluster/runtime/node-runtime.ts";
import { every } from "../../cluster/runtime/wake-ups.ts";
import { CheckNetworks } from "../../base/net/check-networks.ts";
import { Prober } from "../../serving/prober/probe.ts";
import { CheckRunner, tickMs, type RunnerParts } from "./runner.ts";

export interface HealthCheckOptions extends Pick<RunnerParts, "openMax" | "onProbe"> {
  /** `--check-networks`. */
  readonly networks: readonly string[];
}

/** Returns how to stop. */
export function runHealthChecks(
  member: RegistryMember,
  { networks, ...options }: HealthCheckOptions,
): () => void {
  const prober = new Prober(member.id, new CheckNetworks(networks));
  const runner = new CheckRunner({ member, prober, clock: nodeClock, scheduler: nodeScheduler, ...options });
  const stopTicks = every(tickMs, () => runner.tick());
  return () => {
    runner.stop();
    stopTicks();
  };
}
