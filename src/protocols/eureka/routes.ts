/**
 * Eureka's REST API: https://github.com/Netflix/eureka/wiki/Eureka-REST-operations. It is served at the port of
 * the HTTP API, because its paths have their own beginning.
 */

import { onDemand } from "../common/on-demand.ts";
import type { Method, Route } from "../../serving/listeners/http/endpoint.ts";
import { policies, type Policy } from "../../serving/policy.ts";
import { gatewayRoute } from "../common/call.ts";
import type { Handler } from "./call.ts";

const calls = onDemand(() => import("./call.ts"));
const queries = onDemand(() => import("./queries.ts"));
const registrations = onDemand(() => import("./registrations.ts"));

/** Newer servers have the first path, and older ones the second. */
export const eurekaRoutes: readonly Route[] = ["/eureka", "/eureka/v2"].flatMap((root) => [
  // Some clients end it with a slash.
  ...["apps", "apps/"].map((path) =>
    route("GET", `${root}/${path}`, policies.listServices, async () => (await queries()).allApplications),
  ),
  route(
    "GET",
    `${root}/apps/delta`,
    policies.listServices,
    async () => (await queries()).changedApplications,
  ),
  route("GET", `${root}/apps/{app}`, policies.readService, async () => (await queries()).oneApplication),
  route("GET", `${root}/apps/{app}/{id}`, policies.readService, async () => (await queries()).oneInstance),
  route("GET", `${root}/instances/{id}`, policies.listServices, async () => (await queries()).instanceById),
  route("GET", `${root}/vips/{vip}`, policies.listServices, async () => (await queries()).byVip),
  route("GET", `${root}/svips/{vip}`, policies.listServices, async () => (await queries()).bySecureVip),

  route("POST", `${root}/apps/{app}`, policies.writeInstance, async () => (await registrations()).register),
  route("PUT", `${root}/apps/{app}/{id}`, policies.keepInstance, async () => (await registrations()).beat),
  route(
    "DELETE",
    `${root}/apps/{app}/{id}`,
    policies.keepInstance,
    async () => (await registrations()).deregister,
  ),
  route(
    "PUT",
    `${root}/apps/{app}/{id}/metadata`,
    policies.writeInstance,
    async () => (await registrations()).setMetadata,
  ),
  route(
    "PUT",
    `${root}/apps/{app}/{id}/status`,
    policies.operateService,
    async () => (await registrations()).overrideStatus,
  ),
  route(
    "DELETE",
    `${root}/apps/{app}/{id}/status`,
    policies.operateService,
    async () => (await registrations()).removeStatusOverride,
  ),
]);

function route(method: Method, path: string, policy: Policy, load: () => Promise<Handler>): Route {
  return gatewayRoute(method, path, policy, async (server, exchange, names) => {
    const { answerCall } = await calls();
    return answerCall(server, exchange, { names, policy, handle: await load() });
  });
}
