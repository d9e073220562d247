/** What every HTTP request passes before its handler, and the formats of responses and errors in Nacos' API versions. */

import type { ErrorCode, RollcallError } from "../../base/lib/errors.ts";
import { json, text, type HttpResponse } from "../../serving/listeners/http/response.ts";
import { readBytes } from "../../serving/listeners/http/body.ts";
import type { Method, Route } from "../../serving/listeners/http/endpoint.ts";
import { arrivalOf, type Exchange } from "../../serving/listeners/http/exchange.ts";
import { problemKinds } from "../../serving/listeners/http/problem.ts";
import { bodyLimitsOf, type ServerState } from "../../serving/listeners/http/server-state.ts";
import { serviceResource } from "../../serving/rights.ts";
import type { Policy } from "../../serving/policy.ts";
import { answerOr, gatewayRoute, openCall, type GatewayCall } from "../common/call.ts";
import { longJson } from "../../serving/listeners/http/long-response.ts";
import { archiveBytesMax } from "./configuration-archive.ts";
import { placeOf, registryPlace, type Place } from "./names.ts";
import { Parameters } from "./parameters.ts";

export interface HttpCall extends GatewayCall {
  readonly parameters: Parameters;
  /** The version in the path. */
  readonly api: 1 | 2 | 3;
}

export type Handler = (call: HttpCall) => Promise<HttpResponse> | HttpResponse;

/** Clients may have their token in the form. Then it can be checked only after this much has been read. */
const bodyBytesMaxWithoutToken = 512 * 1024;

export function nacosRoute(method: Method, path: string, policy: Policy, handle: Handler): Route {
  const api = path.startsWith("v2/") ? 2 : path.startsWith("v3/") ? 3 : 1;
  return gatewayRoute(method, `/nacos/${path}`, policy, (server, exchange) =>
    answerOr(
      (error) => refusal(api, error),
      async () => {
        const parameters = new Parameters(exchange.request.url ?? "");
        const open = () =>
          openCall(server, exchange, { policy, names: {}, token: tokenIn(exchange, parameters) });
        const { token, certificateName } = arrivalOf(exchange, tokenIn(exchange, parameters)).credentials();
        const call = !server.core.hasTokens || (token ?? certificateName) !== null ? await open() : null;
        if (!exchange.isRead)
          await readForm(server, exchange, parameters, { policy, isAdmitted: call !== null });
        return handle({ ...(call ?? (await open())), parameters, api });
      },
    ),
  );
}

/** The service that a request names. Throws `forbidden` unless the token may read it, or for a write, change it. */
export function placeIn({ parameters, caller, exchange }: HttpCall): Place {
  const name = parameters.required("serviceName");
  const place = placeOf(caller, parameters.text("namespaceId"), name, parameters.text("groupName"));
  caller.must(exchange.isRead ? "read" : "write", serviceResource(registryPlace(place)));
  return place;
}

/** Version 1 sends the data alone. Later versions wrap it. */
export function success(
  { api }: Pick<HttpCall, "api">,
  data: object | string | boolean | null,
): HttpResponse {
  if (api > 1) return json(200, { code: 0, message: "success", data });
  return typeof data === "object" ? json(200, data) : text(200, String(data));
}

/** `success` for data with long lists. `jsonText` says how to write them. */
export function longSuccess(call: HttpCall, data: object): Promise<HttpResponse> {
  return longJson(call, 200, call.api > 1 ? { code: 0, message: "success", data } : data);
}

/** The wrapper that version 1 has for requests of Nacos' console. */
export function consoleSuccess(call: HttpCall, data: object | boolean | null): HttpResponse {
  return call.api > 1 ? success(call, data) : json(200, { code: 200, message: null, data });
}

/** The errors of Nacos' `ErrorCode`, each with the HTTP status that Nacos sends with it. */
const failures = {
  denied: { status: 403, code: 10_001, message: "access denied" },
  invalid: { status: 400, code: 20_002, message: "parameter validate error" },
  notFound: { status: 404, code: 20_004, message: "resource not found" },
  changedMeanwhile: { status: 500, code: 20_005, message: "resource conflict" },
  serviceExists: { status: 400, code: 21_007, message: "service already exist" },
  noService: { status: 400, code: 21_008, message: "service not exist" },
  serviceNotEmpty: { status: 400, code: 21_009, message: "service delete failure" },
  illegalNamespace: { status: 400, code: 22_000, message: "illegal namespace" },
  noNamespace: { status: 404, code: 22_001, message: "namespace not exist" },
  other: { status: 500, code: 30_000, message: "server error" },
} as const;

type Failure = keyof typeof failures;

export function failure(
  { api }: Pick<HttpCall, "api">,
  kind: Failure,
  detail: string,
  status: number = failures[kind].status,
): HttpResponse {
  const { code, message } = failures[kind];
  return api === 1 ? text(status, detail) : json(status, { code, message, data: detail });
}

const failureOf: Partial<Record<ErrorCode, Failure>> = {
  unauthenticated: "denied",
  forbidden: "denied",
  invalid_argument: "invalid",
  too_large: "invalid",
  not_found: "notFound",
  not_registered: "notFound",
};

export function refusal(api: HttpCall["api"], { code, message }: RollcallError): HttpResponse {
  const { status } = problemKinds[code];
  // After 403 clients log in again.
  return failure({ api }, failureOf[code] ?? "other", message, status === 401 ? 403 : status);
}

/** For "does not exist". Throws `unavailable` at a member that cannot tell yet. */
export function absent(call: HttpCall, kind: Failure, detail: string, status?: number): HttpResponse {
  call.caller.confirmAbsence();
  return failure(call, kind, detail, status);
}

/** Nacos takes an access token or a password on any request, as a parameter or as a header. */
function tokenIn({ request: { headers } }: Exchange, parameters: Parameters): string | null {
  const valueOf = (name: string): string =>
    parameters.text(name) || String(headers[name.toLowerCase()] ?? "");
  return valueOf("accessToken") || (headers.authorization === undefined && valueOf("password")) || null;
}

export async function readForm(
  server: ServerState,
  exchange: Exchange,
  parameters: Parameters,
  { policy, isAdmitted }: { readonly policy: Policy; readonly isAdmitted: boolean },
): Promise<void> {
  const bytesMax = isAdmitted ? archiveBytesMax : bodyBytesMaxWithoutToken;
  const body = await readBytes(exchange, { bytesMax, ...bodyLimitsOf(server, policy) });
  await parameters.addBody(body, exchange.request.headers["content-type"]);
}
