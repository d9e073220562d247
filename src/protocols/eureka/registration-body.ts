/** Reads the instance that a Eureka client posts, in JSON or XML, with the defaults of Eureka's server. */

import { z } from "zod";
import { hasAtMost } from "../../base/lib/characters.ts";
import { withoutBrackets } from "../../base/lib/host-and-port.ts";
import { registryLimits } from "../../state/registry/limits.ts";
import type { Declaration, InstanceStatus } from "../../state/registry/model.ts";
import { numbersAsText, parseForeignJson, parseWith } from "../../serving/input/json.ts";
import { registration, toDeclaration } from "../../serving/input/registration.ts";
import { withPrefix, withReservedKeysMoved } from "../common/private-metadata.ts";
import { fieldPatterns, impliedId, metadataFor, prefixes, type Field, type Fields } from "./fields.ts";
import { statusFrom } from "./statuses.ts";
import { readXml } from "./xml.ts";

/** Clients write numbers and booleans with and without quotes. */
const plain = z.union([z.string(), z.boolean()]).transform(String);
const text = plain.nullish().transform((value) => value ?? undefined);

/** Go's clients write every field. One that is not set is null in JSON, and an empty element in XML. */
function orUnset<Schema extends z.ZodType>(schema: Schema) {
  const isUnset = (value: unknown): boolean =>
    value === null || (typeof value === "string" && value.trim() === "");
  return z.preprocess((value) => (isUnset(value) ? undefined : value), schema.optional());
}

function field(name: Field, rule: string, respell = (value: string) => value) {
  return orUnset(
    plain.pipe(
      z
        .string()
        .trim()
        .overwrite(respell)
        .regex(fieldPatterns[name], { error: `must be ${rule}` }),
    ),
  );
}

/** `80.0` and `8e1` are 80. */
function plainNumber(value: string): string {
  return /^-?\d+[.e]/i.test(value) ? String(Number(value)) : value;
}

const integer = field("countryId", "an integer", plainNumber);
const flag = field("portEnabled", "true or false", (value) =>
  value === "0" || value === "1" ? String(value === "1") : value,
);

/** `8080`, or `{"$": 8080, "@enabled": "true"}`. */
const port = orUnset(
  z.preprocess(
    (value) => (typeof value === "object" ? value : { $: value, "@enabled": "true" }),
    z.object({ $: integer, "@enabled": flag }),
  ),
);

/** The class of a Java map is no entry. In XML, `$` is the text of an element that has no children. */
const textMap = orUnset(z.record(z.string(), text)).transform((map = {}) =>
  Object.entries(map)
    .filter(([key, value = ""]) => key !== "@class" && (key !== "$" || value.trim() !== ""))
    .map(([key, value = ""]) => [key, value] as const),
);

/** Other fields are those that the server sets itself, and `app`, which the path has too. */
const body = z.object({
  instance: z.object({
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
    countryId: integer,
    lastDirtyTimestamp: field("lastDirtyTimestamp", "an integer", plainNumber),
    status: text,
    overriddenStatus: text,
    overriddenstatus: text,
    port,
    securePort: port,
    dataCenterInfo: orUnset(
      z.object({ name: field("dataCenter", "MyOwn, Amazon or Netflix"), metadata: textMap }),
    ),
    leaseInfo: orUnset(z.object({ durationInSecs: integer, renewalIntervalInSecs: integer })),
    metadata: textMap,
  }),
});

type Posted = z.output<typeof body>["instance"];

export interface PostedInstance {
  readonly id: string;
  readonly declared: Declaration;
  readonly overriddenStatus: InstanceStatus | null;
  readonly lastDirtyTimestamp: string | undefined;
}

/** Throws `invalid_argument`. */
export function readInstance(content: string, service: string): PostedInstance {
  const { instance } = parseWith(
    body,
    content.trimStart().startsWith("<") ? readXml(content) : parseForeignJson(content, numbersAsText),
  );
  const fields = fieldsIn(instance);
  const amazon = fields.dataCenter === "Amazon" ? (instance.dataCenterInfo?.metadata ?? []) : [];
  const id = fields.instanceId ?? impliedId(fields, Object.fromEntries(amazon));
  const isSecure = fields.portEnabled === "false" && fields.securePortEnabled === "true";
  const place = {
    host: withoutBrackets(fields.hostName ?? ""),
    port: Number(isSecure ? fields.securePort : fields.port),
    ttlMs: Math.min(1_000 * Number(fields.durationInSecs), registryLimits.ttlMsMax),
  };
  const scheme = isSecure ? "https" : null;
  const { metadata, ...zoneAndVersion } = splitMetadata(instance.metadata);
  const kept = metadataFor(fields, { service, id, declared: { ...place, scheme, metadata: [] } });
  const declared = toDeclaration(
    parseWith(registration, {
      ...place,
      ...zoneAndVersion,
      ...(scheme !== null && { scheme }),
      metadata: Object.fromEntries([...metadata, ...kept, ...withPrefix(prefixes.dataCenter, amazon)]),
      status: statusFrom(instance.status ?? "UP") ?? "down",
    }),
  );
  const overriddenStatus = statusFrom(instance.overriddenStatus ?? instance.overriddenstatus ?? "");
  return { id, declared, overriddenStatus, lastDirtyTimestamp: fields.lastDirtyTimestamp };
}

/** The defaults are those of `InstanceInfo` and `LeaseInfo`. */
function fieldsIn(instance: Posted): Fields {
  const { port, securePort, dataCenterInfo, leaseInfo, instanceId, hostName, ipAddr, sid } = instance;
  const positive = (value: string | undefined): string | undefined => (Number(value) > 0 ? value : undefined);
  return {
    ...instance,
    instanceId: instanceId || undefined,
    hostName: hostName || ipAddr,
    ipAddr: ipAddr || hostName,
    sid: sid === "na" || sid === "unknown" ? undefined : sid,
    port: port?.$ ?? "7001",
    portEnabled: port?.["@enabled"] ?? "true",
    securePort: securePort?.$ ?? "7002",
    securePortEnabled: securePort?.["@enabled"] ?? "false",
    dataCenter: dataCenterInfo?.name,
    durationInSecs: positive(leaseInfo?.durationInSecs) ?? "90",
    renewalIntervalInSecs: positive(leaseInfo?.renewalIntervalInSecs) ?? "30",
    isStatusUnknown: String(statusFrom(instance.status ?? "UP") === null),
  };
}

interface SplitMetadata {
  readonly zone?: string;
  readonly version?: string;
  readonly metadata: Declaration["metadata"];
}

/** `zone` and `version` become those of the instance, if the registry takes their values. */
export function splitMetadata(given: Declaration["metadata"]): SplitMetadata {
  const charsMax = new Map([
    ["zone", registryLimits.zoneChars],
    ["version", registryLimits.versionChars],
  ]);
  const isLifted = ([key, value]: readonly [string, string]): boolean =>
    value !== "" && hasAtMost(charsMax.get(key) ?? 0, value);
  const others = given.filter((pair) => !isLifted(pair));
  return {
    ...Object.fromEntries(given.filter(isLifted)),
    metadata: withReservedKeysMoved(prefixes.metadata, others),
  };
}
