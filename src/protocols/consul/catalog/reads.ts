/** The reads of Consul's catalog and health APIs: services, nodes and checks of the whole cluster. */

import { compareText } from "../../../base/lib/names.ts";
import type { HttpResponse } from "../../../serving/listeners/http/response.ts";
import type { Piece } from "../../../serving/listeners/http/encoded-lists.ts";
import { checkStatuses } from "../../../state/registry/checks.ts";
import { nodesPlace, type Instance } from "../../../state/registry/model.ts";
import { invalidArgument } from "../../../serving/input/invalid.ts";
import { serviceResource } from "../../../serving/access/rights.ts";
import { regionsOf } from "../../common/regions.ts";
import { instancesIn, instancesNamed, listedServices, type ListedService } from "../../common/services.ts";
import {
  jsonItems,
  JsonPairs,
  jsonText,
  withCommas,
  within,
  type LongText,
} from "../../../base/lib/long-text.ts";
import {
  filterInSteps,
  forEachInSteps,
  groupInSteps,
  mapInSteps,
  sortInSteps,
  type Steps,
} from "../../../base/lib/steps.ts";
import { respondForAll, respondForService, respondNow, respondWithServers } from "../blocking.ts";
import { filterOf, hasFlag, type ConsulCall } from "../call.ts";
import { factsOf } from "../translation/facts.ts";
import { shapes } from "../filter/selectors.ts";
import { goFlag } from "../go-formats/values.ts";
import {
  catalogJson,
  checksJson,
  describesNode,
  nodeChecksJson,
  nodeJson,
  serviceJson,
  tagsOf,
  type CheckJson,
} from "../translation/instances.ts";
import { nodeNamed, nodeRecord, servicesOn, isRegistered } from "../services/lookup.ts";
import { isSameName } from "../machine.ts";
import { consulService, machineChecksJson } from "../members/members.ts";
import { scaleFor, type Scale } from "../../../base/lib/split-scale.ts";
import { splitOf, weightedIfUp } from "../../common/split-weights.ts";

export async function healthService(call: ConsulCall): Promise<HttpResponse> {
  if (goFlag(call.query.get("passing") || "true") === null)
    throw invalidArgument([{ pointer: "passing", detail: "must be true or false" }]);
  const isKept = filterOf(call, shapes.health);
  const isPassingOnly = hasFlag(call, "passing");
  const isListed = (checks: readonly CheckJson[]): boolean =>
    !isPassingOnly || checks.every(({ Status }) => Status === "passing");
  const describe: Describe = (snapshotCall, instance, scale) => {
    const { node } = factsOf(instance);
    const Checks = [...nodeChecksJson(snapshotCall, node, instance), ...checksJson(instance)];
    if (!isListed(Checks)) return [];
    return [{ Node: nodeJson(snapshotCall, node, instance), Service: serviceJson(instance, scale), Checks }];
  };
  return respondForInstances(call, describe, isKept, (snapshotCall) =>
    consulService(snapshotCall).filter((server) => isListed(server.Checks) && isKept(server)),
  );
}

type Describe = (snapshotCall: ConsulCall, instance: Instance, scale?: Scale) => readonly object[];

/**
 * Responds with the items that `describe` makes of each instance of the service in the path, or with the members. A
 * traffic split shares the calls among the instances that are kept, so `isKept` sees the stored weights.
 */
function respondForInstances(
  call: ConsulCall,
  describe: Describe,
  isKept: (item: object) => boolean,
  describeServers: (snapshotCall: ConsulCall) => readonly object[] = () => [],
): Promise<HttpResponse> {
  function* list(snapshotCall: ConsulCall): LongText {
    if (isOfServers(snapshotCall)) return yield* jsonText(describeServers(snapshotCall).values());
    const named = instancesNamed(snapshotCall.caller.view, snapshotCall.namespace, serviceIn(snapshotCall));
    const split = call.query.has("stored-weights") ? [] : splitOf(snapshotCall.caller.view, named);
    const instances = yield* meantAmong(snapshotCall, named);
    if (split.length === 0)
      return yield* jsonText(
        itemsOf(instances, (instance) => describe(snapshotCall, instance).filter(isKept)),
      );
    const kept = yield* filterInSteps(instances, (instance) => describe(snapshotCall, instance).some(isKept));
    const scale = yield* scaleFor(split, kept.values().map(weightedIfUp));
    yield* jsonText(itemsOf(kept, (instance) => describe(snapshotCall, instance, scale)));
  }
  return isOfServers(call)
    ? respondWithServers(call, list, "", serviceIn(call))
    : respondForService(call, serviceIn(call), list);
}

/** For `jsonText`. A source without items still counts towards the length of a step. */
function* itemsOf<Source, Item>(
  sources: Iterable<Source>,
  describe: (source: Source) => readonly Item[],
): Generator<Item | undefined> {
  for (const source of sources) {
    const items = describe(source);
    if (items.length === 0) yield;
    else yield* items;
  }
}

export async function catalogService(call: ConsulCall): Promise<HttpResponse> {
  const isKept = filterOf(call, shapes.catalogService);
  return respondForInstances(
    call,
    (snapshotCall, instance, scale) => [onNodeJson(snapshotCall, instance, scale)],
    isKept,
    (snapshotCall) =>
      consulService(snapshotCall)
        .map(({ Node, Service }) => catalogJson(Node, Service))
        .filter(isKept),
  );
}

/** Unless somebody has registered a service with this name. */
function isOfServers(call: ConsulCall): boolean {
  return call.region === undefined && isSameName(serviceIn(call), "consul") && !isRegistered(call, "consul");
}

function onNodeJson(call: ConsulCall, instance: Instance, scale?: Scale) {
  return catalogJson(nodeJson(call, factsOf(instance).node, instance), serviceJson(instance, scale));
}

export function healthChecks(call: ConsulCall): Promise<HttpResponse> {
  const isKept = filterOf(call, shapes.check);
  return respondForInstances(call, (_, instance) => checksJson(instance), isKept);
}

export function healthState(call: ConsulCall): Promise<HttpResponse> {
  const { state = "" } = call.names;
  if (!["any", "unknown", ...checkStatuses].includes(state))
    throw invalidArgument([{ pointer: "state", detail: "must be any, passing, warning or critical" }]);
  const isKept = filterOf(call, shapes.check);
  const { query, caller, namespace } = call;
  function* list(snapshotCall: ConsulCall, piece: Piece): LongText {
    const services = listedServices(caller.view, namespace);
    const isMeant = isMeantNode(snapshotCall);
    const kept = (checks: readonly CheckJson[], service?: Instance): CheckJson[] =>
      checks.filter(
        (check) =>
          (state === "any" || check.Status === state) && isMeant(check.Node, service) && isKept(check),
      );
    const { names, describers } = yield* nodeNames(snapshotCall, services);
    const ofNodes = itemsOf(names, (node) =>
      kept(machineChecksJson(snapshotCall, node), describers.get(node)),
    );
    const checksIn = ({ instances }: ListedService) =>
      itemsOf(instances, (instance) => kept(checksJson(instance), instance));
    if (query.has("near") || query.has("node-meta")) {
      const all = [ofNodes, ...services.map(checksIn)].values().flatMap((checks) => checks);
      const checks = yield* mapInSteps(all, (check) => check);
      return yield* jsonText((yield* nearFirst(snapshotCall, checks, ({ Node }) => Node)).values());
    }
    const name = JSON.stringify(["consul checks", namespace, state, query.get("filter"), query.get("peer")]);
    const texts = services.map((one) => piece(name + one.name, one.revision, () => jsonItems(checksIn(one))));
    yield* within("[", withCommas([jsonItems(ofNodes), ...texts]), "]");
  }
  // Only the list of passing checks has the caller's machine.
  return respondWithServers(
    call,
    list,
    ["any", "passing"].includes(state) || call.query.has("near") ? call.machine : "",
  );
}

export function healthNode(call: ConsulCall): Promise<HttpResponse> {
  const isKept = filterOf(call, shapes.check);
  return respondForNode(call, [], (snapshotCall, node, services) => {
    const checks = (instance: Instance | null): CheckJson[] =>
      (instance === null ? machineChecksJson(snapshotCall, node) : checksJson(instance)).filter(isKept);
    return itemsOf([null, ...services], checks);
  });
}

/** The names of all services, with the tags that any of their instances has. */
export function services(call: ConsulCall): Promise<HttpResponse> {
  const { query, caller, namespace } = call;
  const passes = filterOf(call, shapes.catalogService);
  // Most clients want all, and describing thousands of instances takes a while.
  const hasFilter = query.has("filter") || query.has("peer");
  const hasServers =
    call.region === undefined &&
    !query.has("node-meta") &&
    passes({ ServiceID: "consul", ServiceName: "consul" });
  return respondForAll(call, function* (snapshotCall) {
    const isMeant = isMeantNode(snapshotCall);
    const isKept = (instance: Instance): boolean =>
      (!query.has("node-meta") || isMeant(factsOf(instance).node, instance)) &&
      (!hasFilter || passes(onNodeJson(snapshotCall, instance)));
    const tagsByService = new Map<string, Set<string>>(hasServers ? [["consul", new Set()]] : []);
    yield* forEachInSteps(instancesIn(caller.view, namespace), (instance) => {
      if (!isKept(instance)) return;
      const tags = tagsByService.getOrInsertComputed(instance.service, () => new Set());
      for (const tag of tagsOf(instance)) tags.add(tag);
    });
    yield* jsonText(new JsonPairs(tagsByService.entries().map(([name, tags]) => [name, [...tags]] as const)));
  });
}

export function nodes(call: ConsulCall): Promise<HttpResponse> {
  const isKept = filterOf(call, shapes.node);
  function* list(snapshotCall: ConsulCall): LongText {
    const { names: all, describers } = yield* nodeNames(
      snapshotCall,
      listedServices(snapshotCall.caller.view, snapshotCall.namespace),
    );
    const isMeant = isMeantNode(snapshotCall);
    const meant = yield* filterInSteps(all, (name) => isMeant(name, describers.get(name)));
    const names = yield* nearFirst(snapshotCall, meant, (name) => name);
    yield* jsonText(
      itemsOf(names, (name) => [nodeJson(snapshotCall, name, describers.get(name))].filter(isKept)),
    );
  }
  return respondWithServers(call, list, call.machine);
}

/** A node with its services by id. `null` if there is none. */
export function catalogNode(call: ConsulCall): Promise<HttpResponse> {
  return withServices(
    call,
    (services) => new JsonPairs(services.map((one) => one && ([one.ID, one] as const))),
  );
}

/** The same with a list. */
export function nodeServices(call: ConsulCall): Promise<HttpResponse> {
  return withServices(call, (services) => services);
}

function withServices(
  call: ConsulCall,
  shape: (services: IteratorObject<ReturnType<typeof serviceJson> | undefined>) => object,
): Promise<HttpResponse> {
  const isKept = filterOf(call, shapes.service);
  return respondForNode(call, null, (snapshotCall, node, services, describer) => ({
    Node: nodeJson(snapshotCall, node, describer),
    Services: shape(itemsOf(services, (instance) => [serviceJson(instance)].filter(isKept))),
  }));
}

function respondForNode(
  call: ConsulCall,
  unknown: object | null,
  make: (
    snapshotCall: ConsulCall,
    node: string,
    services: readonly Instance[],
    describer?: Instance,
  ) => object,
): Promise<HttpResponse> {
  const { node: given = "" } = call.names;
  function* describe(snapshotCall: ConsulCall): LongText {
    const node =
      nodeNamed(snapshotCall, given) ??
      snapshotCall.servers?.find((server) => isSameName(server.node, given))?.node ??
      null;
    const services = node === null ? [] : yield* servicesOn(snapshotCall, node);
    if (services.length === 0) snapshotCall.caller.requireCaughtUp();
    const describers = yield* describersOf(snapshotCall, services);
    yield* jsonText(node === null ? unknown : make(snapshotCall, node, services, describers.get(node)));
  }
  // A machine without services is a node only for its own clients.
  return respondWithServers(call, describe, isSameName(given, call.machine) ? call.machine : "");
}

/**
 * The machines of the caller and the members, the nodes of the services that it may read, and the registered nodes if it
 * may read those.
 */
function* nodeNames(
  call: ConsulCall,
  services: readonly ListedService[],
): Steps<{ names: string[]; describers: Describers }> {
  const { caller, machine, region, nodes = [], servers = [] } = call;
  const names = new Set(region === undefined ? [machine, ...servers.map(({ node }) => node)] : []);
  if (region === undefined && caller.rights.sees(serviceResource(nodesPlace)))
    yield* forEachInSteps(nodes, ({ id }) => names.add(id));
  const describers = yield* describersOf(
    call,
    services.values().flatMap(({ instances }) => instances),
  );
  yield* forEachInSteps(describers.keys(), (node) => names.add(node));
  return { names: yield* sortInSteps([...names], compareText), describers };
}

/** For each node, the instance to give to `nodeJson`. A node that this cluster knows by itself has none. */
type Describers = ReadonlyMap<string, Instance | undefined>;

function* describersOf(call: ConsulCall, instances: Iterable<Instance>): Steps<Describers> {
  const machines = new Set([call.machine, ...(call.servers ?? []).map(({ node }) => node)]);
  const describers = new Map<string, Instance | undefined>();
  yield* forEachInSteps(instances, (instance) => {
    const { node } = factsOf(instance);
    const isKnown = call.region === undefined && (machines.has(node) || nodeRecord(call, node) !== null);
    if (describesNode(instance, describers.get(node))) describers.set(node, isKnown ? undefined : instance);
  });
  return describers;
}

export function datacenters(call: ConsulCall): HttpResponse {
  const { datacenter, namespace, caller } = call;
  // Agents read the health of this member from the headers.
  return respondNow(call, [
    ...new Set([datacenter, ...regionsOf(caller.core, namespace).map(({ name }) => name)]),
  ]);
}

function serviceIn({ names }: ConsulCall): string {
  const { service = "" } = names;
  if (service === "") throw invalidArgument([{ pointer: "service", detail: "is missing from the path" }]);
  return service;
}

/** The instances with all tags and the node metadata of the query. */
function* meantAmong(call: ConsulCall, named: readonly Instance[]): Steps<readonly Instance[]> {
  const tags = call.query.getAll("tag").map((tag) => tag.toLowerCase());
  const isMeant = isMeantNode(call);
  const instances = yield* filterInSteps(
    named,
    (instance) =>
      tags.every((tag) => tagsOf(instance).some((own) => own.toLowerCase() === tag)) &&
      isMeant(factsOf(instance).node, instance),
  );
  return yield* nearFirst(call, instances, (instance) => factsOf(instance).node);
}

/** Nobody measures distances, so only the node that `near` names is nearer than the others. */
function* nearFirst<Item>(
  call: ConsulCall,
  items: readonly Item[],
  nodeOf: (item: Item) => string,
): Steps<readonly Item[]> {
  const given = call.query.get("near");
  if (!given) return items;
  const near = given === "_agent" || given === "_ip" ? call.machine : given;
  const byDistance = yield* groupInSteps(items, (item) => (isSameName(nodeOf(item), near) ? "near" : "far"));
  return (byDistance.get("near") ?? []).concat(byDistance.get("far") ?? []);
}

/** Whether a node has all pairs of `node-meta`, such as `rack:7`. */
function isMeantNode(call: ConsulCall): (node: string, service?: Instance) => boolean {
  const pairs = call.query.getAll("node-meta").map((pair) => pair.split(/:(.*)/s));
  if (pairs.length === 0) return () => true;
  return (node, service) => {
    const { Meta } = nodeJson(call, node, service);
    return pairs.every(([key = "", value = ""]) => Meta[key] === value);
  };
}
