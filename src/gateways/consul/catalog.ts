/** The reads of Consul's catalog and health APIs: services, nodes and checks of the whole cluster. */

import { compareText } from "../../lib/names.ts";
import { json, type Answer } from "../../ports/answer.ts";
import { checkStatuses } from "../../registry/checks.ts";
import { nodesPlace, type Instance } from "../../registry/model.ts";
import { invalidArgument } from "../../serving/input/invalid.ts";
import { serviceResource } from "../../serving/rights.ts";
import { regionsOf } from "../regions.ts";
import { instancesIn, instancesNamed, servicesIn } from "../services.ts";
import { answerForAll, answerForService, answerNow } from "./blocking.ts";
import { filterOf, hasFlag, type ConsulCall } from "./call.ts";
import { factsOf } from "./facts.ts";
import { shapes } from "./filter/selectors.ts";
import { goFlag } from "./go-values.ts";
import { catalogJson, checksJson, nodeChecksJson, nodeJson, serviceJson, tagsOf } from "./instances.ts";
import { nodeNamed, servicesOn } from "./lookup.ts";
import { isSameName } from "./machine.ts";
import { consulService } from "./members.ts";

export async function healthService(call: ConsulCall): Promise<Answer> {
  if (goFlag(call.query.get("passing") || "true") === null)
    throw invalidArgument([{ pointer: "passing", detail: "must be true or false" }]);
  const isKept = filterOf(call, shapes.health);
  if (isOfServers(call)) return answerNow(call, (await consulService(call)).filter(isKept));
  const isPassingOnly = hasFlag(call, "passing");
  return answerForService(call, serviceIn(call), () =>
    instancesFor(call)
      .map((instance) => {
        const { node } = factsOf(instance);
        const Checks = [...nodeChecksJson(call, node), ...checksJson(instance)];
        return { Node: nodeJson(call, node), Service: serviceJson(instance), Checks };
      })
      .filter(({ Checks }) => !isPassingOnly || Checks.every(({ Status }) => Status === "passing"))
      .filter(isKept),
  );
}

export async function catalogService(call: ConsulCall): Promise<Answer> {
  const isKept = filterOf(call, shapes.catalogService);
  if (isOfServers(call)) {
    const servers = (await consulService(call)).map(({ Node, Service }) => catalogJson(Node, Service));
    return answerNow(call, servers.filter(isKept));
  }
  return answerForService(call, serviceIn(call), () =>
    instancesFor(call)
      .map((instance) => onNodeJson(call, instance))
      .filter(isKept),
  );
}

/** Unless somebody has registered a service with this name. */
function isOfServers(call: ConsulCall): boolean {
  const { registry } = call.caller.core.own;
  return (
    call.region === undefined &&
    isSameName(serviceIn(call), "consul") &&
    instancesNamed(registry, call.namespace, "consul").length === 0
  );
}

function onNodeJson(call: ConsulCall, instance: Instance) {
  return catalogJson(nodeJson(call, factsOf(instance).node), serviceJson(instance));
}

export function healthChecks(call: ConsulCall): Promise<Answer> {
  const isKept = filterOf(call, shapes.check);
  return answerForService(call, serviceIn(call), () => instancesFor(call).flatMap(checksJson).filter(isKept));
}

export function healthState(call: ConsulCall): Promise<Answer> {
  const { state = "" } = call.names;
  if (!["any", "unknown", ...checkStatuses].includes(state))
    throw invalidArgument([{ pointer: "state", detail: "must be any, passing, warning or critical" }]);
  const isKept = filterOf(call, shapes.check);
  const isMeant = isMeantNode(call);
  const list = (): object => {
    const checks = [
      ...nodeNames(call).flatMap((node) => nodeChecksJson(call, node)),
      ...instancesIn(call.caller.registry, call.namespace).flatMap(checksJson),
    ].filter((check) => (state === "any" || check.Status === state) && isMeant(check.Node) && isKept(check));
    return nearFirst(call, checks, ({ Node }) => Node);
  };
  // Only the list of passing checks has the caller's machine.
  return answerForAll(
    call,
    list,
    ["any", "passing"].includes(state) || call.query.has("near") ? call.machine : "",
  );
}

export function healthNode(call: ConsulCall): Promise<Answer> {
  const isKept = filterOf(call, shapes.check);
  return answerForNode(call, [], (node) =>
    [...nodeChecksJson(call, node), ...servicesOn(call, node).flatMap(checksJson)].filter(isKept),
  );
}

/** The names of all services, with the tags that any of their instances has. */
export function services(call: ConsulCall): Promise<Answer> {
  const { query, caller, namespace } = call;
  const isMeant = isMeantNode(call);
  const passes = filterOf(call, shapes.catalogService);
  // Most clients want all, and describing thousands of instances takes a while.
  const hasFilter = query.has("filter") || query.has("peer");
  const isKept = (instance: Instance): boolean =>
    (!query.has("node-meta") || isMeant(factsOf(instance).node)) &&
    (!hasFilter || passes(onNodeJson(call, instance)));
  const hasServers =
    call.region === undefined &&
    !query.has("node-meta") &&
    passes({ ServiceID: "consul", ServiceName: "consul" });
  return answerForAll(call, () =>
    Object.fromEntries([
      ...(hasServers ? [["consul", []]] : []),
      ...servicesIn(caller.registry, namespace).flatMap(({ name }) => {
        const instances = caller.registry.instances(namespace, name).filter(isKept);
        return instances.length === 0 ? [] : [[name, [...new Set(instances.flatMap(tagsOf))]]];
      }),
    ]),
  );
}

export function nodes(call: ConsulCall): Promise<Answer> {
  const isKept = filterOf(call, shapes.node);
  const list = (): object =>
    nearFirst(call, nodeNames(call).filter(isMeantNode(call)), (name) => name)
      .map((name) => nodeJson(call, name))
      .filter(isKept);
  return answerForAll(call, list, call.machine);
}

/** A node with its services by id. `null` if there is none. */
export function catalogNode(call: ConsulCall): Promise<Answer> {
  return withServices(call, (services) => Object.fromEntries(services.map((one) => [one.ID, one])));
}

/** The same with a list. */
export function nodeServices(call: ConsulCall): Promise<Answer> {
  return withServices(call, (services) => services);
}

function withServices(
  call: ConsulCall,
  shape: (services: readonly ReturnType<typeof serviceJson>[]) => object,
): Promise<Answer> {
  const isKept = filterOf(call, shapes.service);
  return answerForNode(call, null, (node) => ({
    Node: nodeJson(call, node),
    Services: shape(servicesOn(call, node).map(serviceJson).filter(isKept)),
  }));
}

function answerForNode(
  call: ConsulCall,
  unknown: object | null,
  make: (node: string) => object,
): Promise<Answer> {
  const { node: given = "" } = call.names;
  const describe = (): object | null => {
    const node = nodeNamed(call, given);
    return node === null ? unknown : make(node);
  };
  // A machine without services is a node only for its own clients.
  return answerForAll(call, describe, isSameName(given, call.machine) ? call.machine : "");
}

/** The caller's machine, the nodes of the services that it may read, and the registered nodes if it may read those. */
function nodeNames({ caller, namespace, machine, region }: ConsulCall): string[] {
  const { registry, rights } = caller;
  const registered = rights.sees(serviceResource(nodesPlace))
    ? registry.instances(nodesPlace.namespace, nodesPlace.service)
    : [];
  const names = instancesIn(registry, namespace).map((instance) => factsOf(instance).node);
  const local = region === undefined ? [machine, ...registered.map(({ id }) => id)] : [];
  return [...new Set([...local, ...names])].sort(compareText);
}

export function datacenters({ datacenter, namespace, caller }: ConsulCall): Answer {
  return json(200, [...new Set([datacenter, ...regionsOf(caller.core, namespace).map(({ name }) => name)])]);
}

/** For lists that are empty in a cluster without a service mesh. */
export function nothing(call: ConsulCall): Promise<Answer> {
  return answerForAll(call, () => []);
}

function serviceIn({ names }: ConsulCall): string {
  const { service = "" } = names;
  if (service === "") throw invalidArgument([{ pointer: "service", detail: "is missing from the path" }]);
  return service;
}

/** The instances of the service that the path names, with all tags and the node metadata of the query. */
function instancesFor(call: ConsulCall): readonly Instance[] {
  const tags = call.query.getAll("tag").map((tag) => tag.toLowerCase());
  const isMeant = isMeantNode(call);
  const { caller, namespace } = call;
  const named = instancesNamed(caller.registry, namespace, serviceIn(call));
  caller.core.clients.found(caller, named.length > 0 ? named : [{ namespace, service: serviceIn(call) }]);
  const instances = named.filter(
    (instance) =>
      tags.every((tag) => tagsOf(instance).some((own) => own.toLowerCase() === tag)) &&
      isMeant(factsOf(instance).node),
  );
  return nearFirst(call, instances, (instance) => factsOf(instance).node);
}

/** Nobody measures distances, so only the node that `near` names is nearer than the others. */
function nearFirst<Item>(
  call: ConsulCall,
  items: readonly Item[],
  nodeOf: (item: Item) => string,
): readonly Item[] {
  const given = call.query.get("near");
  if (!given) return items;
  const near = given === "_agent" || given === "_ip" ? call.machine : given;
  const distance = (item: Item): number => Number(!isSameName(nodeOf(item), near));
  return items.toSorted((left, right) => distance(left) - distance(right));
}

/** Whether a node has all pairs of `node-meta`, such as `rack:7`. */
function isMeantNode(call: ConsulCall): (node: string) => boolean {
  const pairs = call.query.getAll("node-meta").map((pair) => pair.split(/:(.*)/s));
  if (pairs.length === 0) return () => true;
  return (node) => {
    const { Meta } = nodeJson(call, node);
    return pairs.every(([key = "", value = ""]) => Meta[key] === value);
  };
}
