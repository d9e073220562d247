/**
 * The first step of every request: it is admitted to the application, or refused at once. A refusal has
 * looked at nothing but the first line, and must cost little, because under overload most requests end here.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import { disconnectAfter, respondProblem } from "./response.ts";
import type { App } from "./app.ts";
import { openExchange } from "./exchange.ts";
import type { Priority } from "../../policy.ts";
import { endpointAt, type FindPath, type PathMatch } from "./routing.ts";
import type { Connections } from "../../../base/net/connections.ts";
import type { ReportedError } from "./problem.ts";
import type { ServerState } from "./server-state.ts";
import type { Backpressure } from "./backpressure.ts";

type Handler = (request: IncomingMessage, response: ServerResponse) => void;

interface Gate {
  readonly connections: Connections;
  readonly backpressure: Backpressure;
  readonly find: FindPath;
  /** Of requests for which there is no endpoint. */
  readonly protocol: string;
}

export function admissionGate(
  server: ServerState,
  { connections, backpressure, find, protocol }: Gate,
  application: App,
): Handler {
  const { core, bodyMs } = server;
  const { admission } = core.overload;
  return (request, response) => {
    const match = find(request);
    const priority = priorityOf(request, match);
    connections.requested(request.socket, response, priority === "high" && request.method !== "GET");
    const leave = admission.enter(priority);
    if (leave !== null) {
      response.on("close", leave);
      return application(openExchange(request, response, { priority, protocol }, leave), match);
    }
    const waitMs = backpressure.drawWaitMs();
    response.once("close", () => {
      if (!connections.hasRenewed(request.socket)) backpressure.refused(request.socket, waitMs);
      if (!request.complete) disconnectAfter(waitMs + bodyMs, request);
    });
    const exchange = openExchange(request, response, { priority, protocol }, () => {});
    respondProblem(server, exchange, { ...overloaded, retryAfterMs: waitMs });
  };
}

/** No Error: its stack trace takes 6 µs, a seventh of the whole refusal. */
const overloaded: ReportedError = {
  code: "overloaded",
  message:
    "This member is overloaded, and did not process the request. Ask another member, or try again later.",
  outcome: "not_applied",
  retryAfterMs: null,
  errors: [],
  currentRevision: null,
};

/** By the policy of the endpoint; the lowest for what no endpoint takes. */
export function priorityOf({ method, url }: IncomingMessage, match: PathMatch | null): Priority {
  // Waiting for a change costs as much as a watch.
  if (method === "GET" && url?.includes("afterRevision=") === true) return "list";
  return (match === null ? undefined : endpointAt(match, method))?.policy.priority ?? "list";
}
