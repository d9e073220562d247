/** What a member or an agent says about its process and its machine, in Consul's format. Agents load no more than this. */

import { cpus, freemem, hostname, platform, release, totalmem, uptime } from "node:os";
import { memoize } from "../../../base/text/memoize.ts";

/** Clients look at it to find out what they may use. This API is that of this release, without the service mesh. */
export const version = "1.20.0";

export const versionJson = { SHA: "", BuildDate: "1970-01-01T00:00:00Z", HumanVersion: version, FIPS: "" };

/** What every node with an agent has in its meta. */
export const agentMeta = { "consul-network-segment": "", "consul-version": version };

/** A UUID for each machine. Traefik distinguishes instances by the ids of their node and their service. */
export const machineId = memoize((name) =>
  process
    .getBuiltinModule("node:crypto")
    .hash("sha256", name)
    .replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, "$1-$2-$3-$4-$5"),
);

/** Serf's number and name for each health. */
export const serfStatuses = {
  up: { code: 1, name: "alive" },
  unknown: { code: 0, name: "none" },
  down: { code: 4, name: "failed" },
} as const;

export interface Peer {
  readonly node: string;
  readonly address: string;
  readonly datacenter: string;
  readonly isAgent: boolean;
  readonly health: keyof typeof serfStatuses;
}

export function memberJson({ node, address, datacenter: dc, isAgent, health }: Peer) {
  const role = isAgent ? "node" : "consul";
  return {
    Name: node,
    Addr: address,
    Port: 8301,
    // Nomad warns unless there is a `segment`, and `build` is VERSION:REVISION.
    Tags: { acls: "0", build: `${version}:`, dc, id: machineId(node), role, segment: "", vsn: "2" },
    Status: serfStatuses[health].code,
    ProtocolMin: 1,
    ProtocolMax: 5,
    ProtocolCur: 2,
    DelegateMin: 2,
    DelegateMax: 5,
    DelegateCur: 4,
  };
}

/** Programs such as Vault take their own address from it. */
export function selfJson(peer: Peer, cluster: { isLeader: boolean; leaderAddress: string; servers: number }) {
  const { node, datacenter, isAgent } = peer;
  return {
    Config: {
      Datacenter: datacenter,
      PrimaryDatacenter: datacenter,
      NodeName: node,
      NodeID: machineId(node),
      Revision: "",
      Server: !isAgent,
      Version: version,
    },
    DebugConfig: {},
    Coord: null,
    Member: memberJson(peer),
    Stats: {
      consul: {
        server: String(!isAgent),
        leader: String(cluster.isLeader),
        leader_addr: cluster.leaderAddress,
        known_servers: String(cluster.servers),
      },
    },
    Meta: {},
    xDS: {},
  };
}

/** Without the disks. */
export function hostJson() {
  const [total, free] = [totalmem(), freemem()];
  const nowMs = Date.now();
  return {
    Memory: { total, available: free, free, used: total - free, usedPercent: (100 * (total - free)) / total },
    CPU: cpus().map(({ model, speed }, cpu) => ({ cpu, modelName: model, mhz: speed })),
    Host: {
      hostname: hostname(),
      uptime: Math.round(uptime()),
      bootTime: Math.round(nowMs / 1_000 - uptime()),
      os: platform(),
      kernelVersion: release(),
    },
    CollectionTime: nowMs * 1_000_000,
    Errors: null,
  };
}

export function metricsJson(gauges: Readonly<Record<string, number>>) {
  return {
    Timestamp: `${new Date().toISOString().slice(0, 19).replace("T", " ")} +0000 UTC`,
    Gauges: Object.entries(gauges).map(([Name, Value]) => ({ Name, Value, Labels: {} })),
    Points: [],
    Counters: [],
    Samples: [],
  };
}
