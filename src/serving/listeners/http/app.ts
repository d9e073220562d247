/**
 * What happens to a request that the admission gate has let in:
 *
 * ```
 *   pipelining                   waits for earlier requests of its connection
 *   turns                        waits for its turn, if there are very many
 *   checkHost                    exactly one Host
 *   endpointFor                  the endpoint for the method; else 404, or 405 with Allow
 *   browsers.ts                  refuses browsers that ask for web pages of other sites, or for an unknown Host
 *   endpoint.answer              checks token, path, query and body; then calls the endpoint's function (endpoint.ts)
 *   respond                      sends the answer with the Rollcall-... headers (answer.ts)
 *
 *   fail                         turns whatever was thrown on the way into a problem (problem.ts)
 * ```
 */

import type { IncomingMessage } from "node:http";
import { shorten } from "../../../base/lib/characters.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { disconnectAfter, respond, respondProblem } from "./response.ts";
import { refuseForeignPages, refuseUnknownHosts } from "./browsers.ts";
import type { Pipelining } from "./connections/pipelining.ts";
import type { Route } from "./endpoint.ts";
import { ClientGone, type Exchange } from "./exchange.ts";
import { checkPath, endpointAt, type PathMatch } from "./routing.ts";
import { invalidArgument } from "../../input/invalid.ts";
import { toRollcallError } from "./problem.ts";
import type { ServerState } from "./server-state.ts";

export interface AppOptions {
  readonly server: ServerState;
  /** Whether this port serves the documentation. */
  readonly hasDocs: boolean;
  readonly pipelining: Pipelining;
}

/** `match`: what is at the path of the request. */
export type App = (exchange: Exchange, match: PathMatch | null) => void;

/**
 * While the member stops, a client has this long to read the end of its answer, such as the goaway of a
 * presence. Milliseconds.
 */
const lastReadMs = 500;

export function createApp({ server, hasDocs, pipelining }: AppOptions): App {
  const { core, bodyMs } = server;
  const { turns } = core.overload;
  const seeDocs = hasDocs ? " /docs shows every endpoint." : "";
  const answer = async (exchange: Exchange, found: PathMatch | null): Promise<void> => {
    try {
      const { request } = exchange;
      checkHost(request);
      const match = found ?? nothingAt(server, request, seeDocs);
      const endpoint = endpointFor(exchange, match, seeDocs);
      // Pages, scripts and probes are for everybody.
      if (endpoint.policy.right !== "open") {
        refuseForeignPages(request, server.allowedHosts);
        if (!core.hasTokens) refuseUnknownHosts(request, server.hostNames);
      }
      respond(server, exchange, await endpoint.answer(server, exchange, match.names));
    } catch (thrown) {
      fail(server, exchange, thrown);
    }
  };

  return (exchange, match) => {
    const { request, response } = exchange;
    response.on("close", () => {
      core.metrics.httpRequest({
        protocol: exchange.protocol,
        route: exchange.route,
        method: request.method ?? "",
        status: exchange.measuredStatus ?? response.statusCode,
        ms: (exchange.parkedAtMs ?? performance.now()) - exchange.startedAtMs,
      });
    });
    response.on("finish", () => {
      if (!request.complete) disconnectAfter(core.isStopping ? lastReadMs : bodyMs, request);
    });
    pipelining.enter(exchange, () => turns.enter(exchange, () => void answer(exchange, match)));
  };
}

/** RFC 9112, 3.2: exactly one Host. HTTP/1.0 may come without. */
function checkHost({ rawHeaders, httpVersion }: IncomingMessage): void {
  const hosts = rawHeaders.filter((name, i) => i % 2 === 0 && name.toLowerCase() === "host").length;
  if (hosts > 1) throw invalidArgument([{ pointer: "Host", detail: "is given twice in the headers" }]);
  if (hosts === 0 && httpVersion === "1.1")
    throw invalidArgument([{ pointer: "Host", detail: "is missing from the headers" }]);
}

function nothingAt(server: ServerState, { url = "" }: IncomingMessage, seeDocs: string): never {
  checkPath(url);
  const [path = ""] = url.split("?", 1);
  // Until a member runs, the reason for that is the more useful answer.
  if (path === "/v1" || path.startsWith("/v1/")) server.core.mustBeRunning();
  const hint = path.includes("//") ? " It has two slashes in a row." : seeDocs;
  throw new RollcallError("not_found", `There is no endpoint ${shorten(200, path)}.${hint}`);
}

function endpointFor(exchange: Exchange, match: PathMatch, seeDocs: string): Route {
  const { request, response } = exchange;
  const { path, endpoints } = match;
  const endpoint = endpointAt(match, request.method);
  exchange.route = (endpoint ?? endpoints[0])?.path ?? "other";
  if (endpoint === undefined) {
    const allow = endpoints.flatMap((one) => (one.method === "GET" ? ["GET", "HEAD"] : [one.method]));
    response.setHeader("Allow", allow.join(", "));
    throw new RollcallError(
      "method_not_allowed",
      `${path} does not take ${request.method}, only ${allow.join(", ")}.${seeDocs}`,
    );
  }
  exchange.protocol = endpoint.protocol ?? exchange.protocol;
  exchange.isWatch = endpoint.kind === "watch";
  return endpoint;
}

function fail(server: ServerState, exchange: Exchange, thrown: unknown): void {
  const { requestId, route, request, response } = exchange;
  if (thrown instanceof ClientGone) return void response.destroy();
  const error = toRollcallError(thrown);
  if (error.code === "internal") {
    server.core.logger.error(
      { requestId, route, method: request.method, err: error.cause ?? error },
      "request failed: this is a bug in Rollcall",
    );
  }
  if (response.headersSent) response.destroy();
  else respondProblem(server, exchange, error);
}
