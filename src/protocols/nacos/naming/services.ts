/**
 * Nacos' services. A service exists while it has instances, or after it was created through the API. Only the latter
 * have a record, with their metadata and protection threshold.
 */

import { z } from "zod";
import { nacosKeyName, nacosKeysBelow, namesInKey } from "../../../state/keyspace/configuration-keys.ts";
import type { MachineView } from "../../../state/machine/view.ts";
import type { InstanceKey } from "../../../state/registry/model.ts";
import { compareText } from "../../../base/lib/names.ts";
import { readService, registryServiceName, type NacosService, type Place } from "../names.ts";
import { recordIn } from "../records.ts";

const folder = ".services";

/** How the persistent instances of one cluster are checked. */
export const clusterRecord = z.object({
  checker: z.enum(["TCP", "NONE"]),
  checkPort: z.number(),
  usesInstancePort: z.boolean(),
  metadata: z.record(z.string(), z.string()),
});

export type ClusterSettings = z.output<typeof clusterRecord>;

const clusterDefaults: ClusterSettings = {
  checker: "TCP",
  checkPort: 80,
  usesInstancePort: true,
  metadata: {},
};

const serviceRecord = z.object({
  /** If at most this share of the instances is healthy, all are listed as healthy. */
  protectThreshold: z.number(),
  metadata: z.record(z.string(), z.string()),
  ephemeral: z.boolean(),
  clusters: z.array(z.tuple([z.string(), clusterRecord]).readonly()).optional(),
});

export type ServiceRecord = z.output<typeof serviceRecord>;

export function serviceKeyName({ namespace, service }: Place): string {
  return nacosKeyName(folder, namespace, registryServiceName(service));
}

export function findServiceRecord(registry: MachineView, place: Place): ServiceRecord | null {
  return recordIn(serviceRecord, registry.key(serviceKeyName(place)));
}

export function clusterSettingsIn(record: ServiceRecord | null, cluster: string): ClusterSettings {
  return record?.clusters?.find(([name]) => name === cluster)?.[1] ?? clusterDefaults;
}

export function clusterSettingsOf(
  registry: MachineView,
  { namespace, service }: InstanceKey,
  cluster: string,
): ClusterSettings {
  return clusterSettingsIn(
    findServiceRecord(registry, { namespace, service: readService(service, "") }),
    cluster,
  );
}

export function hasInstances(registry: MachineView, { namespace, service }: Place): boolean {
  return registry.service(namespace, registryServiceName(service)).instances.total > 0;
}

export function serviceExists(registry: MachineView, place: Place): boolean {
  return hasInstances(registry, place) || findServiceRecord(registry, place) !== null;
}

/** The services of one group, or with null of all groups. Sorted by their names in the registry. */
export function servicesOf(registry: MachineView, namespace: string, group: string | null): NacosService[] {
  const prefix = group === null ? "" : registryServiceName({ group, name: "" });
  const withInstances = registry
    .services(namespace, { prefix, after: null, limit: Infinity })
    .filter(({ instances }) => instances.total > 0)
    .map(({ name }) => name);
  const records = registry.keys(nacosKeysBelow(folder, namespace))?.keys ?? [];
  const created = records.map(({ name }) => namesInKey(name).at(-1) ?? "");
  const names =
    created.length === 0 ? withInstances : [...new Set([...withInstances, ...created])].sort(compareText);
  return names.map((name) => readService(name, "")).filter((one) => group === null || one.group === group);
}
