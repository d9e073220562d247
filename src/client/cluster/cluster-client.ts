/**
 * Sends one call to the cluster, for programs and for the commands of `rollcall`. Any member may serve it.
 *
 * After a temporary failure it asks the next member, until the call's time or the retry budget is used up. A repeated
 * attempt is the same request with the same idempotency key, so a write whose outcome was unknown takes effect once.
 */

import { fullJitter } from "../../base/lib/backoff.ts";
import { sleep, type Clock } from "../lib/clock.ts";
import { errorFromResponse, RegistryError } from "../errors.ts";
import type { Members } from "./members.ts";
import { withTimeout } from "./paths.ts";
import { RetryBudget } from "../calls/retry-budget.ts";
import {
  readResponse,
  TransportError,
  type MemberRequest,
  type MemberResponse,
  type StreamResponse,
  type Transport,
} from "./transport.ts";
import type { AnswerSource } from "../types.ts";

export interface Call {
  readonly method: MemberRequest["method"];
  /** Path without a query string, from the slash on. */
  readonly path: string;
  /** Empty, or with its question mark. */
  readonly query?: string | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** Sent as JSON, unless it is bytes. */
  readonly body?: unknown;
  readonly idempotencyKey?: string | undefined;
  /** Bounds the call with all its attempts. */
  readonly timeoutMs?: number | undefined;
  /** Bounds one attempt, so that a member that hangs does not use up the time for the others. */
  readonly attemptTimeoutMs?: number | undefined;
  /** For long polling: how long the member may wait before it responds. This is added to both timeouts. */
  readonly waitMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Answer<Body> {
  readonly status: number;
  readonly body: Body;
  readonly source: AnswerSource;
  /** The URL of the member that responded. */
  readonly server: string;
  /** When the successful attempt was sent, by the client's clock. */
  readonly sentAt: number;
  /** When the first attempt was sent. A lease that came with a repeated response may count from here. */
  readonly firstSentAt: number;
}

/** How a command of `rollcall` goes on at other members: somebody waits for it at a terminal. */
export interface RetryPolicy {
  /**
   * After this time without a response the next member is asked as well, and the first response counts, milliseconds.
   * Default: a member has until the end of its attempt.
   */
  readonly patienceMs?: number;
  /** For a write without an idempotency key: it is not repeated if it may have taken effect. */
  readonly isOnce?: boolean;
  /** Called for each failure that may pass. Returns false if there is no point in asking again. */
  readonly goesOn?: (failure: RegistryError) => boolean;
}

/** What came from a member: the body of a success, or a refusal. */
type Received<Body> =
  | { readonly response: MemberResponse }
  | { readonly response: Omit<StreamResponse, "body">; readonly body: Body };

interface Attempt<Body> {
  readonly server: string;
  readonly result: Answer<Body> | RegistryError;
}

export interface ClusterClientOptions {
  readonly transport: Transport;
  readonly members: Members;
  readonly clock: Clock;
  /** Returns 0 (inclusive) to 1 (exclusive). */
  readonly random: () => number;
  readonly timeoutMs: number;
  readonly attemptTimeoutMs: number;
}

/**
 * A client leaves a member that is further behind than this, milliseconds. An election takes less, so the member may
 * be cut off.
 */
export const behindMsMax = 3_000;

/** Waits between passes over the members, milliseconds. */
const retryBounds = { firstMs: 100, maxMs: 2_000 };

export class ClusterClient {
  readonly transport: Transport;
  readonly members: Members;
  readonly clock: Clock;
  readonly random: () => number;
  readonly attemptTimeoutMs: number;
  readonly timeoutMs: number;
  readonly #budget: RetryBudget;

  constructor(options: ClusterClientOptions) {
    this.transport = options.transport;
    this.members = options.members;
    this.clock = options.clock;
    this.random = options.random;
    this.attemptTimeoutMs = options.attemptTimeoutMs;
    this.timeoutMs = options.timeoutMs;
    this.#budget = new RetryBudget(options.clock);
  }

  /**
   * Rejects with a RegistryError whose `outcome` counts all attempts, or with `signal.reason`.
   *
   * @typeParam Body What a successful response holds, according to the API.
   */
  async call<Body>(call: Call, retries: RetryPolicy = {}): Promise<Answer<Body>> {
    return this.#ask(call, retries, async (exchange) => {
      const response = await this.transport.request(exchange);
      const body = isSuccess(response) ? parseBody(response.body) : undefined;
      return body === undefined ? { response } : { response, body: body as Body };
    });
  }

  /** Like `call`, for a response that the caller reads as a stream. The timeouts are for its headers. */
  async download(call: Call, retries: RetryPolicy = {}): Promise<Answer<StreamResponse>> {
    return this.#ask(call, retries, async (exchange) => {
      const response = await this.transport.stream(exchange);
      return isSuccess(response)
        ? { response, body: response }
        : { response: await readResponse(response, exchange) };
    });
  }

  async #ask<Body>(
    call: Call,
    { patienceMs = Number.POSITIVE_INFINITY, isOnce = false, goesOn = () => true }: RetryPolicy,
    send: (exchange: MemberRequest) => Promise<Received<Body>>,
  ): Promise<Answer<Body>> {
    const { clock, members } = this;
    const waitMs = call.waitMs ?? 0;
    const firstSentAt = clock.now();
    const deadline = firstSentAt + (call.timeoutMs ?? this.timeoutMs) + waitMs;
    const attemptMs = (call.attemptTimeoutMs ?? this.attemptTimeoutMs) + waitMs;
    this.#budget.noteCall();
    /** The attempts under way, by member. */
    const open = new Map<string, Promise<Attempt<Body>>>();
    const behind: Answer<Body>[] = [];
    let maybeApplied = false;
    let lastRefusal: RegistryError | undefined;
    /** When the next member is asked. */
    let askAt = firstSentAt;
    for (let failures = 0; ;) {
      call.signal?.throwIfAborted();
      const now = clock.now();
      if (now >= askAt) {
        const isAnyLeft = open.size + behind.length < members.count && now < deadline;
        if (behind.length > 0 && !isAnyLeft) return freshest(behind);
        if (open.size < members.count) {
          const server = members.pick(open);
          const timeoutMs = Math.min(attemptMs, deadline - now);
          open.set(server, this.#attempt(call, { server, timeoutMs, firstSentAt }, send));
        }
        askAt = now + patienceMs;
      }
      const attempt = await this.#first(open, askAt - now, call.signal);
      if (attempt === null) continue;
      const { server, result } = attempt;
      open.delete(server);
      if (!(result instanceof RegistryError)) {
        if (call.method !== "GET" || result.source.staleMs <= behindMsMax) {
          members.succeeded(server);
          return result;
        }
        // The member is cut off from the others, or lags. Another member may have newer data.
        behind.push(result);
        members.failed(server);
        if (open.size === 0) askAt = clock.now();
        continue;
      }
      if (!result.retryable || (isOnce && result.outcome === "unknown")) {
        const hasOtherAttempt = maybeApplied || (call.method !== "GET" && open.size > 0);
        throw hasOtherAttempt && !isKeptResult(call, result) ? result.withOutcome("unknown") : result;
      }
      failures += 1;
      maybeApplied ||= result.outcome === "unknown";
      if (result.status !== null) lastRefusal = result;
      members.failed(server);
      askAt = clock.now() + this.#pauseMs(result, failures);
      if (goesOn(result) && askAt < deadline && this.#budget.take()) continue;
      if (behind.length > 0) return freshest(behind);
      askAt = Number.POSITIVE_INFINITY;
      if (open.size > 0) continue;
      // A response from a member says more than a timeout in the middle of the last attempt.
      const reported = lastRefusal ?? result;
      throw maybeApplied ? reported.withOutcome("unknown") : reported;
    }
  }

  /** The first attempt that ends, or null if none does within `ms`. */
  async #first<Body>(
    open: ReadonlyMap<string, Promise<Attempt<Body>>>,
    ms: number,
    signal: AbortSignal | undefined,
  ): Promise<Attempt<Body> | null> {
    const pause = Number.isFinite(ms) ? [sleep(this.clock, ms, signal).then(() => null)] : [];
    return Promise.race([...open.values(), ...pause]);
  }

  /** The members that have not been asked yet are asked at once. */
  #pauseMs(failure: RegistryError, failures: number): number {
    const askedToWait = failure.retryAfterMs ?? 0;
    const passes = Math.floor(failures / this.members.count);
    if (passes === 0) return 0;
    if (failure.status === 429) return Math.max(askedToWait, retryBounds.firstMs);
    const pauseMs = fullJitter(passes, retryBounds, this.random);
    // Without a leader a response may come much sooner than the advice, which is for clients that do not
    // spread their retries.
    return failure.code === "overloaded" ? Math.max(askedToWait, pauseMs) : pauseMs;
  }

  /** Returns failures rather than throwing them. The caller's own abort is thrown. */
  async #attempt<Body>(
    call: Call,
    { server, timeoutMs, firstSentAt }: { server: string; timeoutMs: number; firstSentAt: number },
    send: (exchange: MemberRequest) => Promise<Received<Body>>,
  ): Promise<Attempt<Body>> {
    const isWrite = call.method !== "GET";
    const sentAt = this.clock.now();
    try {
      const received = await send(exchangeOf(call, server, timeoutMs));
      if (!("body" in received)) {
        const asked = `${call.method} ${call.path}`;
        return { server, result: errorFromResponse(received.response, asked, server, isWrite) };
      }
      const { response, body } = received;
      const result = {
        status: response.status,
        body,
        source: sourceOf(response),
        server,
        sentAt,
        firstSentAt,
      };
      return { server, result };
    } catch (error) {
      if (!(error instanceof TransportError)) throw error;
      const result = new RegistryError(error.kind, error.message, {
        detail: error.reason,
        outcome: !isWrite ? "none" : error.sent ? "unknown" : "not_applied",
        retryable: error.kind !== "too_large",
        server,
        cause: error.cause,
      });
      return { server, result };
    }
  }
}

/**
 * Whether a refusal holds for all attempts, because only the log gives it. A member can make any other refusal without a
 * look at earlier attempts, for example of a token that the first attempt has removed.
 */
function isKeptResult({ idempotencyKey }: Call, { code }: RegistryError): boolean {
  return (
    idempotencyKey !== undefined && ["not_registered", "superseded", "precondition_failed"].includes(code)
  );
}

function isSuccess({ status }: Pick<MemberResponse, "status">): boolean {
  return status >= 200 && status < 300;
}

function exchangeOf(call: Call, server: string, timeoutMs: number): MemberRequest {
  const { method, idempotencyKey, query = "" } = call;
  const path = `${call.path}${query}`;
  return {
    server,
    method,
    path: method === "GET" ? path : withTimeout(path, timeoutMs),
    headers: {
      ...call.headers,
      ...(idempotencyKey === undefined ? {} : { "idempotency-key": idempotencyKey }),
    },
    body: call.body === undefined || call.body instanceof Uint8Array ? call.body : JSON.stringify(call.body),
    timeoutMs,
    signal: call.signal,
  };
}

function freshest<Body>(answers: readonly Answer<Body>[]): Answer<Body> {
  return answers.reduce((best, one) => (one.source.staleMs < best.source.staleMs ? one : best));
}

/** Undefined for what no member sends. */
function parseBody(text: string): object | undefined {
  try {
    const body: unknown = JSON.parse(text);
    return typeof body === "object" && body !== null ? body : undefined;
  } catch {
    return undefined;
  }
}

/** Reads the headers in which a member describes itself with every response. */
export function sourceOf({ headers }: Pick<MemberResponse, "headers">): AnswerSource {
  const header = (name: string): string => {
    const value = headers[name];
    return typeof value === "string" ? value : "";
  };
  return {
    cluster: header("rollcall-cluster"),
    member: header("rollcall-member"),
    leader: header("rollcall-leader") || null,
    term: Number(header("rollcall-term")) || 0,
    revision: Number(header("rollcall-revision")) || 0,
    staleMs: Number(header("rollcall-stale-ms")) || 0,
    requestId: header("rollcall-request-id"),
  };
}
