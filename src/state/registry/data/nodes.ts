/**
 * Nodes: the machines that instances run on. A node that has checks, or is in maintenance, is itself an instance of the
 * service `nodesPlace`. While it is not up, the instances on it are not either.
 */

import { shorten } from "../../../base/lib/characters.ts";
import { aliveCheckOf, hasAgentReach } from "../agents.ts";
import { reaches } from "../checks.ts";
import { registryLimits } from "../limits.ts";
import { statusOf, type Held, type InheritedStatus, type Instance, type InstanceKey } from "../model.ts";
import { statusCause } from "../status.ts";
import type { Registration } from "./registration.ts";

type OnNode = InstanceKey & Pick<Instance, "incarnation" | "node">;

/** The node with only the checks that apply to this instance. */
export function nodeAsSeenBy(node: Instance, instance: OnNode): Instance {
  const checks = node.checks.filter(
    ({ definition, result }) =>
      (hasAgentReach({ definition }) ? instance.node !== null : reaches(definition.reach, instance)) &&
      instance.incarnation < (result.abandonedAt ?? Infinity),
  );
  // An agent chooses its name, so it must not decide about the instances that only have this name as their host.
  if (instance.node === null && aliveCheckOf(node) !== undefined)
    return { ...node, checks, declared: { ...node.declared, status: "up" } };
  return checks.length === node.checks.length ? node : { ...node, checks };
}

/** What an instance on this node inherits; null if the node is up, or not registered. */
export function inheritedFrom(whole: Instance | null, instance: OnNode): InheritedStatus | null {
  if (whole === null || statusOf(whole) === "up") return null;
  const node = nodeAsSeenBy(whole, instance);
  const status = statusOf(node);
  if (status === "up") return null;
  const cause = statusCause(node);
  const state = status === "draining" ? "in maintenance" : status;
  const reason = `its node ${node.id} is ${state}${cause === null ? "" : `, ${cause}`}`;
  return {
    status: status === "draining" ? status : "down",
    reason: shorten(2 * registryLimits.reasonChars, reason),
  };
}

/** The mark of an instance that goes down when its held node does; null for any other. */
export function heldWith(node: Instance | null, instance: OnNode): Held | null {
  if (node === null || node.held === null || nodeAsSeenBy(node, instance).checks.length === 0) return null;
  return { ...node.held, isOfNode: true };
}

/** The `count` oldest, by incarnation, which is the same order on every member. */
export function oldestOf(registrations: readonly Registration[], count: number): Registration[] {
  // A node may have very many instances, and a typed array is sorted without calls.
  const incarnations = new Float64Array(registrations.map(({ incarnation }) => incarnation)).sort();
  const firstLeftOut = incarnations[count] ?? Infinity;
  return registrations
    .filter(({ incarnation }) => incarnation < firstLeftOut)
    .sort((left, right) => left.incarnation - right.incarnation);
}
