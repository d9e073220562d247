/** Gives a member in this process a cluster of three machines, in which members can fail. */

import { vi } from "vitest";
import type { LocalMember } from "./local-member.ts";

/**
 * The member `nN` runs at 10.0.9.N. Those in `dead` are unreachable. Without a leader the member knows only its
 * connections, as in `Admin.clusterStatus`.
 */
export function onThreeMachines(member: LocalMember, dead: ReadonlySet<string>): void {
  const cluster = member.cluster.bind(member);
  const ids = ["n1", "n2", "n3"];
  const members = ids.map((id, i) => {
    const origin = `http://10.0.9.${i + 1}`;
    return { id, incarnation: id, peerUrl: `${origin}:7500`, clientUrl: `${origin}:7400` };
  });
  vi.spyOn(member, "cluster").mockImplementation(async () => {
    const { raft, ...picture } = await cluster();
    const peers = ids.map((id) => ({
      id,
      reachable: !dead.has(id),
      lastContactMs: member.leaderId !== null || id === member.id ? 0 : null,
      matchIndex: raft.lastIndex,
      appliedIndex: raft.lastIndex,
      recovering: false,
      version: member.version,
    }));
    const membership = { voters: ids, outgoing: [], learners: [], members };
    return { ...picture, members, peers, raft: { ...raft, membership } };
  });
}
