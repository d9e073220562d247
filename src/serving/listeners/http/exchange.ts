/** One request and its response, from its first line to the last byte of the answer. */

import { randomBytes } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { isCallerGone } from "../../../base/net/caller-gone.ts";
import { remoteIp } from "../../../base/net/ip-address.ts";
import type { IncomingRequest } from "../../request.ts";
import { credentialsOf } from "./credentials.ts";
import type { Priority } from "../../policy.ts";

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
  /** The gateway that has the endpoint, or else the port. */
  protocol: string;
  /** Nothing can have been written, so the outcome of a failure is `none`. */
  readonly isRead: boolean;
  isWatch: boolean;
  /** For the metrics, if the protocol reports a failure in the body of a 200. */
  measuredStatus?: number;
  /** When it began to wait for long; null if it has not. Monotonic clock. */
  parkedAtMs: number | null;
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
  { priority, protocol }: Pick<Exchange, "priority" | "protocol">,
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
    protocol,
    isRead: request.method === "GET" || request.method === "HEAD",
    isWatch: false,
    parkedAtMs: null,
    park: () => {
      exchange.parkedAtMs ??= performance.now();
      park();
    },
  };
  return exchange;
}

/** `token`: for protocols that have it elsewhere than in `Authorization`. */
export function arrivalOf(exchange: Exchange, token: string | null = null): IncomingRequest {
  const { request, response, protocol, park } = exchange;
  return {
    protocol,
    address: remoteIp(request.socket),
    output: response,
    credentials: () => credentialsOf(request.socket, request.headers.authorization, token),
    park,
    isGone: () => isCallerGone(exchange),
    // https://datatracker.ietf.org/doc/draft-ietf-httpapi-ratelimit-headers/ (version 10)
    reportRate: ({ kind, quota, windowSeconds, left, leftMs }) => {
      response.setHeader("RateLimit-Policy", `"${kind}";q=${quota};w=${windowSeconds}`);
      response.setHeader("RateLimit", `"${kind}";r=${left};t=${Math.ceil(leftMs / 1_000)}`);
    },
  };
}
