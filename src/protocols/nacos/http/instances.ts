/** Instances over HTTP. Nacos 1 clients keep theirs alive with heartbeats, and scripts register and update them. */

import { z } from "zod";
import { RollcallError } from "../../../base/lib/errors.ts";
import { isCopy } from "../../../base/lib/link-marks.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { effective, type Instance, type InstanceKey } from "../../../state/registry/model.ts";
import { numbersAsText, parseForeignJson, parseWith } from "../../../serving/input/json.ts";
import { filterInSteps } from "../../../base/lib/steps.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";
import { absent, failure, longSuccess, placeIn, success, type NacosCall } from "./call.ts";
import type { Update } from "../naming/instance-update.ts";
import {
  declarationOf,
  givenInstance,
  givenMetadataSchema,
  givenWeight,
  heartbeatTimes,
  hostOf,
  idOf,
  isEnabled,
  metadataOf,
  statusOf,
  meantWeight,
  withStoredWeight,
  type GivenInstance,
} from "../naming/instances.ts";
import { groupedName, registryPlace, type Place } from "../names.ts";
import { invalidParameter, type Parameters } from "./parameters.ts";
import * as registrations from "../naming/registrations.ts";
import { currentList, infoForHttp, withLongHosts } from "../naming/service-info.ts";
import { serviceExists } from "../naming/services.ts";
import { UdpPushes } from "./udp-pushes.ts";

/** A JSON object, or `a=b,c=d`. Undefined if the parameter is missing. */
export function metadataIn(parameters: Parameters): Record<string, string> | undefined {
  const given = parameters.text("metadata").trim();
  if (given === "" || given === "null") return undefined;
  const schema = z.object({ metadata: givenMetadataSchema });
  if (given.startsWith("{"))
    return parseWith(schema, { metadata: parseForeignJson(given, numbersAsText) }).metadata;
  const pairs = given.split(",").map((pair) => pair.split("="));
  if (pairs.some((pair) => pair.length !== 2))
    throw invalidParameter("metadata", "must be a JSON object, or a=b,c=d");
  return parseWith(schema, { metadata: Object.fromEntries(pairs) as unknown }).metadata;
}

function instanceIn(parameters: Parameters): GivenInstance {
  return parseWith(givenInstance, {
    ip: parameters.required("ip"),
    port: parameters.required("port"),
    weight: parameters.number("weight"),
    enabled: parameters.flag("enabled", "enable"),
    healthy: parameters.flag("healthy"),
    clusterName: parameters.text("clusterName", "cluster"),
    metadata: metadataIn(parameters),
  });
}

export function keyAt(place: Place, address: Pick<GivenInstance, "ip" | "port">): InstanceKey {
  return { ...registryPlace(place), id: idOf(address) };
}

export function addressIn(parameters: Parameters): Pick<GivenInstance, "ip" | "port"> {
  parameters.required("port");
  return { ip: parameters.required("ip"), port: parameters.number("port") ?? 0 };
}

export async function register(call: NacosCall): Promise<HttpResponse> {
  const { parameters, caller } = call;
  const given = instanceIn(parameters);
  const key = keyAt(placeIn(call), given);
  if (call.api === 3 && parameters.flag("heartBeat") === true) {
    const isAlive = (await keepAlive(call, key)) !== null;
    return isAlive
      ? success(call, "ok")
      : json(200, { code: 21_003, message: "instance not found", data: null });
  }
  if (parameters.flag("ephemeral") === false) await registrations.registerPersistent(caller, key, given);
  else await registrations.registerWithHeartbeats(caller, key, given);
  return success(call, "ok");
}

export async function deregister(call: NacosCall): Promise<HttpResponse> {
  const key = keyAt(placeIn(call), addressIn(call.parameters));
  await registrations.deregisterUnlessConnected(call.caller, key);
  return success(call, "ok");
}

/** PUT replaces the whole update. As in Nacos, a missing weight is 1, and a missing `enabled` is true. */
export async function replaceUpdate(call: NacosCall): Promise<HttpResponse> {
  const [place, given] = [placeIn(call), instanceIn(call.parameters)];
  // Validates the address and the metadata.
  declarationOf(given, 30_000);
  const updateFor = (present: Instance | null): Update => ({
    weight: meantWeight(withStoredWeight(call.caller.view, present, given)),
    enabled: given.enabled ?? true,
    metadata: given.metadata ?? {},
  });
  const key = keyAt(place, given);
  const endsDrain = given.enabled === true;
  if (!(await registrations.update(call.caller, key, (_, present) => updateFor(present), { endsDrain }))) {
    if (!serviceExists(call.caller.view, place))
      return failure(call, "noService", `service not found: ${groupedName(place.service)}`);
    await registrations.retainUpdate(call.caller, key, updateFor(null));
  }
  return success(call, "ok");
}

/** PATCH changes only the values that it names. */
export async function patchUpdate(call: NacosCall): Promise<HttpResponse> {
  const { parameters } = call;
  const key = keyAt(placeIn(call), addressIn(parameters));
  const { weight } = parseWith(z.object({ weight: givenWeight.optional() }), {
    weight: parameters.number("weight"),
  });
  const [enabled, metadata] = [parameters.flag("enabled"), metadataIn(parameters)];
  const isFound = await registrations.update(
    call.caller,
    key,
    (earlier, present) => ({
      weight:
        weight === undefined
          ? earlier.weight
          : meantWeight(withStoredWeight(call.caller.view, present, { weight, metadata })),
      enabled: enabled ?? earlier.enabled,
      metadata: metadata ?? earlier.metadata,
    }),
    { endsDrain: enabled === true },
  );
  if (!isFound) return failure(call, "notFound", "no matched ip found!");
  // Version 2 does not wrap this response.
  return success(call.api === 2 ? { api: 1 } : call, "ok");
}

export function addMetadata(call: NacosCall): Promise<HttpResponse> {
  return updateMetadata(call, (earlier, given) => ({ ...earlier, ...given }));
}

/** As in Nacos, this removes only keys that an update has set. */
export function removeMetadata(call: NacosCall): Promise<HttpResponse> {
  return updateMetadata(call, (earlier, given) =>
    Object.fromEntries(Object.entries(earlier).filter(([key]) => !Object.hasOwn(given, key))),
  );
}

const addresses = z.object({ instances: z.array(givenInstance.pick({ ip: true, port: true })) });

/** Updates the instances that the request names, or else all instances of the service. */
async function updateMetadata(
  call: NacosCall,
  change: (earlier: Update["metadata"], given: Update["metadata"]) => Update["metadata"],
): Promise<HttpResponse> {
  const { parameters, caller } = call;
  const place = placeIn(call);
  parameters.required("metadata");
  const given = metadataIn(parameters) ?? {};
  const { instances } = parseWith(addresses, {
    instances: parseForeignJson(parameters.text("instances") || "[]"),
  });
  const ids = new Set(instances.map(idOf));
  await caller.read({ consistency: "linearizable" });
  const { namespace, service } = registryPlace(place);
  const updated: string[] = [];
  const isNamed = (instance: Instance): boolean =>
    ids.size === 0 || ids.has(idOf(hostOf(instance, place.service)));
  for (const instance of await inTurns(
    filterInSteps(caller.view.instances(namespace, service), isNamed),
    caller,
  )) {
    const host = hostOf(instance, place.service);
    const key = { namespace, service, id: instance.id };
    if (
      await registrations.update(call.caller, key, (earlier) => ({
        ...earlier,
        metadata: change(earlier.metadata, given),
      }))
    )
      updated.push(
        `${host.ip}:${host.port}:unknown:${host.clusterName}:${host.ephemeral ? "ephemeral" : "persist"}`,
      );
  }
  return success(call, { updated });
}

const beatInfo = z.object({ ...givenInstance.shape, cluster: givenInstance.shape.clusterName });

/** After `notFound`, the client registers again. */
const beatCodes = { ok: 10_200, notFound: 20_404 } as const;

export async function beat(call: NacosCall): Promise<HttpResponse> {
  const { parameters, caller } = call;
  const info = parameters.text("beat");
  const given = info === "" ? null : parseWith(beatInfo, parseForeignJson(info, numbersAsText));
  const key = keyAt(placeIn(call), given ?? addressIn(parameters));
  let instance = await keepAlive(call, key);
  // A full heartbeat is a registration too.
  if (instance === null && given !== null) {
    const clusterName = given.cluster || given.clusterName || parameters.text("clusterName");
    await registrations.registerWithHeartbeats(call.caller, key, { ...given, clusterName, healthy: true });
    instance = caller.view.instance(key);
  }
  const times = heartbeatTimes(instance === null ? {} : metadataOf(effective(instance)));
  return json(200, {
    clientBeatInterval: times.instanceHeartBeatInterval,
    code: instance === null ? beatCodes.notFound : beatCodes.ok,
    lightBeatEnabled: true,
  });
}

/** A heartbeat makes an instance healthy, and never enables it. Resolves with null if it is not registered. */
async function keepAlive(call: NacosCall, key: InstanceKey): Promise<Instance | null> {
  const { view } = call.caller;
  const present = view.instance(key);
  const declared = present?.declared;
  if (declared !== undefined && isCopy(declared.metadata)) return null;
  const status = declared?.status === "down" ? statusOf(isEnabled(declared), true) : null;
  try {
    await call.caller.renew({ key, incarnation: null, status });
    return view.instance(key) ?? present;
  } catch (error) {
    if (!(error instanceof RollcallError && error.code === "not_registered")) throw error;
    // After a restore it is still there. A registration from the fields of a heartbeat would enable it.
    const restored = view.instance(key);
    if (restored !== null && !isEnabled(restored.declared)) return restored;
    return call.caller.hasWaitedForRound ? present : null;
  }
}

export async function list(call: NacosCall): Promise<HttpResponse> {
  const { parameters, caller, api } = call;
  const healthyOnly = parameters.flag("healthyOnly") === true;
  const wanted = {
    ...placeIn(call),
    clusters: parameters.text(api === 1 ? "clusters" : "clusterName"),
    healthyOnly,
  };
  const info = await currentList(caller, wanted);
  if (api === 3) return longSuccess(call, info.hosts.values());
  const udpPort = api === 1 ? (parameters.number("udpPort") ?? 0) : 0;
  if (udpPort !== 0 && !healthyOnly) caller.core.shared(UdpPushes).subscribe(caller, wanted, udpPort);
  return longSuccess(call, withLongHosts(infoForHttp(info)));
}

/** Also finds a disabled instance. */
export function read(call: NacosCall): HttpResponse {
  const { parameters, caller } = call;
  const place = placeIn(call);
  const instance = registrations.instanceAt(caller.view, keyAt(place, addressIn(parameters)));
  const host = instance === null ? null : hostOf(instance, place.service);
  if (host === null || !["", host.clusterName].includes(parameters.text("clusterName", "cluster")))
    return absent(call, "notFound", "no matched ip found!");
  return success(call, { ...host, service: host.serviceName });
}
