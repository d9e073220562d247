/** One request to one instance: bounded, judged and reported. */

import type { Balancer } from "./balancer.ts";
import type { Cancel, Clock } from "../lib/clock.ts";
import { causeOf } from "./delivery.ts";
import { RegistryError } from "../errors.ts";
import type { Answer, Exchange, Sendable } from "./sendable.ts";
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
  readonly attempted: (attempt: Attempt) => void;
  readonly ejected: (instance: Instance, forMs: number) => void;
}

/** The result of one attempt: a response or an error. */
export interface Result<Response extends Answer> {
  readonly target: Target;
  readonly response: Response | null;
  readonly error: unknown;
  /** False when it is certain that no connection was made: then this attempt has had no effect. */
  readonly sent: boolean;
}

/** Milliseconds from the start of an attempt. */
export interface Timeouts {
  /** May be infinite. */
  readonly responseMs: number;
  /** Infinite if waiting for this instance is the best that is left. */
  readonly connectMs: number;
}

/** The server, or a proxy in front of it, cannot respond at the moment. */
const passingStatuses = new Set([502, 503, 504]);

/** A caller that has waited this long has given up on the instance. An earlier end says nothing about it. */
const patienceMs = 1_000;

/** False if another instance may give a better response. */
export function isGood({ response }: Result<Answer>): boolean {
  return response !== null && !passingStatuses.has(response.status);
}

/** Judges a request that the application has sent with its own HTTP client, by the error that it got. */
export function outcomeOfReported(error: unknown): [outcome: RequestOutcome, status: number | null] {
  if (error === undefined || error === null) return ["answered", null];
  // axios, got, ky and superagent throw for a status such as 404, and put the response on the error.
  const { response } = error as { readonly response?: { status?: unknown; statusCode?: unknown } | null };
  const status = response?.status ?? response?.statusCode;
  // got also attaches a response whose body broke off.
  return typeof status === "number" && status >= 300
    ? [outcomeOfStatus(status), status]
    : ["unanswered", null];
}

function outcomeOfStatus(status: number): RequestOutcome {
  return passingStatuses.has(status) ? "failed" : "answered";
}

export class RunningAttempt<Response extends Answer> {
  readonly target: Target;
  /** Rejects only with the reason of the caller's signal, or with the mistake of an invalid request. */
  readonly result: Promise<Result<Response>>;
  /** As in the result. True while the attempt runs. */
  sent = true;
  readonly #callee: Callee;
  readonly #request: Sendable<Response>;
  readonly #number: number;
  readonly #startedAt: number;
  readonly #exchange: Exchange<Response>;
  #cancelTimeout: Cancel | undefined;
  #isCancelled = false;
  #wasOvertaken = false;

  constructor(
    callee: Callee,
    target: Target,
    request: Sendable<Response>,
    timeouts: Timeouts,
    number: number,
  ) {
    const { responseMs, connectMs } = timeouts;
    this.target = target;
    this.#callee = callee;
    this.#request = request;
    this.#number = number;
    this.#startedAt = callee.clock.now();
    target.started(this.#startedAt);
    this.#exchange = request.send(target.url);
    this.#checkAfter(this.#exchange.isConnecting ? Math.min(connectMs, responseMs) : responseMs, responseMs);
    this.result = this.#exchange.response.then(
      (response) => this.#answered(response),
      (error: unknown) => this.#failed(error, responseMs),
    );
  }

  /** Its response is not needed any more. `wasOvertaken`: because a later attempt was much quicker. */
  cancel(wasOvertaken = false): void {
    this.#isCancelled = true;
    this.#wasOvertaken = wasOvertaken;
    this.#exchange.abort();
  }

  #answered(response: Response): Result<Response> {
    this.#over(outcomeOfStatus(response.status), response.status, null);
    return { target: this.target, response, error: null, sent: true };
  }

  #failed(error: unknown, responseMs: number): Result<Response> {
    const { signal } = this.#request;
    const { outcome, wasNeverSent, mistake } = this.#exchange.judge(error);
    const isUnwanted = this.#isCancelled || signal?.aborted === true;
    // No instance can respond to a call that has no time left.
    const isFair = !isUnwanted && mistake === undefined && responseMs > 0;
    if (wasNeverSent) this.sent = false;
    const isGivenUp = this.#wasOvertaken || signal?.aborted === true;
    this.#over(isFair ? outcome : isGivenUp && this.#seemsFrozen ? "unanswered" : "cancelled", null, error);
    signal?.throwIfAborted();
    if (!isUnwanted && mistake !== undefined) throw mistake;
    return { target: this.target, response: null, error, sent: this.sent };
  }

  /** The only instance of a canary gets its share however slow it looks, so it must be ejected also without a timeout of ours. */
  get #seemsFrozen(): boolean {
    return (
      this.target.respondedAt < this.#startedAt && this.#callee.clock.now() - this.#startedAt >= patienceMs
    );
  }

  /** Gives up at `atMs` if there is no connection, and at `responseMs` in any case. */
  #checkAfter(atMs: number, responseMs: number): void {
    if (atMs === Infinity) return;
    const { name, clock } = this.#callee;
    this.#cancelTimeout = clock.after(Math.max(0, this.#startedAt + atMs - clock.now()), () => {
      this.sent = !this.#exchange.isConnecting;
      if (this.sent && atMs < responseMs) return this.#checkAfter(responseMs, responseMs);
      const { method, path } = this.#request;
      const { url } = this.target;
      const what = `no ${this.sent ? "answer" : "connection"} within ${Math.round(atMs)} ms`;
      const details = { retryable: true, outcome: outcomeOfCall(method, this.sent), server: url };
      this.#exchange.abort(
        new RegistryError("timeout", `${name}: ${method} ${url}${path}: ${what}`, details),
      );
    });
  }

  #over(outcome: RequestOutcome, status: number | null, error: unknown): void {
    this.#cancelTimeout?.();
    const { name, clock, balancer, attempted, ejected } = this.#callee;
    const { instance, url } = this.target;
    const { method, path } = this.#request;
    const tookMs = clock.now() - this.#startedAt;
    const ejectedForMs = balancer.finished(this.target, outcome, tookMs, status);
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
export function errorOf(
  service: string,
  { method, path }: Sendable<Answer>,
  result: Result<Answer>,
): RegistryError {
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

function reasonOf(error: unknown): string {
  const { message, code } = causeOf(error);
  // The message is empty if several addresses of a host were tried.
  return message || code || (Error.isError(error) ? error.message : String(error));
}
