/** The members of the cluster as Consul's servers, and the machine that asks as an agent. */

import { json, type HttpResponse } from "../../serving/listeners/http/response.ts";
import { respondNow } from "./blocking.ts";
import { filterOf, hasFlag, type ConsulCall } from "./call.ts";
import { shapes } from "./filter/selectors.ts";
import { machineId, nodeChecksJson, nodeJson } from "./instances.ts";
import { portOf, serversOf, version } from "./servers.ts";

/** Programs such as Vault take their own address from it. */
export async function self(call: ConsulCall): Promise<HttpResponse> {
  const { datacenter, machine: node } = call;
  const { member } = call.caller;
  const Config = {
    Datacenter: datacenter,
    PrimaryDatacenter: datacenter,
    NodeName: node,
    NodeID: machineId(node),
    Revision: "",
    Server: true,
    Version: version,
  };
  const servers = await serversOf(call.caller.member);
  const Stats = {
    consul: {
      server: "true",
      leader: String(member.leader() === member.id),
      leader_addr: servers.find(({ isLeader }) => isLeader)?.address ?? "",
      known_servers: String(servers.length),
    },
  };
  return json(200, {
    Config,
    DebugConfig: {},
    Coord: null,
    Member: memberJson(call, node),
    Stats,
    Meta: {},
    xDS: {},
  });
}

/** Machines, not processes: each once. */
export async function members(call: ConsulCall): Promise<HttpResponse> {
  const { datacenter, machine } = call;
  const names = [...new Set([machine, ...(await serversOf(call.caller.member)).map(({ node }) => node)])];
  const isWide = hasFlag(call, "wan");
  const listed = names.map((name) => ({
    ...memberJson(call, name),
    Name: isWide ? `${name}.${datacenter}` : name,
  }));
  return respondNow(call, listed.filter(filterOf(call, shapes.member)));
}

function memberJson({ datacenter }: ConsulCall, node: string) {
  const Tags = { acls: "0", build: version, dc: datacenter, id: machineId(node), role: "consul", vsn: "2" };
  const protocol = { ProtocolMin: 1, ProtocolMax: 5, ProtocolCur: 2 };
  const delegate = { DelegateMin: 2, DelegateMax: 5, DelegateCur: 4 };
  return { Name: node, Addr: node, Port: 8301, Tags, Status: 1, ...protocol, ...delegate };
}

/** Consul lists its servers as a service. */
export async function consulService(call: ConsulCall) {
  // They have no tags.
  const servers = call.query.has("tag") ? [] : await serversOf(call.caller.member);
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
    return { Node, Service, Checks: nodeChecksJson(call, server.node) };
  });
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
  const { peers: views, failuresTolerated } = await call.caller.member.cluster();
  const isAlive = (id: string): boolean =>
    id === call.caller.member.id || (views.find((view) => view.id === id)?.reachable ?? false);
  const Servers = (await serversOf(call.caller.member)).map(({ id, node, address, isLeader, isVoter }) => ({
    ID: id,
    Name: node,
    Address: address,
    SerfStatus: isAlive(id) ? "alive" : "failed",
    Version: version,
    Leader: isLeader,
    Healthy: isAlive(id),
    Voter: isVoter,
  }));
  const Healthy = call.caller.member.leader() !== null && Servers.every((server) => server.Healthy);
  return json(Healthy ? 200 : 429, { Healthy, FailureTolerance: failuresTolerated, Servers });
}
