/** A move from each real registry. Nacos is in `nacos.test.ts`. */

import { test } from "vitest";
import { move } from "../../links/move.ts";
import { startConsul, startEtcd, startEureka, startZooKeeper } from "./servers.ts";

test.for([
  ["consul", startConsul],
  ["etcd", startEtcd],
  ["zookeeper", startZooKeeper],
  ["eureka", startEureka],
] as const)("providers and keys move in from a real %s, and back", async ([name, start], context) => {
  await move(name, await start(context));
});
