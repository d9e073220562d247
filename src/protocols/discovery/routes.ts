/**
 * The protocol of brpc's naming service `discovery://`, of its registering client, and of kratos' registry
 * `discovery`. It is served at the port of the HTTP API.
 */

import { onDemand } from "../common/on-demand.ts";
import { json, type HttpResponse } from "../../serving/listeners/http/response.ts";
import type { Method, Route } from "../../serving/listeners/http/endpoint.ts";
import type { Exchange } from "../../serving/listeners/http/exchange.ts";
import { policies, type Policy } from "../../serving/policy.ts";
import { problemKinds } from "../../serving/listeners/http/problem.ts";
import type { RollcallError } from "../../base/lib/errors.ts";
import { answerOr, gatewayRoute, openCall, type GatewayCall } from "../common/call.ts";
import { longJson } from "../../serving/listeners/http/long-response.ts";
import type { Reply } from "./reply.ts";

type Handler = (call: GatewayCall) => Promise<Reply> | Reply;

const lists = onDemand(() => import("./lists.ts"));
const registrations = onDemand(() => import("./registrations.ts"));

export const discoveryRoutes: readonly Route[] = [
  route("GET", "nodes", policies.inspectMember, async () => (await lists()).nodes),
  route("GET", "fetchs", policies.readService, async () => (await lists()).fetchs),
  route("GET", "polls", policies.readService, async () => (await lists()).polls),
  route("POST", "register", policies.writeInstance, async () => (await registrations()).register),
  route("POST", "renew", policies.keepInstance, async () => (await registrations()).renewLease),
  route("POST", "cancel", policies.keepInstance, async () => (await registrations()).cancel),
];

/** Clients look for a failure in the body, and some take every answer without a `code` for a success. */
function route(method: Method, name: string, policy: Policy, load: () => Promise<Handler>): Route {
  return gatewayRoute(method, `/discovery/${name}`, policy, (server, exchange, names) =>
    answerOr(
      (error) => refusal(exchange, error),
      async () => {
        const call = await openCall(server, exchange, { policy, names });
        const handle = await load();
        return longJson(call, 200, await handle(call));
      },
    ),
  );
}

function refusal(exchange: Exchange, { code, message }: RollcallError): HttpResponse {
  exchange.measuredStatus = problemKinds[code].status;
  return json(200, { code: -exchange.measuredStatus, message });
}
