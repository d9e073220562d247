/** What replicas are given in tests. */

import type { Member, Membership, NodeId } from "../../../src/cluster/raft/types.ts";
import { LagMeter } from "../../../src/cluster/replica/condition/lag.ts";
import { silentObserver } from "../../../src/cluster/replica/observer.ts";
import {
  defaultReplicaSettings,
  type ReplicaOptions,
  type ReplicaPorts,
  type ReplicaSettings,
} from "../../../src/cluster/replica/settings.ts";
import type { VirtualProcess } from "../time/virtual-time.ts";

/** Tests add members with their incarnation, so nobody is asked for it. */
export const noNewcomers: ReplicaPorts["newcomers"] = {
  identity: () => Promise.reject(new Error("there is nobody to ask")),
};

export function memberOf(id: NodeId): Member {
  return {
    id,
    incarnation: `${id}-1`,
    peerUrl: `http://${id}:7501`,
    clientUrl: `http://${id}:7401`,
  };
}

export function membershipOf(voters: readonly NodeId[]): Membership {
  return { voters, outgoing: [], learners: [], members: voters.map(memberOf) };
}

/** Options for tests of single parts of a replica. Such a test may only use the ports that it passes. */
export function replicaOptions(
  process: VirtualProcess,
  ports: Partial<ReplicaPorts> = {},
  settings: Partial<ReplicaSettings> = {},
): ReplicaOptions {
  return {
    self: memberOf("n1"),
    clusterId: "test",
    version: "0.0.0",
    ports: { clock: process, scheduler: process, lag: new LagMeter(process), ...ports } as ReplicaPorts,
    settings: { ...defaultReplicaSettings, ...settings },
    observer: silentObserver,
  };
}
