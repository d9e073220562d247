/**
 * Instances as Eureka's clients see them, in the JSON that its server writes: numbers are often strings, an
 * attribute of XML is a field that begins with @, and the text beside it is in `$`.
 */

import { givenMetadata } from "../../base/lib/reserved.ts";
import {
  effective,
  plainHealth,
  type Declaration,
  type Instance,
  type InstanceKey,
} from "../../state/registry/model.ts";
import { pairsUnder } from "../common/private-metadata.ts";
import { dataCenterOf, fieldsOf, prefixes } from "./fields.ts";
import { statusNames } from "./statuses.ts";
import { TextMap } from "./xml.ts";

export type Action = "ADDED" | "MODIFIED" | "DELETED";

/** A field that the client did not set is undefined. */
export function instanceJson(instance: Instance, action: Action = "ADDED") {
  const { service, override, registeredAt, declared } = instance;
  const fields = fieldsOf(instance);
  return {
    instanceId: fields.instanceId,
    hostName: fields.hostName,
    app: service.toUpperCase(),
    ipAddr: fields.ipAddr,
    sid: fields.sid,
    status: statusOf(instance),
    overriddenStatus: typeof override?.status === "string" ? statusNames[override.status] : "UNKNOWN",
    port: { $: Number(fields.port), "@enabled": fields.portEnabled },
    securePort: { $: Number(fields.securePort), "@enabled": fields.securePortEnabled },
    countryId: Number(fields.countryId),
    dataCenterInfo:
      fields.dataCenter === "Amazon"
        ? {
            "@class": "com.netflix.appinfo.AmazonInfo",
            name: "Amazon",
            metadata: new TextMap(dataCenterOf(declared)),
          }
        : { "@class": "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo", name: fields.dataCenter },
    leaseInfo: {
      renewalIntervalInSecs: Number(fields.renewalIntervalInSecs),
      durationInSecs: Number(fields.durationInSecs),
      registrationTimestamp: registeredAt,
      lastRenewalTimestamp: registeredAt,
      evictionTimestamp: 0,
      serviceUpTimestamp: registeredAt,
    },
    metadata: metadataJson(declared),
    appGroupName: fields.appGroupName,
    homePageUrl: fields.homePageUrl,
    statusPageUrl: fields.statusPageUrl,
    healthCheckUrl: fields.healthCheckUrl,
    secureHealthCheckUrl: fields.secureHealthCheckUrl,
    vipAddress: fields.vipAddress,
    secureVipAddress: fields.secureVipAddress,
    isCoordinatingDiscoveryServer: "false",
    lastUpdatedTimestamp: String(registeredAt),
    lastDirtyTimestamp: fields.lastDirtyTimestamp ?? String(registeredAt),
    actionType: action,
    asgName: fields.asgName,
  };
}

/** For `instanceJson`: an instance that is not in the registry. */
export function plainInstance({ namespace, service, id }: InstanceKey, declared: Declaration): Instance {
  return {
    namespace,
    service,
    id,
    incarnation: 0,
    revision: 0,
    session: null,
    declared,
    override: null,
    registeredAt: 0,
    suspect: false,
    health: null,
    ...plainHealth,
  };
}

export function statusOf(instance: Instance): string {
  const { status } = effective(instance);
  const isOwn = status === "down" && (instance.override?.status ?? null) === null;
  return isOwn && fieldsOf(instance).isStatusUnknown === "true" ? "UNKNOWN" : statusNames[status];
}

function metadataJson(declared: Declaration): object {
  const { zone, version, metadata } = declared;
  const own = {
    ...(zone !== null && { zone }),
    ...(version !== null && { version }),
    ...Object.fromEntries([...givenMetadata(declared), ...pairsUnder(prefixes.metadata, metadata)]),
  };
  // Java's clients cannot read an empty map without its class.
  return Object.keys(own).length > 0 ? new TextMap(own) : { "@class": "java.util.Collections$EmptyMap" };
}
