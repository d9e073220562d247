/** The members of the cluster as Nacos' server nodes. */

import { hostAndPort, hostOfUrl } from "../../../base/lib/host-and-port.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { membersWithHealth } from "../../../serving/member-health.ts";
import { consoleSuccess, failure, type NacosCall } from "./call.ts";
import { invalidParameter } from "./parameters.ts";

const stateOf = { up: "UP", unknown: "SUSPICIOUS", down: "DOWN" } as const;
const states = ["STARTING", "ISOLATION", ...Object.values(stateOf)];

/** All have the port of this member, which does not know where the others serve Nacos clients. */
async function nodesOf({ caller, exchange }: NacosCall) {
  const port = exchange.request.socket.localPort ?? 0;
  return (await membersWithHealth(caller.member)).map(({ id, clientUrl, peerUrl, health }) => {
    const ip = hostOfUrl(clientUrl || peerUrl);
    return {
      ip,
      port,
      state: stateOf[health],
      extendInfo: { member: id },
      address: hostAndPort({ host: ip, port }),
    };
  });
}

export async function list(call: NacosCall): Promise<HttpResponse> {
  const prefix = call.parameters.text("keyword", "address");
  const wanted = call.parameters.text("state").toUpperCase();
  if (!["", ...states].includes(wanted))
    throw invalidParameter("state", `must be one of ${states.join(", ")}`);
  const nodes = await nodesOf(call);
  return consoleSuccess(
    call,
    nodes.filter(({ address, state }) => address.startsWith(prefix) && ["", state].includes(wanted)),
  );
}

export async function healthyAddresses(call: NacosCall): Promise<HttpResponse> {
  const nodes = await nodesOf(call);
  return consoleSuccess(
    call,
    nodes.filter(({ state }) => state === "UP").map(({ address }) => address),
  );
}

/** The list of Nacos 1. */
export async function servers(call: NacosCall): Promise<HttpResponse> {
  const isHealthyOnly = call.parameters.flag("healthy") === true;
  return json(200, {
    servers: (await nodesOf(call)).filter(({ state }) => !isHealthyOnly || state === "UP"),
  });
}

async function ownNode(call: NacosCall) {
  return (await nodesOf(call)).find(({ extendInfo }) => extendInfo.member === call.caller.member.id);
}

export async function self(call: NacosCall): Promise<HttpResponse> {
  const node = await ownNode(call);
  return node === undefined
    ? failure(call, "notFound", "This member is not part of the cluster.")
    : consoleSuccess(call, node);
}

export async function ownState(call: NacosCall): Promise<HttpResponse> {
  return consoleSuccess(call, (await ownNode(call))?.state ?? stateOf.down);
}
