/**
 * The seeds that every run of the tests goes through. New seeds are for `./scripts/simulate --minutes N`.
 * Each seed that finds something there is added to `foundSeeds` together with the fix.
 *
 * A seed only repeats a situation as long as the code behaves the same. So a bug in `src/` also gets a test
 * of its own or a mutant (mutants/README.md).
 */

import type { SeedRun } from "./run-in-parallel.ts";

interface FoundSeed extends SeedRun {
  /** What was wrong. */
  readonly cause: string;
}

const foundSeeds: readonly FoundSeed[] = [];

/** In `./scripts/test` without --all. */
export const isShort = process.env["SHORT_SIMULATION"] !== undefined;

export const fixedSeeds: readonly SeedRun[] = [...seedsFrom(1, isShort ? 4 : 100), ...foundSeeds];

export function seedsFrom(first: number, count: number): readonly SeedRun[] {
  return Array.from({ length: count }, (_, i) => ({ seed: first + i, limits: {} }));
}
