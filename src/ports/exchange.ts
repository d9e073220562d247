/** One request and its response, from its first line to the last byte of the answer. */

import { randomBytes } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Priority } from "../serving/policy.ts";

export interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** In every answer and every log line about the request. */
  readonly requestId: string;
  readonly priority: Priority;
  /** Monotonic clock. */
  readonly startedAtMs: number;
  /**
   * The path's template, for metrics; "other" until an endpoint is found. Never the path itself, or metrics
   * would grow with every name.
   */
  route: string;
  /** Nothing can have been written, so the outcome of a failure is `none`. */
  readonly isRead: boolean;
  isWatch: boolean;
  /** Whether it has waited for long. */
  isParked: boolean;
  /** Gives back the place of a request that will wait for long, and that is counted elsewhere from now on. */
  readonly park: () => void;
}

/** Thrown when the client has disconnected: there is nobody to answer. */
export class ClientGone extends Error {}

/** The ids of one process share a prefix and count up: unique, short, and in order in a log. */
const prefix = randomBytes(5).toString("hex");
let opened = 0;

const clientsIdPattern = /^[A-Za-z0-9._-]{1,64}$/;

export function nextRequestId(): string {
  opened += 1;
  return `${prefix}-${opened.toString(36)}`;
}

export function openExchange(
  request: IncomingMessage,
  response: ServerResponse,
  priority: Priority,
  park: () => void,
): Exchange {
  const given = request.headers["rollcall-request-id"];
  const exchange: Exchange = {
    request,
    response,
    requestId: typeof given === "string" && clientsIdPattern.test(given) ? given : nextRequestId(),
    priority,
    startedAtMs: performance.now(),
    route: "other",
    isRead: request.method === "GET" || request.method === "HEAD",
    isWatch: false,
    isParked: false,
    park: () => {
      exchange.isParked = true;
      park();
    },
  };
  return exchange;
}
