/**
 * What requests are answered with: the state of the process, and the running member with everything that
 * lives as long as it does.
 */

import { RollcallError } from "../lib/errors.ts";
import type { Logger } from "../observability/logger.ts";
import type { Metrics } from "../observability/metrics.ts";
import type { ReadinessCheck } from "../diagnosis/member.ts";
import type { RegistryMember } from "../replica/registry-member.ts";
import type { Access } from "../serving/access.ts";
import type { BodyMemory } from "../serving/overload/body-memory.ts";
import type { RateLimits } from "../serving/overload/rate-limits.ts";
import type { Policy } from "../serving/policy.ts";
import type { RecentPause } from "../runtime/recent-pause.ts";
import { PresenceSessions, type PresenceLimits } from "../http/presence/sessions.ts";
import { AnswerCache } from "./answer-cache.ts";
import { Rotation } from "../serving/ordering.ts";
import type { ArrivalLimits } from "./body.ts";
import { WatchHub, type WatchLimits } from "../http/watch/hub.ts";

export interface ServerState {
  readonly metrics: Metrics;
  readonly access: Access;
  readonly rateLimits: RateLimits;
  readonly pause: RecentPause;
  /** Host names with a dot that lead to this member, in lower case. */
  readonly hostNames: ReadonlySet<string>;
  /** Hosts whose web pages may use this member, in lower case. */
  readonly allowedHosts: ReadonlySet<string>;
  /** This member's id, known before the member runs. */
  readonly memberId: string;
  /**
   * The document that describes this API. Passed in, because it is made from all endpoints, and one of them
   * serves it.
   */
  readonly openapi: () => object;
  /** Null until the member has found or formed its cluster. */
  running: RunningMember | null;
  /** While no member runs: what it waits for, one line each. */
  waiting: readonly string[];
  /** Requests are still answered, on connections that close with the answer. */
  isStopping: boolean;
}

export interface RunningMember {
  readonly member: RegistryMember;
  /** Whether it is ready, and what its operator should know. */
  readonly checks: () => readonly ReadinessCheck[];
  readonly hub: WatchHub;
  readonly presence: PresenceSessions;
  /** Encoded answers to discovery. */
  readonly answers: AnswerCache;
  /** Where `order=roundRobin` stands, for each list. */
  readonly rotation: Rotation;
  /** How long the body of a request may take to arrive, milliseconds. */
  readonly bodyMs: number;
  /** For the bodies of requests. Renewals and others of high priority have their own, so that they always fit. */
  readonly bodyMemory: { readonly high: BodyMemory; readonly others: BodyMemory };
  /** In [0, 1). */
  readonly random: () => number;
  /** In [0, 1]: how far clients should slow down. */
  readonly load: () => number;
}

export interface RunningMemberOptions extends Pick<
  RunningMember,
  "bodyMs" | "bodyMemory" | "random" | "load"
> {
  readonly metrics: Metrics;
  readonly logger: Logger;
  readonly certificateChecks: () => readonly ReadinessCheck[];
  readonly watchLimits: WatchLimits;
  readonly presenceLimits: PresenceLimits;
}

export function newRunningMember(member: RegistryMember, options: RunningMemberOptions): RunningMember {
  const { metrics, logger, certificateChecks, watchLimits, presenceLimits } = options;
  const { bodyMs, bodyMemory, random, load } = options;
  return {
    member,
    checks: () => [...member.readiness(), ...certificateChecks()],
    hub: new WatchHub(member, watchLimits, metrics),
    presence: new PresenceSessions(member, logger, presenceLimits),
    answers: new AnswerCache(),
    rotation: new Rotation(),
    bodyMs,
    bodyMemory,
    random,
    load,
  };
}

/** How long the body of a request may take to arrive, and what memory it may use. */
export function arrivalLimits({ bodyMs, bodyMemory }: RunningMember, { priority }: Policy): ArrivalLimits {
  return { timeoutMs: bodyMs, memory: bodyMemory[priority === "high" ? "high" : "others"] };
}

/** Throws `unavailable` until a member runs. */
export function runningMember({ running, waiting }: ServerState): RunningMember {
  if (running !== null) return running;
  const reason = waiting.length === 0 ? "it is starting" : waiting.join("; ");
  throw new RollcallError("unavailable", `This member does not serve requests yet: ${reason}.`);
}
