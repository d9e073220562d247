/**
 * Responds to input that cannot be parsed as HTTP. It never becomes a request, so the response is written to the socket
 * by hand.
 */

import { STATUS_CODES, type ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { RollcallError } from "../../../../base/lib/errors.ts";
import { readProxyHeader } from "../../../../base/net/proxy-header.ts";
import { endWith } from "../../../../base/net/slow-reader.ts";
import { commonHeaders } from "../response.ts";
import { nextRequestId } from "../exchange.ts";
import { describeProblem } from "../problem.ts";
import type { ServerState } from "../server-state.ts";

export interface UnreadableError extends Error {
  readonly code?: string;
  readonly rawPacket?: Buffer;
}

/**
 * `before`: the newest request of the connection that has no response yet. What cannot be read may be its own
 * end.
 */
export function refuseUnreadable(
  server: ServerState,
  error: UnreadableError,
  socket: Duplex,
  before: ServerResponse | null,
): void {
  // A complete request is carried out and gets its response first. Its client would take the refusal for the response,
  // and believe that nothing was done.
  if (before?.req.complete === true && !before.headersSent) {
    socket.pause();
    before.once("close", () => {
      if (socket.writable) endWith(socket, refusal(server, reasonOf(error)));
      socket.resume();
    });
    return;
  }
  // A response is on its way, or is due to an earlier request. The refusal would garble it, or be taken for
  // it.
  const isTaken = ("bytesWritten" in socket && socket.bytesWritten !== 0) || before?.socket === null;
  if (!socket.writable || isTaken) socket.destroy();
  // A route that needs no body may have carried out the request whose body is broken.
  else endWith(socket, refusal(server, reasonOf(error), before === null ? "not_applied" : "unknown"));
}

/** For a plain connection to a port that needs TLS. Null unless `begin` looks like HTTP/1.1 or a PROXY header. */
export function refusalOfPlain(server: ServerState, begin: Buffer): string | null {
  if (hasProxyHeader(begin)) return refusal(server, untrustedProxy());
  if (!/^(?!PRI )[A-Z]+ /.test(begin.toString("latin1", 0, 16))) return null;
  return refusal(server, badRequest("This port needs TLS. Use https:// instead of http://."));
}

interface Reason {
  readonly status: number;
  readonly error: RollcallError;
}

function refusal(server: ServerState, { status, error }: Reason, outcome = "not_applied"): string {
  const requestId = nextRequestId();
  const problem = describeProblem(error, { requestId, isRead: false, isWatch: false });
  // A request that was only late may be sent again as it is.
  const body = `${JSON.stringify({ ...problem.body, status, outcome, retryable: status === 408 }, null, 2)}\n`;
  const headers = {
    ...commonHeaders(server, requestId),
    "Content-Type": "application/problem+json",
    "Content-Length": Buffer.byteLength(body),
    Connection: "close",
  };
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${String(value)}\r\n`);
  return `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ""}\r\n${lines.join("")}\r\n${body}`;
}

function reasonOf({ code = "", message, rawPacket }: UnreadableError): Reason {
  if (rawPacket !== undefined && hasProxyHeader(rawPacket)) return untrustedProxy();
  switch (code) {
    case "HPE_HEADER_OVERFLOW":
      return { status: 431, error: new RollcallError("too_large", "The URL and the headers are too long.") };
    case "ERR_HTTP_REQUEST_TIMEOUT":
      return {
        status: 408,
        error: new RollcallError("invalid_argument", "The request did not arrive in time."),
      };
    case "HPE_INVALID_URL":
      return badRequest(
        `This is not a valid HTTP request: ${message}. Percent-encode the characters of a URL that are not ASCII, such as z%C3%BCrich.`,
      );
    default:
      return badRequest(`This is not a valid HTTP request: ${message}.`);
  }
}

function hasProxyHeader(bytes: Buffer): boolean {
  return typeof readProxyHeader(bytes) === "object";
}

function untrustedProxy(): Reason {
  return badRequest(
    "This member accepts one PROXY header, and only from the addresses in --trusted-proxies.",
  );
}

function badRequest(detail: string): Reason {
  return { status: 400, error: new RollcallError("invalid_argument", detail) };
}
