/**
 * The fields of an instance that only Eureka knows. A field is stored as private metadata if it differs from its usual
 * value, which an instance of any other protocol has.
 */

import { hostAndPort } from "../../base/lib/host-and-port.ts";
import type { Declaration } from "../../state/registry/model.ts";
import { pairsUnder, withPrefix } from "../common/private-metadata.ts";

export const prefixes = {
  field: "rollcall.eureka.",
  /** The metadata of an Amazon data center. */
  dataCenter: "rollcall.eureka.dataCenter.",
  /** Keys of the instance's own metadata that are reserved here. */
  metadata: "rollcall.eureka.metadata.",
} as const;

const text = /^/;
const flag = /^(?:true|false)$/;
/** Java's clients drop the whole list if one number overflows. */
const int = /^-?(?:\d{1,9}|1\d{9})$/;
const long = /^-?[1-8]?\d{1,18}$/;

/** The valid values of each field. */
export const fieldPatterns = {
  instanceId: text,
  hostName: text,
  ipAddr: text,
  sid: text,
  appGroupName: text,
  asgName: text,
  homePageUrl: text,
  statusPageUrl: text,
  healthCheckUrl: text,
  secureHealthCheckUrl: text,
  vipAddress: text,
  secureVipAddress: text,
  port: int,
  portEnabled: flag,
  securePort: int,
  securePortEnabled: flag,
  countryId: int,
  dataCenter: /^(?:MyOwn|Amazon|Netflix)$/,
  renewalIntervalInSecs: int,
  durationInSecs: int,
  /** The registry has `down` for `UNKNOWN`. */
  isStatusUnknown: flag,
  lastDirtyTimestamp: long,
} as const;

export type Field = keyof typeof fieldPatterns;

/** A field that is absent was not set. */
export type Fields = { readonly [Name in Field]?: string | undefined };

/** Lists the fields that the client left out although they have a usual value. */
const unsetKey = "unset";
const mayBeUnset: readonly Field[] = ["instanceId", "homePageUrl", "vipAddress", "secureVipAddress"];

interface Registered {
  readonly service: string;
  readonly id: string;
  readonly declared: Pick<Declaration, "host" | "port" | "scheme" | "ttlMs" | "metadata">;
}

function usualFields({ service, id, declared: { host, port, scheme, ttlMs } }: Registered): Fields {
  const isSecure = scheme === "https";
  return {
    instanceId: id,
    hostName: host,
    ipAddr: host,
    homePageUrl: `${scheme ?? "http"}://${hostAndPort({ host, port })}/`,
    vipAddress: service,
    secureVipAddress: service,
    port: String(isSecure ? 80 : port),
    portEnabled: String(!isSecure),
    securePort: String(isSecure ? port : 443),
    securePortEnabled: String(isSecure),
    countryId: "1",
    dataCenter: "MyOwn",
    renewalIntervalInSecs: String(Math.max(1, Math.round(ttlMs / 3_000))),
    durationInSecs: String(Math.round(ttlMs / 1_000)),
    isStatusUnknown: "false",
  };
}

/** The metadata from which `fieldsOf` gets `fields` again. */
export function metadataFor(fields: Fields, instance: Registered): Declaration["metadata"] {
  const usual = usualFields(instance);
  const unusual = (Object.keys(fieldPatterns) as Field[]).flatMap((name) => {
    const value = fields[name];
    return value === undefined || value === usual[name] ? [] : [[name, value] as const];
  });
  const unset = mayBeUnset.filter((name) => fields[name] === undefined).join(" ");
  return withPrefix(prefixes.field, unset === "" ? unusual : [...unusual, [unsetKey, unset]]);
}

/** Ignores what is stored and not valid. */
export function fieldsOf(instance: Registered): Fields {
  const fields = { ...usualFields(instance) };
  for (const [name, value] of pairsUnder(prefixes.field, instance.declared.metadata)) {
    if (name === unsetKey)
      for (const one of mayBeUnset) if (value.split(" ").includes(one)) fields[one] = undefined;
    if (isField(name) && fieldPatterns[name].test(value)) fields[name] = value;
  }
  const { id, declared } = instance;
  // Clients distinguish instances by these two, so metadata cannot give an instance the identity of another.
  if (fields.hostName !== `[${declared.host}]`) fields.hostName = declared.host;
  if (fields.instanceId !== undefined || impliedId(fields, dataCenterOf(declared)) !== id)
    fields.instanceId = id;
  return fields;
}

export function dataCenterOf({ metadata }: Pick<Declaration, "metadata">): Readonly<Record<string, string>> {
  return Object.fromEntries(pairsUnder(prefixes.dataCenter, metadata));
}

/** The id of an instance without `instanceId`, as `InstanceInfo.getId` has it. */
export function impliedId(
  { dataCenter, hostName = "" }: Fields,
  amazon: Readonly<Record<string, string>>,
): string {
  return (dataCenter === "Amazon" && amazon["instance-id"]) || hostName;
}

function isField(name: string): name is Field {
  return Object.hasOwn(fieldPatterns, name);
}
