/**
 * What the gateways with rules of their own for parameters and errors have in common: Consul, Eureka, Nacos and the
 * discovery protocol.
 */

import type { Caller } from "../../serving/contract.ts";
import type { Method, PathNames, Route } from "../../serving/listeners/http/endpoint.ts";
import { arrivalOf, type Exchange } from "../../serving/listeners/http/exchange.ts";
import type { Policy } from "../../serving/policy.ts";
import type { HttpResponse } from "../../serving/listeners/http/response.ts";
import type { BodyLimits } from "../../serving/listeners/http/body.ts";
import { queryOf as rawQueryOf } from "../../serving/listeners/http/parameters.ts";
import { bodyLimitsOf, type ServerState } from "../../serving/listeners/http/server-state.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import type { InstanceKey, InstanceStatus } from "../../state/registry/model.ts";

export interface GatewayCall {
  readonly caller: Caller;
  readonly exchange: Exchange;
  /** As they are in the path. */
  readonly names: PathNames;
  readonly query: URLSearchParams;
  /** For reading the body. */
  readonly bodyLimits: BodyLimits;
}

export interface RequiredAccess {
  readonly policy: Policy;
  readonly names: PathNames;
  /** For protocols that have it elsewhere than in `Authorization`. */
  readonly token?: string | null;
}

export function gatewayRoute(method: Method, path: string, policy: Policy, answer: Route["answer"]): Route {
  return { method, path, policy, kind: method === "GET" ? "read" : "write", answer };
}

/** For protocols with errors of their own: `refusal` words them. Bugs are reported as in the HTTP API. */
export async function answerOr(
  refusal: (error: RollcallError) => HttpResponse,
  answer: () => Promise<HttpResponse>,
): Promise<HttpResponse> {
  try {
    return await answer();
  } catch (error) {
    if (!(error instanceof RollcallError) || error.code === "internal") throw error;
    return refusal(error);
  }
}

/** Checks the token and the rate limits, and waits for a member that has just started. Throws a RollcallError. */
export async function openCall(
  server: ServerState,
  exchange: Exchange,
  { policy, names, token = null }: RequiredAccess,
): Promise<GatewayCall> {
  const caller = await server.core.admit(arrivalOf(exchange, token), policy);
  server.core.mustBeRunning();
  const bodyLimits = bodyLimitsOf(server, policy);
  return { caller, exchange, names, query: queryOf(exchange), bodyLimits };
}

export function queryOf({ request }: Pick<Exchange, "request">): URLSearchParams {
  return new URLSearchParams(rawQueryOf(request.url ?? ""));
}

/** Lets an operator's status win over that of the instance. Null ends that. What else is overridden stays. */
export async function overrideStatusOf(
  { caller }: Pick<GatewayCall, "caller">,
  key: InstanceKey,
  status: InstanceStatus | null,
  reason: string,
): Promise<void> {
  const { weight = null, tags = null } = caller.view.instance(key)?.override ?? {};
  const isEmpty = status === null && weight === null && tags === null;
  const override = isEmpty ? null : { status, weight, tags, reason, endsInMs: null };
  await caller.write({ kind: "setOverride", ...key, override });
}
