/** The members of the cluster, as Consul describes its servers. */

import { hostOfUrl } from "../../base/lib/host-and-port.ts";
import type { MemberFacts } from "../../serving/member.ts";

/** Clients look at it to find out what they may use. This API is that of this release, without the service mesh. */
export const version = "1.20.0";

interface Server {
  readonly id: string;
  /** Where clients reach it, without the port. */
  readonly node: string;
  /** For the other members, with the port. */
  readonly address: string;
  readonly isLeader: boolean;
  readonly isVoter: boolean;
}

export async function serversOf(member: MemberFacts): Promise<Server[]> {
  const { members, raft } = await member.cluster();
  return members.map(({ id, peerUrl, clientUrl }) => ({
    id,
    node: hostOfUrl(clientUrl === "" ? peerUrl : clientUrl),
    address: new URL(peerUrl).host,
    isLeader: id === member.leader(),
    isVoter: raft.membership.voters.includes(id),
  }));
}

/** The port at which the other members reach it. */
export function portOf({ address }: Server): number {
  return Number(address.split(":").at(-1));
}
