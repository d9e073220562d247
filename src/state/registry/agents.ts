/** The checks that an agent gives its node. Only commands under the rule `agents` have them. */

import { aliveCheckId } from "../../base/lib/reserved.ts";
import type { Check, Reach } from "./checks.ts";
import { isNode, nodesPlace, type Instance } from "./model.ts";

/** Stands for the services that have registered on the node by its name. No token's reach has this namespace. */
export const agentReach: Reach = [{ namespace: nodesPlace.namespace, prefix: "" }];

type Defined = Pick<Check, "definition">;

export function hasAgentReach({ definition }: Defined): boolean {
  return definition.reach?.[0]?.namespace === nodesPlace.namespace;
}

export function isAliveCheck(check: Defined): boolean {
  return check.definition.id === aliveCheckId && hasAgentReach(check);
}

/** The TTL check that the agent's heartbeats feed. Undefined unless this is the node of an agent. */
export function aliveCheckOf(instance: Instance | null): Check | undefined {
  return instance !== null && isNode(instance) ? instance.checks.find(isAliveCheck) : undefined;
}

export function hasLivingAgent(node: Instance | null): boolean {
  return (aliveCheckOf(node)?.result.status ?? "critical") !== "critical";
}

/** The agent has said that it stops. So its silence is expected, and removes its node. */
export function isLeaving(check: Defined): boolean {
  return isAliveCheck(check) && check.definition.deregisterAfterMs !== null;
}

export function isStoppedAgent(node: Instance): boolean {
  const alive = aliveCheckOf(node);
  return alive !== undefined && isLeaving(alive);
}
