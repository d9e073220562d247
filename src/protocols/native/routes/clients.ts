/** Lists the clients of the cluster and the consumers of a service, across all protocols and members. */

import type { ClientList, ClusterClient } from "../../../api/types.ts";
import { clientList } from "../../../api/schemas.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { read, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { integerParameter } from "../../../serving/listeners/http/parameters.ts";
import { serviceName } from "../../../serving/input/schema-parts.ts";
import type { ClientsByMember, SeenClient } from "../../../serving/member.ts";
import { policies } from "../../../serving/policy.ts";

const query = {
  limit: integerParameter(1, 100_000).default(1_000).describe("The most clients in the response."),
};
const responses = [
  { status: 200, description: "Subscribers first, then the most recent.", schema: clientList },
];

export const listClients: Endpoint = read({
  id: "listClients",
  policy: policies.readCluster,
  path: "/v1/clients",
  summary: "The clients of all members and protocols. A member forgets its clients when it restarts.",
  query,
  responses,
  handle: async ({ caller, query: { limit } }) =>
    json(200, listOf(await caller.cluster.clients(null), limit, false)),
});

export const listConsumers: Endpoint = read({
  id: "listConsumers",
  policy: policies.listServices,
  path: "/v1/services/{service}/consumers",
  summary: "The clients that discover a service, through any member and protocol.",
  params: { service: serviceName },
  query,
  responses,
  handle: async ({ caller, namespace, params: { service }, query: { limit } }) =>
    json(200, listOf(await caller.cluster.clients({ namespace, service }), limit, true)),
});

function listOf(byMember: ClientsByMember, limit: number, areConsumers: boolean): ClientList {
  const members = [...byMember.keys()].sort();
  const seen = members.flatMap(
    (member) => byMember.get(member)?.map((client) => ({ ...client, member })) ?? [],
  );
  const groups = Map.groupBy(seen, ({ protocol, address, token }) => `${protocol} ${address} ${token ?? ""}`);
  const idleMsOf = (same: readonly SeenClient[]): number => Math.min(...same.map(({ idleMs }) => idleMs));
  const rankOf = (same: readonly SeenClient[]): number =>
    same.some(({ isSubscribed }) => isSubscribed) ? -1 : idleMsOf(same);
  const nowMs = Date.now();
  const clients = [...groups.values()]
    .map((same) => ({ same, rank: rankOf(same) }))
    .sort((left, right) => left.rank - right.rank)
    .slice(0, limit)
    .map(({ same, rank }): ClusterClient => {
      const { protocol, address, token } = same[0]!;
      const reads = same.some(({ isByName }) => isByName) ? "service" : "list";
      return {
        protocol,
        address,
        token,
        members: same.map(({ member }) => member),
        lastSeenAt: new Date(nowMs - idleMsOf(same)).toISOString(),
        subscribed: rank === -1,
        reads: areConsumers ? reads : undefined,
      };
    });
  return {
    clients,
    total: groups.size,
    silentMembers: members.filter((member) => byMember.get(member) === null),
  };
}
