/** Sends a call with Node's own `fetch`, and explains its errors. */

import type { CallOptions } from "./call.ts";
import { causeOf, Delivery } from "./delivery.ts";
import type { Exchange, Failure, Sendable } from "./sendable.ts";

export interface ServiceRequestInit extends Omit<RequestInit, "signal">, CallOptions {
  /** Ends the call with all its attempts. */
  readonly signal?: AbortSignal | null | undefined;
}

/** undici refuses to send such a request, whatever the instance. */
const invalidRequestCodes = new Set([
  "UND_ERR_INVALID_ARG",
  "UND_ERR_NOT_SUPPORTED",
  "UND_ERR_REQ_CONTENT_LENGTH_MISMATCH",
]);
/** The codes of undici, of its HTTP parser and of TLS. */
const connectionCodes = /^(?:UND_ERR_|HPE_|ERR_SSL_|ERR_TLS_|UNABLE_TO_)|CERT/;

/** Takes the arguments of `fetch`. Of a URL, only the path and the query count. */
export async function pathAndInit(
  service: string,
  input: string | URL | Request,
  init: ServiceRequestInit,
): Promise<readonly [path: string, init: ServiceRequestInit]> {
  if (typeof input === "string" && input.startsWith("/")) return [input, init];
  const isRequest = typeof input === "object" && "method" in input;
  const url = URL.parse(isRequest ? input.url : input);
  if (url === null || !["http:", "https:"].includes(url.protocol))
    throw new TypeError(
      `${service}: the path must start with a slash, such as "/${isRequest ? input.url : String(input)}"`,
    );
  const path = url.pathname + url.search;
  if (!isRequest) return [path, init];
  const { method, headers, redirect, signal } = input;
  // As a stream, it could not be sent to a second instance.
  const body = init.body ?? (input.body === null ? null : await input.arrayBuffer());
  return [path, { method, headers, redirect, signal, ...init, body }];
}

export class FetchRequest implements Sendable<Response> {
  readonly method: string;
  readonly path: string;
  readonly signal: AbortSignal | undefined;
  readonly isKept: boolean;
  readonly #fetch: typeof fetch;
  readonly #init: RequestInit;

  constructor(send: typeof fetch, path: string, given: ServiceRequestInit) {
    const { key: _, idempotent: _i, onFailure: _f, attempts: _a, signal, ...withTimes } = given;
    const { timeoutMs: _t, attemptTimeoutMs: _at, hedgeAfterMs: _h, ...init } = withTimes;
    signal?.throwIfAborted();
    this.method = (init.method ?? "GET").toUpperCase();
    this.path = path;
    this.signal = signal ?? undefined;
    this.isKept = !(typeof init.body === "object" && init.body !== null && Symbol.asyncIterator in init.body);
    this.#fetch = send;
    this.#init = init;
  }

  /** `fetch` may read a stream before it has a connection. */
  get isIntact(): boolean {
    return this.isKept;
  }

  send(url: string): Exchange<Response> {
    const delivery = new Delivery(this.method, `${url}${this.path}`);
    const stop = new AbortController();
    const signal = this.signal ? AbortSignal.any([stop.signal, this.signal]) : stop.signal;
    return {
      response: Promise.try(() => delivery.send(this.#fetch, { ...this.#init, signal })),
      get isConnecting() {
        return delivery.isConnecting;
      },
      abort: (reason) => stop.abort(reason),
      judge: (error) => this.#judge(error, delivery, stop.signal.aborted),
    };
  }

  #judge(error: unknown, delivery: Delivery, wasAborted: boolean): Failure {
    const wasNeverSent = delivery.wasNeverSent(error);
    const isOfConnection = wasAborted || wasNeverSent || isConnectionError(error);
    const known = { wasNeverSent, mistake: this.#mistakeIn(error) };
    // Its redirect leads nowhere, or the caller's options refuse its response.
    if (delivery.hasResponded) return { ...known, outcome: isOfConnection ? "failed" : "cancelled" };
    // The caller's stream can fail too, for example when its own client gives up an upload.
    return { ...known, outcome: isOfConnection || this.isKept ? "unanswered" : "cancelled" };
  }

  /** If `fetch` refuses to send the request at all, the caller made a mistake, and the instance is not at fault. */
  #mistakeIn(error: unknown): Error | undefined {
    if (invalidRequestCodes.has(causeOf(error).code ?? "")) return error as Error;
    if (!(error instanceof TypeError)) return undefined;
    // `fetch` may have read the stream by now. Without a cause, it has not tried to connect.
    const isStreamRead = !this.isKept && error.cause !== undefined;
    try {
      // oxlint-disable-next-line typescript/no-meaningless-void-operator -- only the error of the constructor is needed
      void new Request(`http://service${this.path}`, isStreamRead ? { ...this.#init, body: "" } : this.#init);
      return undefined;
    } catch (mistake) {
      return mistake as Error;
    }
  }
}

function isConnectionError(error: unknown): boolean {
  const cause = causeOf(error);
  return (
    cause.syscall !== undefined || cause.name === "AggregateError" || connectionCodes.test(cause.code ?? "")
  );
}
