/**
 * ZooKeeper's four-letter commands, which monitors send instead of a request.
 * https://zookeeper.apache.org/doc/current/zookeeperAdmin.html#sc_4lw
 */

import { hostname } from "node:os";
import { keyRoots } from "../../state/keyspace/model.ts";
import type { MachineView } from "../../state/machine/view.ts";
import type { MemberFacts } from "../../serving/member.ts";
import { membersWithHealth } from "../../serving/member-health.ts";
import { descendantCount, ephemeralsOf, sessionLimits } from "./tree.ts";
import { isServing } from "../../serving/clients/sending-away.ts";

/** The release of ZooKeeper whose protocol this is. Clients look at it before they use newer requests. */
const version = "3.9.4-rollcall";

/** How long this member takes for its clients' requests, since its start. */
export class Figures {
  received = 0;
  sent = 0;
  minMs = 0;
  maxMs = 0;
  #sumMs = 0;

  responded(ms: number): void {
    this.sent += 1;
    this.minMs = this.sent === 1 ? ms : Math.min(this.minMs, ms);
    this.maxMs = Math.max(this.maxMs, ms);
    this.#sumMs += ms;
  }

  get averageMs(): number {
    return this.#sumMs / Math.max(1, this.sent);
  }
}

export interface ServerFacts {
  readonly member: MemberFacts;
  readonly registry: MachineView;
  readonly figures: Figures;
  readonly connections: number;
  readonly watches: number;
  readonly clientPort: number;
}

export async function runCommand(command: string, facts: ServerFacts): Promise<string> {
  const { member, clientPort } = facts;
  switch (command) {
    case "ruok":
      return "imok";
    case "isro":
      return isServing(member) ? "rw" : "null";
    case "envi": {
      // A link checks its gateway by the cluster's id.
      const values = {
        "zookeeper.version": version,
        "host.name": hostname(),
        "rollcall.cluster": member.clusterId,
      };
      return `Environment:\n${lines("=", values)}`;
    }
    case "conf": {
      const { timeoutMsMin: minSessionTimeout, timeoutMsMax: maxSessionTimeout } = sessionLimits;
      return lines("=", { clientPort, minSessionTimeout, maxSessionTimeout, serverId: member.id });
    }
    case "srvr":
      return isServing(member) ? lines(": ", await stateOf(facts)) : notServing;
    case "stat":
      // Monitors look for the empty line after the list of clients, which is left out.
      return isServing(member)
        ? (await runCommand("srvr", facts)).replace("\n", "\nClients:\n\n")
        : notServing;
    case "mntr":
      return isServing(member) ? lines("\t", await measurementsOf(facts)) : notServing;
    default:
      return `${command} is not executed because it is not in the whitelist.\n`;
  }
}

const notServing = "This ZooKeeper instance is not currently serving requests\n";

async function stateOf({ member, registry, figures, connections }: ServerFacts) {
  const { received, sent, minMs, averageMs, maxMs } = figures;
  return {
    "Zookeeper version": version,
    "Latency min/avg/max": `${Math.round(minMs)}/${averageMs.toFixed(1)}/${Math.round(maxMs)}`,
    Received: received,
    Sent: sent,
    Connections: connections,
    Outstanding: received - sent,
    Zxid: `0x${registry.revision.toString(16)}`,
    Mode: await modeOf(member),
    "Node count": nodeCount(registry),
  };
}

async function measurementsOf({ member, registry, figures, connections, watches }: ServerFacts) {
  const sessions = registry.leases(keyRoots.zookeeper);
  const mode = await modeOf(member);
  return {
    zk_version: version,
    zk_server_state: mode,
    zk_packets_received: figures.received,
    zk_packets_sent: figures.sent,
    zk_outstanding_requests: figures.received - figures.sent,
    zk_min_latency: Math.round(figures.minMs),
    zk_avg_latency: figures.averageMs.toFixed(1),
    zk_max_latency: Math.round(figures.maxMs),
    zk_num_alive_connections: connections,
    zk_global_sessions: sessions.length,
    zk_znode_count: nodeCount(registry),
    zk_ephemerals_count: sessions.reduce((sum, lease) => sum + ephemeralsOf(lease).length, 0),
    zk_watch_count: watches,
    zk_approximate_data_size: registry.keyBytes,
    ...(mode === "leader" && (await followerCounts(member))),
  };
}

/** Only a leader reports these. ZooKeeper's learners are its followers and its observers. */
async function followerCounts(member: MemberFacts) {
  const all = await membersWithHealth(member);
  const learners = all.filter(({ isLeader, health }) => !isLeader && health === "up");
  const synced = learners.filter(({ isSynced }) => isSynced);
  return {
    zk_quorum_size: all.filter(({ isVoter }) => isVoter).length,
    zk_learners: learners.length,
    // The earlier name of `zk_learners`, which monitors still read.
    zk_followers: learners.length,
    zk_synced_followers: synced.filter(({ isVoter }) => isVoter).length,
    zk_synced_observers: synced.filter(({ isVoter }) => !isVoter).length,
  };
}

async function modeOf(member: MemberFacts): Promise<string> {
  const { voters } = (await member.cluster()).raft.membership;
  if (!voters.includes(member.id)) return "observer";
  if (voters.length === 1) return "standalone";
  return member.leader() === member.id ? "leader" : "follower";
}

/** With the root, which ZooKeeper counts twice. */
function nodeCount(registry: MachineView): number {
  return descendantCount(registry, "/") + 2;
}

function lines(separator: string, values: Readonly<Record<string, string | number>>): string {
  return Object.entries(values)
    .map(([name, value]) => `${name}${separator}${value}\n`)
    .join("");
}
