/** The state of a member for `/metrics`. */

import type { MemberSample } from "../serving/metrics/metrics.ts";
import { failuresTolerated } from "../api/diagnosis/tolerance.ts";
import { instanceStatuses } from "../state/registry/model.ts";
import type { RegistryView } from "../state/registry/view.ts";
import { isReachable } from "../cluster/replica/leadership/successors.ts";
import type { Replica } from "../cluster/replica/replica.ts";
import type { HttpPeerNetwork } from "../cluster/transport/http-peer-network.ts";

export function sampleOf(replica: Replica, network: HttpPeerNetwork): MemberSample {
  const { status, registry } = replica;
  return {
    role: status.role,
    term: status.term,
    hasLeader: status.leader !== null,
    commitIndex: status.commitIndex,
    appliedIndex: status.appliedIndex,
    firstIndex: status.firstIndex,
    lastIndex: status.lastIndex,
    revision: registry.revision,
    staleMs: replica.staleMs(),
    condition: replica.condition,
    ...countsOf(registry),
    memory: replica.capacity.own ?? { usedBytes: 0, limitBytes: 0 },
    keyspace: registry.keyspaceUse,
    waiting: replica.waiting(),
    failuresTolerated: failuresTolerated(status.membership, replica.admin.weaknesses),
    connections: network.connections(),
    peers: status.peers.map((peer) => ({
      id: peer.id,
      reachable: isReachable(peer),
      // A new leader knows the progress of a member only after its first response.
      lagEntries: peer.lastContactMs === null ? null : Math.max(0, status.lastIndex - peer.matchIndex),
    })),
  };
}

function countsOf(
  registry: RegistryView,
): Pick<MemberSample, "instances" | "services" | "suspectInstances" | "protectedServices"> {
  const instances = Object.fromEntries(instanceStatuses.map((status) => [status, 0])) as Record<
    string,
    number
  >;
  let services = 0;
  let suspectInstances = 0;
  let protectedServices = 0;
  for (const { name } of registry.namespaces()) {
    for (const { instances: counts, protected: isProtected } of registry.services(name)) {
      if (counts.total > 0) services += 1;
      if (isProtected) protectedServices += 1;
      suspectInstances += counts.suspect;
      for (const status of instanceStatuses) instances[status] = (instances[status] ?? 0) + counts[status];
    }
  }
  return { instances, services, suspectInstances, protectedServices };
}
