/**
 * Eureka's REST API: https://github.com/Netflix/eureka/wiki/Eureka-REST-operations. It is served at the port of
 * the HTTP API, because its paths have their own beginning. The errors are those of the HTTP API.
 */

import { route } from "../../serving/listeners/http/endpoint.ts";
import { policies } from "../../serving/policy.ts";
import type { Gateway } from "../gateway.ts";
import * as queries from "./queries.ts";
import * as registrations from "./registrations.ts";
import { serverStatus } from "./status.ts";

const { listServices, readService, writeInstance, keepInstance } = policies;

/** Operators and providers use the same routes, so the handler admits the request as one of them. Only that counts. */
const changeStatus = { ...keepInstance, right: "any" } as const;

/** Newer servers have the first path, and older ones the second. */
export const eurekaRoutes = ["/eureka", "/eureka/v2"].flatMap((root) => [
  route("GET", `${root}/apps`, listServices, queries.allApplications),
  // Some clients end it with a slash.
  route("GET", `${root}/apps/`, listServices, queries.allApplications),
  route("GET", `${root}/apps/delta`, listServices, queries.changedApplications),
  route("GET", `${root}/apps/{app}`, policies.discover, queries.oneApplication),
  route("GET", `${root}/apps/{app}/{id}`, readService, queries.oneInstance),
  route("GET", `${root}/instances/{id}`, listServices, queries.instanceById),
  route("GET", `${root}/vips/{vip}`, listServices, queries.byVip),
  route("GET", `${root}/svips/{vip}`, listServices, queries.bySecureVip),
  route("GET", `${root}/status`, policies.inspectMember, serverStatus),
  route("POST", `${root}/apps/{app}`, writeInstance, registrations.register),
  route("PUT", `${root}/apps/{app}/{id}`, keepInstance, registrations.beat),
  route("DELETE", `${root}/apps/{app}/{id}`, keepInstance, registrations.deregister),
  route("PUT", `${root}/apps/{app}/{id}/metadata`, writeInstance, registrations.setMetadata),
  route("PUT", `${root}/apps/{app}/{id}/status`, changeStatus, registrations.setStatus),
  route("DELETE", `${root}/apps/{app}/{id}/status`, changeStatus, registrations.removeStatusOverride),
]);

export const gateway: Gateway = { routes: () => eurekaRoutes };
