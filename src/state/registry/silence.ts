/** How long a check has got no response, which is all that the members know of a dead machine. */

import { isPending, isProbe, type Check } from "./checks.ts";
import { registryLimits } from "./limits.ts";
import { isNode, ownHold, type Instance, type Declaration } from "./model.ts";

export const ttlExpired = "TTL expired";

/** The outputs of a probe that was refused. Nothing else in a result tells a refusal from silence. */
export const refusals = { refused: "connection refused", reset: "connection reset" } as const;

/** Whether the check is critical although neither the program nor its machine has said so. */
export function isOnlySilent(check: Check): boolean {
  const { status, output } = check.result;
  if (isPending(check)) return true;
  if (check.definition.kind === "ttl") return status === "critical" && output === ttlExpired;
  return isUnreachable(check) && output !== refusals.refused && output !== refusals.reset;
}

/** Consul's nodes and services. In Consul they end with their machine. */
export function endsWithMachine(instance: Instance): boolean {
  return !instance.hasLease && (instance.node !== null || isNode(instance));
}

/** The deadline of a critical check that has no time of its own, and whose instance ends with its machine. */
export function reapingTime({ definition, result }: Check, now: number): number {
  const nextReportMs = definition.kind === "ttl" && result.output !== ttlExpired ? definition.ttlMs : 0;
  return now + nextReportMs + registryLimits.reapedAfterMs;
}

/** 0 for a check that responds, even with a failure. */
export function silentMs(check: Check, deadline: number, now: number): number {
  const { definition, result } = check;
  if (result.status !== "critical" || definition.kind === "external") return 0;
  if (isProbe(definition)) return isUnreachable(check) ? now - result.since : 0;
  if (result.output === ttlExpired) return now - result.since;
  // Each report of a failure moves the deadline.
  return definition.deregisterAfterMs === null
    ? Math.max(0, now + registryLimits.reapedAfterMs - deadline)
    : 0;
}

/** The member that gave the check its status got no response. One that got a failure has reached the target. */
function isUnreachable({ result: { status, member, silentFor } }: Check): boolean {
  return status === "critical" && member !== null && silentFor.includes(member);
}

export function addressOf({ host, port }: Pick<Declaration, "host" | "port">): string {
  return `${host} ${port}`;
}

/** The address of an instance that only a probe finds dead or silent, so that it would return with any program there. */
export function deadAddressOf(instance: Instance): string | null {
  const { hasLease, declared, checks } = instance;
  // Any number of services on one machine may have no port.
  if (hasLease || isNode(instance) || declared.port === 0) return null;
  const isHeld = ownHold(instance) !== null && checks.some(({ result }) => result.silentFor.length > 0);
  return checks.some(isUnreachable) || isHeld ? addressOf(declared) : null;
}

/** Another token must send its request from that machine, or it could remove whatever is down. */
export function mayReplace(
  { instance, owner }: { readonly instance: Instance; readonly owner: string | null },
  token: string | null,
  from: string | undefined,
): boolean {
  return owner === null || owner === token || from === instance.declared.host || from === instance.node;
}
