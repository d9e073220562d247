/** The members of the cluster, as Consul describes its servers. */

import type { MemberHealth } from "../../../api/diagnosis/member.ts";
import { hostOfUrl } from "../../../base/lib/host-and-port.ts";
import { membersWithHealth } from "../../../serving/member-health.ts";
import type { MemberFacts } from "../../../serving/member.ts";

export interface Server {
  readonly id: string;
  /** Where clients reach it, without the port. */
  readonly node: string;
  /** For the other members, with the port. */
  readonly address: string;
  readonly isLeader: boolean;
  readonly isVoter: boolean;
  readonly health: MemberHealth;
}

export async function serversOf(member: MemberFacts): Promise<Server[]> {
  return (await membersWithHealth(member)).map(({ id, peerUrl, clientUrl, isLeader, isVoter, health }) => ({
    id,
    node: hostOfUrl(clientUrl === "" ? peerUrl : clientUrl),
    address: new URL(peerUrl).host,
    isLeader,
    isVoter,
    health,
  }));
}

/** A machine is as healthy as the best member on it. Null if it has none. */
export function healthOfMachine(servers: readonly Server[], node: string): MemberHealth | null {
  const onIt = servers.filter((server) => server.node === node).map(({ health }) => health);
  return (["up", "unknown", "down"] as const).find((health) => onIt.includes(health)) ?? null;
}

/** The port at which the other members reach it. */
export function portOf({ address }: Server): number {
  return Number(address.split(":").at(-1));
}
