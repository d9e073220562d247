/**
 * The parts of Consul's HTTP API that are about services, nodes, keys and events. It has a port of its own, because
 * Consul's paths begin with /v1 too.
 */

import { text } from "../../ports/answer.ts";
import type { Method, Route } from "../../ports/endpoint.ts";
import { policies, type Policy } from "../../serving/policy.ts";
import { rollcall } from "../../lib/own-command.ts";
import { gatewayRoute } from "../call.ts";
import type { Handler } from "./call.ts";

// Loaded by the first request.
const agent = () => import("./agent.ts");
const agentReads = () => import("./agent-reads.ts");
const catalog = () => import("./catalog.ts");
const members = () => import("./members.ts");
const ownProcess = () => import("./process.ts");
const external = () => import("./external.ts");
const events = () => import("./events.ts");
const keys = () => import("./keys/store.ts");
const sessions = () => import("./keys/sessions.ts");

type Entry = readonly [method: Method, path: string, policy: Policy, load: () => Promise<Handler>];

const {
  keepInstance,
  writeInstance,
  inspectMember,
  listServices,
  readService,
  operateService,
  readKeys,
  writeKeys,
  keepKeys,
} = policies;
/** Each operation of a transaction needs its own right. */
const transactKeys = { ...writeKeys, right: "any" } as const;

const entries: readonly Entry[] = [
  ["PUT", "agent/service/register", writeInstance, async () => (await agent()).register],
  ["PUT", "agent/service/deregister/{id*}", keepInstance, async () => (await agent()).deregister],
  ["PUT", "agent/service/maintenance/{id*}", operateService, async () => (await agent()).setMaintenance],
  ["PUT", "agent/maintenance", policies.operateCluster, async () => (await agent()).setNodeMaintenance],
  ["PUT", "agent/check/register", writeInstance, async () => (await agent()).registerCheck],
  ["PUT", "agent/check/deregister/{check*}", keepInstance, async () => (await agent()).deregisterCheck],
  ["PUT", "agent/check/pass/{check*}", keepInstance, async () => (await agent()).pass],
  ["PUT", "agent/check/warn/{check*}", keepInstance, async () => (await agent()).warn],
  ["PUT", "agent/check/fail/{check*}", keepInstance, async () => (await agent()).fail],
  ["PUT", "agent/check/update/{check*}", keepInstance, async () => (await agent()).updateCheck],

  ["GET", "agent/self", inspectMember, async () => (await members()).self],
  ["GET", "agent/members", inspectMember, async () => (await members()).members],
  ["GET", "agent/version", inspectMember, async () => (await ownProcess()).agentVersion],
  ["GET", "agent/host", inspectMember, async () => (await ownProcess()).agentHost],
  ["GET", "agent/metrics", inspectMember, async () => (await ownProcess()).agentMetrics],
  ["GET", "agent/service/{id*}", readService, async () => (await agentReads()).agentService],
  ["GET", "agent/services", listServices, async () => (await agentReads()).agentServices],
  ["GET", "agent/checks", listServices, async () => (await agentReads()).agentChecks],
  ["GET", "agent/health/service/id/{id*}", readService, async () => (await agentReads()).agentHealthById],
  [
    "GET",
    "agent/health/service/name/{service*}",
    readService,
    async () => (await agentReads()).agentHealthByName,
  ],

  ["PUT", "catalog/register", writeInstance, async () => (await external()).registerInCatalog],
  ["PUT", "catalog/deregister", keepInstance, async () => (await external()).deregisterInCatalog],
  ["GET", "catalog/datacenters", inspectMember, async () => (await catalog()).datacenters],
  ["GET", "catalog/nodes", listServices, async () => (await catalog()).nodes],
  ["GET", "catalog/node/{node*}", listServices, async () => (await catalog()).catalogNode],
  ["GET", "catalog/node-services/{node*}", listServices, async () => (await catalog()).nodeServices],
  ["GET", "catalog/services", listServices, async () => (await catalog()).services],
  ["GET", "catalog/service/{service*}", readService, async () => (await catalog()).catalogService],
  ["GET", "catalog/connect/{service*}", readService, async () => (await catalog()).nothing],
  ["GET", "catalog/gateway-services/{service*}", readService, async () => (await catalog()).nothing],
  ["GET", "health/service/{service*}", readService, async () => (await catalog()).healthService],
  ["GET", "health/connect/{service*}", readService, async () => (await catalog()).nothing],
  ["GET", "health/ingress/{service*}", readService, async () => (await catalog()).nothing],
  ["GET", "health/checks/{service*}", readService, async () => (await catalog()).healthChecks],
  ["GET", "health/node/{node*}", listServices, async () => (await catalog()).healthNode],
  ["GET", "health/state/{state}", listServices, async () => (await catalog()).healthState],
  ["GET", "coordinate/nodes", inspectMember, async () => (await catalog()).nothing],
  ["GET", "query", inspectMember, async () => (await catalog()).nothing],
  ["GET", "status/leader", inspectMember, async () => (await members()).leader],
  ["GET", "status/peers", inspectMember, async () => (await members()).peers],
  ["GET", "operator/raft/configuration", inspectMember, async () => (await members()).raftConfiguration],
  ["GET", "operator/autopilot/health", inspectMember, async () => (await members()).autopilotHealth],

  ["PUT", "event/fire/{event}", writeKeys, async () => (await events()).fireEvent],
  ["GET", "event/list", readKeys, async () => (await events()).listEvents],

  ["GET", "kv/{key*}", readKeys, async () => (await keys()).readKeys],
  ["PUT", "kv/{key*}", writeKeys, async () => (await keys()).putKey],
  ["DELETE", "kv/{key*}", keepKeys, async () => (await keys()).deleteKey],
  ["PUT", "txn", transactKeys, async () => (await import("./keys/transaction.ts")).transact],
  ["PUT", "session/create", writeKeys, async () => (await sessions()).createSession],
  ["PUT", "session/renew/{id}", keepKeys, async () => (await sessions()).renewSession],
  ["PUT", "session/destroy/{id}", keepKeys, async () => (await sessions()).destroySession],
  ["GET", "session/info/{id}", readKeys, async () => (await sessions()).sessionInfo],
  ["GET", "session/list", readKeys, async () => (await sessions()).listSessions],
  ["GET", "session/node/{node}", readKeys, async () => (await sessions()).sessionsOnNode],
];

const noAcls = [401, "ACL support disabled"] as const;
const noMesh = [500, "Connect must be enabled in order to use this endpoint"] as const;
const noAgent = [404, `The members are one cluster, without agents. See ${rollcall} member`] as const;
/**
 * Parts of Consul that are missing here, and what clients are told. For ACLs and the mesh it is the error of a
 * Consul that is set up without them, which clients know.
 */
const missing = {
  "acl/{rest*}": noAcls,
  "agent/token/{rest*}": noAcls,
  "connect/{rest*}": noMesh,
  "agent/connect/{rest*}": noMesh,
  "agent/join/{rest*}": noAgent,
  "agent/force-leave/{rest*}": noAgent,
  "agent/leave": noAgent,
  "agent/reload": noAgent,
  snapshot: [404, `Save a backup with ${rollcall} backup`],
} as const;
const refusals = Object.entries(missing).flatMap(([path, [status, why]]) =>
  (["GET", "PUT", "POST", "DELETE"] as const).map((method): Entry => [
    method,
    path,
    inspectMember,
    async () => () => text(status, why),
  ]),
);

/** `datacenter`: the name that clients know the cluster by. */
export function consulRoutes(datacenter: string): readonly Route[] {
  return [...entries, ...refusals].map(([method, path, policy, load]) =>
    gatewayRoute(method, `/v1/${path}`, policy, async (server, exchange, names) => {
      const { answerCall } = await import("./call.ts");
      return answerCall(server, exchange, { names, policy, datacenter, handle: await load() });
    }),
  );
}
