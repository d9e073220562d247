/** The gateway's translations as links use them: from Eureka's JSON to an instance, and back. */

import type { Declaration } from "../../state/registry/model.ts";
import { impliedId, prefixes } from "./fields.ts";
import { instanceJson, plainInstance } from "./instances.ts";
import { readInstance } from "./registration-body.ts";

export { hashcodeOfCounts } from "./statuses.ts";

type Metadata = Readonly<Record<string, string>>;

interface Linked extends Pick<Declaration, "host" | "port" | "weight" | "tags" | "status"> {
  readonly service: string;
  readonly id: string;
  readonly scheme?: string | undefined;
  readonly version?: string | undefined;
  readonly zone?: string | undefined;
  readonly metadata: Metadata;
}

/** A copy has a lease and times of its own. */
const ofRegistration = ["renewalIntervalInSecs", "durationInSecs", "lastDirtyTimestamp"].map(
  (field) => prefixes.field + field,
);

/** Throws `invalid_argument` if the gateway would refuse the instance. */
export function fromEureka(instance: object, service: string): Linked {
  const { id, declared } = readInstance(JSON.stringify({ instance }), service);
  const { ttlMs: _, scheme, version, zone, metadata, ...plain } = declared;
  return {
    service,
    id,
    ...plain,
    scheme: scheme ?? undefined,
    version: version ?? undefined,
    zone: zone ?? undefined,
    metadata: Object.fromEntries(providersOwn(metadata)),
  };
}

/** The id under which Eureka keeps an instance, whether or not `fromEureka` accepts it. */
export function idInEureka(instance: {
  readonly instanceId?: string | null | undefined;
  readonly hostName: string;
  readonly dataCenterInfo?:
    | { readonly name: string; readonly metadata?: Metadata | null | undefined }
    | null
    | undefined;
}): string {
  const { instanceId, hostName, dataCenterInfo } = instance;
  return (
    instanceId || impliedId({ dataCenter: dataCenterInfo?.name, hostName }, dataCenterInfo?.metadata ?? {})
  );
}

/** The instance as the gateway would show it with a lease of `ttlMs`, in plain JSON. */
export function toEureka({ service, id, ...linked }: Linked, ttlMs: number) {
  const { scheme = null, version = null, zone = null } = linked;
  const metadata = providersOwn(Object.entries(linked.metadata));
  const declared = { ...linked, scheme, version, zone, metadata, ttlMs };
  const shown = instanceJson(plainInstance({ namespace: "", service, id }, declared));
  const { "@class": _, ...own } = JSON.parse(JSON.stringify(shown.metadata)) as Metadata;
  const dataCenterInfo = { ...shown.dataCenterInfo, metadata: shown.dataCenterInfo.metadata?.toJSON() };
  return { ...shown, dataCenterInfo, metadata: own };
}

function providersOwn(metadata: Declaration["metadata"]): Declaration["metadata"] {
  return metadata.filter(([key]) => !ofRegistration.includes(key));
}
