/**
 * The instances of a service as endpoints. gRPC refuses the whole list for one entry that it does not take, so what it
 * would refuse is left out.
 */

import { isIP } from "node:net";
import { joinNames } from "../../base/lib/names.ts";
import { partsOf, type Part, type TrafficSplit } from "../../base/lib/traffic-split.ts";
import { canonicalIp } from "../../base/net/ip-address.ts";
import { effective, type Declaration, type Instance } from "../../state/registry/model.ts";
import { forEachInSteps, groupInSteps, mapInSteps, type Steps } from "../../base/lib/steps.ts";
import { healthStatuses, type LbEndpoint, type LocalityLbEndpoints } from "./messages.ts";
import type { FarInstance } from "./other-regions.ts";
import { versionOf, zoneOf } from "../../state/registry/labels.ts";

interface Listed {
  readonly declared: Declaration;
  /** As gRPC takes it. */
  readonly address: string;
  /** Only for an instance of another region. */
  readonly far?: FarInstance;
}

/** Gives the address of a host name, or null if it is not known. */
type AddressOf = (hostName: string) => string | null;

interface Caller {
  /** The zone that comes first. Empty for none. */
  readonly zone: string;
  readonly addressOf: AddressOf;
}

export function* endpointsOf(
  instances: readonly Instance[],
  split: TrafficSplit,
  { zone, addressOf }: Caller,
  farInstances: readonly FarInstance[] = [],
): Steps<readonly LocalityLbEndpoints[]> {
  const all = yield* withoutRepeats([
    ...(yield* mapInSteps(instances, (instance) => list(effective(instance), addressOf)[0])),
    ...farInstances
      .toSorted((left, right) => left.rank - right.rank)
      .flatMap((far) => list(effective(far.instance), addressOf).map((one) => ({ ...one, far })))
      .filter(isCallable),
  ]);
  yield;
  const byRank = Map.groupBy(all, ({ far }) => far?.rank ?? 0);
  const listed = byRank.get(0) ?? [];
  const ranks = [...byRank.keys()].filter((rank) => rank > 0).sort((left, right) => left - right);
  const parts = partsOf(split, listed.filter(isCallable), ({ declared }) => versionOf(declared));
  yield;
  const called = new Set(parts.flatMap((part) => part.instances));
  yield;
  const idle = listed.filter((one) => !called.has(one));
  const [up, notUp] = [idle.filter(isUp), idle.filter((one) => !isUp(one))];
  yield;
  // Callers use the first of these in which they can connect to an instance. Draining instances are listed, because
  // grpc-java goes on calling the last instance if the list is empty without it.
  const priorities: readonly (readonly Part<Listed>[])[] = [
    parts.map((part) => inZone(part, zone)),
    parts.map((part) => without(part, inZone(part, zone))),
    [{ percent: 100, instances: up }],
    ...ranks.map((rank) => partsOf(split, byRank.get(rank)!, ({ declared }) => versionOf(declared))),
    [{ percent: 100, instances: notUp }],
  ];
  const used = priorities
    .map((priority) => priority.filter((part) => part.instances.length > 0))
    .filter((priority) => priority.length > 0);
  const localities = [];
  for (const [number, priority] of used.entries())
    for (const part of priority)
      localities.push(yield* localitiesOf(part, number, split.length > 0 ? part.percent : null));
  return localities.flat();
}

/** Nothing for what clients cannot call or would refuse. */
function list(declared: Declaration, addressOf: AddressOf): readonly Listed[] {
  const { host, port, status } = declared;
  const ip = isIP(host) === 0 ? addressOf(host) : host;
  if (ip === null || status === "starting" || port === 0 || ip.includes("%")) return [];
  return [{ declared, address: canonicalIp(ip) ?? ip }];
}

/** If several instances have one address, a callable one counts. */
function* withoutRepeats(listed: readonly Listed[]): Steps<readonly Listed[]> {
  const byAddress = new Map<string, Listed>();
  yield* forEachInSteps(listed, (one) => {
    const key = `${one.address} ${one.declared.port}`;
    const known = byAddress.get(key);
    if (known === undefined || (isCallable(one) && !isCallable(known))) byAddress.set(key, one);
  });
  return [...byAddress.values()];
}

function isUp({ declared }: Listed): boolean {
  return declared.status === "up";
}

function isCallable(listed: Listed): boolean {
  return isUp(listed) && listed.declared.weight > 0;
}

/** The instances in the caller's zone, or all if there are none. So each version gets its share in every zone. */
function inZone(part: Part<Listed>, zone: string): Part<Listed> {
  const near = part.instances.filter(({ declared }) => zone !== "" && zoneOf(declared) === zone);
  return near.length > 0 ? { ...part, instances: near } : part;
}

function without(part: Part<Listed>, { instances }: Part<Listed>): Part<Listed> {
  const left = new Set(instances);
  return { ...part, instances: part.instances.filter((one) => !left.has(one)) };
}

/**
 * The weights of all instances that share one percent are together this high. Weights are whole numbers, and those of
 * a priority must be below 2^32 together.
 */
const weightOfPercent = 1_000_000;

/** gRPC balances by the weight of localities alone, and Envoy by that of endpoints. `percent`: null without a split. */
function* localitiesOf(
  { instances }: Part<Listed>,
  priority: number,
  percent: number | null,
): Steps<readonly LocalityLbEndpoints[]> {
  const sum = instances.reduce((before, one) => before + weightOf(one), 0);
  const factor = percent === null ? 1 : (percent * weightOfPercent) / sum;
  const localities = yield* groupInSteps(instances, ({ far, declared }) =>
    joinNames(far?.region ?? "", zoneOf(declared) ?? "", String(declared.weight), versionOf(declared) ?? ""),
  );
  return [...localities.values()].map((members) => {
    const { declared, far } = members[0]!;
    const [zone, version] = [zoneOf(declared), versionOf(declared)];
    const weight = Math.max(1, Math.round(weightOf(members[0]!) * factor));
    // After a change of this name clients would connect again, so it does not depend on other instances or the split.
    const subZone = `weight-${declared.weight}${version === null ? "" : ` version-${version}`}`;
    return {
      locality: { ...(far && { region: far.region }), zone: zone ?? "", subZone },
      loadBalancingWeight: { value: weight * members.length },
      lbEndpoints: members.values().map((one) => endpointOf(one, weight)),
      priority,
    };
  });
}

/** gRPC refuses 0. */
function weightOf({ declared }: Listed): number {
  return Math.max(1, declared.weight);
}

function endpointOf({ declared: { port, status }, address }: Listed, weight: number): LbEndpoint {
  return {
    endpoint: { address: { socketAddress: { address, portValue: port } } },
    healthStatus:
      status === "up" ? 0 : status === "draining" ? healthStatuses.draining : healthStatuses.unhealthy,
    loadBalancingWeight: { value: weight },
  };
}
