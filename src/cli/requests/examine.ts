/** Asks the cluster for the facts that `api/diagnosis/` judges, for `status` and `doctor`. */

import { setTimeout as sleep } from "node:timers/promises";
import { isToleranceUnknown } from "../../api/diagnosis/weaknesses.ts";
import { agentsAmong, type AgentState } from "../../api/diagnosis/agents.ts";
import { nodesPlace } from "../../base/lib/reserved.ts";
import { openAccessInWords, protections } from "../../api/diagnosis/clients.ts";
import type { Cluster, Json, LargestUsers, ServiceJson, ClientList } from "../../api/types.ts";
import { isFromOutside, problemsOf, type Survey, type View } from "../../api/diagnosis/cluster.ts";
import { compareMembers, type Comparison } from "../../api/diagnosis/comparison.ts";
import { problemsOfInstance } from "../../api/diagnosis/service.ts";
import { mayExplain } from "../../api/diagnosis/speed.ts";
import {
  doubtfulAmong,
  doubtsInWords,
  problemsOfSplit,
  sharesOf,
  type VersionShare,
} from "../../api/diagnosis/split.ts";
import { isAboutRoom, withLargestUsers } from "../../api/diagnosis/usage.ts";
import type { Verdict } from "../../api/diagnosis/verdict.ts";
import { askThroughMember } from "./ask-through.ts";
import type { Api } from "./api.ts";
import { CommandFailure, exitCodeOf, exitCodes } from "../exit-codes.ts";
import type { Connection } from "./http.ts";
import { instancesOf, namespaceNames, servicesIn, allQuotas } from "./registry.ts";
import { survey } from "./survey.ts";
import { allTokens } from "../access/stored-tokens.ts";
import {
  problemOfCredential,
  problemsOfQuota,
  problemsOfToken,
  unsureCredentialsInWords,
} from "../../api/diagnosis/teams.ts";
import { servicePath } from "../../client/cluster/paths.ts";

/** A member that takes longer to respond is reported as a problem, milliseconds. */
const responseMs = 800;

/** For a member that is far away, or short of CPU. Only its own response says who loads it. */
const slowResponseMs = 4_000;

/** With this event-loop lag, a member may need longer than `responseMs`. */
const busyLagMs = 50;

function mayRespondLate(views: readonly View[], cluster: Cluster): boolean {
  const silent = views
    .filter((view) => view.cluster === null && view.kind === "silent")
    .map(({ url }) => url);
  return cluster.members.some(
    ({ clientUrl, eventLoopLagMs, reachable }) =>
      silent.includes(clientUrl) && (reachable || (eventLoopLagMs ?? 0) >= busyLagMs),
  );
}

/**
 * `short`: a member that is slow or out of reach is a finding. `longer`: a slow one is asked again, and one that is out of
 * reach is asked through another. `timeout`: the same, but each member gets all of it at once.
 */
type Patience = "short" | "longer" | "timeout";

async function surveyWith(connection: Connection, patience: Patience): Promise<Survey> {
  const { timeoutMs } = connection;
  if (patience === "timeout" || timeoutMs <= responseMs) return survey(connection, timeoutMs);
  const seen = await survey(connection, responseMs);
  const restMs = timeoutMs - responseMs;
  // The way to the cluster may be slow, as through a tunnel.
  if (seen.cluster === null)
    return seen.views.some((view) => view.cluster === null && view.kind === "refused")
      ? seen
      : survey(connection, restMs);
  return patience === "longer" && mayRespondLate(seen.views, seen.cluster)
    ? survey(connection, Math.min(slowResponseMs, restMs))
    : seen;
}

/** After a start or an election, the members need a moment to try each other. Milliseconds. */
const settlingMs = 1_500;

async function settledSurvey(connection: Connection, patience: Patience): Promise<Survey> {
  const deadline = performance.now() + Math.min(settlingMs, connection.timeoutMs);
  for (;;) {
    const seen = await surveyWith(connection, patience);
    if (seen.cluster === null || !isToleranceUnknown(seen.cluster) || performance.now() >= deadline)
      return seen;
    await sleep(100);
  }
}

/** Asks all members. Throws a CommandFailure if none responds. */
export async function examine(
  connection: Connection,
  patience: Patience = "short",
): Promise<{
  /** Whether the members' own addresses do not work from here. */
  readonly isOutside: boolean;
  /** The members that have responded only through another one. */
  readonly relayed: readonly string[];
  readonly cluster: Cluster;
  readonly problems: readonly Verdict[];
  readonly comparison: Comparison;
  /** The requests of the members whose load may explain a problem. */
  readonly load: ReadonlyMap<string, Json<"recentRequests">>;
}> {
  const reached = await settledSurvey(connection, patience);
  const seen =
    patience === "short" ? { ...reached, relayed: [] } : await askThroughMember(connection, reached);
  const problems = problemsOf(seen);
  const load = new Map<string, Json<"recentRequests">>();
  for (const { cluster } of seen.views)
    if (cluster?.requests !== undefined && mayExplain(cluster.requests, problems))
      load.set(cluster.member, cluster.requests);
  if (seen.cluster !== null) {
    const comparison = compareMembers(seen.views, seen.cluster);
    const isOutside = isFromOutside(seen.views, seen.cluster);
    return { cluster: seen.cluster, problems, comparison, load, isOutside, relayed: seen.relayed };
  }
  const refusal = seen.views.find((view) => view.cluster === null && view.kind === "refused");
  if (refusal?.cluster === null)
    throw new CommandFailure(exitCodeOf(refusal.status ?? 0, null), `${refusal.url}: ${refusal.why}`);
  const why = problems.map(({ problem, advice }) => `${problem} ${advice}`).join("\n");
  throw new CommandFailure(exitCodes.unavailable, why);
}

/** Null if the request fails, as when the token may not ask this. */
async function ifOffered<Result>(asked: Promise<Result>): Promise<Result | null> {
  try {
    return await asked;
  } catch (error) {
    if (error instanceof CommandFailure) return null;
    throw error;
  }
}

export async function nameLargestUsers(api: Api, problems: readonly Verdict[]): Promise<readonly Verdict[]> {
  const users = problems.some(isAboutRoom) ? await ifOffered(api.get<LargestUsers>("/v1/usage")) : null;
  return users === null ? problems : problems.map((problem) => withLargestUsers(problem, users));
}

/** What the token may do. The other questions depend on it, because a refusal would be logged as one. */
export function ownRights(api: Api): Promise<Json<"caller"> | null> {
  return ifOffered(api.get<Json<"caller">>("/v1/whoami"));
}

/** Who still uses a credential that is about to end, and who comes without a token or without TLS, which may be intended. */
export async function examineAccess(api: Api, caller: Json<"caller"> | null) {
  const maySee = caller?.grants?.read?.includes("cluster") === true;
  const list = maySee ? await ifOffered(api.get<ClientList>("/v1/clients?limit=1")) : null;
  const openAccess = protections.flatMap((without) => {
    const words = list === null ? null : openAccessInWords(list, without, Date.now());
    return words === null ? [] : [{ without, ...words }];
  });
  const problems = list?.endingCredentials?.inUse.map((one) => problemOfCredential(one, Date.now())) ?? [];
  return { openAccess, problems, unsure: list === null ? "" : unsureCredentialsInWords(list) };
}

/** Quotas that fill up, and tokens that expire. */
export async function examineTeams(api: Api, caller: Json<"caller"> | null): Promise<readonly Verdict[]> {
  const [quotas, tokens] = await Promise.all([
    ifOffered(allQuotas(api)),
    caller?.rights.includes("admin") === true ? ifOffered(allTokens(api)) : null,
  ]);
  const ofTokens = (tokens ?? []).flatMap(({ name, lifetimeMs, expiresAt }) =>
    problemsOfToken(
      { name, lifetimeMs, expiresAtMs: expiresAt === null ? null : Date.parse(expiresAt) },
      Date.now(),
    ),
  );
  return [...(quotas ?? []).flatMap(problemsOfQuota), ...ofTokens];
}

/** The services of all namespaces that the token covers. */
export async function examineServices(api: Api, namespace: string): Promise<readonly ServiceJson[]> {
  return servicesIn(api, await namespaceNames(api, namespace));
}

/**
 * The instances of at most this many services are read. Services with instances that are not up come first.
 */
export const lookedAtMax = 100;

/** A service that has a traffic split. */
export interface SplitService {
  readonly namespace: string;
  readonly name: string;
  readonly versions: readonly VersionShare[];
}

/** For each service its problems, and its shares if it has a split. */
export async function examineInstances(
  api: Api,
  services: readonly ServiceJson[],
): Promise<readonly { readonly problems: readonly Verdict[]; readonly split: SplitService | null }[]> {
  const outOfUse = ({ instances: { total, up } }: ServiceJson): number => Math.sign(total - up);
  const ordered = services.toSorted((left, right) => outOfUse(right) - outOfUse(left));
  const examined = ordered.slice(0, lookedAtMax).map(async (service) => {
    const { namespace, name } = service;
    const { instances, trafficSplit } = await instancesOf(api, namespace, name);
    const problems = [
      ...problemsOfSplit(service, trafficSplit, instances),
      ...instances.flatMap((instance) => problemsOfInstance(service, instance)),
    ];
    return {
      problems,
      split: trafficSplit ? { namespace, name, versions: sharesOf(trafficSplit, instances) } : null,
    };
  });
  return Promise.all(examined);
}

/** The recorded consumers that may not follow the split, or null if they could not be read, and the same in sentences. */
export async function examineSplit(api: Api, { namespace, name, versions }: SplitService) {
  const list = await ifOffered(api.get<ClientList>(`${servicePath(namespace, name)}/consumers`));
  return { mayNotFollow: list && doubtfulAmong(list), doubts: doubtsInWords(list, versions) };
}

export async function examineAgents(
  api: Api,
  services: readonly ServiceJson[],
): Promise<readonly AgentState[]> {
  const { namespace, service } = nodesPlace;
  if (!services.some((one) => one.namespace === namespace && one.name === service)) return [];
  return agentsAmong((await instancesOf(api, namespace, service)).instances);
}
