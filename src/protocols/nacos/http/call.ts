/** What every HTTP request passes before its handler, and the formats of responses and errors in Nacos' API versions. */

import type { IncomingMessage } from "node:http";
import type { ErrorCode, RollcallError } from "../../../base/lib/errors.ts";
import type { Caller } from "../../../serving/contract.ts";
import {
  json,
  text,
  type HttpResponse,
  type WholeResponse,
} from "../../../serving/listeners/http/response.ts";
import { readBytes } from "../../../serving/listeners/http/body.ts";
import { route, type Method, type Route, type HttpCall } from "../../../serving/listeners/http/endpoint.ts";
import { problemKinds } from "../../../serving/listeners/http/problem.ts";
import { serviceResource } from "../../../serving/access/rights.ts";
import type { Policy } from "../../../serving/policy.ts";
import { longJson } from "../../../serving/listeners/http/long-response.ts";
import { archiveBytesMax } from "../configurations/fields.ts";
import { placeOf, registryPlace, type Place } from "../names.ts";
import { invalidParameter, MissingParameter, Parameters } from "./parameters.ts";

export interface NacosCall extends HttpCall {
  readonly parameters: Parameters;
  /** The version in the path. Version 3 has two APIs: 3 is the one for clients. */
  readonly api: 1 | 2 | 3 | "admin";
}

export type Handler = (call: NacosCall) => Promise<HttpResponse> | HttpResponse;

/** Clients may have their token in the form. Then it can be checked only after this much has been read. */
const bodyBytesMaxWithoutToken = 512 * 1024;

function apiOf(path: string): NacosCall["api"] {
  if (path.startsWith("v3/")) return path.startsWith("v3/admin/") ? "admin" : 3;
  return path.startsWith("v2/") ? 2 : 1;
}

export function nacosRoute(method: Method, path: string, policy: Policy, handle: Handler): Route {
  const api = apiOf(path);
  const open = async (call: HttpCall): Promise<HttpResponse> => {
    const { exchange } = call;
    const parameters = new Parameters(exchange.request.url ?? "");
    const admit = () => call.caller.admit(policy, tokenIn(exchange.request, parameters));
    const shown = call.caller.core.hasTokens ? exchange.credentials() : null;
    const admitted = shown?.token === null && shown.certificateName === null ? null : await admit();
    if (!exchange.isRead)
      await readForm(call, parameters, admitted !== null || hasAnonymousGrants(call.caller));
    const caller = admitted ?? (await admit());
    exchange.server.core.mustBeRunning();
    return handle({ ...call, caller, parameters, api });
  };
  return {
    ...route(method, `/nacos/${path}`, policy, open),
    tokenOf: (request) => tokenIn(request, new Parameters(request.url ?? "")),
    hasLateToken: true,
    refusal: (error) => refusal(api, error),
  };
}

function hasAnonymousGrants({ core, request }: Caller): boolean {
  return !core.withoutSecret(request).rights.isEmpty;
}

/**
 * The namespace id in the parameter `name`. Nacos has two names for it, and ignores the wrong one. That would change the
 * data of `public`, so it throws `invalid_argument`.
 */
export function namespaceIdIn(parameters: Parameters, name: "tenant" | "namespaceId"): string {
  const other = name === "tenant" ? "namespaceId" : "tenant";
  const id = parameters.text(name);
  if (id === "" && !["", "public"].includes(parameters.text(other)))
    throw invalidParameter(other, `is not known here: name the namespace in "${name}"`);
  return id;
}

/** The service that a request names. Throws `forbidden` unless the token may read it, or for a write, change it. */
export function placeIn({ parameters, caller, exchange }: NacosCall): Place {
  const name = parameters.required("serviceName");
  const place = placeOf(caller, namespaceIdIn(parameters, "namespaceId"), name, parameters.text("groupName"));
  caller.must(exchange.isRead ? "read" : "write", serviceResource(registryPlace(place)));
  return place;
}

/** Version 1 sends the data alone. Later versions wrap it. */
export function success(
  { api }: Pick<NacosCall, "api">,
  data: object | string | number | boolean | null,
): WholeResponse {
  if (api !== 1) return json(200, { code: 0, message: "success", data });
  return typeof data === "object" ? json(200, data) : text(200, String(data));
}

/** `success` for data with long lists. `jsonText` says how to write them. */
export function longSuccess(call: NacosCall, data: object): Promise<HttpResponse> {
  return longJson(call, 200, call.api !== 1 ? { code: 0, message: "success", data } : data);
}

/** The wrapper that version 1 has for requests of Nacos' console. */
export function consoleSuccess(call: NacosCall, data: object | string | boolean | null): HttpResponse {
  return call.api !== 1 ? success(call, data) : json(200, { code: 200, message: null, data });
}

/** The errors of Nacos' `ErrorCode`, each with the HTTP status that Nacos sends with it. */
const failures = {
  missing: { status: 400, code: 10_000, message: "parameter missing" },
  denied: { status: 403, code: 10_001, message: "access denied" },
  invalid: { status: 400, code: 20_002, message: "parameter validate error" },
  notFound: { status: 404, code: 20_004, message: "resource not found" },
  changedMeanwhile: { status: 500, code: 20_005, message: "resource conflict" },
  serviceExists: { status: 400, code: 21_007, message: "service already exist" },
  noService: { status: 400, code: 21_008, message: "service not exist" },
  serviceNotEmpty: { status: 400, code: 21_009, message: "service delete failure" },
  illegalNamespace: { status: 400, code: 22_000, message: "illegal namespace" },
  noNamespace: { status: 404, code: 22_001, message: "namespace not exist" },
  namespaceExists: { status: 400, code: 22_002, message: "namespace already exist" },
  other: { status: 500, code: 30_000, message: "server error" },
} as const;

type Failure = keyof typeof failures;

export function failure(
  { api }: Pick<NacosCall, "api">,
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

export function refusal(api: NacosCall["api"], error: RollcallError): HttpResponse {
  const { code, message } = error;
  if (api === "admin" && error instanceof MissingParameter) return failure({ api }, "missing", message);
  const { status } = problemKinds[code];
  // After 403 clients log in again.
  return failure({ api }, failureOf[code] ?? "other", message, status === 401 ? 403 : status);
}

/** For "does not exist". Throws `unavailable` at a member that has not caught up yet. */
export function absent(call: NacosCall, kind: Failure, detail: string, status?: number): HttpResponse {
  call.caller.requireCaughtUp();
  return failure(call, kind, detail, status);
}

/** Nacos takes an access token or a password on any request, as a parameter or as a header. */
function tokenIn({ headers }: IncomingMessage, parameters: Parameters): string | null {
  const valueOf = (name: string): string =>
    parameters.text(name) || String(headers[name.toLowerCase()] ?? "");
  return valueOf("accessToken") || (headers.authorization === undefined && valueOf("password")) || null;
}

export async function readForm(
  { exchange, bodyLimits }: HttpCall,
  parameters: Parameters,
  isAdmitted: boolean,
): Promise<void> {
  const bytesMax = isAdmitted ? archiveBytesMax : bodyBytesMaxWithoutToken;
  const body = await readBytes(exchange, { bytesMax, ...bodyLimits });
  await parameters.addBody(body, exchange.request.headers["content-type"]);
}
