/**
 * What happens to an HTTP/1.1 request:
 *
 * ```
 *   core.serve        takes a slot by the first line alone, or refuses at once
 *     begin           waits for earlier requests of the connection; checks Host, path, method and origin
 *                     then the request's turn, its token and its rate limits
 *     route.handle    does the work (endpoint.ts, or a gateway)
 *     respond         sends the response with the Rollcall-... headers (response.ts)
 *   fail              turns whatever was thrown into the route's refusal, or a problem (problem.ts)
 * ```
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import { TLSSocket } from "node:tls";
import { consoleHeader } from "../../../base/lib/anonymous.ts";
import { shorten } from "../../../base/lib/characters.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { isCallerGone } from "../../../base/net/caller-gone.ts";
import { clientAddress } from "../../../base/net/client-address.ts";
import type { Connections } from "../../../base/net/connections.ts";
import type { RateUsage } from "../../overload/rate-limits.ts";
import { policies, type Policy } from "../../policy.ts";
import type { ServedRequest } from "../../request.ts";
import { overloaded } from "../../overload/slot.ts";
import type { Credentials } from "../../access/identity.ts";
import type { Backpressure } from "./backpressure.ts";
import { credentialsOf } from "./credentials.ts";
import { queryOf } from "./parameters.ts";
import { disconnectAfter, respond, respondProblem } from "./response.ts";
import { refuseForeignPages, refuseUnknownHosts, browserOf } from "./browsers.ts";
import type { Pipelining } from "./connections/pipelining.ts";
import type { Route } from "./endpoint.ts";
import { requestIdOf, type Exchange } from "./exchange.ts";
import { checkPath, endpointAt, gatewayTarget, type PathMatch, type FindPath } from "./routing.ts";
import { invalidArgument } from "../../input/invalid.ts";
import { toRollcallError } from "./problem.ts";
import type { ServerState } from "./server-state.ts";
import { answerToGuess } from "./wrong-guesses.ts";

/** What the requests of one port share. */
export interface Port {
  readonly server: ServerState;
  /** The metrics label for requests whose route names no protocol. */
  readonly protocol: string;
  readonly find: FindPath;
  readonly isGateway: (route: Route) => boolean;
  readonly hasDocs: boolean;
  readonly connections: Connections;
  readonly backpressure: Backpressure;
  readonly pipelining: Pipelining;
}

/**
 * While the member stops, a client has this long to read the end of its response, such as the goaway of a
 * presence. Milliseconds.
 */
const lastReadMs = 500;

export function serveRequest(port: Port, request: IncomingMessage, response: ServerResponse): void {
  // Node goes on parsing after the 408 of `unreadable.ts`, which has told the client that nothing was done.
  if (request.socket.writableEnded) return void request.socket.destroy();
  const { server, connections } = port;
  if (request.url?.includes("//") === true) request.url = gatewayTarget(request, port.find, port.isGateway);
  const match = port.find(request);
  const policy = policyOf(request, match);
  connections.requested(request.socket, response, policy.priority === "high" && request.method !== "GET");
  const exchange = new ServedExchange(port, request, response, match);
  void server.core.serve(exchange, policy, async (caller) => {
    const bodyLimits = { timeoutMs: server.bodyMs, memory: server.core.overload.bodyMemory(policy.priority) };
    const query = new URLSearchParams(queryOf(request.url ?? ""));
    // `begin` has refused a request without a route.
    const call = { caller, exchange, names: match!.names, query, bodyLimits };
    respond(server, exchange, await exchange.target!.handle(call));
  });
}

/** The policy of the route. A request without one has the lowest priority. */
export function policyOf({ method, url }: IncomingMessage, match: PathMatch | null): Policy {
  const policy = (match === null ? undefined : endpointAt(match, method))?.policy ?? policies.documentation;
  // Waiting for a change costs as much as a watch.
  return method === "GET" && url?.includes("afterRevision=") === true
    ? { ...policy, priority: "list" }
    : policy;
}

class ServedExchange implements Exchange, ServedRequest {
  readonly server: ServerState;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly output: ServerResponse;
  readonly target: Route | undefined;
  readonly protocol: string;
  readonly address: string;
  readonly isEncrypted: boolean;
  readonly route: string;
  readonly method: string;
  readonly requestId: string;
  readonly startedAtMs = performance.now();
  readonly isRead: boolean;
  readonly isWatch: boolean;
  readonly hasLateToken: boolean;
  readonly choosesFreshness: boolean;
  measuredStatus: number | null = null;
  readonly #port: Port;
  readonly #match: PathMatch | null;
  /** The route words its refusals once the request has passed the checks of the port. */
  #refusal: Route["refusal"];

  constructor(port: Port, request: IncomingMessage, response: ServerResponse, match: PathMatch | null) {
    const target = match === null ? undefined : endpointAt(match, request.method);
    this.#port = port;
    this.#match = match;
    this.server = port.server;
    this.request = request;
    this.response = this.output = response;
    this.target = target;
    this.protocol = target?.protocol ?? port.protocol;
    this.address = clientAddress(request.socket, request.headers);
    this.isEncrypted = request.socket instanceof TLSSocket;
    // Never the path itself, or metrics would grow with every name.
    this.route = match?.path ?? "other";
    this.method = request.method ?? "";
    this.requestId = requestIdOf(request);
    this.isRead = this.method === "GET" || this.method === "HEAD";
    this.isWatch = target?.kind === "watch";
    this.hasLateToken = target?.hasLateToken === true;
    this.choosesFreshness = target?.choosesFreshness === true;
  }

  get socket(): object {
    return this.request.socket;
  }

  get status(): number {
    return this.measuredStatus ?? this.response.statusCode;
  }

  get isConsole(): boolean {
    return this.request.headers[consoleHeader] !== undefined;
  }

  get isObserver(): boolean {
    return this.request.headers["rollcall-observer"] === "true";
  }

  get userAgent(): string | undefined {
    return this.request.headers["user-agent"];
  }

  credentials(): Credentials {
    const { socket, headers } = this.request;
    const shown = credentialsOf(socket, headers.authorization, this.target?.tokenOf?.(this.request));
    return shown.token === null
      ? { ...shown, browser: browserOf(this.request, this.server.hostNames) }
      : shown;
  }

  isGone(): boolean {
    return isCallerGone(this);
  }

  /** https://datatracker.ietf.org/doc/draft-ietf-httpapi-ratelimit-headers/ (version 10) */
  reportRate({ kind, quota, windowSeconds, left, leftMs }: RateUsage): void {
    this.response.setHeader("RateLimit-Policy", `"${kind}";q=${quota};w=${windowSeconds}`);
    this.response.setHeader("RateLimit", `"${kind}";r=${left};t=${Math.ceil(leftMs / 1_000)}`);
  }

  begin(): Promise<void> | undefined {
    const { server, request, response } = this;
    response.on("finish", () => {
      if (!request.complete) disconnectAfter(server.core.isStopping ? lastReadMs : server.bodyMs, request);
    });
    const earlier = this.#port.pipelining.enter(this);
    if (earlier !== undefined) return earlier.then(() => this.#check());
    this.#check();
    return undefined;
  }

  #check(): void {
    const { server, request, response, target } = this;
    const { hasDocs } = this.#port;
    checkHost(request);
    const match = this.#match ?? nothingAt(server, request, hasDocs);
    const { policy } = target ?? wrongMethod(request, response, match, hasDocs);
    // Pages, scripts and probes are for everybody.
    if (policy.right !== "open") {
      refuseForeignPages(request, server.allowedHosts);
      if (!server.core.hasTokens) refuseUnknownHosts(request, server.hostNames);
    }
    this.#refusal = target?.refusal;
  }

  fail(thrown: unknown): void {
    if (thrown === overloaded) return this.#refuseOverloaded();
    const { server, requestId, route, method, response } = this;
    const error = toRollcallError(thrown);
    const isBug = error.code === "internal";
    if (isBug)
      server.core.logger.error(
        { requestId, route, method, err: error.cause ?? error },
        "request failed: this is a bug in Rollcall",
      );
    if (response.headersSent) response.destroy();
    else if (isBug || this.#refusal === undefined) respondProblem(server, this, error);
    else respond(server, this, this.#refusal(error, this));
  }

  /** It must cost little, because under overload most requests end here. */
  #refuseOverloaded(): void {
    const { server, request, response } = this;
    const { backpressure, connections } = this.#port;
    const waitMs = backpressure.drawWaitMs();
    response.once("close", () => {
      if (!connections.hasRenewed(request.socket)) backpressure.refused(request.socket, waitMs);
      if (!request.complete) disconnectAfter(waitMs + server.bodyMs, request);
    });
    // oxlint-disable-next-line typescript/no-misused-spread -- a copy of its fields, without a stack trace
    respondProblem(server, this, { ...overloaded, message: overloaded.message, retryAfterMs: waitMs });
  }
}

/** RFC 9112, 3.2: exactly one Host. HTTP/1.0 may come without. */
function checkHost({ rawHeaders, httpVersion }: IncomingMessage): void {
  const hosts = rawHeaders.filter((name, i) => i % 2 === 0 && name.toLowerCase() === "host").length;
  if (hosts > 1) throw invalidArgument([{ pointer: "Host", detail: "is given twice in the headers" }]);
  if (hosts === 0 && httpVersion === "1.1")
    throw invalidArgument([{ pointer: "Host", detail: "is missing from the headers" }]);
}

function nothingAt(server: ServerState, { url = "" }: IncomingMessage, hasDocs: boolean): never {
  checkPath(url);
  const [path = ""] = url.split("?", 1);
  // Until a member runs, the reason for that is the more useful error.
  if (path === "/v1" || path.startsWith("/v1/")) server.core.mustBeRunning();
  const hint = path.includes("//") ? " It has two slashes in a row." : adviceOn(url, hasDocs);
  throw new RollcallError("not_found", `There is no endpoint ${shorten(200, path)}.${hint}`, {
    subcode: "no_endpoint",
  });
}

function wrongMethod(
  { method = "", url = "" }: IncomingMessage,
  response: ServerResponse,
  match: PathMatch,
  hasDocs: boolean,
): never {
  const allow = match.endpoints
    .flatMap((one) => (one.method === "GET" ? ["GET", "HEAD"] : [one.method]))
    .join(", ");
  response.setHeader("Allow", allow);
  throw new RollcallError(
    "method_not_allowed",
    `${match.path} does not take ${method}, only ${allow}.${adviceOn(url, hasDocs)}`,
  );
}

/** Only the port of our own API has docs. */
function adviceOn(url: string, hasDocs: boolean): string {
  return hasDocs ? ` ${answerToGuess(url) ?? "/docs shows every endpoint."}` : "";
}
