/** Instances as Nacos' clients write and read them. */

import { z } from "zod";
import { parseWith } from "../../serving/input/json.ts";
import { registration, toDeclaration } from "../../serving/input/registration.ts";
import { effective, type Declaration, type Instance, type InstanceStatus } from "../../registry/model.ts";
import type { RegistryView } from "../../registry/view.ts";
import { givenMetadata } from "../given-metadata.ts";
import { groupedName, serviceOf, type NacosService } from "./names.ts";

const defaultCluster = "DEFAULT";

/** The fields that have a meaning here. */
export const givenInstance = z.object({
  ip: z.string(),
  port: z.number(),
  weight: z.number().nullish(),
  enabled: z.boolean().nullish(),
  healthy: z.boolean().nullish(),
  clusterName: z.string().nullish(),
  metadata: z.record(z.string(), z.string().nullable()).nullish(),
});

export type GivenInstance = z.output<typeof givenInstance>;

/** A cluster of Nacos is a zone. Throws `invalid_argument`. */
export function declarationOf(given: GivenInstance, ttlMs: number): Declaration {
  const { version = "", ...metadata } = given.metadata ?? {};
  const zone = [null, undefined, "", defaultCluster].includes(given.clusterName) ? null : given.clusterName;
  return toDeclaration(
    parseWith(registration, {
      host: given.ip,
      port: given.port,
      // 0.5 must not become 0, which means that clients do not choose it.
      weight: Math.ceil(given.weight ?? 1),
      ...(zone !== null && { zone }),
      ...(version !== null && version !== "" && { version }),
      metadata: Object.fromEntries(Object.entries(metadata).map(([key, value]) => [key, value ?? ""])),
      status: statusOf(given),
      ttlMs,
    }),
  );
}

function statusOf({ enabled, healthy }: GivenInstance): InstanceStatus {
  if (enabled === false) return "draining";
  return healthy === false ? "down" : "up";
}

function hostJson(instance: Instance, service: NacosService) {
  const shown = effective(instance);
  const { host, port, weight, zone, version, status } = shown;
  const clusterName = zone ?? defaultCluster;
  const serviceName = groupedName(service);
  return {
    instanceId: `${host}#${port}#${clusterName}#${serviceName}`,
    ip: host,
    port,
    weight,
    healthy: status === "up",
    enabled: true,
    // Those that the leader checks have no client that keeps them.
    ephemeral: !instance.health?.checks,
    clusterName,
    serviceName,
    metadata: { ...(version !== null && { version }), ...Object.fromEntries(givenMetadata(shown)) },
    // What Nacos says if nobody has set them. Clients with heartbeats send them so often.
    instanceHeartBeatInterval: 5_000,
    instanceHeartBeatTimeOut: 15_000,
    ipDeleteTimeout: 30_000,
  };
}

/** What a client wants of a service. */
export interface Wanted {
  readonly namespace: string;
  readonly service: NacosService;
  /** Separated by commas; empty for all. */
  readonly clusters: string;
  readonly healthyOnly: boolean;
}

/** Disabled instances are in no list. */
const listed = { statuses: ["up", "starting", "down"] } as const;

export function hostsOf(registry: RegistryView, { namespace, service, clusters, healthyOnly }: Wanted) {
  const wanted = clusters.split(",").filter((cluster) => cluster !== "");
  return registry
    .instances(namespace, serviceOf(service), listed)
    .map((instance) => hostJson(instance, service))
    .filter(({ clusterName }) => wanted.length === 0 || wanted.includes(clusterName))
    .filter(({ healthy }) => healthy || !healthyOnly);
}

/**
 * A list with what clients want to know of it. They keep it under the clusters that they asked for. Many take a list
 * only if `lastRefTime`, in milliseconds, is later than that of the one before.
 */
export function serviceInfo(
  { service, clusters }: Pick<Wanted, "service" | "clusters">,
  hosts: readonly object[],
  lastRefTime: number,
) {
  return {
    name: service.name,
    groupName: service.group,
    clusters,
    cacheMillis: 10_000,
    hosts,
    lastRefTime,
    checksum: "",
    allIPs: false,
    reachProtectionThreshold: false,
    valid: true,
  };
}

export type ServiceInfo = ReturnType<typeof serviceInfo>;

/** How often clients of Nacos 1 ask for a list. It is half of what Nacos tells them, because not all get pushes. */
const cacheMillis = 5_000;

/** The same for clients of Nacos 1. */
export function infoForHttp(info: ServiceInfo) {
  return { ...info, name: groupedName({ group: info.groupName, name: info.name }), cacheMillis };
}
