/** The ephemeral nodes of sessions that a restore has ended: see `state/keyspace/ended-sessions.ts`. */

import type { Caller } from "../../serving/contract.ts";
import { isStandIn } from "../../state/keyspace/ended-sessions.ts";
import type { Branch, Key } from "../../state/keyspace/model.ts";
import { nodeName, removalOf } from "../../state/keyspace/node-names.ts";
import type { LeaseState } from "../../state/keyspace/view.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { ephemeralsOf, linkOfSession } from "./tree.ts";

const nodesPerWrite = 100;

/** Such a node keeps its provider listed, and gives way when the provider's next session creates it. */
export function awaitsProvider(registry: MachineView, node: Key | null): boolean {
  if (node === null || node.lease === "") return false;
  return isStandIn(registry.lease(node.lease)) && registry.instanceOf(node) !== null;
}

/**
 * For a client that is about to learn that its session has expired. It then counts on its nodes being gone, so only those
 * of providers stay. A link moves its nodes to its next session by itself.
 */
export async function removeRestoredNodes(own: Caller, standIn: LeaseState): Promise<void> {
  const { view } = own;
  if (linkOfSession(view, standIn.id) !== null) return;
  const removals = ephemeralsOf(standIn)
    .filter((path) => !awaitsProvider(view, view.key(nodeName(path))))
    .map((path): Branch => {
      const compare = [{ name: nodeName(path), target: "lease", is: "=", value: standIn.id }] as const;
      return { kind: "branch", compare, success: removalOf(path), failure: [] };
    });
  // A refusal must not keep the client from learning of the end. The nodes then go with the stand-in.
  while (removals.length > 0) {
    const success = removals.splice(0, nodesPerWrite);
    await own.attempt({ kind: "transaction", compare: [], success, failure: [] });
  }
}
