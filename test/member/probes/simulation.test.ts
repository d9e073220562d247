import { expect, test } from "vitest";
import { Simulation } from "./simulation.ts";

const seeds = Array.from({ length: Number(process.env["SEEDS"] ?? 16) }, (_, i) => i + 1);

test.for(seeds)(
  "failures and recoveries are seen in time, and no healthy target is taken down: seed %i",
  async (seed) => {
    const simulation = new Simulation(seed);
    await simulation.run();
    expect(Math.min(...Object.values(simulation.checked))).toBeGreaterThan(0);
  },
);
