/** What each deadline of an instance waits for, so that holds treat all protocols alike. */

import { failsOverMark } from "../../base/lib/reserved.ts";
import { isAliveCheck } from "./agents.ts";
import { isProbe, type ProbeCheck } from "./checks.ts";
import type { Wait } from "./data/holds.ts";
import { never, type Registration } from "./data/registration.ts";
import type { RegistryState } from "./data/registry-state.ts";
import { isElection } from "./model.ts";

/** Null without a lease, and once its silence has counted: the instance is then kept as suspect or as down. */
export function leaseWait(state: RegistryState, registration: Registration): Wait | null {
  const { instance, suspicion, dueAt, via } = registration;
  if (!instance.hasLease || suspicion?.cause === "protection" || suspicion?.cause === "down") return null;
  const member = state.memberName(via);
  const { ttlMs } = instance.declared;
  if (suspicion !== null)
    return { kind: "connection", heardAt: suspicion.brokeAt ?? suspicion.lastRenewal, dueAt, ttlMs, member };
  return { kind: isElection(instance) ? "lock" : "lease", heardAt: dueAt - ttlMs, dueAt, ttlMs, member };
}

/** A held check is probed at least this often, so that it passes again before the hold ends. */
export const heldIntervalMsMax = 10_000;

/** `dueAt`: when all voters had confirmed its silence, which takes two timeouts. */
export function probeWait({ intervalMs, timeoutMs }: ProbeCheck, dueAt: number): Wait {
  const ttlMs = Math.min(intervalMs, heldIntervalMsMax) + timeoutMs;
  return { kind: "probe", heardAt: dueAt - ttlMs - timeoutMs, dueAt, ttlMs, member: null };
}

/** For the check with the first deadline. */
export function checkWait(
  state: RegistryState,
  { instance, checkDeadlines, via }: Registration,
): Wait | null {
  const dueAt = Math.min(...checkDeadlines);
  const check = instance.checks[checkDeadlines.indexOf(dueAt)];
  if (check === undefined || check.result.isHeld) return null;
  const { definition, result } = check;
  const member = state.memberName(via);
  if (result.status === "critical")
    return { kind: "removal", heardAt: result.since, dueAt, ttlMs: 0, member };
  if (isProbe(definition) && dueAt !== never) return probeWait(definition, dueAt);
  if (definition.kind !== "ttl") return null;
  const { ttlMs } = definition;
  const heardAt = dueAt - ttlMs;
  if (!isAliveCheck(check)) return { kind: "heartbeat", heardAt, dueAt, ttlMs, member };
  // Like the client of a lease, an agent has time for a second attempt.
  const failsOver = instance.declared.metadata.some(([key]) => key === failsOverMark);
  return { kind: "lease", heardAt, dueAt, ttlMs, member, failsOver };
}
