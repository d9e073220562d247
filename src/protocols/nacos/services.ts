/**
 * Nacos' services. A service exists while it has instances, or after it was created through the API. Only the latter
 * have a record, with their metadata and protection threshold.
 */

import { z } from "zod";
import { nacosKeyName, nacosKeysBelow, namesInKey } from "../../state/keyspace/configuration-keys.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { compareText } from "../../base/lib/names.ts";
import { readService, registryServiceName, type NacosService, type Place } from "./names.ts";
import { recordIn } from "./records.ts";

const folder = ".services";

const serviceRecord = z.object({
  /** If at most this share of the instances is healthy, all are listed as healthy. */
  protectThreshold: z.number(),
  metadata: z.record(z.string(), z.string()),
  ephemeral: z.boolean(),
});

export type ServiceRecord = z.output<typeof serviceRecord>;

export function serviceKeyName({ namespace, service }: Place): string {
  return nacosKeyName(folder, namespace, registryServiceName(service));
}

export function findServiceRecord(registry: MachineView, place: Place): ServiceRecord | null {
  return recordIn(serviceRecord, registry.key(serviceKeyName(place)));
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
