/** One request to one instance, with Node's own `fetch`: sent, bounded, and judged. */

import type { Balancer } from "./balancer.ts";
import type { Clock } from "../lib/clock.ts";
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
  /** False when no connection was made: then the request has had no effect. */
  readonly sent: boolean;
}

/** The server, or a proxy in front of it, cannot respond at the moment. */
const passingStatuses = new Set([502, 503, 504]);
/** Errors of `fetch` that prove that the request reached nobody. */
const neverSentCodes = new Set([
  "ECONNREFUSED",
  "ENOTFOUND",
  "EAI_AGAIN",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "ERR_INVALID_URL",
  "UND_ERR_CONNECT_TIMEOUT",
]);

/** False if another instance may give a better response. */
export function isGood({ response }: Result): boolean {
  return response !== null && !passingStatuses.has(response.status);
}

export class RunningAttempt {
  readonly target: Target;
  /** Rejects only with the reason of the caller's signal, or with the error of `fetch` for an invalid request. */
  readonly result: Promise<Result>;
  readonly #callee: Callee;
  readonly #request: ServiceRequest;
  readonly #number: number;
  readonly #startedAt: number;
  readonly #stop = new AbortController();
  #isCancelled = false;

  constructor(callee: Callee, target: Target, request: ServiceRequest, timeoutMs: number, number: number) {
    this.target = target;
    this.#callee = callee;
    this.#request = request;
    this.#number = number;
    this.#startedAt = callee.clock.now();
    this.result = this.#run(timeoutMs);
  }

  /** Its response is not needed any more. */
  cancel(): void {
    this.#isCancelled = true;
    this.#stop.abort();
  }

  async #run(timeoutMs: number): Promise<Result> {
    const { target } = this;
    const { init, path } = this.#request;
    const callersSignal = init.signal ?? undefined;
    const cancelTimeout = this.#callee.clock.after(timeoutMs, () =>
      this.#stop.abort(this.#timeout(timeoutMs)),
    );
    const signals = callersSignal === undefined ? [this.#stop.signal] : [callersSignal, this.#stop.signal];
    target.started(this.#startedAt);
    try {
      const url = `${target.url}${path}`;
      const response = await this.#callee.fetch(url, { ...init, signal: AbortSignal.any(signals) });
      this.#over(passingStatuses.has(response.status) ? "failed" : "answered", response.status, null);
      return { target, response, error: null, sent: true };
    } catch (error) {
      const isUnwanted = this.#isCancelled || callersSignal?.aborted === true;
      const mistake = isUnwanted ? undefined : mistakeIn(this.#request, error);
      this.#over(isUnwanted || mistake !== undefined ? "cancelled" : "unanswered", null, error);
      callersSignal?.throwIfAborted();
      if (mistake !== undefined) throw mistake;
      return { target, response: null, error, sent: !wasNeverSent(error) };
    } finally {
      cancelTimeout();
    }
  }

  #timeout(timeoutMs: number): RegistryError {
    const { method, path } = this.#request;
    const { url } = this.target;
    const what = `${this.#callee.name}: ${method} ${url}${path}: no answer within ${Math.round(timeoutMs)} ms`;
    return new RegistryError("timeout", what, {
      retryable: true,
      outcome: outcomeOf(method, true),
      server: url,
    });
  }

  #over(outcome: RequestOutcome, status: number | null, error: unknown): void {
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

/** The error for a call without a response. */
export function errorOf(service: string, { method, path }: ServiceRequest, result: Result): RegistryError {
  const { target, error, sent } = result;
  if (error instanceof RegistryError) return error;
  return new RegistryError("unreachable", `${service}: ${method} ${target.url}${path}: ${reasonOf(error)}`, {
    retryable: true,
    outcome: outcomeOf(method, sent),
    server: target.url,
    cause: error,
  });
}

function outcomeOf(method: string, sent: boolean): RegistryError["outcome"] {
  if (method === "GET" || method === "HEAD") return "none";
  return sent ? "unknown" : "not_applied";
}

/**
 * If `fetch` refuses to send the request at all, the caller made a mistake, and the instance is not at fault.
 */
function mistakeIn({ path, init, hasStream }: ServiceRequest, error: unknown): Error | undefined {
  if (!(error instanceof TypeError)) return undefined;
  try {
    // An empty body will do: this only checks the rest of the request.
    void new Request(`http://service${path}`, hasStream ? { ...init, body: "" } : init);
    return undefined;
  } catch (mistake) {
    return mistake as Error;
  }
}

function wasNeverSent(error: unknown): boolean {
  const cause = error instanceof Error ? (error.cause as { code?: unknown } | undefined) : undefined;
  return typeof cause?.code === "string" && neverSentCodes.has(cause.code);
}

/** `fetch` only says "fetch failed". The reason is in the cause. */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { cause } = error;
  if (!(cause instanceof Error)) return error.message;
  // The message is empty if several addresses of a host were tried.
  return cause.message || ((cause as NodeJS.ErrnoException).code ?? error.message);
}
