/**
 * Calls a service over HTTP: picks an instance, and asks another one when that fails, as far as the request
 * may be repeated.
 */

import {
  errorOf,
  isGood,
  outcomeOfCall,
  RunningAttempt,
  type Callee,
  type Result,
  type ServiceRequest,
} from "./attempt.ts";
import { fullJitter } from "../../base/lib/backoff.ts";
import { endsWithin, sleep } from "../lib/clock.ts";
import type { RegistryError } from "../errors.ts";
import type { PickRequest } from "./policies.ts";
import type { RetryBudget } from "./retry-budget.ts";
import type { Target } from "./target.ts";
import type { Instance } from "../types.ts";

/** Options that a service sets for all of its calls, and that each call can override. */
export interface CallDefaults {
  /**
   * What to do when an instance fails. `failover` (default): ask another one. `failtry`: ask the same one
   * again. `failfast`: one attempt.
   */
  readonly onFailure: "failover" | "failtry" | "failfast";
  /** Attempts in all. Default 4. */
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

export interface ServiceRequestInit extends Omit<RequestInit, "signal">, PickRequest, Partial<CallDefaults> {
  /** Ends the call with all its attempts. */
  readonly signal?: AbortSignal | null | undefined;
}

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

/** A call with all its options decided. */
interface Plan extends CallDefaults {
  readonly request: ServiceRequest;
  readonly pick: PickRequest;
  readonly isRepeatable: boolean;
  /** By the service's clock. */
  readonly deadline: number;
}

/** What a call has done so far. */
interface Progress {
  readonly tried: Set<Target>;
  readonly started: RunningAttempt[];
}

/**
 * Resolves with the last response, whatever its status. Rejects with a RegistryError (`timeout`, `unreachable`,
 * `no_instances`), with the reason of the caller's signal, or with the error of `fetch` for an invalid request.
 *
 * @param path From the slash on.
 */
export async function callOne(
  service: CalledService,
  path: string,
  init: ServiceRequestInit,
): Promise<Response> {
  const { clock, budget, random } = service;
  const plan = planOf(service, path, init);
  const started: RunningAttempt[] = [];
  /** An earlier attempt may have taken effect, whatever became of the last one. */
  const ofWholeCall = (error: RegistryError): RegistryError =>
    started.some(({ sent }) => sent) ? error.withOutcome(outcomeOfCall(plan.request.method, true)) : error;
  const tried = new Set<Target>();
  budget.noteCall();
  for (let attempts = 1; ; attempts += 1) {
    const target = nextTarget(service, plan, tried);
    if (target === undefined) throw ofWholeCall(service.nobody());
    const isNewRound = tried.has(target);
    tried.add(target);
    const result = await ask(service, plan, target, { tried, started }, attempts);
    if (result.response !== null && isGood(result)) return result.response;
    const isOver = attempts >= plan.attempts || clock.now() >= plan.deadline || !mayRepeat(plan, result);
    // A request that was never sent has caused no load.
    if (isOver || (result.sent && !budget.take())) {
      if (result.response !== null) return result.response;
      throw ofWholeCall(errorOf(service.name, plan.request, result));
    }
    // A body that nobody reads holds its connection. If that has broken meanwhile, cancelling rejects.
    await result.response?.body?.cancel().catch(() => {});
    if (isNewRound) {
      const pauseMs = Math.min(fullJitter(attempts, retryBounds, random), plan.deadline - clock.now());
      await sleep(clock, pauseMs, init.signal ?? undefined);
    }
  }
}

/** Sends the request to every address once. */
export async function callAll(
  service: CalledService,
  path: string,
  init: ServiceRequestInit,
): Promise<readonly BroadcastResult[]> {
  const plan = planOf(service, path, { ...init, onFailure: "failfast" });
  const results = service.balancer.targets.map(async (target): Promise<BroadcastResult> => {
    const { instance } = target;
    const result = await ask(service, plan, target, { tried: new Set(), started: [] }, 1);
    if (result.response !== null) return { instance, response: result.response, error: null };
    return { instance, response: null, error: errorOf(service.name, plan.request, result) };
  });
  return Promise.all(results);
}

function planOf({ name, clock, defaults }: CalledService, path: string, given: ServiceRequestInit): Plan {
  if (!path.startsWith("/")) {
    throw new TypeError(`${name}: the path must start with a slash, such as "/${path}"`);
  }
  const { key, idempotent, onFailure, attempts, timeoutMs, attemptTimeoutMs, hedgeAfterMs, ...init } = given;
  const method = (init.method ?? "GET").toUpperCase();
  const hasStream = typeof init.body === "object" && init.body !== null && Symbol.asyncIterator in init.body;
  const decided = {
    onFailure: onFailure ?? defaults.onFailure ?? "failover",
    timeoutMs: timeoutMs ?? defaults.timeoutMs ?? 10_000,
  };
  const isIdempotent = idempotent ?? defaults.idempotent ?? idempotentMethods.has(method);
  const isRepeatable = decided.onFailure !== "failfast" && !hasStream && isIdempotent;
  return {
    ...decided,
    request: { method, path, init: { ...init, signal: init.signal ?? null }, hasStream },
    pick: { key },
    isRepeatable,
    deadline: clock.now() + decided.timeoutMs,
    attempts: decided.onFailure === "failfast" ? 1 : (attempts ?? defaults.attempts ?? 4),
    // Giving up early on a request that is not repeated would only turn slowness into failure.
    attemptTimeoutMs:
      attemptTimeoutMs ?? (isRepeatable ? (defaults.attemptTimeoutMs ?? 4_000) : decided.timeoutMs),
    hedgeAfterMs: isRepeatable ? (hedgeAfterMs ?? defaults.hedgeAfterMs ?? Infinity) : Infinity,
  };
}

/**
 * Prefers targets that were not tried yet. If all were tried, it takes any: the list may be short, and the failure
 * may be over.
 */
function nextTarget({ balancer }: CalledService, plan: Plan, tried: ReadonlySet<Target>): Target | undefined {
  const [first] = tried;
  if (plan.onFailure === "failtry" && first !== undefined) return first;
  return balancer.pick(plan.pick, tried) ?? balancer.pick(plan.pick);
}

function mayRepeat({ isRepeatable, request }: Plan, { response, sent }: Result): boolean {
  return isRepeatable || (!request.hasStream && response === null && !sent);
}

/** One attempt, and a second one beside it if the first takes long. */
async function ask(
  service: CalledService,
  plan: Plan,
  target: Target,
  { tried, started }: Progress,
  number: number,
): Promise<Result> {
  const { clock, balancer, budget } = service;
  const start = (at: Target): RunningAttempt => {
    const leftMs = Math.max(0, plan.deadline - clock.now());
    // Without another instance to try, giving up early would only turn a slow connection into a failure.
    const mayGoOn =
      plan.onFailure === "failover" &&
      !plan.request.hasStream &&
      number < plan.attempts &&
      balancer.hasOther(tried);
    const timeouts = {
      responseMs: Math.min(plan.attemptTimeoutMs, leftMs),
      connectMs: mayGoOn ? Math.min(connectWithinMs, leftMs / 2) : Infinity,
    };
    const attempt = new RunningAttempt(service, at, plan.request, timeouts, number);
    started.push(attempt);
    return attempt;
  };
  plan.request.init.signal?.throwIfAborted();
  const first = start(target);
  if (!Number.isFinite(plan.hedgeAfterMs)) return first.result;
  const isSlow = !(await endsWithin(service.clock, plan.hedgeAfterMs, first.result));
  const other = isSlow ? balancer.pick(plan.pick, tried) : undefined;
  if (other === undefined || !budget.take()) return first.result;
  tried.add(other);
  const second = start(other);
  const good = [first, second].map(async ({ result }) => {
    const settled = await result;
    if (!isGood(settled)) throw new Error("the other one may have a better answer");
    return settled;
  });
  const winner = await Promise.any(good).catch(() => second.result);
  for (const one of [first, second]) if (one.target !== winner.target) one.cancel();
  return winner;
}
