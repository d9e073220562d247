/**
 * The protocol of brpc's naming service `discovery://`, of its registering client, and of kratos' registry
 * `discovery`. It is served at the port of the HTTP API.
 */

import type { RollcallError } from "../../base/lib/errors.ts";
import { route, type HttpCall, type Method, type Route } from "../../serving/listeners/http/endpoint.ts";
import type { Exchange } from "../../serving/listeners/http/exchange.ts";
import { longJson } from "../../serving/listeners/http/long-response.ts";
import { problemKinds } from "../../serving/listeners/http/problem.ts";
import { json, type HttpResponse } from "../../serving/listeners/http/response.ts";
import { policies, type Policy } from "../../serving/policy.ts";
import type { Gateway } from "../gateway.ts";
import { fetchs, nodes, polls } from "./lists.ts";
import { cancel, register, renewLease } from "./registrations.ts";

/** The body of every response. `code`: 0, or the negative HTTP status of a failure. */
interface Body {
  readonly code: number;
  readonly data?: object;
}

export const discoveryRoutes: readonly Route[] = [
  discoveryRoute("GET", "nodes", policies.inspectMember, nodes),
  discoveryRoute("GET", "fetchs", policies.discover, fetchs),
  discoveryRoute("GET", "polls", policies.discover, polls),
  discoveryRoute("POST", "register", policies.writeInstance, register),
  discoveryRoute("POST", "renew", policies.keepInstance, renewLease),
  discoveryRoute("POST", "cancel", policies.keepInstance, cancel),
];

export const gateway: Gateway = { routes: () => discoveryRoutes };

function discoveryRoute(
  method: Method,
  name: string,
  policy: Policy,
  handle: (call: HttpCall) => Promise<Body> | Body,
): Route {
  const respond = async (call: HttpCall): Promise<HttpResponse> => {
    call.exchange.server.core.mustBeRunning();
    return longJson(call, 200, await handle(call));
  };
  return { ...route(method, `/discovery/${name}`, policy, respond), refusal };
}

/** Clients look for a failure in the body, and some take every response without a `code` for a success. */
function refusal({ code, message }: RollcallError, exchange: Exchange): HttpResponse {
  exchange.measuredStatus = problemKinds[code].status;
  return json(200, { code: -exchange.measuredStatus, message });
}
