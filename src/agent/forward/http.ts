/** Consul's HTTP API on this machine. It guards each request, and hands it to the local state or to a member. */

import { once } from "node:events";
import { createServer, type IncomingMessage, type OutgoingHttpHeaders, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { nodeHeader } from "../../base/lib/agent-protocol.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import type { HostAndPort } from "../../base/lib/host-and-port.ts";
import { withSingleSlashes } from "../../base/lib/slashes.ts";
import { within } from "../../cluster/runtime/node-runtime.ts";
import { tokenIn } from "../../base/net/authorization.ts";
import { Connections } from "../../base/net/connections.ts";
import { remoteIp } from "../../base/net/ip-address.ts";
import { readBody } from "../../base/net/read-body.ts";
import { refuseOrClose } from "../../base/net/unreadable-http.ts";
import type { Logger } from "../../base/observability/logger.ts";
import { durationMs } from "../../protocols/consul/go-formats/values.ts";
import { browserOf, refuseForeignPages } from "../../serving/listeners/http/browsers.ts";
import type { LocalRequest, LocalResponse } from "../local/contract.ts";
import type { Callers } from "./callers.ts";
import { NoResponse, type MemberRequest, type Members } from "./contract.ts";

interface HttpOptions {
  readonly members: Members;
  readonly callers: Callers;
  readonly nodeName: string;
  /** Null for a request that is the members' to answer. */
  readonly handleLocally: (request: LocalRequest) => Promise<LocalResponse | null>;
  readonly logger: Logger;
}

interface Reply {
  readonly status: number;
  readonly headers: OutgoingHttpHeaders;
  readonly body: Buffer | string;
}

const connectionsMax = 4_096;
const requestsMax = 4_096;
/** The largest body that a member takes. */
const bodyLimits = { bytesMax: 4 * 1024 * 1024, timeoutMs: 30_000 };
/** For all request bodies and unread responses together. */
const bufferedBytesMax = 256 * 1024 * 1024;
/** A larger transaction is not parsed to find out whether it only reads, because that would hold up heartbeats. */
const parsedBytesMax = 128 * 1024;
const unreadMs = 60_000;
/** Longer than clients keep an idle connection, so that no request meets one that is closing. Go keeps it for 90 s. */
const keepAliveMs = 600_000;
const waitMs = { default: 300_000, max: 600_000 };

/** No other header passes. A member may believe `X-Forwarded-For` from this machine, for example. */
const passedHeaders = new Set([
  "accept",
  "accept-encoding",
  "content-encoding",
  "content-type",
  "rollcall-observer",
  "user-agent",
  "x-consul-namespace",
  "x-consul-partition",
]);
const connectionHeaders = new Set(["connection", "keep-alive", "transfer-encoding"]);
const noHosts: ReadonlySet<string> = new Set();

export class HttpFront {
  readonly #options: HttpOptions;
  readonly #server = createServer({ keepAliveTimeout: keepAliveMs });
  #requests = 0;
  #bufferedBytes = 0;

  constructor(options: HttpOptions) {
    this.#options = options;
    const connections = new Connections(connectionsMax, () => {});
    this.#server.on("connection", (socket) => connections.opened(socket, false));
    this.#server.on("clientError", refuseOrClose);
    this.#server.on("request", (request, response) => {
      connections.requested(request.socket, response, false);
      void this.#serve(request, response);
    });
  }

  /** Resolves with the port. */
  async listen(address: HostAndPort): Promise<number> {
    await once(this.#server.listen(address), "listening");
    this.#server.on("error", (err) => this.#options.logger.warn({ err }, "a connection was not accepted"));
    return (this.#server.address() as AddressInfo).port;
  }

  /** Open writes get a moment to finish. */
  async close(): Promise<void> {
    await within(250, new Promise((resolve) => this.#server.close(resolve)));
    this.#server.closeAllConnections();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { socket } = request;
    const gone = new AbortController();
    let ownBytes = 0;
    let isOver = false;
    const countBytes = (bytes: number): void => {
      if (isOver) return;
      ownBytes += bytes;
      this.#bufferedBytes += bytes;
      if (this.#bufferedBytes > bufferedBytesMax) socket.destroy();
    };
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      socket.off("close", end);
      this.#requests -= 1;
      this.#bufferedBytes -= ownBytes;
      if (!response.writableEnded) gone.abort();
    };
    this.#requests += 1;
    response.once("close", end);
    // The response to a pipelined request does not close with its connection.
    socket.setMaxListeners(0).once("close", end);

    const { status, headers, body } = await this.#reply(request, gone.signal, countBytes).catch(
      (error: unknown) => this.#refusal(error),
    );
    countBytes(body.length);
    response.statusCode = status;
    for (const [name, value] of Object.entries(headers))
      if (value !== undefined && !connectionHeaders.has(name)) response.setHeader(spelling(name), value);
    response.setTimeout(unreadMs).end(body);
  }

  async #reply(
    request: IncomingMessage,
    signal: AbortSignal,
    countBytes: (bytes: number) => void,
  ): Promise<Reply> {
    const { members, callers, nodeName, handleLocally } = this.#options;
    const { method = "", url = "", headers } = request;
    const address = remoteIp(request.socket);
    if (!callers.admits(address))
      return text(403, `This agent serves only its own machine. Add ${address} to its --client-networks.`);
    if (this.#requests > requestsMax) return text(429, `The agent has ${requestsMax} open requests already.`);
    const [path = ""] = url.split("?", 1);
    if (!path.startsWith("/")) return text(400, "The path must begin with a slash.");
    const query = new URLSearchParams(url.slice(path.length));
    const shown =
      String(headers["x-consul-token"] || query.get("token") || "").trim() || tokenIn(headers.authorization);
    if (/[^ -~]/.test(shown ?? ""))
      return text(403, "The token has a character that is not printable ASCII.");
    refuseBrowsers(request, shown !== null);

    const body = await new Promise<Buffer | Reply>((resolve) => {
      const failed = (failure: string): Reply =>
        failure === "tooLarge"
          ? text(413, `Request too large: a body may have ${bodyLimits.bytesMax} bytes.`)
          : text(408, "The body did not arrive in time.");
      readBody(
        request,
        bodyLimits,
        (failure, whole) => resolve(failure === null ? whole : failed(failure)),
        countBytes,
      );
    });
    if (!Buffer.isBuffer(body)) return body;
    const token = shown ?? callers.httpToken;
    const hasShownToken = shown !== null;
    const local = await handleLocally({ method, path, query, headers, token, hasShownToken, body, signal });
    if (local !== null) return local;

    const passed = Object.fromEntries(Object.entries(headers).filter(([name]) => passedHeaders.has(name)));
    return members.send({
      method,
      ...((isRead(method) && asBlockingQuery(path, query)) || { path: url }),
      token,
      headers: { ...passed, [nodeHeader]: encodeURIComponent(nodeName) },
      ...(body.length > 0 && { body }),
      isRepeatable: isRead(method) || (withSingleSlashes(path) === "/v1/txn" && onlyReads(body)),
      signal,
    });
  }

  #refusal(error: unknown): Reply {
    if (error instanceof NoResponse) return text(500, error.message);
    if (error instanceof RollcallError) return text(error.code === "forbidden" ? 403 : 400, error.message);
    this.#options.logger.error({ err: error }, "request failed");
    return text(500, "This request hit an internal error. The agent's log has the details.");
  }
}

function isRead(method = ""): boolean {
  return method === "GET" || method === "HEAD";
}

/** The members' rules, which they cannot apply themselves: they see neither the browser nor its `Host`. */
function refuseBrowsers(request: IncomingMessage, hasToken: boolean): void {
  try {
    refuseForeignPages(request, noHosts);
  } catch {
    // The members' message names an option of theirs.
    throw new RollcallError("forbidden", "A web page from another site sent this request.");
  }
  const browser = hasToken ? undefined : browserOf(request, noHosts);
  if (browser === "unknownHost" || (browser !== undefined && !isRead(request.method)))
    throw new RollcallError(
      "forbidden",
      "A browser without a token can only read, at localhost or an IP address.",
    );
}

/** Null for any other read. */
function asBlockingQuery(
  path: string,
  query: URLSearchParams,
): Pick<MemberRequest, "path" | "waitMs"> | null {
  if (!(Number(query.get("index")) > 0) && !query.get("hash")) return null;
  const asked = durationMs(query.get("wait") ?? "", "wait") || waitMs.default;
  const rest = new URLSearchParams(query);
  rest.delete("wait");
  return { path: `${path}?${rest.toString()}`, waitMs: Math.min(asked, waitMs.max) };
}

/** Whether a transaction is certain to change nothing. Members read field names in any case. */
function onlyReads(body: Buffer): boolean {
  if (body.length > parsedBytesMax) return false;
  const verbs: unknown[] = [];
  try {
    JSON.parse(
      body.toString(),
      (name, value: unknown) => /^verb$/i.test(name.replace(/[_-]/g, "")) && verbs.push(value),
    );
  } catch {
    return false;
  }
  return verbs.length > 0 && verbs.every((verb) => /^(?:get|check-)/.test(String(verb)));
}

/** Node reads header names in lower case. Scripts and some clients look for Consul's: `X-Consul-Knownleader`. */
function spelling(name: string): string {
  return name.replace(/\b[a-z]/g, (letter) => letter.toUpperCase());
}

function text(status: number, body: string): Reply {
  return {
    status,
    headers: { "content-type": "text/plain; charset=utf-8", "x-content-type-options": "nosniff" },
    body,
  };
}
