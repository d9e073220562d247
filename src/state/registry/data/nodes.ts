/**
 * Nodes: the machines that instances run on. A node that has checks, or is in maintenance, is itself an instance of the
 * service `nodesPlace`. While it is not up, the instances on it are not either.
 */

import { shorten } from "../../../base/lib/characters.ts";
import { reaches } from "../checks.ts";
import { registryLimits } from "../limits.ts";
import { statusOf, nodeOf, type InheritedStatus, type Instance, type InstanceKey } from "../model.ts";
import { statusCause } from "../status.ts";
import type { Registration } from "./registration.ts";

/** The node with only the checks that apply to this instance. */
export function nodeAsSeenBy(node: Instance, instance: InstanceKey): Instance {
  const checks = node.checks.filter(({ definition }) => reaches(definition.reach, instance));
  return checks.length === node.checks.length ? node : { ...node, checks };
}

/** What an instance on this node inherits; null if the node is up, or not registered. */
export function inheritedFrom(whole: Instance | null, instance: InstanceKey): InheritedStatus | null {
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

export class InstancesByNode {
  /** Most hosts have one instance, and a set takes four times the memory of an entry here. */
  readonly #byNode = new Map<string, Registration | Set<Registration>>();

  add(registration: Registration): void {
    const node = nodeOf(registration.instance);
    if (node === null) return;
    const known = this.#byNode.get(node);
    if (known instanceof Set) known.add(registration);
    else this.#byNode.set(node, known === undefined ? registration : new Set([known, registration]));
  }

  /** To be called while the registration still has the instance that it was added with. */
  delete(registration: Registration): void {
    const node = nodeOf(registration.instance);
    if (node === null) return;
    const known = this.#byNode.get(node);
    if (known instanceof Set && known.size > 1) known.delete(registration);
    else this.#byNode.delete(node);
  }

  /** In no order. */
  on(node: string): Registration[] {
    const known = this.#byNode.get(node);
    return known instanceof Set ? [...known] : known === undefined ? [] : [known];
  }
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
