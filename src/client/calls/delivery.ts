/**
 * How far a request has come. `fetch` does not say it: its error may be about a later hop of a redirect, and it has no
 * timeout for connecting. But undici, which is behind Node's `fetch`, reports each hop on its diagnostics channels:
 * https://undici.nodejs.org/#/docs/api/DiagnosticsChannel
 *
 * This file only listens. A request that it cannot follow counts as sent, unless its error says otherwise.
 */

import { subscribe } from "node:diagnostics_channel";

/** One HTTP request of undici. Each redirect makes another. */
interface Hop {
  readonly method: string;
  readonly origin: string | URL;
  readonly path: string;
}

interface Report {
  readonly request: Hop;
  readonly response?: { readonly statusCode: number };
  readonly error?: unknown;
}

/** Errors of `fetch` for a hop that got no connection. An open connection can be unreachable too. */
const notConnectedCodes = new Set([
  "ECONNREFUSED",
  "ENOTFOUND",
  "EAI_AGAIN",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "UND_ERR_CONNECT_TIMEOUT",
]);

/** The first hops of our requests. */
const stages = new WeakMap<Hop, "connecting" | "sent or failed" | "responded">();
const hopsByError = new WeakMap<object, Hop>();
/** Set while `fetch` is being called, which makes its first hop before it returns. */
let onHop: ((hop: Hop) => void) | undefined;
let isListening = false;

function listen(): void {
  isListening = true;
  const on = (name: string, handle: (report: Report) => void): void =>
    subscribe(`undici:${name}`, (report) => handle(report as Report));
  const leave = ({ request }: Report): void => {
    if (stages.get(request) === "connecting") stages.set(request, "sent or failed");
  };
  on("request:create", ({ request }) => onHop?.(request));
  on("client:sendHeaders", leave);
  // For HTTP/2, the undici of an application's own dispatcher may report only this.
  on("request:bodySent", leave);
  on("request:headers", ({ request, response }) => {
    if (stages.has(request) && (response?.statusCode ?? 0) >= 200) stages.set(request, "responded");
  });
  on("request:error", (report) => {
    leave(report);
    if (typeof report.error === "object" && report.error !== null)
      hopsByError.set(report.error, report.request);
  });
}

export class Delivery {
  readonly #method: string;
  readonly #url: string;
  /** Undefined for a `fetch` of the application that waits before it calls Node's, or never calls it. */
  #first: Hop | undefined;

  /** @param method In upper case. */
  constructor(method: string, url: string) {
    this.#method = method;
    this.#url = url;
  }

  send(fetch: typeof globalThis.fetch, init: RequestInit): Promise<Response> {
    if (!isListening) listen();
    onHop = (hop) => {
      onHop = undefined;
      this.#first = hop;
      stages.set(hop, "connecting");
    };
    try {
      return fetch(this.#url, init);
    } finally {
      onHop = undefined;
    }
  }

  /** True only if it is certain that no byte was written. An abort at this moment keeps it so. */
  get isConnecting(): boolean {
    return this.#isAt("connecting");
  }

  /** The instance has responded. If `fetch` fails all the same, it has followed a redirect, or refused the response. */
  get hasResponded(): boolean {
    return this.#isAt("responded");
  }

  /** Whether this error of `fetch` proves that the request has reached nobody. */
  wasNeverSent(error: unknown): boolean {
    if (!URL.canParse(this.#url)) return true;
    const { code = "", syscall } = causeOf(error);
    if (!notConnectedCodes.has(code) || syscall === "read" || syscall === "write") return false;
    const hop = hopsByError.get(causeOf(error));
    if (hop === undefined) return !this.hasResponded;
    return this.#first === undefined ? this.#isOurs(hop) : hop === this.#first;
  }

  #isAt(stage: "connecting" | "responded"): boolean {
    return this.#first !== undefined && stages.get(this.#first) === stage && this.#isOurs(this.#first);
  }

  /** A `fetch` of the application may send requests of its own, such as one for a token. */
  #isOurs({ method, origin, path }: Hop): boolean {
    if (method.toUpperCase() !== this.#method || !URL.canParse(this.#url)) return false;
    const url = new URL(this.#url);
    return String(origin).replace(/\/$/, "") === url.origin && path === `${url.pathname}${url.search}`;
  }
}

/** `fetch` only says "fetch failed". The reason is in the cause. */
export function causeOf(error: unknown): Partial<NodeJS.ErrnoException> {
  // Not `instanceof`: Jest gives tests another `Error` than that of Node.
  return (error as { readonly cause?: object } | null | undefined)?.cause ?? {};
}
