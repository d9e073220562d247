/** What every HTTP request passes before its handler, and the formats of responses and errors in Nacos' API versions. */

import type { ErrorCode, RollcallError } from "../../lib/errors.ts";
import { json, text, type Answer } from "../../ports/answer.ts";
import { readBytes } from "../../ports/body.ts";
import type { Method, Route } from "../../ports/endpoint.ts";
import type { Exchange } from "../../ports/exchange.ts";
import { problemKinds } from "../../ports/problem.ts";
import { arrivalLimits, runningMember, type ServerState } from "../../ports/server-state.ts";
import type { Policy } from "../../serving/policy.ts";
import { answerOr, awaitLevel, gatewayRoute, openCall, useToken, type GatewayCall } from "../call.ts";
import { archiveBytesMax } from "./configuration-archive.ts";
import { placeOf, registryPlace, type Place } from "./names.ts";
import { Parameters } from "./parameters.ts";

export interface HttpCall extends GatewayCall {
  readonly parameters: Parameters;
  /** The version in the path. */
  readonly api: 1 | 2 | 3;
}

export type Handler = (call: HttpCall) => Promise<Answer> | Answer;

/** Clients may have their token in the form. Then it can be checked only after this much has been read. */
const bodyBytesMaxWithoutToken = 512 * 1024;

export function nacosRoute(method: Method, path: string, policy: Policy, handle: Handler): Route {
  const api = path.startsWith("v2/") ? 2 : path.startsWith("v3/") ? 3 : 1;
  return gatewayRoute(method, `/nacos/${path}`, policy, (server, exchange) =>
    answerOr(
      (error) => refusal(api, error),
      async () => {
        const parameters = await parametersOf(server, exchange, policy);
        const call = await openCall(server, exchange, { policy, names: {}, touched: {} });
        await awaitLevel(call, "local");
        return handle({ ...call, parameters, api });
      },
    ),
  );
}

/** The service that a request names. Throws `forbidden` if the token does not cover it. */
export function placeIn({ parameters, grant }: HttpCall): Place {
  const name = parameters.required("serviceName");
  const place = placeOf(parameters.text("namespaceId"), name, parameters.text("groupName"));
  grant.mustReach([registryPlace(place)]);
  return place;
}

/** Version 1 sends the data alone. Later versions wrap it. */
export function success({ api }: Pick<HttpCall, "api">, data: object | string | boolean | null): Answer {
  if (api > 1) return json(200, { code: 0, message: "success", data });
  return typeof data === "object" ? json(200, data) : text(200, String(data));
}

/** The wrapper that version 1 has for requests of Nacos' console. */
export function consoleSuccess(call: HttpCall, data: object | boolean | null): Answer {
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
): Answer {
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

export function refusal(api: HttpCall["api"], { code, message }: RollcallError): Answer {
  const { status } = problemKinds[code];
  // After 403 clients log in again.
  return failure({ api }, failureOf[code] ?? "other", message, status === 401 ? 403 : status);
}

/** Also finds the token. Throws if it is wrong. */
export async function parametersOf(
  server: ServerState,
  exchange: Exchange,
  policy: Policy,
): Promise<Parameters> {
  const { url = "", headers } = exchange.request;
  const parameters = new Parameters(url);
  // Nacos takes a token or a password on any request, as a parameter or as a header.
  const findToken = (): void => {
    const [inHeader] = [headers["accesstoken"], headers["password"]].filter(
      (one) => typeof one === "string" && one !== "",
    );
    useToken(exchange, parameters.text("accessToken", "password") || String(inHeader ?? ""));
  };
  findToken();
  if (exchange.isRead) return parameters;
  const bytesMax =
    policy.right !== "open" && isKnown(server, exchange, policy) ? archiveBytesMax : bodyBytesMaxWithoutToken;
  const body = await readBytes(exchange, { bytesMax, ...arrivalLimits(runningMember(server), policy) });
  await parameters.addBody(body, headers["content-type"]);
  findToken();
  return parameters;
}

/** Whether the request has shown a token before its body. Throws if that is wrong. */
function isKnown({ access }: ServerState, { request }: Exchange, policy: Policy): boolean {
  try {
    access.grant(request, policy);
    return true;
  } catch (error) {
    if (request.headers.authorization !== undefined) throw error;
    return false;
  }
}
