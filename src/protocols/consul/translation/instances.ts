/** Instances as Consul's clients see them: a service on a node, with checks. */

import { isIP } from "node:net";
import { aliveCheckId, givenMetadata } from "../../../base/lib/reserved.ts";
import { isCopy } from "../../../base/lib/link-marks.ts";
import { isAliveCheck } from "../../../state/registry/agents.ts";
import { isProbe, serviceCheckId, type Check, type CheckStatus } from "../../../state/registry/checks.ts";
import {
  effective,
  isNode,
  statusOf,
  type Declaration,
  type Instance,
} from "../../../state/registry/model.ts";
import { nodeAsSeenBy } from "../../../state/registry/data/nodes.ts";
import { statusCause } from "../../../state/registry/status.ts";
import type { ConsulCall } from "../call.ts";
import { factsOf, isOfConsul, nodeAddressesOf, originalOf, serviceAddressesOf, type Facts } from "./facts.ts";
import { durationText } from "../go-formats/values.ts";
import { nodeRecord } from "../services/lookup.ts";
import { agentMeta, machineId } from "../members/self-description.ts";
import type { Scale } from "../../../base/lib/split-scale.ts";
import { versionOf } from "../../../state/registry/labels.ts";

/** With `service`, the node as that service has it: see `describesNode`. */
export function nodeJson(call: ConsulCall, name: string, service?: Instance) {
  const copied = service && originalOf(service).node;
  if (service && copied)
    return {
      ...copied,
      Node: name,
      Datacenter: call.datacenter,
      CreateIndex: service.incarnation,
      ModifyIndex: service.revision,
    };
  const own = nodeRecord(call, name);
  const host = own?.declared.host ?? (service && ipOfNamedNode(service)) ?? name;
  const { isExternal = false, address = host, nodeId = "" } = own ? factsOf(own) : {};
  return {
    ID: isExternal ? nodeId : machineId(name),
    Node: name,
    Address: address,
    Datacenter: call.datacenter,
    TaggedAddresses: {
      ...(!isExternal && { lan: address, wan: address, ...byFamily(address, address) }),
      ...(own !== null && nodeAddressesOf(own)),
    },
    Meta: {
      ...(!isExternal && agentMeta),
      ...(own !== null && metaOf(own.declared)),
    } as Readonly<Record<string, string>>,
    ...(own === null ? {} : localityOf(own.declared, factsOf(own))),
    CreateIndex: own?.incarnation ?? 1,
    ModifyIndex: own?.revision ?? 1,
  };
}

/**
 * An agent's node has an IP address, and Micronaut reports itself as critical if it cannot resolve the node of any
 * service. An instance of another protocol may be on a node with the name of a pod.
 */
function ipOfNamedNode(service: Instance): string | undefined {
  if (isOfConsul(service) || isIP(factsOf(service).node) !== 0) return undefined;
  const { host, metadata } = service.declared;
  const [, ofEureka = ""] = metadata.find(([key]) => key === "rollcall.eureka.ipAddr") ?? [];
  return [host, ofEureka].find((address) => isIP(address) !== 0);
}

/**
 * Whether this instance describes its node better than `other` does. Consul's own services come first: they may be reached
 * at the address of the node, so no other instance may change it. A link's copy has the node of its original. Other
 * instances may know an IP address.
 */
export function describesNode(instance: Instance, other: Instance | undefined): boolean {
  const rank = (one: Instance): number => {
    if (isOfConsul(one)) return 3;
    return originalOf(one).node === undefined ? Number(ipOfNamedNode(one) !== undefined) : 2;
  };
  return (
    other === undefined || (rank(instance) - rank(other) || other.incarnation - instance.incarnation) > 0
  );
}

/** Whether one of these instances of a node can describe it in place of the other. */
export function describeNodeAlike(one: Instance, other: Instance): boolean {
  if (isOfConsul(one) || isOfConsul(other)) return isOfConsul(one) && isOfConsul(other);
  return (
    one.incarnation === other.incarnation &&
    ipOfNamedNode(one) === ipOfNamedNode(other) &&
    // The node of a copy has the revision of the copy.
    [one, other].every((each) => originalOf(each).node === undefined)
  );
}

/** The tagged addresses that an agent adds for an IP address. */
function byFamily<Value>(address: string, value: Value): Readonly<Record<string, Value>> {
  const family = isIP(address);
  return family === 0 ? {} : { [`lan_ipv${family}`]: value, [`wan_ipv${family}`]: value };
}

function metaOf(declared: Pick<Declaration, "metadata">): Readonly<Record<string, string>> {
  return Object.fromEntries(givenMetadata(declared));
}

function localityOf(
  { zone }: Pick<Declaration, "zone">,
  { region }: Partial<Facts>,
): { readonly Locality?: { Region: string; Zone: string } } {
  const [Region, Zone] = [region ?? "", zone ?? ""];
  return Region === "" && Zone === "" ? {} : { Locality: { Region, Zone } };
}

/** With the repeated and the empty ones, unless the tags were changed through another protocol. */
export function tagsOf(instance: Instance): readonly string[] {
  const { tags } = effective(instance);
  return tags === instance.declared.tags ? withRepeats(tags, factsOf(instance)) : tags;
}

export function withRepeats(
  tags: readonly string[],
  { tagPositions }: Partial<Facts> = {},
): readonly string[] {
  const isCurrent = tagPositions !== undefined && Math.max(-1, ...tagPositions) === tags.length - 1;
  return isCurrent ? tagPositions.map((position) => tags[position] ?? "") : tags;
}

/** The fields of a service that its provider has chosen, without its name and id. The inverse of `describeService`. */
export function definitionJson(
  declared: Pick<Declaration, "host" | "port" | "weight" | "tags" | "zone" | "metadata">,
  facts: Partial<Facts>,
  addresses: ReturnType<typeof serviceAddressesOf>,
  isOfAgent = false,
) {
  const { host, port, weight, tags } = declared;
  const Address = facts.isAtNode ? "" : (facts.address ?? host);
  return {
    Tags: tags,
    Address,
    TaggedAddresses: { ...(isOfAgent && byFamily(Address, { Address, Port: port })), ...addresses },
    Meta: metaOf(declared),
    Port: port,
    Weights: { Passing: weight, Warning: facts.warningWeight ?? 1 },
    EnableTagOverride: facts.tagOverride ?? false,
    ...localityOf(declared, facts),
    ...(facts.socketPath !== undefined && { SocketPath: facts.socketPath }),
    ...(facts.kind !== undefined && { Kind: facts.kind }),
    ...(facts.proxy !== undefined && { Proxy: facts.proxy }),
    ...(facts.isConnectNative && { Connect: { Native: true } }),
  };
}

/** With `scale`, the weights show a traffic split. */
export function serviceJson(instance: Instance, scale?: Scale) {
  const facts = factsOf(instance);
  const addresses = originalOf(instance).addresses ?? serviceAddressesOf(instance);
  const isOfAgent = isOfConsul(instance) && !facts.isExternal;
  // The region of a copy is its data center.
  const namespace = isCopy(instance.declared.metadata)
    ? instance.namespace.replace(/@[^@]*$/, "")
    : instance.namespace;
  const definition = definitionJson(
    { ...effective(instance), tags: tagsOf(instance) },
    facts,
    addresses,
    isOfAgent,
  );
  return {
    ID: facts.id,
    Service: instance.service,
    ...definition,
    Weights: listedWeights(definition.Weights, instance, scale),
    ...(namespace !== "default" && { Namespace: namespace }),
    CreateIndex: instance.incarnation,
    ModifyIndex: instance.revision,
  };
}

/** Consul has no passing weight below 1, and nginx refuses one. So `checksJson` shows the weight 0 as a critical check. */
function listedWeights(
  { Passing, Warning }: ReturnType<typeof definitionJson>["Weights"],
  { declared }: Instance,
  scale?: Scale,
) {
  const listed = (weight: number): number => scale?.({ version: versionOf(declared), weight }) ?? weight;
  return { Passing: Math.max(1, listed(Passing)), Warning: listed(Warning) };
}

/** A service and its node as the catalog lists them: in one object. */
export function catalogJson(
  { Meta, Locality: _, ...node }: ReturnType<typeof nodeJson>,
  { Service, CreateIndex, ModifyIndex, Namespace, ...service }: Partial<ReturnType<typeof serviceJson>>,
) {
  const named = Object.entries(service).map(([name, value]) => [`Service${name}`, value]);
  return {
    ...node,
    NodeMeta: Meta,
    ServiceName: Service,
    ...Object.fromEntries(named),
    Namespace,
    CreateIndex,
    ModifyIndex,
  };
}

export interface CheckJson {
  readonly Node: string;
  readonly CheckID: string;
  readonly Status: CheckStatus;
  readonly Type: string;
  readonly [field: string]: unknown;
}

const ofNoService = { ServiceID: "", ServiceName: "", ServiceTags: [] };
const blank = { Notes: "", Output: "", Type: "", Interval: "", Timeout: "", Definition: {} };

export const aliveOutputs = {
  passing: "Agent alive and reachable",
  critical: "Agent not live or unreachable",
} as const;

/** A machine without an agent always counts as alive. With `service`, only the checks that apply to it. */
export function nodeChecksJson(
  call: Pick<ConsulCall, "caller" | "nodes">,
  node: string,
  service?: Instance,
): CheckJson[] {
  const own = nodeRecord(call, node);
  const checks = own === null ? [] : checksJson(service === undefined ? own : nodeAsSeenBy(own, service));
  const { isExternal, agent } = own === null ? {} : factsOf(own);
  if (isExternal || (agent && checks.some(({ CheckID }) => CheckID === aliveCheckId))) return checks;
  const alive = {
    Node: node,
    CheckID: aliveCheckId,
    Name: "Serf Health Status",
    Status: "passing" as const,
    ...blank,
    Output: aliveOutputs.passing,
    ...ofNoService,
    CreateIndex: 1,
    ModifyIndex: 1,
  };
  return [alive, ...checks];
}

/** The checks of a service or a node. If it gets no calls for another reason, one more check shows that reason. */
export function checksJson(instance: Instance): CheckJson[] {
  const { id, node } = factsOf(instance);
  const common = {
    Node: node,
    ...blank,
    ...(isNode(instance)
      ? ofNoService
      : { ServiceID: id, ServiceName: instance.service, ServiceTags: tagsOf(instance) }),
    CreateIndex: instance.incarnation,
    ModifyIndex: instance.revision,
  };
  const shown = instance.checks.map((check) => ({ ...common, ...checkJson(instance, check) }));
  // The checks of the node are listed beside these.
  const alone = instance.inherited === null ? instance : { ...instance, inherited: null };
  if (statusOf(alone) === "draining") {
    const names = isNode(instance)
      ? { CheckID: "_node_maintenance", Name: "Node Maintenance Mode" }
      : { CheckID: `_service_maintenance:${id}`, Name: "Service Maintenance Mode" };
    const Notes = (instance.drain ?? instance.override)?.reason ?? factsOf(instance).maintenance ?? "";
    return [...shown, { ...common, ...names, Status: "critical", Notes, Type: "maintenance" }];
  }
  const why = troubleOf(alone);
  if (why === null || shown.some(({ Status }) => Status === "critical")) return shown;
  const CheckID = shown.length === 0 ? `service:${id}` : `_status:${id}`;
  const Name = `Service '${instance.service}' check`;
  return [...shown, { ...common, CheckID, Name, ...why, Type: "ttl" }];
}

function troubleOf(instance: Instance): { Status: CheckStatus; Notes: string; Output?: string } | null {
  const { status, weight } = effective(instance);
  if (status !== "up")
    return { Status: "critical", Notes: `It is ${status}.`, Output: statusCause(instance) ?? "" };
  if (weight === 0 && !isNode(instance)) return { Status: "critical", Notes: "Its weight is 0." };
  return originalOf(instance).isWarning
    ? { Status: "warning", Notes: "A check of its original warns." }
    : null;
}

function checkJson(instance: Instance, { definition, result }: Check) {
  const { id, definitions } = factsOf(instance);
  const external = definitions?.find(({ check }) => check === definition.id);
  // The checks of other protocols have ids that are unique only within their instance.
  const isOwn = isOfConsul(instance) && definition.id !== serviceCheckId;
  const overridden = instance.override?.status ?? "draining";
  const forced = overridden === "up" ? "passing" : "critical";
  return {
    CheckID: isOwn ? definition.id : `service:${id}:${definition.id}`,
    Name: isOwn ? definition.name : definition.name || definition.id,
    Status: overridden === "draining" ? result.status : forced,
    Notes: definition.notes,
    Output: overridden === "draining" ? result.output : "set by an operator",
    Type: definition.kind === "external" ? (external?.type ?? "") : definition.kind,
    ...(isAliveCheck({ definition }) && { Type: "" }),
    ...(isAliveCheck({ definition }) && result.status === "critical" && { Output: aliveOutputs.critical }),
    ...(external !== undefined && { Definition: external.definition }),
    ...(isProbe(definition) && {
      Interval: durationText(definition.intervalMs),
      Timeout: durationText(definition.timeoutMs),
    }),
  };
}
