/** One request to one instance, with Node's own `fetch`: sent, bounded, and judged. */

import type { Balancer } from "./balancer.ts";
import type { Cancel, Clock } from "../lib/clock.ts";
import { causeOf, Delivery } from "./delivery.ts";
import { RegistryError } from "../errors.ts";
import type { RequestOutcome, Target } from "./target.ts";
import type { Instance } from "../types.ts";

/** The result of an attempt, as events report it. */
export interface Attempt {
  readonly service: string;
  readonly instance: Instance;
  readonly url: string;
  readonly method: string;
  /** From 1. Above 1 it is a retry. */
  readonly number: number;
  readonly tookMs: number;
  /** Null when there was no response. */
  readonly status: number | null;
  /** Null when there was a response. */
  readonly error: unknown;
  readonly outcome: RequestOutcome;
}

/** The service that is called. */
export interface Callee {
  readonly name: string;
  readonly balancer: Balancer;
  readonly clock: Clock;
  readonly fetch: typeof fetch;
  readonly attempted: (attempt: Attempt) => void;
  readonly ejected: (instance: Instance, forMs: number) => void;
}

export interface ServiceRequest {
  readonly method: string;
  /** Starts with a slash. */
  readonly path: string;
  /** For `fetch`. */
  readonly init: RequestInit;
  /** A stream can be read only once. */
  readonly hasStream: boolean;
}

/** The result of one attempt: a response or an error. */
export interface Result {
  readonly target: Target;
  readonly response: Response | null;
  readonly error: unknown;
  /** False when it is certain that no connection was made: then this attempt has had no effect. */
  readonly sent: boolean;
}

/** Milliseconds from the start of an attempt. */
export interface Timeouts {
  readonly responseMs: number;
  /** Infinite if waiting for this instance is the best that is left. */
  readonly connectMs: number;
}

/** The server, or a proxy in front of it, cannot respond at the moment. */
const passingStatuses = new Set([502, 503, 504]);
/** undici refuses to send such a request, whatever the instance. */
const invalidRequestCodes = new Set([
  "UND_ERR_INVALID_ARG",
  "UND_ERR_NOT_SUPPORTED",
  "UND_ERR_REQ_CONTENT_LENGTH_MISMATCH",
]);
/** The codes of undici, of its HTTP parser and of TLS. */
const connectionCodes = /^(?:UND_ERR_|HPE_|ERR_SSL_|ERR_TLS_|UNABLE_TO_)|CERT/;

/** False if another instance may give a better response. */
export function isGood({ response }: Result): boolean {
  return response !== null && !passingStatuses.has(response.status);
}

/** Judges a request that the application has sent with its own HTTP client, by the error that it got. */
export function outcomeOfReported(error: unknown): RequestOutcome {
  if (error === undefined || error === null) return "answered";
  // axios, got, ky and superagent throw for a status such as 404, and put the response on the error.
  const { response } = error as { readonly response?: { status?: unknown; statusCode?: unknown } | null };
  const status = response?.status ?? response?.statusCode;
  // got also attaches a response whose body broke off.
  return typeof status === "number" && status >= 300 ? outcomeOfStatus(status) : "unanswered";
}

function outcomeOfStatus(status: number): RequestOutcome {
  return passingStatuses.has(status) ? "failed" : "answered";
}

export class RunningAttempt {
  readonly target: Target;
  /** Rejects only with the reason of the caller's signal, or with the error of `fetch` for an invalid request. */
  readonly result: Promise<Result>;
  /** As in the result. True while the attempt runs. */
  sent = true;
  readonly #callee: Callee;
  readonly #request: ServiceRequest;
  readonly #number: number;
  readonly #startedAt: number;
  readonly #delivery: Delivery;
  readonly #stop = new AbortController();
  #cancelTimeout: Cancel = () => {};
  #isCancelled = false;

  constructor(callee: Callee, target: Target, request: ServiceRequest, timeouts: Timeouts, number: number) {
    this.target = target;
    this.#callee = callee;
    this.#request = request;
    this.#number = number;
    this.#startedAt = callee.clock.now();
    this.#delivery = new Delivery(request.method, `${target.url}${request.path}`);
    this.result = this.#run(timeouts);
  }

  /** Its response is not needed any more. */
  cancel(): void {
    this.#isCancelled = true;
    this.#stop.abort();
  }

  async #run({ responseMs, connectMs }: Timeouts): Promise<Result> {
    const { target } = this;
    const { init } = this.#request;
    const signal = init.signal ? AbortSignal.any([this.#stop.signal, init.signal]) : this.#stop.signal;
    this.#checkAfter(Math.min(connectMs, responseMs), responseMs);
    target.started(this.#startedAt);
    let response: Response;
    try {
      response = await this.#delivery.send(this.#callee.fetch, { ...init, signal });
    } catch (error) {
      const isUnwanted = this.#isCancelled || init.signal?.aborted === true;
      const mistake = isUnwanted ? undefined : mistakeIn(this.#request, error);
      // No instance can respond to a call that has no time left.
      const isFair = !isUnwanted && mistake === undefined && responseMs > 0;
      if (this.#delivery.wasNeverSent(error)) this.sent = false;
      this.#over(isFair ? this.#outcomeOfError(error) : "cancelled", null, error);
      init.signal?.throwIfAborted();
      if (mistake !== undefined) throw mistake;
      return { target, response: null, error, sent: this.sent };
    }
    this.#over(outcomeOfStatus(response.status), response.status, null);
    return { target, response, error: null, sent: true };
  }

  /** Gives up at `atMs` if there is no connection, and at `responseMs` in any case. */
  #checkAfter(atMs: number, responseMs: number): void {
    const { name, clock } = this.#callee;
    this.#cancelTimeout = clock.after(Math.max(0, this.#startedAt + atMs - clock.now()), () => {
      this.sent = !this.#delivery.isConnecting;
      if (this.sent && atMs < responseMs) return this.#checkAfter(responseMs, responseMs);
      const { method, path } = this.#request;
      const { url } = this.target;
      const what = `no ${this.sent ? "answer" : "connection"} within ${Math.round(atMs)} ms`;
      const details = { retryable: true, outcome: outcomeOfCall(method, this.sent), server: url };
      this.#stop.abort(new RegistryError("timeout", `${name}: ${method} ${url}${path}: ${what}`, details));
    });
  }

  /** What a failure of `fetch` says about the instance. */
  #outcomeOfError(error: unknown): RequestOutcome {
    const isOfConnection = this.#stop.signal.aborted || !this.sent || isConnectionError(error);
    // Its redirect leads nowhere, or the caller's options refuse its response.
    if (this.#delivery.hasResponded) return isOfConnection ? "failed" : "cancelled";
    // The caller's stream can fail too, for example when its own client gives up an upload.
    return isOfConnection || !this.#request.hasStream ? "unanswered" : "cancelled";
  }

  #over(outcome: RequestOutcome, status: number | null, error: unknown): void {
    this.#cancelTimeout();
    const { name, clock, balancer, attempted, ejected } = this.#callee;
    const { instance, url } = this.target;
    const { method, path } = this.#request;
    const tookMs = clock.now() - this.#startedAt;
    const ejectedForMs = balancer.finished(this.target, outcome, tookMs);
    attempted({
      service: name,
      instance,
      url: `${url}${path}`,
      method,
      number: this.#number,
      tookMs,
      status,
      error,
      outcome,
    });
    if (ejectedForMs > 0) ejected(instance, ejectedForMs);
  }
}

/** The error for an attempt without a response. */
export function errorOf(service: string, { method, path }: ServiceRequest, result: Result): RegistryError {
  const { target, error, sent } = result;
  if (error instanceof RegistryError) return error;
  return new RegistryError("unreachable", `${service}: ${method} ${target.url}${path}: ${reasonOf(error)}`, {
    retryable: true,
    outcome: outcomeOfCall(method, sent),
    server: target.url,
    cause: error,
  });
}

export function outcomeOfCall(method: string, sent: boolean): RegistryError["outcome"] {
  if (method === "GET" || method === "HEAD") return "none";
  return sent ? "unknown" : "not_applied";
}

/**
 * If `fetch` refuses to send the request at all, the caller made a mistake, and the instance is not at fault.
 */
function mistakeIn({ path, init, hasStream }: ServiceRequest, error: unknown): Error | undefined {
  if (invalidRequestCodes.has(causeOf(error).code ?? "")) return error as Error;
  if (!(error instanceof TypeError)) return undefined;
  // `fetch` may have read the stream by now. Without a cause, it has not tried to connect.
  const isStreamRead = hasStream && error.cause !== undefined;
  try {
    // oxlint-disable-next-line typescript/no-meaningless-void-operator -- only the error of the constructor is needed
    void new Request(`http://service${path}`, isStreamRead ? { ...init, body: "" } : init);
    return undefined;
  } catch (mistake) {
    return mistake as Error;
  }
}

function isConnectionError(error: unknown): boolean {
  const cause = causeOf(error);
  return (
    cause.syscall !== undefined || cause.name === "AggregateError" || connectionCodes.test(cause.code ?? "")
  );
}

function reasonOf(error: unknown): string {
  const { message, code } = causeOf(error);
  // The message is empty if several addresses of a host were tried.
  return message || code || (Error.isError(error) ? error.message : String(error));
}
