/**
 * What a token may do to a node. Teams share machines and the names of nodes, so the grant on nodes is not enough: a
 * check of a node applies only to the services that its writer may write, and the rest needs the right on each service
 * that it concerns.
 */

import { isIP } from "node:net";
import { includes, type Grant } from "../../../base/lib/access-token.ts";
import { anonymousName } from "../../../base/lib/anonymous.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { givenMetadata } from "../../../base/lib/reserved.ts";
import type { Caller } from "../../../serving/contract.ts";
import { preview } from "../../../serving/input/invalid.ts";
import {
  allServices,
  clusterResource,
  isMonitor,
  isOnOwnRecords,
  serviceResource,
} from "../../../serving/access/rights.ts";
import { hasAgentReach } from "../../../state/registry/agents.ts";
import { isProbe, reaches, type CheckDefinition, type Reach } from "../../../state/registry/checks.ts";
import { isNode, nodesPlace, type Instance } from "../../../state/registry/model.ts";
import type { ConsulCall } from "../call.ts";
import { factsOf, nodeAddressesOf } from "../translation/facts.ts";
import { agentNode, nodeRecord, othersOn } from "../services/lookup.ts";
import { hostOfNode } from "../translation/service-definitions.ts";

/** The services that the token may write. Undefined where nothing is recorded, and any token may take the check over. */
export function reachOf({ name, rights }: Caller): Reach | undefined {
  const isNobody = (name ?? anonymousName) === anonymousName && rights.may("write", allServices);
  if (isNobody) return undefined;
  if (isMonitor(rights)) return [{ namespace: null, prefix: "" }];
  return rights.grants
    .filter((grant) => grant.right === "write" && grant.on === "services" && !isOnOwnRecords(grant))
    .map(({ namespace, prefix, isExact }) => ({ namespace, prefix, ...(isExact && { isExact }) }));
}

/** A service in the place of the nodes would be a node, with any name and address. */
export function mustWriteService({ caller, namespace }: ConsulCall, service: string): void {
  const place = { namespace, service };
  caller.must("write", isNode(place) ? allServices : serviceResource(place));
}

/** Whether the token is that of the node's agent, or may write all services. */
export function ownsNode({ caller }: ConsulCall, node: Instance): boolean {
  const owner = factsOf(node).agent?.owner ?? anonymousName;
  return caller.ownNames.includes(owner) || caller.rights.may("write", allServices);
}

export function mustOwnNode(call: ConsulCall, node: Instance): void {
  if (ownsNode(call, node)) return;
  throw new RollcallError(
    "forbidden",
    `The node ${preview(node.id)} belongs to an agent with another token. Use another name, or let an administrator deregister the node.`,
  );
}

/**
 * Maintenance takes out every team's services on the node, also those that come later. So it is for tokens that can do
 * that anyway: by a drain or an override of any service, or by a monitor's check.
 */
export function mustMaintainNode(call: ConsulCall, name: string): void {
  const { caller } = call;
  const { rights } = caller;
  if (rights.may("operate", clusterResource) || rights.may("operate", allServices)) return;
  caller.must("write", isMonitor(rights) ? serviceResource(nodesPlace) : allServices);
  const ofAgent = agentNode(call, name);
  if (ofAgent !== null) mustOwnNode(call, ofAgent);
}

/** Throws `forbidden` unless the token may replace, report or remove this check of the node. */
export function mustOwnCheck(call: ConsulCall, node: string, definition: CheckDefinition): void {
  const { caller } = call;
  const { id, reach } = definition;
  const ofAgent = hasAgentReach({ definition }) ? agentNode(call, node) : null;
  if (ofAgent !== null) return mustOwnNode(call, ofAgent);
  if (reach === undefined || caller.rights.may("write", allServices)) return;
  if (reach.length > 0 && !overlap(reach, reachOf(caller) ?? []))
    throw new RollcallError(
      "forbidden",
      `The check ${preview(id)} of the node ${preview(node)} is for services that this token may not write. To add a check of your own, use another id.`,
    );
  if (isMonitor(caller.rights) && reachesAll(reach)) return;
  for (const instance of othersOn(call, node))
    if (reaches(reach, instance)) caller.must("write", serviceResource(instance));
}

/** Only a grant on all services covers an empty name. */
function reachesAll(reach: Reach): boolean {
  return reaches(reach, { namespace: "", service: "" });
}

function overlap(left: Reach, right: Reach): boolean {
  const asGrant = (names: Reach[number]): Grant => ({ right: "write", on: "services", ...names });
  return left
    .map(asGrant)
    .some((one) => right.map(asGrant).some((other) => includes(one, other) || includes(other, one)));
}

/** The services that an external node is for: those of the team that has described it, while it has any there. */
export function reachOfNode(call: ConsulCall, name: string): Reach | undefined {
  const present = nodeRecord(call, name);
  const { reach } = present === null ? {} : factsOf(present);
  const isInUse = present !== null && othersOn(call, name).some((one) => reaches(reach, one));
  return isInUse ? reach : reachOf(call.caller);
}

/** The part of a catalog registration that consumers see of its node. */
interface NodeLabels {
  readonly NodeMeta: Readonly<Record<string, string>>;
  readonly TaggedAddresses: Readonly<Record<string, string>>;
}

/** While another team has services on the node, the labels that a registration leaves out stay. */
export function withLabelsOfOthers(call: ConsulCall, name: string, given: NodeLabels): NodeLabels {
  const present = nodeRecord(call, name);
  if (present === null || othersOn(call, name).length === 0) return given;
  return {
    NodeMeta: { ...Object.fromEntries(givenMetadata(present.declared)), ...given.NodeMeta },
    TaggedAddresses: { ...nodeAddressesOf(present), ...given.TaggedAddresses },
  };
}

/** Throws `forbidden` unless the token may give the node this host and these labels. */
export function mustDescribeNode(call: ConsulCall, name: string, host: string, given: NodeLabels): void {
  const { caller } = call;
  const present = nodeRecord(call, name);
  const hostBefore = present?.declared.host ?? hostOfNode(name);
  const addressesBefore = present === null ? {} : nodeAddressesOf(present);
  const hasNewAddress =
    host !== hostBefore ||
    Object.entries(given.TaggedAddresses).some(([tag, one]) => one !== (addressesBefore[tag] ?? hostBefore));
  const changesMeta =
    present !== null && givenMetadata(present.declared).some(([key, value]) => given.NodeMeta[key] !== value);

  // Any team may start a service on this machine later, and would get the new address.
  if (hasNewAddress && isIP(name) !== 0) caller.must("write", allServices);
  // A service on another team's node must not keep that team from changing it.
  const { reach } = present === null ? {} : factsOf(present);
  for (const instance of othersOn(call, name))
    if ((changesMeta && reaches(reach, instance)) || (hasNewAddress && factsOf(instance).isAtNode))
      caller.must("write", serviceResource(instance));
  // Probes follow the address of their node.
  for (const { definition } of host === hostBefore ? [] : (present?.checks ?? []))
    if (isProbe(definition)) {
      caller.must("check", serviceResource(nodesPlace));
      mustOwnCheck(call, name, definition);
    }
}
