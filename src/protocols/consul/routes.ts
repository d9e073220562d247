/**
 * The parts of Consul's HTTP API that are about services, nodes, keys and events. It has a port of its own, because
 * Consul's paths begin with /v1 too.
 */

import { text } from "../../serving/listeners/http/response.ts";
import type { Method, Route, Handler } from "../../serving/listeners/http/endpoint.ts";
import { policies, type Policy } from "../../serving/policy.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { consoleLink } from "../common/console-link.ts";
import * as agent from "./agent-api/writes.ts";
import * as agentReads from "./agent-api/reads.ts";
import { onAgentNode } from "./agents/forwarded.ts";
import { heartbeat } from "./agents/heartbeats.ts";
import * as agentNode from "./agents/node.ts";
import * as agentServices from "./agents/services.ts";
import * as catalog from "./catalog/reads.ts";
import * as members from "./members/members.ts";
import * as ownProcess from "./members/process.ts";
import * as external from "./catalog/external.ts";
import * as events from "./events.ts";
import * as keys from "./keys/store.ts";
import * as sessions from "./keys/sessions.ts";
import { agentRights } from "./agents/rights.ts";
import { nothing } from "./blocking.ts";
import { consulRoute, type ConsulCall } from "./call.ts";
import { transact } from "./keys/transaction.ts";
import { loginRoutes, noAcls } from "./access/logins.ts";
import { withMeantName } from "./path-names.ts";
import { withoutToken } from "./access/without-token.ts";

type Entry = readonly [method: Method, path: string, policy: Policy, handle: Handler<ConsulCall>];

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
/** Several rights allow it: see `access/node-rights.ts`. */
const maintainNode = { ...keepInstance, right: "any", scope: "nothing" } as const;
/** The key of a claimed node is enough: see `agents/ownership.ts`. */
const byNodeKey = { ...keepInstance, tokenless: "unrecorded" } as const;

const entries: readonly Entry[] = [
  ["PUT", "agent/service/register", writeInstance, agent.register],
  ["PUT", "agent/service/deregister/{id*}", keepInstance, agent.deregister],
  ["PUT", "agent/service/maintenance/{id*}", operateService, agent.setMaintenance],
  ["PUT", "agent/maintenance", maintainNode, agent.setNodeMaintenance],
  ["PUT", "agent/check/register", writeInstance, agent.registerCheck],
  ["PUT", "agent/check/deregister/{check*}", keepInstance, agent.deregisterCheck],
  ["PUT", "agent/check/pass/{check*}", keepInstance, agent.pass],
  ["PUT", "agent/check/warn/{check*}", keepInstance, agent.warn],
  ["PUT", "agent/check/fail/{check*}", keepInstance, agent.fail],
  ["PUT", "agent/check/update/{check*}", keepInstance, agent.updateCheck],

  ["GET", "agent/self", inspectMember, members.self],
  ["GET", "agent/members", inspectMember, members.members],
  ["GET", "agent/version", inspectMember, ownProcess.agentVersion],
  ["GET", "agent/host", inspectMember, ownProcess.agentHost],
  ["GET", "agent/metrics", inspectMember, ownProcess.agentMetrics],
  ["GET", "agent/service/{id*}", readService, agentReads.agentService],
  ["GET", "agent/rights", { ...policies.anyToken, tokenless: "unrecorded" }, agentRights],
  ["GET", "agent/services", listServices, agentReads.agentServices],
  ["GET", "agent/checks", listServices, agentReads.agentChecks],
  ["GET", "agent/health/service/id/{id*}", readService, agentReads.agentHealthById],
  ["GET", "agent/health/service/name/{service*}", readService, agentReads.agentHealthByName],

  ["PUT", "rollcall/alive/{node}", byNodeKey, heartbeat],
  ["PUT", "rollcall/claim/{node}", writeInstance, agentNode.claim],
  ["PUT", "rollcall/reclaim/{node}", byNodeKey, agentNode.reclaim],
  ["PUT", "rollcall/leave/{node}", byNodeKey, agentNode.leave],
  ["PUT", "rollcall/service/{node}", writeInstance, agentServices.registerService],
  ["PUT", "rollcall/check/{node}", writeInstance, agentServices.registerNodeCheck],
  ["PUT", "rollcall/changes/{node}", byNodeKey, agentServices.applyChanges],
  ["PUT", "rollcall/amend/{node}", byNodeKey, agentServices.amendService],

  ["PUT", "catalog/register", writeInstance, external.registerInCatalog],
  ["PUT", "catalog/deregister", keepInstance, external.deregisterInCatalog],
  ["GET", "catalog/datacenters", inspectMember, catalog.datacenters],
  ["GET", "catalog/nodes", listServices, catalog.nodes],
  ["GET", "catalog/node/{node*}", listServices, catalog.catalogNode],
  ["GET", "catalog/node-services/{node*}", listServices, catalog.nodeServices],
  ["GET", "catalog/services", listServices, catalog.services],
  ["GET", "catalog/service/{service*}", policies.discover, catalog.catalogService],
  ["GET", "catalog/connect/{service*}", readService, nothing],
  ["GET", "catalog/gateway-services/{service*}", readService, nothing],
  ["GET", "health/service/{service*}", policies.discover, catalog.healthService],
  ["GET", "health/connect/{service*}", readService, nothing],
  ["GET", "health/ingress/{service*}", readService, nothing],
  ["GET", "health/checks/{service*}", policies.discover, catalog.healthChecks],
  ["GET", "health/node/{node*}", listServices, catalog.healthNode],
  ["GET", "health/state/{state}", listServices, catalog.healthState],
  ["GET", "coordinate/nodes", inspectMember, nothing],
  ["GET", "query", inspectMember, nothing],
  ["GET", "status/leader", inspectMember, members.leader],
  ["GET", "status/peers", inspectMember, members.peers],
  ["GET", "operator/raft/configuration", inspectMember, members.raftConfiguration],
  ["GET", "operator/autopilot/health", inspectMember, members.autopilotHealth],

  ["PUT", "event/fire/{event}", writeKeys, events.fireEvent],
  ["GET", "event/list", readKeys, events.listEvents],

  ["GET", "kv/{key*}", readKeys, keys.readKeys],
  ["GET", "kv", readKeys, keys.readKeys],
  ["PUT", "kv/{key*}", writeKeys, keys.putKey],
  ["DELETE", "kv/{key*}", keepKeys, keys.deleteKey],
  ["PUT", "txn", transactKeys, transact],
  ["PUT", "session/create", writeKeys, sessions.createSession],
  ["PUT", "session/renew/{id}", keepKeys, sessions.renewSession],
  ["PUT", "session/destroy/{id}", keepKeys, sessions.destroySession],
  ["GET", "session/info/{id}", readKeys, sessions.sessionInfo],
  ["GET", "session/list", readKeys, sessions.listSessions],
  ["GET", "session/node/{node}", readKeys, sessions.sessionsOnNode],
];

function refused(status: number, why: string): Handler<ConsulCall> {
  return () => text(status, why);
}

const noMesh = refused(500, "Connect must be enabled in order to use this endpoint");
const noAgent = refused(404, `A member is not an agent, and has no gossip. See ${rollcall} member`);
/**
 * Parts of Consul that are missing here, and the errors that clients get. For the mesh it is the error of a Consul that
 * is set up without it, which clients know.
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
  snapshot: refused(404, `Save a backup with ${rollcall} backup`),
};
const refusals = Object.entries(missing).flatMap(([path, refuse]) =>
  (["GET", "PUT", "POST", "DELETE"] as const).map((method): Entry => [method, path, inspectMember, refuse]),
);

/** `datacenter`: the name that clients know the cluster by. */
export function consulRoutes(datacenter: string): readonly Route[] {
  const api = [...entries, ...refusals].map(([method, path, policy, given]) => {
    const handle = onAgentNode(method, path, withMeantName(path, given));
    const served = method === "GET" ? withoutToken(path, policy, handle) : ([policy, handle] as const);
    return consulRoute(method, `/v1/${path}`, ...served, datacenter);
  });
  return [...loginRoutes(datacenter), ...api, ...["/", "/ui", "/ui/{page*}"].map(consoleLink)];
}
