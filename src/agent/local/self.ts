/** What the agent says about itself and its machine. It responds also without the members. */

import { nodeHeader } from "../../base/lib/agent-protocol.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import { within } from "../../cluster/runtime/node-runtime.ts";
import {
  agentMeta,
  hostJson,
  memberJson,
  metricsJson,
  selfJson,
  versionJson,
  type Peer,
} from "../../protocols/consul/members/self-description.ts";
import type { MemberResponse } from "../forward/contract.ts";
import { plain, type Call } from "./call.ts";
import type { LocalResponse } from "./contract.ts";
import { filtered, json } from "./reads.ts";

/** How long `self` waits for the address of the leader. Nomad gives up after 2 s. */
const patienceMs = 1_000;

export async function self(call: Call): Promise<LocalResponse> {
  mustRead(call);
  const { meta, dns } = call.identity;
  const response = await within(patienceMs, askMembers(call, "/v1/agent/self?stale"));
  const theirs =
    response?.status === 200 ? (JSON.parse(response.body.toString()) as ReturnType<typeof selfJson>) : null;
  const { leader_addr: leaderAddress = "", known_servers: servers = 0 } = theirs?.Stats.consul ?? {};
  return json(call, 200, {
    ...selfJson(peerOf(call), { isLeader: false, leaderAddress, servers: Number(servers) }),
    // Nomad warns of each of these that is missing.
    DebugConfig: {
      ConnectEnabled: false,
      GRPCPort: -1,
      GRPCTLSPort: -1,
      DNSPort: dns[0]?.port ?? -1,
      DNSAddrs: dns.flatMap((one) => [`tcp://${hostAndPort(one)}`, `udp://${hostAndPort(one)}`]),
    },
    Meta: { ...agentMeta, ...meta },
  });
}

/** The members' list. Without them, the agent knows only itself. */
export async function members(call: Call): Promise<LocalResponse> {
  const query = new URLSearchParams(call.query);
  query.delete("token");
  const response = await askMembers(call, `/v1/agent/members?${query.toString()}`);
  if (response !== null && response.status < 500) {
    const passed = Object.entries(response.headers).filter(([name]) =>
      /^(?:content-type|x-consul-)/.test(name),
    );
    const headers = Object.fromEntries(passed.map(([name, value]) => [name, String(value)]));
    return { status: response.status, headers, body: response.body.toString() };
  }
  const known = call.rights.has("read", null) ? [memberJson(peerOf(call))] : [];
  return json(call, 200, await filtered(call, "member", known));
}

export function version(call: Call): LocalResponse {
  mustRead(call);
  return json(call, 200, versionJson);
}

export function host(call: Call): LocalResponse {
  mustRead(call);
  return json(call, 200, hostJson());
}

export function metrics(call: Call): LocalResponse {
  mustRead(call);
  const { heapUsed, rss } = process.memoryUsage();
  const gauges = {
    "consul.runtime.alloc_bytes": heapUsed,
    "consul.runtime.sys_bytes": rss,
    "rollcall.agent.services": call.state.services.size,
    "rollcall.agent.checks": call.state.checks.size,
    "rollcall.agent.problems": call.uplink.problems().length,
  };
  if (call.query.get("format") !== "prometheus") return json(call, 200, metricsJson(gauges));
  const lines = Object.entries(gauges).map(([dotted, value]) => {
    const name = dotted.replaceAll(".", "_");
    return `# TYPE ${name} gauge\n${name} ${value}\n`;
  });
  return plain(200, lines.join(""));
}

/** As at a member, `read` on anything is enough. */
function mustRead({ rights }: Call): void {
  if (!rights.has("read", null))
    throw new RollcallError("forbidden", "Permission denied: the token lacks the `read` right");
}

function peerOf({ node, identity, datacenter }: Call): Peer {
  return { node, address: identity.address, datacenter, isAgent: true, health: "up" };
}

/** Null if no member responds. As a background request it tries each member once, and waits for no election. */
function askMembers(call: Call, path: string): Promise<MemberResponse | null> {
  const { token, signal, node } = call;
  const headers = { [nodeHeader]: encodeURIComponent(node) };
  return call.members
    .send({ method: "GET", path, token, headers, signal, isBackground: true })
    .catch(() => null);
}
