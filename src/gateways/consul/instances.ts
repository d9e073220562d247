/** Instances as Consul's clients see them: a service on a node, with checks. */

import { isIP } from "node:net";
import { effective, type Instance } from "../../registry/model.ts";
import type { RegistryView } from "../../registry/view.ts";
import { givenMetadata } from "../given-metadata.ts";
import type { ConsulCall } from "./call.ts";
import { registeredNode } from "./health.ts";
import { isInMaintenance, keptOf, markOf, marks, readJson, shownResults, type CheckStatus } from "./kept.ts";
import { version } from "./servers.ts";

export function nodeJson({ member, datacenter }: ConsulCall, name: string) {
  const own = registeredNode(member.registry, name);
  const address = own?.declared.host ?? name;
  // A program that registers a node without an agent says everything about it.
  const isExternal = own !== null && keptOf(own).isExternal === true;
  return {
    ID: isExternal ? "" : member.clusterId,
    Node: own?.id ?? name,
    Address: address,
    Datacenter: datacenter,
    TaggedAddresses: {
      ...(!isExternal && addressesOfAgent(address)),
      ...(own !== null && taggedOf(own)),
    },
    Meta: {
      ...(!isExternal && { "consul-network-segment": "", "consul-version": version }),
      ...(own !== null && metaOf(own)),
    } as Readonly<Record<string, string>>,
    CreateIndex: own?.incarnation ?? 1,
    ModifyIndex: own?.revision ?? 1,
  };
}

function addressesOfAgent(address: string): Readonly<Record<string, string>> {
  const both = { lan: address, wan: address };
  const family = isIP(address);
  if (family === 0) return both;
  return family === 4
    ? { ...both, lan_ipv4: address, wan_ipv4: address }
    : { ...both, lan_ipv6: address, wan_ipv6: address };
}

function taggedOf(instance: Instance): Readonly<Record<string, unknown>> {
  return readJson(markOf(instance, marks.consul));
}

function metaOf(instance: Instance): Readonly<Record<string, string>> {
  return Object.fromEntries(givenMetadata(instance.declared));
}

export function serviceJson(instance: Instance) {
  const { host, port, tags, weight, zone } = effective(instance);
  const { id, isAtNode, tagOverride = false, warningWeight = 1, region, socketPath } = keptOf(instance);
  const isSomewhere = zone !== null || region !== undefined;
  return {
    ID: id,
    Service: instance.service,
    Tags: tags,
    Address: isAtNode ? "" : host,
    TaggedAddresses: taggedOf(instance),
    Meta: metaOf(instance),
    Port: port,
    Weights: { Passing: weight, Warning: warningWeight },
    EnableTagOverride: tagOverride,
    ...(isSomewhere && { Locality: { Region: region ?? "", Zone: zone ?? "" } }),
    ...(socketPath !== undefined && { SocketPath: socketPath }),
    CreateIndex: instance.incarnation,
    ModifyIndex: instance.revision,
  };
}

/** A service and its node as the catalog lists them: in one object. */
export function catalogJson(
  { Meta, ...node }: ReturnType<typeof nodeJson>,
  { Service, CreateIndex, ModifyIndex, ...service }: Partial<ReturnType<typeof serviceJson>>,
) {
  const named = Object.entries(service).map(([name, value]) => [`Service${name}`, value]);
  return {
    ...node,
    NodeMeta: Meta,
    ServiceName: Service,
    ...Object.fromEntries(named),
    CreateIndex,
    ModifyIndex,
  };
}

export interface CheckJson {
  readonly CheckID: string;
  readonly Status: CheckStatus;
  readonly Node: string;
  readonly [field: string]: unknown;
}

/** The checks of a service. `nodeChecksJson` has those of a node. */
export function checksJson(instance: Instance): CheckJson[] {
  const { id } = keptOf(instance);
  const service = { ServiceID: id, ServiceName: instance.service, ServiceTags: effective(instance).tags };
  const maintenance = { CheckID: `_service_maintenance:${id}`, Name: "Service Maintenance Mode" };
  return checksWith(instance, service, maintenance);
}

const ofNoService = { ServiceID: "", ServiceName: "", ServiceTags: [] as readonly string[] };

/** Every machine that asks or registers counts as an agent that is alive. */
export function nodeChecksJson(registry: RegistryView, node: string): CheckJson[] {
  const own = registeredNode(registry, node);
  const maintenance = { CheckID: "_node_maintenance", Name: "Node Maintenance Mode" };
  const checks = own === null ? [] : checksWith(own, ofNoService, maintenance);
  if (own !== null && keptOf(own).isExternal === true) return checks;
  const alive = {
    Node: own?.id ?? node,
    CheckID: "serfHealth",
    Name: "Serf Health Status",
    Status: "passing" as const,
    Notes: "",
    Output: "Agent alive and reachable",
    ...ofNoService,
    Type: "",
    Definition: {},
    CreateIndex: 1,
    ModifyIndex: 1,
  };
  return [alive, ...checks];
}

function checksWith(
  instance: Instance,
  service: typeof ofNoService,
  maintenance: { readonly CheckID: string; readonly Name: string },
): CheckJson[] {
  const { node, checks } = keptOf(instance);
  const { status } = effective({ ...instance, inherited: null });
  const results = shownResults(instance);
  const indexes = { CreateIndex: instance.incarnation, ModifyIndex: instance.revision };
  const shown = checks.map((check) => ({
    Node: node,
    CheckID: check.id,
    Name: check.name,
    Status: results.get(check.id)?.status ?? "critical",
    Notes: check.notes,
    Output: results.get(check.id)?.output ?? "",
    ...service,
    Type: check.type,
    Definition: {},
    ...indexes,
  }));
  const isExplained = shown.some(({ Status }) => Status === "critical");
  const more = { Node: node, Output: "", ...service, Definition: {}, ...indexes };
  if (isInMaintenance(instance))
    return [
      ...shown,
      {
        ...more,
        ...maintenance,
        Status: "critical",
        Notes: instance.override?.reason ?? "",
        Type: "maintenance",
      },
    ];
  if (status === "up" || isExplained) return shown;
  // Its status comes from elsewhere: the program itself, or an operator.
  const CheckID = `service:${keptOf(instance).id}`;
  const Name = `Service '${instance.service}' check`;
  return [...shown, { ...more, CheckID, Name, Status: "critical", Notes: `It is ${status}.`, Type: "ttl" }];
}

/**
 * The ids that are unique in the list of an agent, because all machines are one here: those of other machines may have
 * their address.
 */
export function idOnMachine(instance: Instance, machine: string): string {
  const { id, node } = keptOf(instance);
  return node === machine || instance.id === id ? id : `${id}@${node}`;
}

export function checkIdOnMachine(instance: Instance, check: string, machine: string): string {
  const { id, node } = keptOf(instance);
  const isUnique = instance.id === id && check.includes(id);
  return node === machine || isUnique ? check : `${check}@${node}`;
}
