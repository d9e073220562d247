/** A started cluster with production's settings, a fast network, and no faults but those of its test. */

import { defaultReplicaSettings } from "../../src/cluster/replica/settings.ts";
import { optionsFor } from "./options.ts";
import { Simulation } from "./simulation.ts";

export function productionWorld(seed: number, members: number): Simulation {
  const drawn = optionsFor(seed, { members, noFaults: true });
  const world = new Simulation({
    ...drawn,
    settings: defaultReplicaSettings,
    network: { ...drawn.network, latencyMs: 1, jitterMs: 1, lossChance: 0, stragglerChance: 0 },
    disk: { writeMs: 0.2, syncMs: 2 },
    upgradedWithinStarts: 1,
  });
  world.startMembers();
  return world;
}
