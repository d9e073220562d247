/** Answers the reads of Consul's clients: services, nodes and checks. */

import { text, json, type Answer } from "../../ports/answer.ts";
import type { Instance } from "../../registry/model.ts";
import { instancesIn, instancesNamed, servicesIn } from "../services.ts";
import { find, serviceOf } from "./agent-index.ts";
import { answerList, answerNow, answerWhole, hasFlag, waitUntil, type ConsulCall } from "./call.ts";
import { healthOf, registeredNodes } from "./health.ts";
import {
  catalogJson,
  checkIdOnMachine,
  checksJson,
  idOnMachine,
  nodeChecksJson,
  nodeJson,
  serviceJson,
  type CheckJson,
} from "./instances.ts";
import { isOfAgent, keptOf, namespace, type CheckStatus } from "./kept.ts";
import { machineOf } from "./machine.ts";
import { consulService } from "./members.ts";

export function healthService(call: ConsulCall): Promise<Answer> {
  if (isOfServers(call)) return consulService(call, true);
  const { registry } = call.member;
  return answerList(call, serviceIn(call), () =>
    instancesFor(call).map((instance) => ({
      Node: nodeJson(call, keptOf(instance).node),
      Service: serviceJson(instance),
      Checks: [...nodeChecksJson(registry, keptOf(instance).node), ...checksJson(instance)],
    })),
  );
}

export function catalogService(call: ConsulCall): Promise<Answer> {
  if (isOfServers(call)) return consulService(call, false);
  return answerList(call, serviceIn(call), () =>
    instancesFor(call).map((instance) => onNodeJson(call, instance)),
  );
}

/** Unless somebody has registered a service with this name. */
function isOfServers(call: ConsulCall): boolean {
  return (
    isSameName(serviceIn(call), "consul") &&
    instancesNamed(call.member.registry, namespace, "consul").length === 0
  );
}

function onNodeJson(call: ConsulCall, instance: Instance) {
  return catalogJson(nodeJson(call, keptOf(instance).node), serviceJson(instance));
}

export function healthChecks(call: ConsulCall): Promise<Answer> {
  return answerList(call, serviceIn(call), () => instancesFor(call).flatMap(checksJson));
}

export function healthState(call: ConsulCall): Promise<Answer> {
  const { state } = call.names;
  const { registry } = call.member;
  const isMeant = isMeantNode(call);
  return answerList(call, "", () =>
    [
      ...nodeNames(call).flatMap((node) => nodeChecksJson(registry, node)),
      ...instancesIn(registry, namespace).flatMap(checksJson),
    ].filter(({ Status, Node }) => (state === "any" || Status === state) && isMeant(Node)),
  );
}

export function healthNode(call: ConsulCall): Promise<Answer> {
  return answerList(call, "", () => {
    const node = nodeNamed(call, call.names["node"] ?? "");
    if (node === undefined) return [];
    const checks = instancesOn(call, node).flatMap(checksJson);
    return [...nodeChecksJson(call.member.registry, node), ...checks];
  });
}

/** The names of all services, with the tags that any of their instances has. */
export function services(call: ConsulCall): Promise<Answer> {
  const { registry } = call.member;
  const { query } = call;
  const isMeant = isMeantNode(call);
  // Most clients want all, and describing thousands of instances takes a while.
  const hasFilter = query.has("filter") || query.has("peer");
  const isKept = (instance: Instance): boolean =>
    isMeant(keptOf(instance).node) && (!hasFilter || call.isKept(onNodeJson(call, instance)));
  const hasServers = !query.has("node-meta") && call.isKept({ ServiceName: "consul", ServiceTags: [] });
  return answerWhole(call, "", () =>
    Object.fromEntries([
      ...(hasServers ? [["consul", []]] : []),
      ...servicesIn(registry, namespace).flatMap(({ name }) => {
        const instances = registry.instances(namespace, name).filter(isKept);
        const tags = instances.flatMap((instance) => serviceJson(instance).Tags);
        return instances.length === 0 ? [] : [[name, [...new Set(tags)]]];
      }),
    ]),
  );
}

export function nodes(call: ConsulCall): Promise<Answer> {
  const isMeant = isMeantNode(call);
  const list = (): object =>
    nodeNames(call)
      .filter(isMeant)
      .map((name) => nodeJson(call, name));
  return answerList(call, "", list, machineOf(call));
}

/** A node with its services by id. `null` if there is none. */
export function catalogNode(call: ConsulCall): Promise<Answer> {
  return withServices(call, (services) => Object.fromEntries(services.map((one) => [one.ID, one])));
}

/** The same with a list. */
export function nodeServices(call: ConsulCall): Promise<Answer> {
  return withServices(call, (services) => services);
}

type ServiceJson = ReturnType<typeof serviceJson>;

function withServices(
  call: ConsulCall,
  shape: (services: readonly ServiceJson[]) => object,
): Promise<Answer> {
  return answerWhole(call, "", () => {
    const node = nodeNamed(call, call.names["node"] ?? "");
    if (node === undefined) return null;
    const services = instancesOn(call, node).map(serviceJson).filter(call.isKept);
    return { Node: nodeJson(call, node), Services: shape(services) };
  });
}

/** The client's machine, machines that have registered something, and machines that were registered. */
function nodeNames(call: ConsulCall): string[] {
  const { registry } = call.member;
  const names = instancesIn(registry, namespace).map((instance) => keptOf(instance).node);
  return [...new Set([machineOf(call), ...registeredNodes(registry).map(({ id }) => id), ...names])];
}

/** The node that a client means, in its registered spelling. */
export function nodeNamed(call: ConsulCall, given: string): string | undefined {
  return nodeNames(call).find((name) => isSameName(name, given));
}

export function instancesOn({ member }: ConsulCall, node: string): Instance[] {
  return instancesIn(member.registry, namespace).filter((instance) => keptOf(instance).node === node);
}

export function isSameName(left: string, right: string): boolean {
  return left.toLowerCase() === right.toLowerCase();
}

export function agentServices(call: ConsulCall): Promise<Answer> {
  const machine = machineOf(call);
  const list = (): object =>
    Object.fromEntries(
      ofAgents(call).map((instance) => {
        const ID = idOnMachine(instance, machine);
        return [ID, { ...ofAgentJson(call, instance), ID }];
      }),
    );
  return answerList(call, "", list, machine);
}

export function agentChecks(call: ConsulCall): Promise<Answer> {
  const machine = machineOf(call);
  const { registry } = call.member;
  const list = (): object => {
    const checks = ofAgents(call).flatMap((instance) =>
      checksJson(instance).map((check): CheckJson => {
        const CheckID = checkIdOnMachine(instance, check.CheckID, machine);
        return { ...check, CheckID, ServiceID: idOnMachine(instance, machine) };
      }),
    );
    const ofNode = nodeChecksJson(registry, machine).filter(({ CheckID }) => CheckID !== "serfHealth");
    return Object.fromEntries([...ofNode, ...checks].map((check) => [check.CheckID, check]));
  };
  return answerList(call, "", list, machine);
}

/** A client that sends the hash of the present state waits until the state changes. */
export async function agentService(call: ConsulCall): Promise<Answer> {
  const { registry } = call.member;
  const first = await serviceOf(call);
  const hash = (): string => (registry.instance(first)?.revision ?? 0).toString(16).padStart(16, "0");
  const seen = call.query.get("hash") ?? "";
  if (seen !== "") await waitUntil(call, [first], () => hash() !== seen);
  const service = ofAgentJson(call, await serviceOf(call));
  return json(200, { ...service, ContentHash: hash() }, { "X-Consul-ContentHash": hash() });
}

/** An agent knows no revisions, and leaves out addresses that there are not. */
function ofAgentJson({ datacenter }: ConsulCall, instance: Instance) {
  const { CreateIndex: _, ModifyIndex: __, TaggedAddresses, ...service } = serviceJson(instance);
  const isTagged = Object.keys(TaggedAddresses).length > 0;
  return { ...service, ...(isTagged && { TaggedAddresses }), Datacenter: datacenter };
}

/** Consul has an agent on every machine. Here all of them are one, but a client finds its own ids. */
function ofAgents(call: ConsulCall): readonly Instance[] {
  return instancesIn(call.member.registry, namespace).filter(isOfAgent);
}

const httpStatuses = { passing: 200, warning: 429, critical: 503 } as const satisfies Record<
  CheckStatus,
  number
>;

/** For load balancers: the health of one service is the status of the answer. */
export async function agentHealthById(call: ConsulCall): Promise<Answer> {
  const instance = await find(call, "service", call.names["id"] ?? "");
  if (instance !== null) call.grant.mustReach([instance]);
  return healthAnswer(call, instance === null ? [] : [instance], ([one]) => one ?? null);
}

export function agentHealthByName(call: ConsulCall): Answer {
  return healthAnswer(call, instancesNamed(call.member.registry, namespace, serviceIn(call)), (all) => all);
}

function healthAnswer(
  call: ConsulCall,
  instances: readonly Instance[],
  shape: (health: readonly object[]) => unknown,
): Answer {
  const { registry } = call.member;
  const statuses = instances.map((instance) => healthOf(registry, instance));
  const worst = (["critical", "warning", "passing"] as const).find((status) => statuses.includes(status));
  const status = worst === undefined ? 404 : httpStatuses[worst];
  if (call.query.get("format") === "text") return text(status, worst ?? "service not found");
  const health = instances.map((instance, i) => ({
    AggregatedStatus: statuses[i],
    Service: serviceJson(instance),
    Checks: checksJson(instance),
  }));
  return json(status, shape(health));
}

export function datacenters({ datacenter }: ConsulCall): Answer {
  return json(200, [datacenter]);
}

/** For calls that the catalog of a cluster without a service mesh answers with nothing. */
export function nothing(call: ConsulCall): Answer {
  return answerNow(call, []);
}

function serviceIn({ names }: ConsulCall): string {
  return names["service"] ?? "";
}

/** The instances of the service that the path names, with all tags and the node metadata of the query. */
function instancesFor(call: ConsulCall): readonly Instance[] {
  const { query } = call;
  const { registry } = call.member;
  const tags = query.getAll("tag").map((tag) => tag.toLowerCase());
  const isMeant = isMeantNode(call);
  return instancesNamed(registry, namespace, serviceIn(call)).filter((instance) => {
    const own = serviceJson(instance).Tags.map((tag) => tag.toLowerCase());
    if (!tags.every((tag) => own.includes(tag)) || !isMeant(keptOf(instance).node)) return false;
    return !hasFlag(call, "passing") || healthOf(registry, instance) === "passing";
  });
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
