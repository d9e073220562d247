/** Translates between Nacos' instances and declarations. A cluster is a zone, and `version` in the metadata a version. */

import { z } from "zod";
import { givenMetadata } from "../../../base/lib/reserved.ts";
import { hostAndPort, withoutBrackets, type HostAndPort } from "../../../base/lib/host-and-port.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import {
  effective,
  type Declaration,
  type Instance,
  type InstanceStatus,
} from "../../../state/registry/model.ts";
import { parseWith } from "../../../serving/input/json.ts";
import { registration, toDeclaration } from "../../../serving/input/registration.ts";
import { groupedName, type NacosService } from "../names.ts";
import { weightToStore } from "../../common/split-weights.ts";
import type { MachineView } from "../../../state/machine/view.ts";

export const defaultCluster = "DEFAULT";

export const factPrefix = "rollcall.nacos.";

/** What a declaration has no field for is kept in its metadata, under these keys. Clients do not see them. */
export const facts = {
  /** A weight that is not a whole number. The declaration has it rounded up. */
  weight: `${factPrefix}weight`,
  /** An IPv6 address that was registered in brackets. */
  brackets: `${factPrefix}brackets`,
  /** An id that the client chose. */
  instanceId: `${factPrefix}instanceId`,
  /** `enabled=false`. The status alone would lose it when the instance becomes unhealthy. */
  disabled: `${factPrefix}disabled`,
  /** A link's copy of a persistent instance. The copy itself has a lease. */
  persistent: `${factPrefix}persistent`,
  /** Connections at several members may provide the address: see `grpc/shared-address.ts`. */
  shared: `${factPrefix}shared`,
} as const;

/** The facts about the provider rather than its registration here. A link's copy has them too. */
export const providerFacts: readonly string[] = Object.values(facts).filter((key) => key !== facts.shared);

/** The fact that a copy of this instance needs. Other protocols have instances without a lease too, under other ids. */
export function persistenceOf(
  instance: HostAndPort & { readonly id: string; readonly heartbeats?: boolean },
): Metadata {
  const isOfNacos = instance.id === hostAndPort(instance);
  return isOfNacos && instance.heartbeats === false ? { [facts.persistent]: "true" } : {};
}

export function factOf({ metadata }: Pick<Declaration, "metadata">, key: string): string | undefined {
  return metadata.find(([name]) => name === key)?.[1];
}

/** Nacos' JSON reader accepts numbers and booleans in quotes, and both in place of a string. */
const number = z.union([z.number(), z.string().min(1).transform(Number).pipe(z.number())], {
  error: "must be a number",
});
const boolean = z.union([z.boolean(), z.stringbool()], { error: "must be true or false" });
const scalar = z
  .union([z.string(), z.number(), z.boolean(), z.null()], { error: "must be a string" })
  .transform((value) => String(value ?? ""));

export const givenMetadataSchema = z.record(
  z.string().refine((key) => !key.startsWith(factPrefix), { error: `must not begin with ${factPrefix}` }),
  scalar,
);

export const givenWeight = number.refine((weight) => weight >= 0 && weight <= registryLimits.weightMax, {
  error: `must be from 0 to ${registryLimits.weightMax}`,
});

/** The other fields that clients send are derived from these, or from the request. */
export const givenInstance = z.object({
  ip: z.string(),
  port: number,
  instanceId: z.string().nullish(),
  weight: givenWeight.nullish(),
  enabled: boolean.nullish(),
  healthy: boolean.nullish(),
  clusterName: z.string().nullish(),
  metadata: givenMetadataSchema.nullish(),
});

export type GivenInstance = z.output<typeof givenInstance>;

/** The id of the instance at this address. */
export function idOf({ ip, port }: { readonly ip: string; readonly port: number }): string {
  return hostAndPort({ host: withoutBrackets(ip), port });
}

export function meantWeight({ weight }: Pick<GivenInstance, "weight">): number {
  return weight ?? 1;
}

/** The fields of a registration, not validated yet. */
export function registrationOf(given: GivenInstance) {
  const { ip, port, instanceId, clusterName } = given;
  const [weight, enabled] = [meantWeight(given), given.enabled ?? true];
  const { version, metadata } = splitVersion(given.metadata ?? {});
  return {
    host: withoutBrackets(ip),
    port,
    // Rounded up, because 0 means that clients never choose the instance.
    weight: Math.ceil(weight),
    ...(clusterName && clusterName !== defaultCluster && { zone: clusterName }),
    ...(version !== null && { version }),
    metadata: {
      ...metadata,
      ...(!Number.isInteger(weight) && { [facts.weight]: String(weight) }),
      ...(ip.startsWith("[") && { [facts.brackets]: "true" }),
      ...(instanceId && { [facts.instanceId]: instanceId }),
      ...(!enabled && { [facts.disabled]: "true" }),
    },
    status: statusOf(enabled, given.healthy ?? true),
  };
}

/** Throws `invalid_argument`. */
export function declarationOf(given: GivenInstance, ttlMs: number): Declaration {
  return toDeclaration(parseWith(registration, { ...registrationOf(given), host: given.ip, ttlMs }));
}

/** The part of a declaration that clients see. */
type Shown = Pick<Declaration, "host" | "port" | "zone" | "version" | "weight" | "metadata" | "status">;

type Metadata = Readonly<Record<string, string>>;

/** A value that cannot be a version stays in the metadata. */
export function splitVersion(all: Metadata): {
  readonly version: string | null;
  readonly metadata: Metadata;
} {
  const { version = "", ...metadata } = all;
  const isVersion = version !== "" && version.length <= registryLimits.versionChars;
  return isVersion ? { version, metadata } : { version: null, metadata: all };
}

/** The metadata that clients see. */
export function metadataOf(declared: Shown): Record<string, string> {
  const { version } = declared;
  return { ...(version !== null && { version }), ...Object.fromEntries(givenMetadata(declared)) };
}

export function statusOf(enabled: boolean, healthy: boolean): InstanceStatus {
  if (!healthy) return "down";
  return enabled ? "up" : "draining";
}

export function isEnabled(declared: Shown): boolean {
  if (declared.status === "down") return factOf(declared, facts.disabled) === undefined;
  return declared.status !== "draining";
}

/** The status `draining` hides whether the instance is healthy, and Nacos shows both. */
function isHealthy(instance: Instance, { status }: Declaration): boolean {
  if (status !== "draining") return status === "up";
  const isCritical = instance.checks.some(({ result }) => result.status === "critical");
  return !instance.lapsed && instance.declared.status !== "down" && !isCritical;
}

/** The fraction is ignored once another protocol has changed the weight. */
export function weightOf(declared: Shown): number {
  const exact = Number(factOf(declared, facts.weight));
  return exact > 0 && Math.ceil(exact) === declared.weight ? exact : declared.weight;
}

/** A write of the weight that a traffic split lists for the `present` instance keeps the stored weight. */
export function withStoredWeight<Given extends Pick<GivenInstance, "weight" | "metadata">>(
  registry: MachineView,
  present: Instance | null,
  given: Given,
): Given {
  const { weight, metadata } = given;
  if (present === null || typeof weight !== "number") return given;
  const listing = { listsOf: ({ zone }: Declaration) => [zone ?? defaultCluster], weightOf };
  const stored = weightToStore(registry, present, { weight, metadata }, listing);
  return stored === weight ? given : { ...given, weight: stored };
}

/** A persistent instance has no client that keeps it alive. */
export function isPersistent({ hasLease, declared }: Instance): boolean {
  return !hasLease || factOf(declared, facts.persistent) !== undefined;
}

/** How often an instance sends heartbeats, and after how long without one it is unhealthy and gone. Milliseconds. */
export function heartbeatTimes(metadata: Metadata) {
  const given = (key: string): number | null => {
    const value = Number(metadata[`preserved.${key}`]);
    return Number.isSafeInteger(value) && value > 0 ? value : null;
  };
  const instanceHeartBeatTimeOut = given("heart.beat.timeout") ?? 15_000;
  // Nacos refuses a timeout that is shorter than its default interval.
  const defaultInterval = instanceHeartBeatTimeOut < 5_000 ? Math.ceil(instanceHeartBeatTimeOut / 3) : 5_000;
  return {
    instanceHeartBeatInterval: given("heart.beat.interval") ?? defaultInterval,
    instanceHeartBeatTimeOut,
    ipDeleteTimeout: given("ip.delete.timeout") ?? 30_000,
  };
}

/** The id that Nacos gives an instance whose client has chosen none. */
export function generatedId(ip: string, port: number, clusterName: string, service: NacosService): string {
  return `${ip}#${port}#${clusterName}#${groupedName(service)}`;
}

/** An instance as clients read it. */
export function hostOf(instance: Instance, service: NacosService) {
  const shown = effective(instance);
  return hostFrom(shown, service, {
    healthy: isHealthy(instance, shown),
    ephemeral: !isPersistent(instance),
  });
}

/** The reverse of `registrationOf`. */
export function hostFrom(
  shown: Shown,
  service: NacosService,
  { healthy, ephemeral }: { readonly healthy: boolean; readonly ephemeral: boolean },
) {
  const { host, port, zone } = shown;
  const ip = factOf(shown, facts.brackets) !== undefined && host.includes(":") ? `[${host}]` : host;
  const clusterName = zone ?? defaultCluster;
  const metadata = metadataOf(shown);
  return {
    instanceId: factOf(shown, facts.instanceId) ?? generatedId(ip, port, clusterName, service),
    ip,
    port,
    weight: weightOf(shown),
    healthy,
    enabled: isEnabled(shown),
    ephemeral,
    clusterName,
    serviceName: groupedName(service),
    metadata,
    ...heartbeatTimes(metadata),
  };
}

export type Host = ReturnType<typeof hostOf>;
