/**
 * What the gateways with rules of their own for parameters and errors have in common: Consul, Eureka, Nacos and the
 * discovery protocol.
 */

import type { Caller } from "../serving/contract.ts";
import { checkScope, grantOf, type Grant } from "../serving/access.ts";
import { checkCallerWaits, type Method, type PathNames, type Route } from "../ports/endpoint.ts";
import { arrivalOf, type Exchange } from "../ports/exchange.ts";
import type { Policy } from "../serving/policy.ts";
import type { Answer } from "../ports/answer.ts";
import type { ArrivalLimits } from "../ports/body.ts";
import { queryOf as rawQueryOf } from "../ports/parameters.ts";
import { timeouts } from "../serving/timeouts.ts";
import { arrivalLimits, runningMember, type RunningMember, type ServerState } from "../ports/server-state.ts";
import { RollcallError } from "../lib/errors.ts";
import type { InstanceKey, InstanceStatus } from "../registry/model.ts";
import type { Consistency, WriteOptions } from "../replica/registry-member.ts";

/** LEGACY: `RunningMember`, `grant` and `options` go. Use `caller`. */
export interface GatewayCall extends RunningMember {
  readonly caller: Caller;
  readonly exchange: Exchange;
  /** As they are in the path. */
  readonly names: PathNames;
  readonly query: URLSearchParams;
  readonly grant: Grant;
  readonly options: WriteOptions;
  /** For reading the body. */
  readonly arrival: ArrivalLimits;
}

export interface RequiredAccess {
  readonly policy: Policy;
  readonly names: PathNames;
  /** For protocols that have it elsewhere than in `Authorization`. */
  readonly token?: string | null;
  /** @deprecated LEGACY: leave it out once the gateway uses only `caller`. */
  readonly touched?: Readonly<Record<string, unknown>>;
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

/** @deprecated LEGACY: give `token` to `openCall`. For protocols that have the token elsewhere than in `Authorization`. */
export function useToken({ request }: Exchange, token: string | null): void {
  if (token !== null && token !== "") request.headers.authorization = `Bearer ${token}`;
}

/** Checks the token and the rate limits, and waits for a member that has just started. Throws a RollcallError. */
export async function openCall(
  server: ServerState,
  exchange: Exchange,
  { policy, names, token = null, touched }: RequiredAccess,
): Promise<GatewayCall> {
  const caller = await server.core.admit(arrivalOf(exchange, token), policy);
  const grant = grantOf(caller);
  if (touched !== undefined) checkScope(grant, policy.scope, touched);
  if (touched !== undefined && !exchange.isRead) await checkCallerWaits(server, exchange);
  const options = { timeoutMs: timeouts.writeMsDefault, idempotencyKey: null, by: grant.by };
  const running = runningMember(server);
  const arrival = arrivalLimits(server, policy);
  return { ...running, caller, exchange, names, query: queryOf(exchange), grant, options, arrival };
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
  const { weight = null, tags = null } = caller.registry.instance(key)?.override ?? {};
  const isEmpty = status === null && weight === null && tags === null;
  const override = isEmpty ? null : { status, weight, tags, reason, endsInMs: null };
  await caller.write({ kind: "setOverride", ...key, override });
}

/** @deprecated LEGACY: use `caller.read`. Resolves when this member is fresh enough for the read. */
export function awaitLevel({ member }: Pick<GatewayCall, "member">, consistency: Consistency): Promise<void> {
  return member.read({ consistency, waitMs: timeouts.waitMsDefault, minRevision: null, maxStaleMs: null });
}
