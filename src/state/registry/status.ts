/** Why an instance has its status, in words. `statusOf` in `model.ts` decides it. */

import { reasonsInWords } from "../common/wording.ts";
import { isFailing, isPending, type Check } from "./checks.ts";
import { deposedSession, isElection, type Drain, type Instance } from "./model.ts";

/** Why the instance has its status, as the end of a sentence. Null if it has declared that status itself. */
export function statusCause(instance: Instance): string | null {
  const { override, drain, inherited, declared, checks } = instance;
  if (override !== null && override.status !== null) return `an operator's override: ${override.reason}`;
  if (drain !== null) return drainInWords(drain);
  if (inherited?.status === "draining") return inherited.reason;
  if (declared.status === "draining") return null;
  if (instance.session === deposedSession && isElection(instance)) return reasonsInWords.deposed;
  if (instance.lapsed) return "its heartbeats have stopped";
  if (inherited !== null) return inherited.reason;
  const failing = checks.filter(isFailing);
  if (failing.length > 0) return failing.map(describeFailure).join("; ");
  const pending = declared.status === "up" ? checks.find(isPending) : undefined;
  return pending === undefined ? null : `${nameCheck(pending)} has not passed yet`;
}

function drainInWords({ reason, hasOutlastedProcess }: Drain): string {
  const drained = reason === "" ? "drained" : `drained: ${reason}`;
  return hasOutlastedProcess ? `after a restart, still ${drained}` : drained;
}

/** Whether the instance is listed only for now: it is held, or its connection broke. */
export function isSuspect(instance: Instance): boolean {
  return instance.suspect || isHeld(instance);
}

/** Before the rule `leaderDecides`, protection held single checks. */
export function isHeld({ held, checks }: Instance): boolean {
  return held !== null || checks.some(({ result }) => result.isHeld);
}

const kindNames = { http: "HTTP", tcp: "TCP", grpc: "gRPC", ttl: "TTL", external: "external" } as const;

/** As in `TCP check "db"`. */
export function nameCheck({ definition }: Check): string {
  return `${kindNames[definition.kind]} check ${JSON.stringify(definition.id)}`;
}

function describeFailure(check: Check): string {
  const { output, member } = check.result;
  const why = output === "" ? "" : `: ${output}`;
  return `${nameCheck(check)} failed at ${member}${why}`;
}
