/**
 * Makes an earlier release stop and ask for an upgrade, when it is started on an upgraded state.
 *
 * A release reads records in order of their keys, and learns the version only from `meta`. Before that it would fail on
 * fields that it does not know, as if the folder were damaged. A barrier comes first, and has a kind that the release
 * does not know, so the release quotes its key in the error.
 */

import { Recorded } from "../common/records.ts";
import { isInForce, type Rule } from "../common/versions.ts";

/** The kind of record that each rule adds. Each new version needs a new kind, which sorts before all data. */
const kinds = [
  ["barrier", "barrier"],
  ["secondBarrier", "advice"],
  ["thirdBarrier", "advice-9"],
  ["fourthBarrier", "advice-10"],
  ["fifthBarrier", "advice-11"],
] as const satisfies readonly (readonly [Rule, string])[];

export class Barrier extends Recorded {
  override readonly recordKey: string;

  constructor(kind: (typeof kinds)[number][1]) {
    super();
    this.recordKey = `${kind}/run the release that the other members run`;
  }

  override recordValue(): readonly unknown[] {
    return [];
  }
}

/** For an upgrade between these versions of the commands. */
export function barriersBetween(from: number, to: number): readonly Barrier[] {
  return kinds
    .filter(([rule]) => !isInForce(rule, { commandVersion: from }) && isInForce(rule, { commandVersion: to }))
    .map(([, kind]) => new Barrier(kind));
}
