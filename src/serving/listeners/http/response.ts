/** The response of an endpoint, and how it is sent, with the headers that every response carries. */

import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from "node:http";
import { unknownStaleMs } from "../../member.ts";
import type { Exchange } from "./exchange.ts";
import { describeProblem, type ReportedError } from "./problem.ts";
import type { ServerState } from "./server-state.ts";
import { endsConnection } from "../../clients/sending-away.ts";

export type ResponseHeaders = Readonly<Record<string, string>>;

/** `Json`: the type of a JSON body. It exists only for the compiler, which compares it with the endpoint's schemas. */
export type HttpResponse<Json = unknown> =
  | WholeResponse<Json>
  /** Takes over the connection once the headers have been sent. */
  | {
      readonly kind: "stream";
      readonly mediaType: string;
      readonly headers: ResponseHeaders;
      readonly open: (response: ServerResponse) => void;
    }
  /** Express has sent it (express.ts). */
  | { readonly kind: "sent" };

export interface WholeResponse<Json = unknown> {
  readonly kind: "whole";
  readonly status: number;
  readonly headers: ResponseHeaders;
  /** Null: no body. */
  readonly content: Content | null;
  readonly json?: Json;
}

/** Proxies must not hold a stream back. Its connection ends with it, so that the client can reach another member next. */
export const streamHeaders = {
  "Cache-Control": "no-cache, no-transform",
  "X-Accel-Buffering": "no",
  Connection: "close",
} as const;

interface Content {
  readonly mediaType: string;
  readonly body: Body;
}

/** Node sends a string together with the headers in one write, and bytes in a second one. A long body is in chunks. */
export type Body = string | Uint8Array | Uint8Array[];

export function lengthOf(body: Body): number {
  return Array.isArray(body) ? body.reduce((sum, { length }) => sum + length, 0) : Buffer.byteLength(body);
}

export function json<Json>(
  status: number,
  body: NoInfer<Json>,
  headers: ResponseHeaders = {},
): WholeResponse<Json> {
  const content = { mediaType: "application/json", body: JSON.stringify(body) };
  return { kind: "whole", status, headers, content };
}

export function text(status: number, body: string, mediaType = "text/plain; charset=utf-8"): WholeResponse {
  return { kind: "whole", status, headers: {}, content: { mediaType, body } };
}

/**
 * A client that does not take a large response within this time is disconnected, so that a few of them cannot
 * hold all memory. Milliseconds.
 */
const takenWithinMs = 60_000;
/** The kernel's socket buffer takes this much at once, so that nothing waits in this process. */
const smallResponseBytes = 64 * 1024;

export function respond(server: ServerState, exchange: Exchange, result: HttpResponse): void {
  if (result.kind === "sent") return;
  if (result.kind === "whole")
    return respondWhole(server, exchange, result.status, result.headers, result.content);
  const { request, response } = exchange;
  if (response.destroyed) return;
  if (endsConnection(server.core.member, 200)) response.shouldKeepAlive = false;
  response.writeHead(200, {
    ...commonHeaders(server, exchange.requestId),
    ...result.headers,
    "Content-Type": result.mediaType,
  });
  if (request.method === "HEAD") return void response.end();
  // The client must see that the stream is open, even while there is nothing to send.
  response.flushHeaders();
  result.open(response);
}

export function respondProblem(server: ServerState, exchange: Exchange, error: ReportedError): void {
  const { status, headers, body } = describeProblem(error, exchange);
  // Indented, because people read it, often in a terminal.
  const content = { mediaType: "application/problem+json", body: `${JSON.stringify(body, null, 2)}\n` };
  respondWhole(server, exchange, status, headers, content);
}

function respondWhole(
  server: ServerState,
  { requestId, response }: Exchange,
  status: number,
  headers: ResponseHeaders,
  content: Content | null,
): void {
  if (response.destroyed) return;
  const length = content === null ? 0 : lengthOf(content.body);
  if (endsConnection(server.core.member, status)) response.shouldKeepAlive = false;
  const all = Object.assign(commonHeaders(server, requestId), headers);
  if (content !== null) Object.assign(all, { "Content-Type": content.mediaType, "Content-Length": length });
  response.writeHead(status, all);
  const body = content?.body;
  if (Array.isArray(body)) sendChunks(response, body, 0);
  else response.end(body);
  if (length > smallResponseBytes) disconnectUnlessTaken(response);
}

/** One in each turn, because TLS encrypts all that is written at once. */
function sendChunks(response: ServerResponse, chunks: readonly Uint8Array[], from: number): void {
  if (response.destroyed) return;
  if (from === chunks.length - 1) return void response.end(chunks[from]);
  const next = (): void => void setImmediate(sendChunks, response, chunks, from + 1);
  if (response.write(chunks[from])) next();
  else response.once("drain", next);
}

export function disconnectUnlessTaken(response: ServerResponse): void {
  const timer = setTimeout(() => response.destroy(), takenWithinMs);
  timer.unref();
  response.once("close", () => clearTimeout(timer));
}

/**
 * Gives a client that is still sending its body, although it has its response, this long to finish and read it.
 */
export function disconnectAfter(ms: number, request: IncomingMessage): void {
  const timer = setTimeout(() => request.socket.destroy(), ms);
  timer.unref();
  request.once("close", () => clearTimeout(timer));
}

/**
 * The headers of every response, as the member stands when it leaves: the revision of a write includes that
 * write.
 */
export function commonHeaders({ core }: ServerState, requestId: string): OutgoingHttpHeaders {
  const { member } = core;
  return {
    "Rollcall-Request-Id": requestId,
    "Rollcall-Member": member?.id ?? core.memberId,
    "Rollcall-Cluster": member?.clusterId ?? "",
    "Rollcall-Leader": member?.leader() ?? "",
    "Rollcall-Term": member?.term() ?? 0,
    "Rollcall-Revision": member === null ? 0 : core.own.view.revision,
    "Rollcall-Stale-Ms": member?.staleMs() ?? unknownStaleMs,
    "Cache-Control": "no-store",
    ...(core.isStopping ? { Connection: "close" } : {}),
  };
}
