/**
 * A traffic split for protocols that have only weights: their lists show weights that add up to each version's share.
 * Stored weights stay as they are.
 */

import { finish, forEachInSteps, type Steps } from "../../base/lib/steps.ts";
import { partsOf, type TrafficSplit } from "../../base/lib/traffic-split.ts";
import { isInForce } from "../../state/common/versions.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { versionOf } from "../../state/registry/labels.ts";
import { effective, type Declaration, type Instance } from "../../state/registry/model.ts";
import { registryLimits } from "../../state/registry/limits.ts";

/** HAProxy refuses a weight above 256, and templates pass Consul's weights on to it. */
const usualWeightMax = 255;
/** Nacos' limit. */
const weightMax = 10_000;

/** The split of the service that has these instances, if weights show it. Call it in the step that has read them. */
export function splitOf(registry: MachineView, [first]: readonly Instance[]): TrafficSplit {
  if (first === undefined || !isInForce("splitsInWeights", registry)) return [];
  return registry.settings(first.namespace, first.service).trafficSplit;
}

export interface Weighted {
  readonly version: string | null;
  readonly weight: number;
}

/** Undefined unless the instance is up. */
export function weightedIfUp(instance: Instance): Weighted | undefined {
  const shown = effective(instance);
  return shown.status === "up" ? { version: versionOf(shown), weight: shown.weight } : undefined;
}

/** The weight to show. It is a whole number, because Nacos' Go client drops fractions. */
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
    return exact === 0 ? 0 : Math.min(Math.max(1, Math.round(exact)), weightMax);
  };
}

/**
 * A list adds this metadata to an instance with scaled weights: `SHOWN=STORED` for each, separated by commas. So a program
 * that writes the instance back restores the stored weights, even after the split has changed. Consul allows no dot.
 */
const scaledMark = "rollcall-weight";

type Metadata = Readonly<Record<string, string>>;

export function withScaledMark(
  metadata: Metadata,
  ...weights: readonly (readonly [shown: number, stored: number])[]
): Metadata {
  return { ...metadata, [scaledMark]: weights.map((pair) => pair.join("=")).join(",") };
}

export function withoutScaledMark({ [scaledMark]: _, ...metadata }: Metadata): Metadata {
  return metadata;
}

/** The weight to store for one that a program has written. `position`: among the weights of `withScaledMark`. */
export function unscaled(weight: number, metadata: Metadata | null | undefined, position = 0): number {
  const pair = metadata?.[scaledMark]?.split(",")[position] ?? "";
  const [, shown, stored] = /^(\d+)=(\d+(?:\.\d+)?(?:e-\d+)?)$/.exec(pair) ?? [];
  return Number(shown) === weight && Number(stored) <= registryLimits.weightMax ? Number(stored) : weight;
}

/** How a protocol lists the instances of a service. */
interface Listing {
  /** The names of the lists that have this instance, besides the list of all: its cluster, or its tags. */
  readonly listsOf: (shown: Declaration) => readonly string[];
  readonly weightOf: (shown: Declaration) => number;
}

/**
 * How the lists scale the weights of this instance now, to recognise a write-back that lacks the mark. Empty if the
 * `written` metadata has the mark or another version, or the service has no split. An instance that is not up is also
 * scaled as if it were, because a script that has disabled it enables it with the weight that it read before.
 */
export function listedScales(
  registry: MachineView,
  instance: Instance,
  written: Metadata | null | undefined,
  { listsOf, weightOf }: Listing,
): readonly ((weight: number) => number)[] {
  const split = splitOf(registry, [instance]);
  if (split.length === 0 || written?.[scaledMark] !== undefined) return [];
  const own = effective(instance);
  const version = written?.["version"];
  if (version && version !== versionOf(own)) return [];
  const weighted = (shown: Declaration): Weighted => ({ version: versionOf(shown), weight: weightOf(shown) });
  const others = registry
    .instances(instance.namespace, instance.service)
    .filter(({ id }) => id !== instance.id)
    .map(effective)
    .filter(({ status }) => status === "up");
  const lists = listsOf(own).map((name) => others.filter((one) => listsOf(one).includes(name)));
  return [others, ...lists.filter(({ length }) => length < others.length)]
    .flatMap((list) => (own.status === "up" ? [[...list, own]] : [[...list, own], list]))
    .map((up) => finish(scaleFor(split, up.map(weighted))))
    .map((scale) => (weight) => scale({ version: versionOf(own), weight }));
}
