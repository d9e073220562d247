/** The members of the cluster as Consul's servers, and the agents. A machine that asks without an agent counts as one. */

import { aliveCheckId } from "../../../base/lib/reserved.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import type { MemberHealth } from "../../../api/diagnosis/member.ts";
import { serviceResource } from "../../../serving/access/rights.ts";
import { aliveCheckOf, hasLivingAgent } from "../../../state/registry/agents.ts";
import { nodesPlace } from "../../../state/registry/model.ts";
import { respondNow } from "../blocking.ts";
import { filterOf, hasFlag, type ConsulCall } from "../call.ts";
import { shapes } from "../filter/selectors.ts";
import { aliveOutputs, nodeChecksJson, nodeJson, type CheckJson } from "../translation/instances.ts";
import { agentNode, hasInstancesOn, withNodeSnapshot } from "../services/lookup.ts";
import { memberJson, selfJson, serfStatuses, version, type Peer } from "./self-description.ts";
import { healthOfMachine, portOf, serversOf } from "./servers.ts";

export async function self(call: ConsulCall): Promise<HttpResponse> {
  const { member } = call.caller;
  const servers = await serversOf(member);
  const peer = peerOf(call, call.machine, "up");
  const described = selfJson(peer, {
    isLeader: !peer.isAgent && member.leader() === member.id,
    leaderAddress: servers.find(({ isLeader }) => isLeader)?.address ?? "",
    servers: servers.length,
  });
  return json(200, { ...described, ...(peer.isAgent && { Meta: nodeJson(call, peer.node).Meta }) });
}

/** Machines, not processes: each once. */
export async function members(call: ConsulCall): Promise<HttpResponse> {
  const { datacenter, machine } = call;
  const servers = await serversOf(call.caller.member);
  const isWide = hasFlag(call, "wan");
  const { nodes = [] } =
    !isWide && call.caller.rights.sees(serviceResource(nodesPlace)) ? withNodeSnapshot(call) : {};
  const agents = nodes.filter((node) => aliveCheckOf(node) !== undefined).map(({ id }) => id);
  const names = [...new Set([machine, ...servers.map(({ node }) => node), ...agents])];
  const listed = names.map((name) => ({
    ...memberJson(peerOf(call, name, healthOfMachine(servers, name) ?? "up")),
    Name: isWide ? `${name}.${datacenter}` : name,
  }));
  return respondNow(call, listed.filter(filterOf(call, shapes.member)));
}

function peerOf(call: ConsulCall, node: string, ofMembers: MemberHealth): Peer {
  const agent = agentNode(call, node);
  const health = agent === null ? ofMembers : hasLivingAgent(agent) ? "up" : "down";
  const address = agent?.declared.host ?? node;
  return { node, address, datacenter: call.datacenter, isAgent: agent !== null, health };
}

/** Consul lists its servers as a service. */
export function consulService(call: ConsulCall) {
  // They have no tags.
  const servers = call.query.has("tag") ? [] : (call.servers ?? []);
  return servers.map((server) => {
    const Node = nodeJson(call, server.node);
    const Service = {
      ID: `consul-${server.id}`,
      Service: "consul",
      Tags: [],
      Address: "",
      Meta: {},
      Port: portOf(server),
      Weights: { Passing: 1, Warning: 1 },
      CreateIndex: 1,
      ModifyIndex: 1,
    };
    return { Node, Service, Checks: checksWith(call, server.node, failedChecks[server.health]) };
  });
}

const failedChecks = {
  up: {},
  unknown: { Status: "warning", Output: "No leader confirms that this member is alive" },
  down: { Status: "critical", Output: aliveOutputs.critical },
} as const;

/** The checks of a node, with the health of the members on it. */
export function machineChecksJson(call: ConsulCall, node: string): CheckJson[] {
  if (agentNode(call, node) !== null) return nodeChecksJson(call, node);
  const health = healthOfMachine(call.servers ?? [], node) ?? "up";
  // Programs such as Fabio drop the services of a critical node, but these do not depend on the member.
  const hasServices = health === "down" && hasInstancesOn(call, node);
  return checksWith(call, node, { ...failedChecks[health], ...(hasServices && { Status: "warning" }) });
}

function checksWith(call: ConsulCall, node: string, alive: Partial<CheckJson>): CheckJson[] {
  return nodeChecksJson(call, node).map((check) =>
    check.CheckID === aliveCheckId ? { ...check, ...alive } : check,
  );
}

export async function leader(call: ConsulCall): Promise<HttpResponse> {
  const found = (await serversOf(call.caller.member)).find(({ isLeader }) => isLeader);
  return json(200, found?.address ?? "");
}

export async function peers(call: ConsulCall): Promise<HttpResponse> {
  return json(
    200,
    (await serversOf(call.caller.member)).map(({ address }) => address),
  );
}

export async function raftConfiguration(call: ConsulCall): Promise<HttpResponse> {
  const Servers = (await serversOf(call.caller.member)).map(({ id, node, address, isLeader, isVoter }) => ({
    ID: id,
    Node: node,
    Address: address,
    Leader: isLeader,
    Voter: isVoter,
    ProtocolVersion: "3",
  }));
  return json(200, { Servers, Index: 0 });
}

export async function autopilotHealth(call: ConsulCall): Promise<HttpResponse> {
  const { member } = call.caller;
  const [servers, { failuresTolerated }] = await Promise.all([serversOf(member), member.cluster()]);
  const Servers = servers.map(({ id, node, address, isLeader, isVoter, health }) => ({
    ID: id,
    Name: node,
    Address: address,
    SerfStatus: serfStatuses[health].name,
    Version: version,
    Leader: isLeader,
    Healthy: health === "up",
    Voter: isVoter,
  }));
  const Healthy = member.leader() !== null && Servers.every((server) => server.Healthy);
  return json(Healthy ? 200 : 429, { Healthy, FailureTolerance: failuresTolerated, Servers });
}
