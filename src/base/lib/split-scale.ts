/** Turns a traffic split into weights that add up to each version's share. */

import { forEachInSteps, type Steps } from "./steps.ts";
import { partsOf, type TrafficSplit } from "./traffic-split.ts";

/** HAProxy refuses a weight above 256, and templates pass Consul's weights on to it. */
const usualWeightMax = 255;
/** Nacos' limit. */
const weightMax = 10_000;

export interface Weighted {
  readonly version: string | null;
  readonly weight: number;
}

/**
 * The weight to show. It is a whole number, because Nacos' Go client drops fractions. A positive weight never becomes 0,
 * because a consumer that filters the list may have no other instance.
 */
export type Scale = (instance: Weighted) => number;

/**
 * `up`: the instances of one list that consumers will call. The lightest gets an exact weight, because rounding would
 * change its share most. Weights exceed `usualWeightMax` only if the shares need that.
 */
export function* scaleFor(split: TrafficSplit, up: Iterable<Weighted | undefined>): Steps<Scale> {
  const versions = new Map<
    string | null,
    { version: string | null; sum: number; min: number; max: number }
  >();
  yield* forEachInSteps(up, (instance) => {
    if (instance === undefined || instance.weight === 0) return;
    const { version, weight } = instance;
    const { sum = 0, min = weight, max = weight } = versions.get(version) ?? {};
    versions.set(version, {
      version,
      sum: sum + weight,
      min: Math.min(min, weight),
      max: Math.max(max, weight),
    });
  });
  if (versions.size === 0) return ({ weight }) => weight;

  const factors = new Map<string | null, number>();
  let [lightest, heaviest] = [Infinity, 0];
  for (const { percent, instances: part } of partsOf(
    split,
    [...versions.values()],
    ({ version }) => version,
  )) {
    const factor = percent / part.reduce((all, { sum }) => all + sum, 0);
    for (const { version, min, max } of part) {
      factors.set(version, factor);
      [lightest, heaviest] = [Math.min(lightest, min * factor), Math.max(heaviest, max * factor)];
    }
  }
  const ofLightest = Math.max(1, Math.floor(usualWeightMax * (lightest / heaviest)));
  const unit = Math.min(ofLightest / lightest, weightMax / heaviest);
  return ({ version, weight }) => {
    const exact = weight * (factors.get(version) ?? 0) * unit;
    return weight === 0 ? 0 : Math.min(Math.max(1, Math.round(exact)), weightMax);
  };
}
