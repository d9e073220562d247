/** What is wrong with a service, and what is unusual about its instances. */

import { nodesPlace, permanentMark } from "../../base/lib/reserved.ts";
import type { InstanceJson, ServiceJson } from "../types.ts";
import { remarksOnChecks } from "./checks.ts";
import { causesInWords, heardInWords, heldInWords, leavesInWords } from "./held.ts";
import { isWildcardHost } from "../../base/lib/host-and-port.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { linksNamespace } from "../../base/lib/link-marks.ts";
import { writeInstance, writeName } from "../../base/lib/written-names.ts";
import { problemsOfLink } from "./links.ts";
import { verdict, type Verdict } from "./verdict.ts";

/**
 * From bad to good: no instance can be called; at least as many fail as are up; some fail; some have stopped renewing;
 * some are out of use on purpose; all are up. `empty`: it was stopped on purpose, because its last instance deregistered.
 */
export const healths = ["none", "failing", "degraded", "suspect", "partial", "up", "empty"] as const;
export type Health = (typeof healths)[number];

/**
 * The instances that are down without an operator's wish: a check fails, the heartbeats have stopped, or the instance
 * reports it itself. One that starts or drains is not down.
 */
export function failingOf({ down, outOfService = 0 }: ServiceJson["instances"]): number {
  return down - outOfService;
}

/** Consul's nodes get no calls, and most machines are not among them. The services on a node report what callers lose. */
export function isCalled({ namespace, name }: ServiceJson): boolean {
  return namespace !== nodesPlace.namespace || name !== nodesPlace.service;
}

export function healthOf(service: ServiceJson): Health {
  const { instances, protected: isProtected, lastInstance } = service;
  const { total, up, suspect } = instances;
  const failing = failingOf(instances);
  if (total === 0)
    return isCalled(service) && lastInstance !== undefined && !isStopped(service) ? "none" : "empty";
  if (isCalled(service) && up === 0) return "none";
  if (failing > 0) return isCalled(service) && failing >= up ? "failing" : "degraded";
  if (isProtected || suspect > 0) return "suspect";
  return up < total ? "partial" : "up";
}

/** Whether it has no instance on purpose. One whose last instance expired or lost its connection is a fault, which must be seen. */
export function isStopped({
  instances,
  lastInstance,
}: Pick<ServiceJson, "instances" | "lastInstance">): boolean {
  return (
    instances.total === 0 && lastInstance?.reason === "deregistered" && lastInstance.disconnected !== true
  );
}

export function departureInWords({ reason, disconnected }: NonNullable<ServiceJson["lastInstance"]>): string {
  return disconnected === true ? "lost its connection" : reason;
}

/** `nowMs`: milliseconds since 1970. */
export function problemsOfService(service: ServiceJson, nowMs: number): readonly Verdict[] {
  if (service.namespace === linksNamespace) return problemsOfLink(service);
  const { namespace, name, protected: isProtected, held, instances, lastInstance } = service;
  const { total, up, starting, draining, down, suspect } = instances;
  const flag = flagFor(namespace);
  const title = titleOf(service);
  // In a command that will be pasted, no part of a name may be a command of its own.
  const written = writeName(name);
  const place = { namespace, service: name };
  const problems: Verdict[] = [];
  const health = healthOf(service);
  if (health === "none") {
    const left =
      lastInstance === undefined
        ? ""
        : `: the last one, ${lastInstance.id}, ${departureInWords(lastInstance)} ${timeInWords(Math.max(0, nowMs - new Date(lastInstance.at).getTime()))} ago`;
    problems.push(
      total === 0
        ? verdict("service_empty", {
            ...place,
            problem: `${title} has no instance left${left}.`,
            advice: `Start one: it registers by itself. To see which instances left, and why: ${rollcall} history ${written}${flag}`,
          })
        : verdict("service_not_up", {
            ...place,
            problem: `${title} has no instance that is up: ${starting} starting, ${draining} draining, ${down} down.`,
            advice: `See why: ${rollcall} explain ${written}${flag}`,
          }),
    );
  }
  if (health === "failing" || health === "degraded") {
    const failing = failingOf(instances);
    const seeWhy = `See why: ${rollcall} explain ${written}${flag}`;
    const words = isCalled(service)
      ? {
          problem: `${title}: ${failing} of its ${total} instances ${failing === 1 ? "is" : "are"} failing, and ${up} ${up === 1 ? "is" : "are"} up.`,
          advice: seeWhy,
        }
      : {
          problem: `Checks fail on ${counted(failing, "Consul node")}.`,
          advice: `A machine that is gone is removed after 72 hours, or at once by Consul's catalog/deregister. ${seeWhy}`,
        };
    problems.push(verdict(`service_${health}`, { ...place, ...words }));
  }
  if (held !== undefined) {
    const why = causesInWords(held.causes.map((cause) => ({ cause })));
    problems.push(
      verdict("service_protected", {
        ...place,
        problem: `${title} has ${counted(held.instances, "held instance")} of ${total}, because ${why}. They were ${heardInWords(held, nowMs)}, and the last one ${leavesInWords(held, nowMs)}.`,
        advice: `If they were stopped or have died, wait, or release them: ${rollcall} holds release ${written}${flag}. If they still run, check the network between them and the members, and the member addresses that they use.`,
      }),
    );
  } else if (isProtected) {
    // A protection that was stored by 1.1.0 or earlier marks no instance as held.
    problems.push(
      verdict("service_protected", {
        ...place,
        problem: `${title} is under mass-expiry protection: ${suspect} of its ${total} instances stopped renewing at once and are still listed.`,
        advice: `Do they still run? Then check their network path to the members, and the member addresses that they use. For silent health checks, check the path from the members to them. If they are dead, they are removed after the hold time (${rollcall} settings ${written}${flag}); to remove one now: ${rollcall} deregister ${written}/ID${flag}`,
      }),
    );
  }
  return problems;
}

/** An operator's override that is still in force; empty if there is none. */
export function problemsOfInstance(service: ServiceJson, instance: InstanceJson): readonly Verdict[] {
  const { namespace, name } = service;
  const { id, status, weight, override } = instance;
  if (override === undefined) return [];
  return [
    verdict("instance_overridden", {
      namespace,
      service: name,
      problem: `${id} of ${titleOf(service)} is ${status} with weight ${weight}, ${remarkOn(instance)}.`,
      advice: `If the reason no longer applies: ${rollcall} override ${writeInstance({ service: name, id })} --clear${flagFor(namespace)}`,
    }),
  ];
}

/**
 * A warning before somebody deregisters an instance whose process seems to run; null if it does not. Clients renew
 * after a third of the TTL.
 */
export function registersAgain(instance: InstanceJson): string | null {
  const { ttlMs, expiresInMs = 0, suspect } = instance;
  const sinceRenewalMs = ttlMs - expiresInMs;
  if (
    suspect === true ||
    instance.heartbeats === false ||
    isPermanent(instance) ||
    sinceRenewalMs > ttlMs / 2
  )
    return null;
  return `Its lease was renewed ${timeInWords(sinceRenewalMs)} ago. If its process still runs, it registers again within ${timeInWords(ttlMs / 3)}.`;
}

/** Whether the members renew the lease themselves. */
export function isPermanent({ metadata }: Pick<InstanceJson, "metadata">): boolean {
  const [key, value] = permanentMark;
  return metadata[key] === value;
}

/** Anything unusual about an instance, in a few words; empty for nothing. */
export function remarkOn(instance: InstanceJson): string {
  const { suspect, held, override, declared, statusReason, checks = [] } = instance;
  const remarks = remarksOnChecks(checks, Date.now());
  if (statusReason !== undefined && !isCausedByChecks(instance)) remarks.unshift(statusReason);
  if (held !== undefined) remarks.unshift(heldInWords(held, Date.now()));
  else if (suspect === true && !checks.some((check) => check.held))
    remarks.push("its lease expired or its connection broke; kept for now");
  if (override !== undefined) remarks.push(overrideInWords(override, declared));
  if (isWildcardHost(instance.host)) remarks.push(`other machines cannot reach it at ${instance.host}`);
  return remarks.join("; ");
}

/** Whether `statusReason` names the instance's own checks, and not a drain or its node. */
export function isCausedByChecks({ statusReason = "" }: InstanceJson): boolean {
  return /^\w+ check "/.test(statusReason);
}

function overrideInWords(
  override: NonNullable<InstanceJson["override"]>,
  declared: InstanceJson["declared"] = {},
): string {
  const { reason, endsInMs } = override;
  const changes = (["status", "weight", "tags"] as const)
    .filter((field) => override[field] !== undefined)
    .map((field) => `${field} was ${String(declared[field]) || "empty"}`);
  const end = endsInMs === undefined ? "" : `, for another ${timeInWords(endsInMs)}`;
  return `overridden by an operator${end}: ${reason} (${changes.join(", ")})`;
}

export function titleOf({ namespace, name }: Pick<ServiceJson, "namespace" | "name">): string {
  return namespace === "default" ? name : `${name} (namespace ${namespace})`;
}

export function flagFor(namespace: string): string {
  return namespace === "default" ? "" : ` -n ${namespace}`;
}
