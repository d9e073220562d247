/** The list of a service's instances, as clients query it and as it is pushed to them. */

import type { MachineView } from "../../state/machine/view.ts";
import { hostOf, type Host } from "./instances.ts";
import type { Caller } from "../../serving/contract.ts";
import { filterInSteps, mapInSteps, type Steps } from "../../base/lib/steps.ts";
import { inTurns } from "../../serving/long-work.ts";
import { listTime } from "./list-clock.ts";
import { groupedName, registryServiceName, type Place } from "./names.ts";
import { findServiceRecord } from "./services.ts";

/** What a client wants of a service. */
export interface Wanted extends Place {
  /** Separated by commas; empty for all. */
  readonly clusters: string;
  readonly healthyOnly: boolean;
}

/** Includes disabled instances. */
export function allHosts(registry: MachineView, { namespace, service }: Place): Steps<Host[]> {
  return mapInSteps(registry.instances(namespace, registryServiceName(service)), (instance) =>
    hostOf(instance, service),
  );
}

interface Selection {
  readonly hosts: readonly Host[];
  readonly reachProtectionThreshold: boolean;
}

/** As in Nacos, only a service that was created or updated through the API has a protection threshold. */
export function* selectHosts(registry: MachineView, wanted: Wanted): Steps<Selection> {
  const threshold = findServiceRecord(registry, wanted)?.protectThreshold ?? -1;
  const clusters = new Set(wanted.clusters.split(",").filter((cluster) => cluster !== ""));
  const hosts = yield* filterInSteps(
    yield* allHosts(registry, wanted),
    ({ enabled, clusterName }) => enabled && (clusters.size === 0 || clusters.has(clusterName)),
  );
  const healthy = hosts.filter((host) => host.healthy);
  if (healthy.length / hosts.length <= threshold)
    return {
      hosts: yield* mapInSteps(hosts, (host) => ({ ...host, healthy: true })),
      reachProtectionThreshold: true,
    };
  return { hosts: wanted.healthyOnly ? healthy : hosts, reachProtectionThreshold: false };
}

/** Clients keep a list under the clusters that they asked for. `lastRefTime` comes from `list-clock.ts`. */
export function serviceInfo({ service, clusters }: Wanted, selection: Selection, lastRefTime: number) {
  return {
    name: service.name,
    groupName: service.group,
    clusters,
    cacheMillis: 10_000,
    ...selection,
    lastRefTime,
    checksum: "",
    allIPs: false,
    valid: true,
  };
}

export type ServiceInfo = ReturnType<typeof serviceInfo>;

/** For a query. Throws `unavailable` instead of an empty list that may be wrong. */
export async function currentList(caller: Caller, wanted: Wanted): Promise<ServiceInfo> {
  // The time at which the instances are read. A later one would let this list replace a newer one.
  const time = listTime(caller.core);
  const selection = await inTurns(selectHosts(caller.view, wanted), caller);
  if (selection.hosts.length === 0) caller.requireCaughtUp();
  return serviceInfo(wanted, selection, time);
}

/** For `jsonText`. */
export function withLongHosts(info: ServiceInfo): object {
  return { ...info, hosts: info.hosts.values() };
}

/** How often Nacos 1 clients poll. It is half of Nacos' interval, because not all of them receive UDP pushes. */
const cacheMillis = 5_000;

export function infoForHttp(info: ServiceInfo): ServiceInfo {
  return { ...info, name: groupedName({ group: info.groupName, name: info.name }), cacheMillis };
}
