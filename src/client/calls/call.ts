/**
 * The rules of a call: picks an instance, and asks another one when that fails, as far as the request may be repeated.
 * The client and the proxy share them.
 */

import { errorOf, isGood, outcomeOfCall, RunningAttempt, type Callee, type Result } from "./attempt.ts";
import { fullJitter } from "../../base/lib/backoff.ts";
import { sleep } from "../lib/clock.ts";
import type { RegistryError } from "../errors.ts";
import type { PickRequest } from "./policies.ts";
import type { RetryBudget } from "./retry-budget.ts";
import type { Answer, Sendable } from "./sendable.ts";
import type { Target } from "./target.ts";
import type { Instance } from "../types.ts";

/** Options that a service sets for all of its calls, and that each call can override. */
export interface CallDefaults {
  /**
   * What to do when an instance fails. `failover` (default): ask another one. `failtry`: ask the same one
   * again. `failfast`: one attempt.
   */
  readonly onFailure: "failover" | "failtry" | "failfast";
  /** Attempts in all. Default 4, and more while no instance has got the request and others are left. */
  readonly attempts: number;
  /** Bounds the whole call, until the headers of the response are there. Default 10,000. */
  readonly timeoutMs: number;
  /** Bounds one attempt. Default 4,000, or the whole call for a request that is not repeated. */
  readonly attemptTimeoutMs: number;
  /**
   * When there is no response after this time, another instance is asked too, and the first response counts. Only for
   * requests that may be repeated. The 95th percentile of the response time is a good value. Default: never.
   */
  readonly hedgeAfterMs: number;
  /**
   * Whether the request may be sent twice. Default: true for GET, HEAD, OPTIONS, PUT and DELETE. Anything
   * else is repeated only if no connection was made. A body that is a stream is never sent twice.
   */
  readonly idempotent?: boolean;
}

export interface CallOptions extends PickRequest, Partial<CallDefaults> {}

export type BroadcastResult =
  | { readonly instance: Instance; readonly response: Response; readonly error: null }
  | { readonly instance: Instance; readonly response: null; readonly error: RegistryError };

export interface CalledService extends Callee {
  readonly budget: RetryBudget;
  readonly random: () => number;
  readonly defaults: Partial<CallDefaults>;
  /** The error for a service without an instance to call. */
  readonly nobody: () => RegistryError;
}

const idempotentMethods = new Set(["GET", "HEAD", "OPTIONS", "PUT", "DELETE"]);
const retryBounds = { firstMs: 50, maxMs: 1_000 };
/** A machine without power refuses no connection, it is silent. TCP repeats a lost first packet after 1 s. */
const connectWithinMs = 1_500;

/** A call with all its options decided, and what it has done so far. */
interface Call<Response extends Answer> extends Omit<CallDefaults, "timeoutMs"> {
  readonly request: Sendable<Response>;
  readonly pick: PickRequest;
  readonly isRepeatable: boolean;
  /** Whether a request that nobody has got may go to every instance, beyond `attempts`. */
  readonly triesAll: boolean;
  /** By the service's clock. */
  readonly deadline: number;
  readonly tried: Set<Target>;
  readonly started: RunningAttempt<Response>[];
}

/**
 * Resolves with the last response, whatever its status. Rejects with a RegistryError (`timeout`, `unreachable`,
 * `no_instances`), with the reason of the caller's signal, or with the mistake of an invalid request.
 */
export async function callOne<Response extends Answer>(
  service: CalledService,
  request: Sendable<Response>,
  options: CallOptions,
): Promise<Response> {
  const { clock, budget, random } = service;
  const call = planOf(service, request, options);
  budget.noteCall();
  for (let attempts = 1; ; attempts += 1) {
    const target = nextTarget(service, call);
    if (target === undefined) throw ofWholeCall(call, service.nobody());
    const isNewPass = call.tried.has(target);
    call.tried.add(target);
    const result = await ask(service, call, target, attempts);
    if (result.response !== null && isGood(result)) return result.response;
    const isOver =
      !hasAttemptsLeft(service, call, attempts) || clock.now() >= call.deadline || !mayRepeat(call, result);
    // A request that was never sent has caused no load.
    if (isOver || (result.sent && !budget.take())) {
      if (result.response !== null) return result.response;
      throw ofWholeCall(call, errorOf(service.name, request, result));
    }
    // A body that nobody reads holds its connection.
    for (const attempt of call.started) attempt.cancel();
    if (isNewPass) {
      const pauseMs = Math.min(fullJitter(attempts, retryBounds, random), call.deadline - clock.now());
      await sleep(clock, pauseMs, request.signal);
    }
    request.signal?.throwIfAborted();
  }
}

/** Sends the request to every address once. */
export function callAll(
  service: CalledService,
  request: Sendable<Response>,
  options: CallOptions,
): Promise<readonly BroadcastResult[]> {
  const call = planOf(service, request, { ...options, onFailure: "failfast" });
  const results = service.balancer.targets.map(async (target): Promise<BroadcastResult> => {
    const { instance } = target;
    const result = await ask(service, call, target, 1);
    if (result.response !== null) return { instance, response: result.response, error: null };
    return { instance, response: null, error: errorOf(service.name, request, result) };
  });
  return Promise.all(results);
}

function planOf<Response extends Answer>(
  { clock, defaults }: CalledService,
  request: Sendable<Response>,
  given: CallOptions,
): Call<Response> {
  const { onFailure = defaults.onFailure ?? "failover", timeoutMs = defaults.timeoutMs ?? 10_000 } = given;
  const attempts = onFailure === "failfast" ? 1 : (given.attempts ?? defaults.attempts);
  const isIdempotent = given.idempotent ?? defaults.idempotent ?? idempotentMethods.has(request.method);
  const isRepeatable = onFailure !== "failfast" && request.isKept && isIdempotent;
  return {
    onFailure,
    request,
    pick: { key: given.key },
    isRepeatable,
    triesAll: onFailure === "failover" && attempts === undefined,
    deadline: clock.now() + timeoutMs,
    attempts: attempts ?? 4,
    // Giving up early on a request that is not repeated would only turn slowness into failure.
    attemptTimeoutMs:
      given.attemptTimeoutMs ?? (isRepeatable ? (defaults.attemptTimeoutMs ?? 4_000) : timeoutMs),
    hedgeAfterMs: isRepeatable ? (given.hedgeAfterMs ?? defaults.hedgeAfterMs ?? Infinity) : Infinity,
    tried: new Set(),
    started: [],
  };
}

/** An earlier attempt may have taken effect, whatever became of the last one. */
function ofWholeCall({ started, request }: Call<Answer>, error: RegistryError): RegistryError {
  return started.some(({ sent }) => sent) ? error.withOutcome(outcomeOfCall(request.method, true)) : error;
}

/**
 * Prefers targets that were not tried yet. If all were tried, it takes any: the list may be short, and the failure
 * may be over.
 */
function nextTarget(
  { balancer }: CalledService,
  { onFailure, pick, tried }: Call<Answer>,
): Target | undefined {
  if (onFailure === "failtry" && tried.size > 0) return tried.values().next().value;
  return balancer.pick(pick, tried) ?? balancer.pick(pick);
}

/** After the loss of a zone, the first four may all be dead. */
function hasAttemptsLeft({ balancer }: CalledService, call: Call<Answer>, attempts: number): boolean {
  if (attempts < call.attempts) return true;
  const isUntried = (target: Target): boolean => target.instance.weight > 0 && !call.tried.has(target);
  return call.triesAll && !call.started.some(({ sent }) => sent) && balancer.targets.some(isUntried);
}

function mayRepeat({ isRepeatable, request }: Call<Answer>, { response, sent }: Result<Answer>): boolean {
  return isRepeatable || (request.isIntact && response === null && !sent);
}

/** One attempt, and a second one beside it if the first takes long. */
function ask<Response extends Answer>(
  service: CalledService,
  call: Call<Response>,
  target: Target,
  number: number,
): Promise<Result<Response>> {
  const first = start(service, call, target, number);
  if (call.hedgeAfterMs === Infinity) return first.result;
  return new Promise((resolve) => {
    const cancel = service.clock.after(call.hedgeAfterMs, () => resolve(hedge(service, call, first, number)));
    const end = (): void => {
      cancel();
      resolve(first.result);
    };
    first.result.then(end, end);
  });
}

async function hedge<Response extends Answer>(
  service: CalledService,
  call: Call<Response>,
  first: RunningAttempt<Response>,
  number: number,
): Promise<Result<Response>> {
  const other = service.balancer.pick(call.pick, call.tried);
  if (other === undefined || !service.budget.take()) return first.result;
  call.tried.add(other);
  const hedgedAt = service.clock.now();
  const second = start(service, call, other, number);
  const good = [first, second].map(async ({ result }) => {
    const settled = await result;
    if (!isGood(settled)) throw new Error("the other one may have a better answer");
    return settled;
  });
  const winner = await Promise.any(good).catch(() => second.result);
  if (winner.target === other) first.cancel(service.clock.now() - hedgedAt < call.hedgeAfterMs);
  else second.cancel();
  return winner;
}

function start<Response extends Answer>(
  service: CalledService,
  call: Call<Response>,
  target: Target,
  number: number,
): RunningAttempt<Response> {
  const leftMs = Math.max(0, call.deadline - service.clock.now());
  // Without another instance to try, giving up early would only turn a slow connection into a failure.
  const mayGoOn =
    call.onFailure === "failover" &&
    call.request.isIntact &&
    hasAttemptsLeft(service, call, number) &&
    service.balancer.hasOther(call.tried);
  const timeouts = {
    responseMs: Math.min(call.attemptTimeoutMs, leftMs),
    connectMs: mayGoOn ? Math.min(connectWithinMs, leftMs / 2) : Infinity,
  };
  const attempt = new RunningAttempt(service, target, call.request, timeouts, number);
  call.started.push(attempt);
  return attempt;
}
