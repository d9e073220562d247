/** Starts and stops everything in this folder, for one running member. */

import type { RegistryMember } from "../../cluster/replica/registry-member.ts";
import { nodeClock, nodeScheduler } from "../../cluster/runtime/node-runtime.ts";
import { every } from "../../cluster/runtime/wake-ups.ts";
import { CheckNetworks } from "../../base/net/check-networks.ts";
import { Migration } from "../../serving/legacy/check-migration.ts";
import { Prober } from "../../serving/prober/probe.ts";
import { CheckRunner, tickMs, type RunnerParts } from "./runner.ts";
import { UntypedRunner } from "../../serving/legacy/untyped-runner.ts";

export interface HealthCheckOptions extends Pick<RunnerParts, "openMax" | "onProbe"> {
  /** `--check-networks`. */
  readonly networks: readonly string[];
}

const untypedTickMs = 500;

/** Returns how to stop. */
export function runHealthChecks(
  member: RegistryMember,
  { networks, ...options }: HealthCheckOptions,
): () => void {
  const prober = new Prober(member.id, new CheckNetworks(networks));
  const runner = new CheckRunner({ member, prober, clock: nodeClock, scheduler: nodeScheduler, ...options });
  const untyped = new UntypedRunner(member, prober, options.openMax);
  const migration = new Migration(member);
  const tickUntyped = (): void => {
    if (migration.isDone) return;
    untyped.tick(nodeClock.monotonicMs());
    void migration.tick(nodeClock.monotonicMs());
  };
  const stops = [() => runner.stop(), every(tickMs, () => runner.tick()), every(untypedTickMs, tickUntyped)];
  return () => {
    for (const stop of stops) stop();
  };
}
