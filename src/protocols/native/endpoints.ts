/** The list of all endpoints, in the order of /openapi.json. An endpoint exists by being in it. */

import type { Endpoint, Route } from "../../serving/listeners/http/endpoint.ts";
import { configurationEndpoints } from "../nacos/configurations/endpoints.ts";
import { getActivity, whoAmI } from "./routes/activity.ts";
import { deleteAnonymous, getAnonymous, putAnonymous } from "./routes/anonymous.ts";
import { applyBatch } from "./routes/batch.ts";
import { listClients, listConsumers } from "./routes/clients.ts";
import {
  addMember,
  backup,
  compact,
  getCluster,
  getHash,
  promoteMember,
  removeMember,
  transferLeadership,
} from "./routes/cluster.ts";
import { discover, explain } from "./routes/discovery.ts";
import { live, ready, readyAtRoot } from "./routes/health.ts";
import { metrics } from "./routes/metrics.ts";
import { listHistory, listRecentEvents } from "./routes/history.ts";
import { endHolds, getHolds, releaseHeld, turnHoldsOff, turnHoldsOn } from "./routes/holds.ts";
import { deregister, drain, drainProgress, get, patch, register, undrain } from "./routes/instances.ts";
import { attachPresence } from "./routes/presence.ts";
import { getLeases } from "./routes/leases.ts";
import { endLogins, listLogins } from "./routes/logins.ts";
import { renewMany, renewOne } from "./routes/renewals.ts";
import { listNamespaces, listServices, removeService } from "./routes/services.ts";
import { deleteOverride, getSettings, patchOverride, putOverride, putSettings } from "./routes/settings.ts";
import { listAudit } from "./routes/audit.ts";
import { deleteQuota, listQuotas, putQuota } from "./routes/quotas.ts";
import { addToken, changeToken, listTokens, removeToken, rotateToken } from "./routes/tokens.ts";
import { getUsage } from "./routes/usage.ts";
import { watchServices } from "./routes/watch.ts";
import { keyEndpoints } from "./stores/endpoints.ts";
import { loginEndpoints, pageEndpoints } from "./web/endpoints.ts";

export const endpoints: readonly Endpoint[] = [
  register,
  renewOne,
  patch,
  deregister,
  get,
  drain,
  drainProgress,
  undrain,
  renewMany,
  applyBatch,
  attachPresence,
  putOverride,
  patchOverride,
  deleteOverride,
  releaseHeld,
  discover,
  explain,
  listConsumers,
  getLeases,
  listHistory,
  listRecentEvents,
  getSettings,
  putSettings,
  listServices,
  removeService,
  listNamespaces,
  watchServices,
  getCluster,
  getHash,
  getActivity,
  getHolds,
  endHolds,
  turnHoldsOff,
  turnHoldsOn,
  getUsage,
  listClients,
  whoAmI,
  addToken,
  listTokens,
  changeToken,
  rotateToken,
  removeToken,
  ...loginEndpoints,
  listLogins,
  endLogins,
  getAnonymous,
  putAnonymous,
  deleteAnonymous,
  putQuota,
  listQuotas,
  deleteQuota,
  listAudit,
  addMember,
  promoteMember,
  removeMember,
  transferLeadership,
  compact,
  backup,
  live,
  ready,
  readyAtRoot,
  metrics,
  ...pageEndpoints,
];

/** The endpoints that need to know how gateways store their data. */
export const storeEndpoints: readonly Endpoint[] = [...keyEndpoints, ...configurationEndpoints];

const defaultTree = "/v1/services";

/** The paths of an endpoint. Everything under /v1/services also exists under each namespace. */
export function pathsOf({ path }: Pick<Route, "path">): string[] {
  if (!path.startsWith(defaultTree)) return [path];
  return [path, path.replace(defaultTree, "/v1/namespaces/{namespace}/services")];
}

/** The endpoints at all their paths. */
export const nativeRoutes: readonly Route[] = endpoints.flatMap((endpoint) =>
  pathsOf(endpoint).map((path) => ({ ...endpoint, path })),
);

/** What probes and Prometheus ask, for the ports of gateways whose real servers have these paths too. */
export const monitoringRoutes: readonly Route[] = [metrics, live, ready];
