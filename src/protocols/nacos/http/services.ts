/** Services over HTTP: their records, lists of them, and the catalog that Nacos' console and exporters read. */

import { z } from "zod";
import type { MachineView } from "../../../state/machine/view.ts";
import type { HttpResponse } from "../../../serving/listeners/http/response.ts";
import { groupInSteps, type Steps } from "../../../base/lib/steps.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";
import { changeKeys, type Decision } from "../change-keys.ts";
import { absent, failure, longSuccess, placeIn, success, type NacosCall } from "./call.ts";
import { metadataIn } from "./instances.ts";
import { isPersistent, type Host } from "../naming/instances.ts";
import {
  checkPlace,
  defaultGroup,
  groupedName,
  namespaceIdOf,
  namespaceOf,
  registryServiceName,
  type Place,
} from "../names.ts";
import { invalidParameter, pageIn, pageOf, type Parameters } from "./parameters.ts";
import { putRecord } from "../records.ts";
import { allHosts } from "../naming/service-info.ts";
import {
  clusterSettingsIn,
  findServiceRecord,
  hasInstances,
  serviceExists,
  serviceKeyName,
  servicesOf,
  type ClusterSettings,
  type ServiceRecord,
} from "../naming/services.ts";
import { parseStored } from "../../../base/lib/parse-stored.ts";

const noSelector = { type: "none", contextType: "NONE" };

/** Nacos allows 1,024. Every query of the service reads its record. */
export const metadataCharsMax = 16_384;

function recordFrom({ parameters, api }: NacosCall): ServiceRecord {
  const selector = parameters.text("selector");
  if (selector !== "" && parseStored(selector, z.object({ type: z.literal("none") })) === undefined)
    throw invalidParameter("selector", 'must have the type "none": label selectors are not supported');
  const protectThreshold = parameters.number("protectThreshold") ?? 0;
  if (protectThreshold < 0 || protectThreshold > 1)
    throw invalidParameter("protectThreshold", "must be from 0 to 1");
  if (parameters.text("metadata").length > metadataCharsMax)
    throw invalidParameter("metadata", `must have at most ${metadataCharsMax} characters`);
  const ephemeral = api !== 1 && parameters.flag("ephemeral") === true;
  return { protectThreshold, metadata: metadataIn(parameters) ?? {}, ephemeral };
}

function notFound(call: NacosCall, { service }: Place, status?: number): HttpResponse {
  return absent(call, "noService", `service not found: ${groupedName(service)}`, status);
}

/** Whether a service has instances is not in its key, so this member must be up to date first. */
async function change(
  call: NacosCall,
  decide: (place: Place, keyName: string) => Decision<HttpResponse>,
): Promise<HttpResponse> {
  const place = placeIn(call);
  checkPlace(place);
  await call.caller.read({ consistency: "linearizable" });
  const keyName = serviceKeyName(place);
  return changeKeys(call, [keyName], () => decide(place, keyName));
}

export function create(call: NacosCall): Promise<HttpResponse> {
  const record = recordFrom(call);
  return change(call, (place, keyName) => {
    if (!serviceExists(call.caller.view, place))
      return { operations: [putRecord(keyName, record)], result: success(call, "ok") };
    const detail = `specified service ${groupedName(place.service)} already exists!`;
    return { operations: [], result: failure(call, "serviceExists", detail) };
  });
}

export function update(call: NacosCall): Promise<HttpResponse> {
  const { protectThreshold, metadata } = recordFrom(call);
  return changeRecord(call, (record) => ({ ...record, protectThreshold, metadata }));
}

/** Changes the record of a service that exists, or makes its first one. */
export function changeRecord(
  call: NacosCall,
  next: (record: ServiceRecord) => ServiceRecord,
): Promise<HttpResponse> {
  const { view } = call.caller;
  return change(call, (place, keyName) => {
    if (!serviceExists(view, place)) return { operations: [], result: notFound(call, place) };
    const found = findServiceRecord(view, place);
    const record = next({
      protectThreshold: 0,
      metadata: {},
      ...found,
      ephemeral: isEphemeral(found, view, place),
    });
    return { operations: [putRecord(keyName, record)], result: success(call, "ok") };
  });
}

export function remove(call: NacosCall): Promise<HttpResponse> {
  const { view } = call.caller;
  return change(call, (place, name) => {
    if (!serviceExists(view, place)) return { operations: [], result: notFound(call, place) };
    if (!hasInstances(view, place))
      return { operations: [{ kind: "delete", name }], result: success(call, "ok") };
    const detail = `The service ${groupedName(place.service)} has instances. Deregister them first.`;
    return { operations: [], result: failure(call, "serviceNotEmpty", detail) };
  });
}

function isEphemeral(record: ServiceRecord | null, registry: MachineView, place: Place): boolean {
  const [first] = registry.instances(place.namespace, registryServiceName(place.service));
  return first === undefined ? (record?.ephemeral ?? true) : !isPersistent(first);
}

function* describe({ caller }: NacosCall, place: Place) {
  const { view } = caller;
  const record = findServiceRecord(view, place);
  const ephemeral = isEphemeral(record, view, place);
  const hosts = yield* allHosts(view, place);
  const { name, group: groupName } = place.service;
  const { protectThreshold = 0, metadata = {} } = record ?? {};
  return {
    namespace: namespaceIdOf(caller, place.namespace),
    name,
    groupName,
    hosts,
    clusters: [...(yield* groupInSteps(hosts, ({ clusterName }) => clusterName))],
    settingsOf: (cluster: string) => clusterSettingsIn(record, cluster),
    ephemeral,
    settings: { protectThreshold, metadata, selector: noSelector },
  };
}

function clusterJson({ checker, metadata }: ClusterSettings): object {
  return { healthChecker: { type: checker }, metadata };
}

export async function read(call: NacosCall): Promise<HttpResponse> {
  const place = placeIn(call);
  if (!serviceExists(call.caller.view, place)) return notFound(call, place);
  const described = await inTurns(describe(call, place), call.caller);
  if (call.api === "admin") return success(call, adminService(described, { withHosts: false }));
  const { namespace, name, groupName, clusters, settingsOf, ephemeral, settings } = described;
  if (call.api === 1) {
    const listed = clusters.map(([cluster]) => ({ name: cluster, ...clusterJson(settingsOf(cluster)) }));
    return success(call, { namespaceId: namespace, groupName, name, ...settings, clusters: listed });
  }
  const clusterMap = Object.fromEntries(
    clusters.map(([clusterName]) => [
      clusterName,
      { clusterName, ...clusterJson(settingsOf(clusterName)), hosts: null },
    ]),
  );
  return success(call, { namespace, serviceName: name, groupName, clusterMap, ...settings, ephemeral });
}

/** The services that the token may read. */
function placesIn({ parameters, caller }: NacosCall, group: string | null): readonly Place[] {
  const namespace = namespaceOf(caller, parameters.text("namespaceId"));
  const services = servicesOf(caller.view, namespace, group);
  if (services.length === 0) caller.requireCaughtUp();
  return services.map((service) => ({ namespace, service }));
}

function itemsOfPage<Item>(parameters: Parameters, items: readonly Item[]): readonly Item[] {
  return pageOf(items, parameters.number("pageNo") ?? 1, parameters.number("pageSize") ?? 20);
}

/** Nacos 2 ignores the parameter `selector` too. */
export function list(call: NacosCall): HttpResponse {
  const places = placesIn(call, call.parameters.text("groupName") || defaultGroup);
  const names = itemsOfPage(call.parameters, places).map(({ service }) => service.name);
  return success(call, { count: places.length, [call.api === 1 ? "doms" : "services"]: names });
}

function searchedPlaces(call: NacosCall): readonly Place[] {
  const { parameters, caller } = call;
  const [name, group] = [parameters.text("serviceNameParam"), parameters.text("groupNameParam")];
  const needsInstances = parameters.flag("hasIpCount", "ignoreEmptyService") === true;
  return placesIn(call, null)
    .filter(({ service }) => service.name.includes(name) && service.group.includes(group))
    .filter((place) => !needsInstances || hasInstances(caller.view, place));
}

export async function catalogServices(call: NacosCall): Promise<HttpResponse> {
  const { parameters } = call;
  const places = searchedPlaces(call);
  // The catalog reports no revision, so each service may be of another moment.
  const page = await inTurns(describeAll(call, itemsOfPage(parameters, places)), call.caller);
  if (parameters.flag("withInstances") === true) return longSuccess(call, page.map(serviceWithInstances));
  return longSuccess(call, { count: places.length, serviceList: page.values().map(serviceSummary) });
}

export async function adminServices(call: NacosCall): Promise<HttpResponse> {
  const page = pageIn(call.parameters, searchedPlaces(call));
  const described = await inTurns(describeAll(call, page.pageItems), call.caller);
  const pageItems =
    call.parameters.flag("withInstances") === true
      ? described.map((one) => adminService(one, { withHosts: true }))
      : described.values().map(serviceSummary);
  return longSuccess(call, { ...page, pageItems });
}

type Described = ReturnType<typeof describe> extends Steps<infer Result> ? Result : never;

function* describeAll(call: NacosCall, places: readonly Place[]): Steps<Described[]> {
  const all = [];
  for (const place of places) {
    all.push(yield* describe(call, place));
    yield;
  }
  return all;
}

function serviceSummary({ name, groupName, hosts, clusters, settings }: Described): object {
  const healthyInstanceCount = hosts.filter(({ healthy }) => healthy).length;
  const triggerFlag = String(healthyInstanceCount / hosts.length <= settings.protectThreshold);
  return {
    name,
    groupName,
    clusterCount: clusters.length,
    ipCount: hosts.length,
    healthyInstanceCount,
    triggerFlag,
  };
}

function serviceWithInstances({ name: serviceName, groupName, clusters, settings }: Described): object {
  const address = ({ ip, port, healthy, weight, enabled, metadata }: Host) => ({
    ip,
    port,
    valid: healthy,
    weight,
    enabled,
    metadata,
  });
  const clusterMap = Object.fromEntries(
    clusters.map(([name, hosts]) => [name, { hosts: hosts.values().map(address) }]),
  );
  return { serviceName, groupName, clusterMap, metadata: settings.metadata };
}

function adminService(described: Described, { withHosts }: { readonly withHosts: boolean }): object {
  const { namespace: namespaceId, name: serviceName, groupName, settingsOf, settings, ephemeral } = described;
  const clusterMap = Object.fromEntries(
    described.clusters.map(([clusterName, hosts]) => [
      clusterName,
      {
        clusterName,
        ...clusterJson(settingsOf(clusterName)),
        healthyCheckPort: settingsOf(clusterName).checkPort,
        useInstancePortForCheck: settingsOf(clusterName).usesInstancePort,
        hosts: withHosts ? hosts.values() : null,
      },
    ]),
  );
  return { namespaceId, serviceName, groupName, clusterMap, ...settings, ephemeral };
}

export async function catalogService(call: NacosCall): Promise<HttpResponse> {
  const place = placeIn(call);
  if (!serviceExists(call.caller.view, place)) return notFound(call, place, 404);
  const { name, groupName, clusters, settingsOf, settings } = await inTurns(
    describe(call, place),
    call.caller,
  );
  const listed = clusters.map(([cluster]) => ({
    name: cluster,
    serviceName: groupedName(place.service),
    ...clusterJson(settingsOf(cluster)),
    defaultPort: 80,
    defaultCheckPort: settingsOf(cluster).checkPort,
    useIPPort4Check: settingsOf(cluster).usesInstancePort,
  }));
  return success(call, { service: { name, groupName, ...settings }, clusters: listed });
}

/** Includes disabled instances. */
export async function catalogInstances(call: NacosCall): Promise<HttpResponse> {
  const { parameters, caller } = call;
  const place = placeIn(call);
  if (!serviceExists(caller.view, place)) return notFound(call, place, 404);
  const cluster = parameters.text("clusterName");
  const hosts = (await inTurns(allHosts(caller.view, place), call.caller)).filter(({ clusterName }) =>
    ["", clusterName].includes(cluster),
  );
  if (call.api === "admin") {
    const isHealthyOnly = parameters.flag("healthyOnly") === true;
    return longSuccess(
      call,
      hosts.values().filter(({ healthy }) => healthy || !isHealthyOnly),
    );
  }
  return longSuccess(call, { list: itemsOfPage(parameters, hosts).values(), count: hosts.length });
}
