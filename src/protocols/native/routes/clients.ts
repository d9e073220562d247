/** Lists the clients of the cluster and the consumers of a service, across all protocols and members. */

import type { ClientList, ClusterClient } from "../../../api/types.ts";
import { clientList } from "../../../api/schemas.ts";
import { showingWindowMs } from "../../../api/diagnosis/teams.ts";
import { endingAmong } from "../../../serving/clients/ending-credentials.ts";
import { anonymousName } from "../../../base/lib/anonymous.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { read, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { integerParameter } from "../../../serving/listeners/http/parameters.ts";
import { serviceName, oneOf } from "../../../serving/input/schema-parts.ts";
import type { ClientsByMember, SeenClient } from "../../../serving/member.ts";
import { policies } from "../../../serving/policy.ts";
import { followingOf } from "../../../api/diagnosis/split.ts";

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
  query: { ...query, without: oneOf(["token", "tls"]).optional().describe("Only the clients without it.") },
  responses,
  handle: async ({ caller, query: { limit, without } }) => {
    const byMember = await caller.cluster.clients(null);
    const seen = withoutDuplicateProbes(seenBy(byMember));
    const isPlain = ({ isEncrypted }: Seen): boolean => isEncrypted === false;
    const shown = without === undefined ? seen : seen.filter(without === "token" ? hasNoToken : isPlain);
    const tlsOptional = new Set([...byMember.values()].flatMap((one) => one?.security?.tlsOptional ?? []));
    const plain = seen.filter((one) => isPlain(one) && tlsOptional.has(one.protocol));
    const { administration, usage } = caller.view;
    const { instances } = usage.of("token", anonymousName);
    return json(200, {
      ...listOf(byMember, shown, limit, false),
      ...(administration.tokens.anonymous !== null && {
        withoutToken: { ...openAccessOf(byMember, seen.filter(hasNoToken)), instances },
      }),
      ...(tlsOptional.size > 0 && { withoutTls: openAccessOf(byMember, plain) }),
      endingCredentials: endingCredentialsOf(byMember),
    } satisfies ClientList);
  },
});

export const listConsumers: Endpoint = read({
  id: "listConsumers",
  policy: policies.listServices,
  path: "/v1/services/{service}/consumers",
  summary: "The clients that discover a service, through any member and protocol.",
  params: { service: serviceName },
  query,
  responses,
  handle: async ({ caller, namespace, params: { service }, query: { limit } }) => {
    const byMember = await caller.cluster.clients({ namespace, service });
    return json(200, listOf(byMember, seenBy(byMember), limit, true));
  },
});

interface Seen extends SeenClient {
  readonly member: string;
  /** Whether that member asks for no tokens, and so knows no names. */
  readonly isMemberOpen: boolean;
}

function seenBy(byMember: ClientsByMember): readonly Seen[] {
  return [...byMember.keys()].sort().flatMap((member) => {
    const report = byMember.get(member);
    const isMemberOpen = report?.security?.hasTokens === false;
    return report?.clients.map((client) => ({ ...client, member, isMemberOpen })) ?? [];
  });
}

function hasNoToken({ token, isEncrypted, isMemberOpen }: Seen): boolean {
  return token === anonymousName || (isMemberOpen && isEncrypted !== null);
}

function keyOf({ protocol, address, isEncrypted, token }: SeenClient): string {
  return `${protocol} ${address} ${isEncrypted} ${token ?? ""}`;
}

/** Clients also send requests that need no token, such as their first one. Those get no row of their own. */
function withoutDuplicateProbes(seen: readonly Seen[]): readonly Seen[] {
  const named = seen.filter(({ token }) => token !== null);
  const idleMs = new Map<string, number>();
  for (const client of named) {
    const key = keyOf({ ...client, token: null });
    idleMs.set(key, Math.min(idleMs.get(key) ?? Infinity, client.isSubscribed ? 0 : client.idleMs));
  }
  // A health check from the same address may go on after the client has moved to TLS.
  return seen.filter(
    (one) =>
      one.token !== null || one.isMemberOpen || (idleMs.get(keyOf(one)) ?? Infinity) > one.idleMs + 1_000,
  );
}

function openAccessOf(
  byMember: ClientsByMember,
  seen: readonly Seen[],
): NonNullable<ClientList["withoutTls"]> {
  const clients = new Set(seen.map(keyOf)).size;
  const connected = new Set(seen.filter(({ isSubscribed }) => isSubscribed).map(keyOf)).size;
  const completeMs = [...byMember.values()].map((report) => report?.security?.completeMs ?? null);
  if (connected > 0 || !completeMs.every((ms) => ms !== null)) return { clients, connected, noneSince: null };
  const quietMs = seen.reduce((least, { idleMs }) => Math.min(least, idleMs), Math.min(...completeMs));
  return { clients, connected, noneSince: new Date(Date.now() - quietMs).toISOString() };
}

function endingCredentialsOf(byMember: ClientsByMember): ClientList["endingCredentials"] {
  const reports = [...byMember.values()];
  const { inUse, unsureMs } = endingAmong(reports.flatMap((one) => one?.credentials?.uses ?? []));
  if (inUse.length === 0 && unsureMs === 0 && !reports.some((one) => one?.credentials?.hasOverlap))
    return undefined;
  if (reports.some((one) => one?.credentials === undefined)) return { inUse, completeInMs: null };
  const completeMs = Math.min(...reports.map((one) => one?.security?.completeMs ?? 0));
  return { inUse, completeInMs: Math.ceil(Math.max(unsureMs, showingWindowMs - completeMs)) };
}

function listOf(
  byMember: ClientsByMember,
  seen: readonly Seen[],
  limit: number,
  asConsumers: boolean,
): ClientList {
  const groups = Map.groupBy(seen, keyOf);
  const idleMsOf = (same: readonly SeenClient[]): number => Math.min(...same.map(({ idleMs }) => idleMs));
  const rankOf = (same: readonly SeenClient[]): number =>
    same.some(({ isSubscribed }) => isSubscribed) ? -1 : idleMsOf(same);
  const nowMs = Date.now();
  const clients = [...groups.values()]
    .map((same) => ({ same, rank: rankOf(same) }))
    .sort((left, right) => left.rank - right.rank)
    .slice(0, limit)
    .map(({ same, rank }): ClusterClient => {
      const { protocol, address, token, isEncrypted } = same[0]!;
      const reads = same.some(({ isByName }) => isByName) ? "service" : "list";
      const isNodeClient = same.every((one) => one.isNodeClient === true);
      return {
        protocol,
        address,
        token,
        tls: isEncrypted ?? undefined,
        members: same.map(({ member }) => member),
        lastSeenAt: new Date(nowMs - idleMsOf(same)).toISOString(),
        subscribed: rank === -1,
        ...(asConsumers && {
          reads,
          followsSplit: followingOf(protocol, isNodeClient),
        }),
      };
    });
  return {
    clients,
    total: groups.size,
    silentMembers: [...byMember.keys()].filter((member) => byMember.get(member) === null).sort(),
  };
}
