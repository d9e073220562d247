/**
 * How the calls of a service are shared among the versions of its instances. An operator sets the split. Clients that
 * choose instances for calls follow it: our own client, and gRPC and Envoy through xDS. Nacos, Consul, DNS and `/text/`
 * show it as weights: see `split-scale.ts`.
 */

/**
 * The percentage of the calls that each version gets, together at most 100. What is left goes to the instances of all
 * other versions. Empty: the version does not matter.
 */
export type TrafficSplit = readonly (readonly [version: string, percent: number])[];

/** The same as an object, as the HTTP API has it. */
export type TrafficSplitJson = Readonly<Record<string, number>>;

/** Instances that share a percentage. They have one version, or any version that the split does not name. */
export interface Part<Of> {
  readonly percent: number;
  readonly instances: readonly Of[];
}

/**
 * `instances` are the callable instances. A version without any is left out, so that its share goes to the others. If
 * none of them has a share, they get the calls anyway: a forgotten split must not stop a service.
 */
export function partsOf<Of>(
  split: TrafficSplit,
  instances: readonly Of[],
  versionOf: (instance: Of) => string | null | undefined,
): readonly Part<Of>[] {
  if (instances.length === 0) return [];
  const others = { percent: 100 - sumOf(split), instances: [] as Of[] };
  const named = new Map(split.map(([version, percent]) => [version, { percent, instances: [] as Of[] }]));
  for (const instance of instances) (named.get(versionOf(instance) ?? "") ?? others).instances.push(instance);
  const parts = [...named.values(), others].filter((part) => part.percent > 0 && part.instances.length > 0);
  return parts.length > 0 ? parts : [{ percent: 100, instances }];
}

export function sumOf(split: TrafficSplit): number {
  return split.reduce((sum, [, percent]) => sum + percent, 0);
}

/** Such as `v1=95 v2=5`. The history has it in this form, so members must not write it in different ways. */
export function writeSplit(split: TrafficSplit): string {
  return split.length === 0 ? "none" : split.map(([version, percent]) => `${version}=${percent}`).join(" ");
}
