/** What an answer depends on, although the caller may not read it. Nothing of it gets into a record. */

import { serviceResource } from "../../serving/access/rights.ts";
import type { Caller } from "../../serving/contract.ts";
import { nodeAsSeenBy } from "../../state/registry/data/nodes.ts";
import { nodesPlace, statusOf, type Instance } from "../../state/registry/model.ts";
import { factsOf } from "../consul/translation/facts.ts";

/** False if its node is in maintenance, or has a critical check. From the rule `nodeStatus` on, its status says so. */
export function isNodeUp({ core }: Caller, instance: Instance): boolean {
  const node = core.own.view.instance({ ...nodesPlace, id: factsOf(instance).node });
  return node === null || statusOf(nodeAsSeenBy(node, instance)) === "up";
}

/** Whether the caller may read a service of this name, in any case. */
export function mayLookUp({ core, rights }: Caller, namespace: string, name: string): boolean {
  const spellings = [name, ...core.own.view.spellings(namespace, name)];
  return spellings.some((service) => rights.sees(serviceResource({ namespace, service })));
}
