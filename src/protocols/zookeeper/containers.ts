/**
 * Containers: nodes that are removed some time after their last child. Curator makes one for each lock.
 * https://zookeeper.apache.org/doc/current/zookeeperProgrammers.html#Container+Nodes
 */

import type { Comparison, KeyRange } from "../../state/keyspace/model.ts";
import type { Caller } from "../../serving/contract.ts";
import { containerName, createdName, pathOf, removalOf } from "../../state/keyspace/node-names.ts";
import { childrenOf } from "./tree.ts";

const containers: KeyRange = { name: containerName("/"), end: containerName("0") };

/**
 * Removes containers that have had children, and have none left. Several members may do this at the same time.
 */
export async function removeEmptyContainers(own: Caller): Promise<void> {
  const { view } = own;
  for (const { name } of view.keys(containers)?.keys ?? []) {
    const path = pathOf(name);
    const hadChildren = view.key(createdName(path)) !== null;
    if (!hadChildren || view.keys(childrenOf(path), { limit: 0 })?.count !== 0) continue;
    const compare: readonly Comparison[] = [
      { name: createdName(path), target: "version", is: ">", value: 0 },
      { ...childrenOf(path), target: "version", is: "=", value: 0 },
    ];
    await own.write({ kind: "transaction", compare, success: removalOf(path), failure: [] });
  }
}
