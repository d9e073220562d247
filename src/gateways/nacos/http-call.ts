/** What a request over HTTP must pass before it is answered: parameters, the token, and errors as Nacos words them. */

import { text, type Answer } from "../../ports/answer.ts";
import type { Method, Route } from "../../ports/endpoint.ts";
import type { Exchange } from "../../ports/exchange.ts";
import type { Policy } from "../../serving/policy.ts";
import { readText } from "../../ports/body.ts";
import { problemKinds } from "../../ports/problem.ts";
import { arrivalLimits, runningMember, type ServerState } from "../../ports/server-state.ts";
import type { RollcallError } from "../../lib/errors.ts";
import {
  answerOr,
  awaitLevel,
  gatewayRoute,
  openCall,
  queryOf,
  useToken,
  type GatewayCall,
} from "../call.ts";
import { namespaceOf, readService, serviceOf, type NacosService } from "./names.ts";

export interface HttpCall extends GatewayCall {
  /** From the query and from a form. */
  readonly parameters: Parameters;
  readonly namespace: string;
  readonly service: NacosService;
}

export class Parameters {
  readonly #all: URLSearchParams;

  constructor(all: URLSearchParams) {
    this.#all = all;
  }

  /** Empty if it is missing. */
  text(name: string): string {
    return this.#all.get(name) ?? "";
  }

  /** Undefined if it is missing. Clients for Python write `True`. */
  flag(name: string): boolean | undefined {
    const value = this.text(name);
    return value === "" ? undefined : value.toLowerCase() === "true";
  }

  /** Undefined if it is missing, and NaN if it is no number. */
  number(name: string): number | undefined {
    const value = this.text(name);
    return value === "" ? undefined : Number(value);
  }
}

export type Handler = (call: HttpCall) => Promise<Answer> | Answer;

/** The largest configuration, in which each byte may take three. */
const formBytesMax = 5 * 1024 * 1024;
/** Clients may have their token in the form. Then it can be checked only after so much was read. */
const formBytesMaxOfUnknown = 512 * 1024;

export function nacosRoute(method: Method, path: string, policy: Policy, handle: Handler): Route {
  return gatewayRoute(method, `/nacos/${path}`, policy, (server, exchange) =>
    answerOr(refusal, async () => {
      const parameters = await parametersOf(server, exchange, policy);
      const namespace = namespaceOf(parameters.text("namespaceId"));
      const service = readService(parameters.text("serviceName"), parameters.text("groupName"));
      // A request that names no service is about all.
      const touched = { namespace, ...(service.name !== "" && { service: serviceOf(service) }) };
      const call = await openCall(server, exchange, { policy, names: {}, touched });
      if (exchange.isRead) await awaitLevel(call, "local");
      return handle({ ...call, parameters, namespace, service });
    }),
  );
}

function refusal({ code, message }: RollcallError): Answer {
  const { status } = problemKinds[code];
  // After 403 clients log in again.
  return text(status === 401 ? 403 : status, message);
}

/** Takes over the token, too. Throws if it is wrong. */
export async function parametersOf(
  server: ServerState,
  exchange: Exchange,
  policy: Policy,
): Promise<Parameters> {
  const all = queryOf(exchange);
  useToken(exchange, all.get("accessToken"));
  if (!exchange.isRead) {
    const bytesMax = isKnown(server, exchange, policy) ? formBytesMax : formBytesMaxOfUnknown;
    const limits = arrivalLimits(runningMember(server), policy);
    const form = new URLSearchParams(await readText(exchange, { bytesMax, ...limits }));
    useToken(exchange, form.get("accessToken"));
    for (const [name, value] of form) all.set(name, value);
  }
  return new Parameters(all);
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
