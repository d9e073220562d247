/**
 * What the gateways with rules of their own for parameters and errors have in common: Consul, Eureka, Nacos and the
 * discovery protocol.
 */

import { checkScope, type Grant } from "../serving/access.ts";
import { checkCallerWaits, type Method, type PathNames, type Route } from "../ports/endpoint.ts";
import type { Exchange } from "../ports/exchange.ts";
import type { Policy } from "../serving/policy.ts";
import type { Answer } from "../ports/answer.ts";
import type { ArrivalLimits } from "../ports/body.ts";
import { timeouts } from "../serving/timeouts.ts";
import { arrivalLimits, runningMember, type RunningMember, type ServerState } from "../ports/server-state.ts";
import { submit } from "../serving/submit.ts";
import { RollcallError } from "../lib/errors.ts";
import type { InstanceKey, InstanceStatus } from "../registry/model.ts";
import type { Consistency, WriteOptions } from "../replica/registry-member.ts";

export interface GatewayCall extends RunningMember {
  readonly exchange: Exchange;
  /** As they are in the path. */
  readonly names: PathNames;
  readonly query: URLSearchParams;
  readonly grant: Grant;
  readonly options: WriteOptions;
  /** For reading the body. */
  readonly arrival: ArrivalLimits;
}

/** The right that a request needs, and the names against which a limited token is checked. */
export interface RequiredAccess {
  readonly policy: Policy;
  readonly names: PathNames;
  readonly touched: Readonly<Record<string, unknown>>;
}

export function gatewayRoute(method: Method, path: string, policy: Policy, answer: Route["answer"]): Route {
  return { method, path, policy, kind: method === "GET" ? "read" : "write", answer };
}

/** For protocols with errors of their own: `refusal` words them. Bugs are reported as in the HTTP API. */
export async function answerOr(
  refusal: (error: RollcallError) => Answer,
  answer: () => Promise<Answer>,
): Promise<Answer> {
  try {
    return await answer();
  } catch (error) {
    if (!(error instanceof RollcallError) || error.code === "internal") throw error;
    return refusal(error);
  }
}

/** For protocols that have the token elsewhere than in `Authorization`. */
export function useToken({ request }: Exchange, token: string | null): void {
  if (token !== null && token !== "") request.headers.authorization = `Bearer ${token}`;
}

/** Checks the token, the rate limits and the scope. Throws a RollcallError. */
export async function openCall(
  server: ServerState,
  exchange: Exchange,
  { policy, names, touched }: RequiredAccess,
): Promise<GatewayCall> {
  const grant = server.access.grant(exchange.request, policy);
  server.rateLimits.count(exchange, policy, grant.by);
  checkScope(grant, policy.scope, touched);
  if (!exchange.isRead) await checkCallerWaits(server, exchange);
  const options = { timeoutMs: timeouts.writeMsDefault, idempotencyKey: null, by: grant.by };
  const running = runningMember(server);
  const arrival = arrivalLimits(running, policy);
  return { ...running, exchange, names, query: queryOf(exchange), grant, options, arrival };
}

export function queryOf({ request }: Pick<Exchange, "request">): URLSearchParams {
  return new URLSearchParams(request.url?.split("?")[1]);
}

/** Lets an operator's status win over that of the instance. Null ends that. What else is overridden stays. */
export async function overrideStatusOf(
  call: GatewayCall,
  key: InstanceKey,
  status: InstanceStatus | null,
  reason: string,
): Promise<void> {
  const { weight = null, tags = null } = call.member.registry.instance(key)?.override ?? {};
  const isEmpty = status === null && weight === null && tags === null;
  const override = isEmpty ? null : { status, weight, tags, reason, endsInMs: null };
  await submit(call, { kind: "setOverride", ...key, override });
}

/** Resolves when this member is fresh enough for the read. */
export function awaitLevel({ member }: Pick<GatewayCall, "member">, consistency: Consistency): Promise<void> {
  return member.read({ consistency, waitMs: timeouts.waitMsDefault, minRevision: null, maxStaleMs: null });
}
