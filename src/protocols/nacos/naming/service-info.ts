/** The list of a service's instances, as clients query it and as it is pushed to them. */

import type { MachineView } from "../../../state/machine/view.ts";
import { hostOf, type Host } from "./instances.ts";
import type { Caller } from "../../../serving/contract.ts";
import { mapInSteps, type Steps } from "../../../base/lib/steps.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";
import { listTime } from "./list-clock.ts";
import { groupedName, registryServiceName, type Place } from "../names.ts";
import { findServiceRecord } from "./services.ts";
import { scaleFor, type Weighted } from "../../../base/lib/split-scale.ts";
import { splitOf } from "../../common/split-weights.ts";
import { versionOf } from "../../../state/registry/labels.ts";
import type { Instance } from "../../../state/registry/model.ts";

/** What a client wants of a service. */
export interface Wanted extends Place {
  /** Separated by commas; empty for all. */
  readonly clusters: string;
  readonly healthyOnly: boolean;
}

/** For operators: includes disabled instances, and has the stored weights. */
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
  const instances = registry.instances(wanted.namespace, registryServiceName(wanted.service));
  const split = splitOf(registry, instances);
  const listed = yield* mapInSteps(instances, (instance) => {
    const host = hostOf(instance, wanted.service);
    return host.enabled && (clusters.size === 0 || clusters.has(host.clusterName))
      ? { instance, host }
      : undefined;
  });
  const healthy = listed.filter(({ host }) => host.healthy);
  const reachProtectionThreshold = healthy.length / listed.length <= threshold;
  const called = reachProtectionThreshold ? listed : healthy;
  const scale = split.length === 0 ? null : yield* scaleFor(split, called.values().map(weightedOf));
  const hosts = yield* mapInSteps(wanted.healthyOnly ? called : listed, (one) => {
    const host = reachProtectionThreshold ? { ...one.host, healthy: true } : one.host;
    return scale === null ? host : { ...host, weight: scale(weightedOf(one)) };
  });
  return { hosts, reachProtectionThreshold };
}

function weightedOf({ instance, host }: { readonly instance: Instance; readonly host: Host }): Weighted {
  return { version: versionOf(instance.declared), weight: host.weight };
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
