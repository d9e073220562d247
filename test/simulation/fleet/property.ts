/** Makes a test of a day, which throws when the fleet sees a violation. */

import { expect, test } from "vitest";
import { seedsFor } from "../../support/property.ts";

function violationIn(day: (seed: number) => void, seed: number): string | null {
  try {
    day(seed);
    return null;
  } catch (error) {
    return String(error);
  }
}

/** Each test has other seeds, and so other kinds of clients. */
export function property(name: string, day: (seed: number) => void): void {
  test.for(seedsFor(name))(`${name} (seed %i)`, (seed) => expect(violationIn(day, seed)).toBeNull());
}
