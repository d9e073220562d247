/** How the calls of a service are shared among its versions now, and which versions get none by mistake. */

import type { InstanceJson, ServiceJson } from "../types.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { partsOf, sumOf, writeSplit, type TrafficSplitJson } from "../../base/lib/traffic-split.ts";
import { counted } from "../../base/lib/in-words.ts";
import { writeName } from "../../base/lib/written-names.ts";
import { flagFor, titleOf } from "./service.ts";
import { verdict, type Verdict } from "./verdict.ts";

export interface VersionShare {
  /** Null for instances without a version. */
  readonly version: string | null;
  /** Its share in the traffic split; null if that does not name it. */
  readonly percent: number | null;
  /** How many of its instances are up. */
  readonly up: number;
  /** The percentage of the calls that it gets now: without instances that are up, its share goes to the others. */
  readonly callsPercent: number;
}

type Facts = Pick<InstanceJson, "version" | "status" | "weight">;

/** All versions that have an instance or a share, sorted. */
export function sharesOf(
  given: TrafficSplitJson | undefined,
  instances: readonly Facts[],
): readonly VersionShare[] {
  const split = Object.entries(given ?? {});
  const up = instances.filter(({ status }) => status === "up");
  const callable = up.filter(({ weight }) => weight > 0);
  const parts = partsOf(split, callable, ({ version }) => version);
  const percents = parts.reduce((sum, { percent }) => sum + percent, 0);
  const named = split.map(([version]) => version);
  const versions = new Set([...named, ...instances.map(({ version = null }) => version)]);
  return [...versions]
    .toSorted((left, right) => ((left ?? "") < (right ?? "") ? -1 : 1))
    .map((version) => {
      const isOf = (one: Facts): boolean => (one.version ?? null) === version;
      const shares = parts.map(
        ({ percent, instances: all }) => (percent / percents) * (weightOf(all.filter(isOf)) / weightOf(all)),
      );
      return {
        version,
        percent: version === null ? null : (given?.[version] ?? null),
        up: up.filter(isOf).length,
        callsPercent: 100 * shares.reduce((sum, share) => sum + share, 0),
      };
    });
}

function weightOf(instances: readonly Facts[]): number {
  return instances.reduce((sum, { weight }) => sum + weight, 0);
}

/** Such as `5%` or `0.3%`. */
export function percentInWords(percent: number): string {
  return `${Math.round(percent * 10) / 10}%`;
}

/** A version that was deployed after the split was set gets no calls if the split leaves nothing for it. */
export function problemsOfSplit(
  service: Pick<ServiceJson, "namespace" | "name">,
  given: TrafficSplitJson | undefined,
  instances: readonly Facts[],
): readonly Verdict[] {
  const { namespace, name } = service;
  const split = Object.entries(given ?? {});
  if (sumOf(split) < 100) return [];
  const leftOut = sharesOf(given, instances).filter(
    ({ percent, up, callsPercent }) => percent === null && up > 0 && callsPercent === 0,
  );
  const written = `${writeName(name)}${flagFor(namespace)}`;
  return leftOut.map(({ version, up }) =>
    verdict("version_left_out", {
      namespace,
      service: name,
      problem: `${counted(up, "instance")} of ${titleOf(service)} with ${version === null ? "no version" : `version ${version}`} get no calls: the traffic split ${writeSplit(split)} leaves nothing for other versions.`,
      advice: `To end the split: ${rollcall} split ${written} --clear`,
    }),
  );
}
