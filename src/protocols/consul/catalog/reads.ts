/** The reads of Consul's catalog and health APIs: services, nodes and checks of the whole cluster. */

import { compareText } from "../../../base/lib/names.ts";
import type { HttpResponse } from "../../../serving/listeners/http/response.ts";
import type { Piece } from "../../../serving/listeners/http/encoded-lists.ts";
import { checkStatuses } from "../../../state/registry/checks.ts";
import { isNode, nodesPlace, type Instance } from "../../../state/registry/model.ts";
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
  itemsPerStep,
  mapInSteps,
  sortInSteps,
  type Steps,
} from "../../../base/lib/steps.ts";
import {
  parametersOfList,
  respondForAll,
  respondForService,
  respondNow,
  respondWithServers,
  type MakeList,
} from "../blocking.ts";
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
import { nodeNamed, nodeRecord, nodesRevision, servicesOn, isRegistered } from "../services/lookup.ts";
import { isSameName } from "../machine.ts";
import { consulService, machineChecksJson } from "../members/members.ts";
import type { Server } from "../members/servers.ts";
import { CurrentOverview, failingStatuses, type Overview } from "./overview.ts";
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
    ? respondWithServers(call, list, "", { service: serviceIn(call) })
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

export async function healthState(call: ConsulCall): Promise<HttpResponse> {
  const { state = "" } = call.names;
  if (!["any", "unknown", ...checkStatuses].includes(state))
    throw invalidArgument([{ pointer: "state", detail: "must be any, passing, warning or critical" }]);
  const isKept = filterOf(call, shapes.check);
  const { query, caller, namespace } = call;
  const isOfAll = state === "any" || state === "passing";
  if (!isOfAll) await caller.core.shared(CurrentOverview).catchUp();
  function* list(snapshotCall: ConsulCall, piece: Piece): LongText {
    const { services, names, describers } = yield* isOfAll
      ? everything(snapshotCall)
      : failing(snapshotCall, state);
    const isMeant = isMeantNode(snapshotCall);
    const kept = (checks: readonly CheckJson[], service?: Instance): CheckJson[] =>
      checks.filter(
        (check) =>
          (state === "any" || check.Status === state) && isMeant(check.Node, service) && isKept(check),
      );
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
  const changes = (overview: Overview, servers: readonly Server[]): number[] => [
    overview.lastOfFailing(namespace),
    overview.lastOnFailingNode,
    query.has("node-meta") ? nodesRevision(call) : 0,
    ...servers.map(({ node, health }) => (health === "up" ? 0 : overview.lastOn(node))),
  ];
  // Only the list of passing checks has the caller's machine.
  return respondWithServers(
    call,
    list,
    isOfAll || query.has("near") ? call.machine : "",
    isOfAll ? {} : { changes },
  );
}

/** Where to look for checks. */
interface Checked extends Nodes {
  readonly services: readonly ListedService[];
}

function* everything(call: ConsulCall): Steps<Checked> {
  const services = listedServices(call.caller.view, call.namespace);
  const all = services.values().flatMap(({ instances }) => instances);
  return { services, ...(yield* nodeNames(call, all, call.nodes ?? [])) };
}

/** Only the instances that have a check in this state, and the nodes that may have one. */
function* failing(call: ConsulCall, state: string): Steps<Checked> {
  const { caller, namespace, servers = [] } = call;
  const overview = currentOverview(call);
  const status = failingStatuses.find((one) => one === state);
  const [found, nodes] = [namespace, nodesPlace.namespace].map((of) =>
    status ? overview.failing(of, status) : [],
  );
  const records = nodes!.filter(isNode);
  const unwell = servers.filter(({ health }) => health !== "up").map(({ node }) => node);
  const onNodes = [...new Set([...records.map(({ id }) => id), ...unwell])].map((node) =>
    overview.on(namespace, node),
  );
  const isSeen = ({ service }: Pick<Instance, "service">): boolean =>
    caller.rights.sees(serviceResource({ namespace, service }));
  const revisions = new Map<string, number>();
  for (const service of new Set(found!.map((one) => one.service)))
    if (isSeen({ service })) revisions.set(service, caller.view.service(namespace, service).revision);

  const sorted = yield* sortInSteps(
    yield* filterInSteps(found!, ({ service }) => revisions.has(service)),
    (left, right) => compareText(left.service, right.service) || compareText(left.id, right.id),
  );
  const byService = yield* groupInSteps(sorted, ({ service }) => service);
  const services = yield* mapInSteps(byService, ([name, instances]) => ({
    name,
    revision: revisions.get(name)!,
    instances,
  }));
  const seenOnNodes = yield* filterInSteps(
    onNodes.values().flatMap((instances) => instances),
    isSeen,
  );
  return { services, ...(yield* nodeNames(call, seenOnNodes, records)) };
}

function currentOverview({ caller, namespace }: ConsulCall): Overview {
  if (caller.view.serviceCount(namespace) === 0) caller.requireCaughtUp();
  return caller.core.shared(CurrentOverview).now();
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
    const tagsByService = new Map<string, readonly string[]>(hasServers ? [["consul", []]] : []);
    const isOfAll = !hasFilter && !query.has("node-meta");
    for (const [i, { name, instances }] of listedServices(caller.view, namespace).entries()) {
      const kept = isOfAll ? instances : yield* filterInSteps(instances, isKept);
      if (kept.length > 0) tagsByService.set(name, knownTags.get(kept) ?? (yield* tagsAmong(kept)));
      if (i % itemsPerStep === 0) yield;
    }
    yield* jsonText(new JsonPairs(tagsByService));
  });
}

/** By the instances of a service, which are the same array until the service changes. */
const knownTags = new WeakMap<readonly Instance[], readonly string[]>();

function* tagsAmong(instances: readonly Instance[]): Steps<readonly string[]> {
  const tags = new Set<string>();
  yield* forEachInSteps(instances, (instance) => tagsOf(instance).forEach((tag) => tags.add(tag)));
  return knownTags.getOrInsert(instances, [...tags]);
}

export async function nodes(call: ConsulCall): Promise<HttpResponse> {
  const isKept = filterOf(call, shapes.node);
  const { caller, namespace } = call;
  // Other tokens get only the nodes of their own services, as those describe them.
  const seesAll = caller.rights.sees({ ...serviceResource({ namespace, service: "" }), isPrefix: true });
  if (seesAll) await caller.core.shared(CurrentOverview).catchUp();
  function* list(snapshotCall: ConsulCall): LongText {
    const instances = seesAll
      ? yield* currentOverview(call).describers(namespace)
      : instancesIn(caller.view, namespace);
    const { names: all, describers } = yield* nodeNames(snapshotCall, instances, snapshotCall.nodes ?? []);
    const isMeant = isMeantNode(snapshotCall);
    const meant = yield* filterInSteps(all, (name) => isMeant(name, describers.get(name)));
    const names = yield* nearFirst(snapshotCall, meant, (name) => name);
    yield* jsonText(
      itemsOf(names, (name) => [nodeJson(snapshotCall, name, describers.get(name))].filter(isKept)),
    );
  }
  if (!seesAll) return respondWithServers(call, list, call.machine);
  // Every service raises the index, but few changes alter the text.
  const kept: MakeList = (snapshotCall, piece) => {
    const last = currentOverview(call).lastOfNodes(namespace);
    if (last === 0) return list(snapshotCall);
    const { datacenter, machine, servers = [] } = snapshotCall;
    const shown = [caller.rights.scope, datacenter, namespace, machine, servers.map(({ node }) => node)];
    const name = JSON.stringify(["consul nodes", shown, parametersOfList(call)]);
    // Both only grow, so their sum changes with either.
    return piece(name, last + nodesRevision(call), () => list(snapshotCall));
  };
  const changes = (overview: Overview): number[] => [overview.lastOfNodes(namespace), nodesRevision(call)];
  return respondWithServers(call, kept, call.machine, { changes });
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
  return respondWithServers(call, describe, isSameName(given, call.machine) ? call.machine : "", {
    changes: (overview) => [overview.lastOn(given)],
  });
}

interface Nodes {
  readonly names: readonly string[];
  readonly describers: Describers;
}

/** The machines of the caller and the members, the nodes of `instances`, and the registered `nodes` if it may read those. */
function* nodeNames(
  call: ConsulCall,
  instances: Iterable<Instance>,
  nodes: readonly Instance[],
): Steps<Nodes> {
  const { caller, machine, region, servers = [] } = call;
  const names = new Set(region === undefined ? [machine, ...servers.map(({ node }) => node)] : []);
  if (region === undefined && caller.rights.sees(serviceResource(nodesPlace)))
    yield* forEachInSteps(nodes, ({ id }) => names.add(id));
  const describers = yield* describersOf(call, instances);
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
