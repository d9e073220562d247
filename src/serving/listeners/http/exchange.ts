/** One request and its response, from its first line to the last byte of the response. */

import { randomBytes } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { IncomingRequest } from "../../request.ts";
import type { Credentials } from "../../access/identity.ts";
import type { ServerState } from "./server-state.ts";

export interface Exchange extends IncomingRequest {
  readonly server: ServerState;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** In every response and every log line about the request. */
  readonly requestId: string;
  /** Monotonic clock. */
  readonly startedAtMs: number;
  /** Nothing can have been written, so the outcome of a failure is `none`. */
  readonly isRead: boolean;
  readonly isWatch: boolean;
  /** For the metrics, if the protocol reports a failure in the body of a 200. */
  measuredStatus: number | null;
  credentials(): Credentials;
}

/** The ids of one process share a prefix and count up: unique, short, and in order in a log. */
const prefix = randomBytes(5).toString("hex");
let opened = 0;

const clientsIdPattern = /^[A-Za-z0-9._-]{1,64}$/;

export function nextRequestId(): string {
  opened += 1;
  return `${prefix}-${opened.toString(36)}`;
}

/** The client's own id for the request, if it has sent a valid one. */
export function requestIdOf({ headers }: IncomingMessage): string {
  const given = headers["rollcall-request-id"];
  return typeof given === "string" && clientsIdPattern.test(given) ? given : nextRequestId();
}
