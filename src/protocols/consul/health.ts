/** The status of an instance's node, for DNS. */

import { nodesPlace, statusOf, type Instance } from "../../state/registry/model.ts";
import type { RegistryView } from "../../state/registry/view.ts";
import { factsOf } from "./facts.ts";

/** False if its node is in maintenance, or has a critical check. From the rule `nodeStatus` on, its status says so. */
export function isNodeUp(registry: RegistryView, instance: Instance): boolean {
  const node = registry.instance({ ...nodesPlace, id: factsOf(instance).node });
  return node === null || statusOf(node) === "up";
}
